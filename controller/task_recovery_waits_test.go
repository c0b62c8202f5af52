package controller

// These tests are about whether and how long an election waits for the replicas' logs. task_recovery_test.go has their set-up.

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/transport"
	"yakt/integration/harness/tier"
	"yakt/records"
)

var errFailedLogin error = transport.RefusalError{Err: errors.New("wrong password")}

func TestCleanRestartOfAllBrokersDoesNotWait(t *testing.T) {
	for _, first := range []int32{11, 12} { // Broker 13 leaves an ISR that is large enough, so it is not eligible.
		inBlackout(t, nil, func(o *blackout) {
			o.fail(context.DeadlineExceeded, 11, 12, 13)
			for _, id := range []int32{13, 12, 11} {
				o.stop(id)
			}
			o.failOver()
			o.boot(first, 100)
			o.wantLeader(first)
		})
	}
}

func TestSilenceEndsNoWaitWithoutAFullCalmMinuteOfThisTerm(t *testing.T) {
	tier.Gate(t)
	block := func(o *blackout) { o.fail(syscall.EHOSTUNREACH, 11, 12, 13) }
	for name, before := range map[string]func(*blackout){
		"half a minute":        func(o *blackout) { block(o); o.wait(30); o.kill(13, 12, 11) },
		"an earlier term":      func(o *blackout) { block(o); o.wait(90); o.kill(13, 12, 11); o.failOver() },
		"an earlier answer":    func(o *blackout) { o.wait(3); block(o); o.wait(370); o.kill(13, 12, 11) },
		"refusals before":      func(o *blackout) { o.fail(errFailedLogin, 11, 12, 13); o.wait(90); o.kill(13, 12, 11); block(o) },
		"all go down together": func(o *blackout) { o.wait(3); o.failOver(); block(o); o.kill(13, 12, 11) },
	} {
		t.Run(name, func(t *testing.T) {
			inBlackout(t, nil, func(o *blackout) {
				before(o)
				o.boot(13, 100)
				o.boot(12, 90)
				o.wait(90) // Silence in an outage is no evidence, however long it lasts.
				o.boot(11, 80)
				o.wantLeaderAfter(50, records.NoLeader)
				o.fail(nil, 11, 12, 13)
				o.wantLeaderAfter(3, 13)
			})
		})
	}
}

func TestRefusalsWithBreaksDoNotEndTheWait(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.beginWait()
		o.fail(errFailedLogin, 13)
		o.boot(13, 100)
		for _, failure := range slices.Repeat([]error{errFailedLogin, syscall.ECONNREFUSED}, 3) {
			o.fail(failure, 13)
			o.wantLeaderAfter(7, records.NoLeader)
		}
		o.fail(nil, 13)
		o.wantLeaderAfter(3, 13)
	})
}

func TestSilentBrokerGetsOneTimeout(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.fail(context.DeadlineExceeded, 13)
		o.beginWait()
		o.boot(13, 100)
		o.wantLeaderAfter(59, records.NoLeader)
		o.wantLeaderAfter(2, 12)
	})
}

func TestTimeWithoutTheLastLeaderDoesNotCount(t *testing.T) {
	inBlackout(t, withMinISR1, func(o *blackout) {
		o.beginWait()
		o.wait(2)
		o.kill(11)
		o.wait(130)
		o.fail(syscall.ECONNREFUSED, 11)
		o.boot(11, 80)
		o.boot(13, 70)
		o.wantLeaderAfter(50, records.NoLeader)
		o.fail(nil, 11)
		o.wantLeaderAfter(3, 12)
	})
}

func TestBrokerThatNeedsLongerThanOneRequestIsHeard(t *testing.T) {
	needsEightSeconds := func(cfg *Config) {
		ask := brokersOf(cfg).Offsets
		brokersOf(cfg).Offsets = func(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
			select {
			case <-time.After(8 * time.Second):
				return ask(ctx, b, req)
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
	}
	inBlackout(t, needsEightSeconds, func(o *blackout) {
		o.wait(90) // The checks in calm times must not take it for unreachable either.
		o.beginWait()
		o.boot(13, 100)
		o.wantLeaderAfter(60, 13)
	})
}

// delayAnswers lets broker 13 take some time for each kind of ListOffsets request that it gets.
func delayAnswers(delayOf func(what int64) time.Duration) func(*Config) {
	return func(cfg *Config) {
		ask := brokersOf(cfg).Offsets
		brokersOf(cfg).Offsets = func(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
			resp, err := ask(ctx, b, req)
			if b.ID != 13 || err != nil {
				return resp, err
			}
			select {
			case <-time.After(delayOf(req.Topics[0].Partitions[0].Timestamp)):
				return resp, nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
	}
}

func TestTimeoutDoesNotInterruptASlowBroker(t *testing.T) {
	inBlackout(t, delayAnswers(func(int64) time.Duration { return 4 * time.Second }), func(o *blackout) {
		o.fail(syscall.ECONNREFUSED, 13)
		o.beginWait()
		o.boot(13, 100)
		o.wait(52)
		o.fail(nil, 13)
		o.wantLeaderAfter(20, 13)
	})
}

func TestBrokerThatNeverFinishesItsAnswerIsTimedOut(t *testing.T) {
	hangsInLastRequest := func(what int64) time.Duration {
		if what == brokerinfo.NewestRecord {
			return time.Hour
		}
		return 0
	}
	inBlackout(t, delayAnswers(hangsInLastRequest), func(o *blackout) {
		o.beginWait()
		o.boot(13, 85)
		o.wantLeaderAfter(59, records.NoLeader)
		o.wantLeaderAfter(60, 12)
	})
}

func TestUncleanElectionGivesARecoveringBrokerNoExtraTime(t *testing.T) {
	inBlackout(t, allowUnclean, func(o *blackout) {
		o.kill(13, 12, 11)
		o.beginRecovering(13)
		o.wait(2)
		o.boot(12, 90)
		o.wantLeaderAfter(59, records.NoLeader)
		o.wantLeaderAfter(2, 12)
	})
}

func TestLastLeaderWithoutRecordsYieldsOnlyToALaterEnd(t *testing.T) {
	for end, leader := range map[int64]int32{300: 11, 200: 13} {
		inBlackout(t, nil, func(o *blackout) {
			o.kill(11, 12, 13) // Broker 13 leads last, in a later epoch than that of the records.
			o.change(func() { o.starts[13] = 200 })
			o.boot(11, end)
			o.boot(12, 200)
			o.boot(13, 200)
			o.wantLeaderAfter(1, leader)
		})
	}
}
