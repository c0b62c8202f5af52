package controller

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// loginStandby is a node of a cluster of dummies. The test plays the active controller, node 2.
type loginStandby struct {
	*Controller
	log *fakeLog
	// calls counts the calls that have reached node 2, and answers has its responses. Nil is a failed call.
	calls   atomic.Int32
	answers chan *standbyResponse
}

// startLoginNode returns a node that is still active. follow makes it a standby.
func startLoginNode(t *testing.T, changes ...func(*Config)) *loginStandby {
	s := &loginStandby{answers: make(chan *standbyResponse)}
	s.Controller, s.log = startWith(t, func(cfg *Config) {
		cfg.DummyBrokers = 3
		cfg.Settings.Self = &kmsg.ControllerRegistrationRequest{
			ControllerID: 1,
			Listeners:    []kmsg.ControllerRegistrationRequestListener{{Name: "CONTROLLER", Host: "localhost", Port: 5010}},
			Features:     []kmsg.ControllerRegistrationRequestFeature{{Name: DummyHostFeature, MaxSupportedVersion: 1}},
		}
		cfg.CallController = s.call
		for _, change := range changes {
			change(cfg)
		}
	})
	synctest.Wait()
	return s
}

func (s *loginStandby) call(ctx context.Context, _ int32, _ []byte) ([]byte, error) {
	s.calls.Add(1)
	select {
	case answer, isOpen := <-s.answers:
		if !isOpen {
			answer = s.upToDate()
		}
		if answer == nil {
			return nil, errors.New("connection reset")
		}
		return json.Marshal(answer)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *loginStandby) upToDate() *standbyResponse {
	return &standbyResponse{Accepted: true, End: s.Image().EndOffset()}
}

func (s *loginStandby) follow(leader int32) {
	s.log.elect(leader)
	onLoop(s.Controller, s.leadershipChanged)
}

// beginLogin returns a function that reports whether the login has stopped waiting. No time passes in either.
func (s *loginStandby) beginLogin(ctx context.Context) (isDone func() bool) {
	var done atomic.Bool
	go func() {
		s.CatchUpForLogin(ctx)
		done.Store(true)
	}()
	synctest.Wait()
	return func() bool {
		synctest.Wait()
		return done.Load()
	}
}

func TestLoginsShareTheNextCatchUpButNotOneThatIsUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startLoginNode(t)
		s.follow(2)
		ctx, disconnect := context.WithCancel(t.Context())
		first := s.beginLogin(ctx)
		second, third := s.beginLogin(t.Context()), s.beginLogin(t.Context())
		disconnect()
		if first() {
			t.Fatal("a client has cancelled the catch-up")
		}

		s.answers <- s.upToDate()
		if !first() || second() || third() {
			t.Fatalf("after the first catch-up, the logins are done: %t, %t, %t; want only the first", first(), second(), third())
		}
		s.answers <- s.upToDate()
		if !second() || !third() || s.calls.Load() != 2 {
			t.Errorf("after %d calls, the later logins are done: %t, %t; want both after two", s.calls.Load(), second(), third())
		}
	})
}

func TestLoginsRepeatAFailedCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startLoginNode(t)
		s.follow(2)
		first, second := s.beginLogin(t.Context()), s.beginLogin(t.Context())
		s.answers <- nil
		s.answers <- &standbyResponse{Accepted: false}
		if first() || second() {
			t.Fatal("a login has gone on without a catch-up")
		}
		s.answers <- s.upToDate()
		if !first() || !second() {
			t.Error("a login still waits after a catch-up")
		}
	})
}

func TestFloodOfLoginsCausesFewCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startLoginNode(t)
		s.follow(2)
		close(s.answers)

		var logins sync.WaitGroup
		for range 1000 {
			logins.Go(func() { s.CatchUpForLogin(t.Context()) })
			time.Sleep(time.Millisecond)
		}
		logins.Wait()
		if calls := s.calls.Load(); calls < 90 || calls > 101 {
			t.Errorf("1,000 logins in a second have caused %d calls, want about 100", calls)
		}
	})
}

func TestLoginWaitsForMissingRecordsOnlyUntilTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startLoginNode(t)
		s.follow(2)
		isDone := s.beginLogin(t.Context())
		s.answers <- &standbyResponse{Accepted: true, End: s.Image().EndOffset() + 1}

		time.Sleep(standbyLeaderTimeout - time.Millisecond)
		if isDone() {
			t.Fatal("the login has not waited for the leader's last record")
		}
		time.Sleep(time.Millisecond)
		if !isDone() {
			t.Error("the login waits beyond the timeout")
		}
	})
}

func TestLoginStopsWaitingWhenTheLeaderIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startLoginNode(t)
		s.follow(2)
		isDone := s.beginLogin(t.Context())
		s.follow(-1)
		if !isDone() {
			t.Error("the login waits for an election")
		}
	})
}

func TestLoginDoesNotWaitWhereNoCatchUpIsPossibleOrNeeded(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, *loginStandby){
		"at the active controller": func(*testing.T, *loginStandby) {},
		"without a leader":         func(_ *testing.T, s *loginStandby) { s.follow(-1) },
		"beside a real broker": func(t *testing.T, s *loginStandby) {
			register(t, s.Controller, 7)
			s.follow(2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startLoginNode(t)
				prepare(t, s)
				if isDone := s.beginLogin(t.Context()); !isDone() || s.calls.Load() != 0 {
					t.Errorf("the login waits, or has caused %d calls", s.calls.Load())
				}
			})
		})
	}
}

func TestLoginDoesNotWaitWhileNoStandbyCanRegister(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lastWithoutRegistrations = 14 // 3.6-IV2
		s := startLoginNode(t, func(cfg *Config) { cfg.Settings.MetadataVersion = lastWithoutRegistrations })
		s.follow(2)
		if isDone := s.beginLogin(t.Context()); !isDone() || s.calls.Load() != 0 {
			t.Errorf("the login waits, or has caused %d calls", s.calls.Load())
		}
	})
}
