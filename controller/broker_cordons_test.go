package controller

import (
	"context"
	"errors"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
)

// cordonScene has broker 11, whose log directories have names of one letter. The path of a is /a.
type cordonScene struct {
	t     *testing.T
	c     *Controller
	epoch int64
	// starts counts the broker's processes.
	starts byte

	mu sync.Mutex
	// logDirs is the broker's answer about its log.dirs. If it is empty, the broker refuses to answer.
	logDirs string
}

func dirIDs(names string) [][16]byte {
	ids := [][16]byte{}
	for _, name := range []byte(names) {
		ids = append(ids, records.UUID{name})
	}
	return ids
}

// withCordon starts the broker on a, b and c. It has a cordon, and reports some directories as cordoned.
func withCordon(t *testing.T, cordon, reported string, test func(*cordonScene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &cordonScene{t: t}
		s.c, _ = startWith(t, func(cfg *Config) {
			cfg.Clock = time.Now
			cfg.Settings.SessionTimeout = time.Hour
			brokersOf(cfg).Configs = s.describeConfigs
		})
		s.register("abc", "/a,/b,/c")
		s.setCordon(cordon)
		s.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.CordonedLogDirs = dirIDs(reported) })
		s.wantAfter(5*time.Second, cordon)
		test(s)
	})
}

func (s *cordonScene) describeConfigs(context.Context, *image.Broker, []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.logDirs == "" {
		return nil, errors.New("denied")
	}
	return []kmsg.DescribeConfigsResponseResourceConfig{{Name: "log.dirs", Value: new(s.logDirs)}}, nil
}

// register registers a new process with some working directories, and a value of log.dirs.
func (s *cordonScene) register(working, logDirs string) {
	s.mu.Lock()
	s.logDirs = logDirs
	s.mu.Unlock()

	s.starts++
	req := (&site{t: s.t, c: s.c}).newBroker(11, "").registration
	req.IncarnationID, req.LogDirs, req.PreviousBrokerEpoch = records.UUID{s.starts}, dirIDs(working), s.epoch
	resp := handle[*kmsg.BrokerRegistrationResponse](s.t, s.c, req)
	if resp.ErrorCode != 0 {
		s.t.Fatalf("the registration has failed with %d", resp.ErrorCode)
	}
	s.epoch = resp.BrokerEpoch
}

// beat sends a heartbeat, which unfences the broker unless it is changed.
func (s *cordonScene) beat(change func(*kmsg.BrokerHeartbeatRequest)) {
	req := &kmsg.BrokerHeartbeatRequest{Version: 2, BrokerID: 11, BrokerEpoch: s.epoch, CurrentMetadataOffset: s.c.Image().EndOffset()}
	change(req)
	handle[*kmsg.BrokerHeartbeatResponse](s.t, s.c, req)
}

func (s *cordonScene) stop() {
	s.beat(func(r *kmsg.BrokerHeartbeatRequest) { r.WantFence, r.WantShutdown = true, true })
}

func (s *cordonScene) serve() { s.beat(func(*kmsg.BrokerHeartbeatRequest) {}) }

func (s *cordonScene) setCordon(value string) {
	s.t.Helper()
	cordon := &records.Config{ResourceType: image.ConfigBroker, ResourceName: "11", Name: "cordoned.log.dirs", Value: &value}
	write := func(*plan.View) plan.Result { return plan.Result{Records: []records.Record{cordon}} }
	onLoop(s.c, func() { s.c.writer.Schedule(&writer.Operation{Name: "Cordon", Plan: write}) })
	synctest.Wait()
}

// wantAfter checks that the broker's only config is a cordon, or that it has none.
func (s *cordonScene) wantAfter(d time.Duration, cordon string) {
	s.t.Helper()
	time.Sleep(d) // in virtual time
	want := map[string]string{}
	if cordon != "" {
		want["cordoned.log.dirs"] = cordon
	}
	if got := maps.Collect(s.c.Image().Configs(image.ConfigBroker, "11")); !maps.Equal(got, want) {
		s.t.Fatalf("the broker has the configs %v, expected %v", got, want)
	}
}

func TestCordonNeverOutlivesItsDirectory(t *testing.T) {
	for name, test := range map[string]struct {
		cordon, reported string
		// working and logDirs are those of the next process.
		working, logDirs string
		// atStart is the cordon that this process finds, and atEnd the one that remains.
		atStart, atEnd string
	}{
		"nothing changes":                {"/b,/c", "bc", "abc", "/a,/b,/c", "/b,/c", "/b,/c"},
		"another directory is removed":   {"/b", "b", "ab", "/a,/b", "/b", "/b"},
		"the directory is removed":       {"/b", "b", "ac", "/a,/c", "", ""},
		"one of two is removed":          {"/b, /c", "bc", "ac", "/a,/c", "", "/c"},
		"before the broker has told it":  {"/b", "", "ac", "/a,/c", "", ""},
		"the directory has only failed":  {"/b", "b", "ac", "/a,/b,/c", "", "/b"},
		"the directory has another path": {"/b,/c", "bc", "abc", "/a,/new,/c", "/b,/c", "/c"},
		"all are cordoned":               {"*", "abc", "a", "/a", "*", "*"},
		"no answer, and nothing changes": {"/b", "b", "abc", "", "/b", "/b"},
		"no answer, and one is removed":  {"/b,/c", "bc", "ac", "", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			withCordon(t, test.cordon, test.reported, func(s *cordonScene) {
				s.stop()
				s.register(test.working, test.logDirs)
				time.Sleep(2 * time.Minute) // in virtual time; a broker that recovers its logs cannot be asked
				if got, _ := s.c.Image().Config(image.ConfigBroker, "11", "cordoned.log.dirs"); got != test.atStart {
					s.t.Errorf("the broker starts with the cordon %q, expected %q", got, test.atStart)
				}

				s.serve()
				s.wantAfter(2*time.Minute, test.atEnd)
			})
		})
	}
}

func TestNewCordonReplacesASuspendedOne(t *testing.T) {
	withCordon(t, "/b,/c", "bc", func(s *cordonScene) {
		s.stop()
		s.register("ac", "/a,/c")
		s.setCordon("/a")
		s.serve()
		s.wantAfter(5*time.Second, "/a")
	})
}

func TestSuspendedCordonOutlastsAStartThatFailsAndAShortSilence(t *testing.T) {
	withCordon(t, "/b,/c", "bc", func(s *cordonScene) {
		s.stop()
		s.register("ac", "")
		s.stop()
		s.register("ac", "")
		s.serve()
		time.Sleep(20 * time.Second) // in virtual time

		s.mu.Lock()
		s.logDirs = "/a,/c"
		s.mu.Unlock()
		s.wantAfter(time.Minute, "/c")
	})
}
