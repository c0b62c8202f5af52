package controller

// These tests are about required replicas whose brokers run, but do not answer. task_recovery_test.go has their set-up.

import (
	"context"
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/stored/lastknown"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// crashWithControllers crashes all nodes. Broker 11 returns with a short log, and broker 12 with the only complete one.
func (o *blackout) crashWithControllers() {
	o.kill(13, 12, 11)
	o.failOver()
	o.boot(13, 50)
	o.boot(12, 100)
	o.boot(11, 80)
}

func TestNoTimerSkipsARequiredReplicaThatWasReadBefore(t *testing.T) {
	for name, obstruct := range map[string]func(*blackout){
		"requests time out": func(o *blackout) { o.fail(context.DeadlineExceeded, 12) },
		"logins fail":       func(o *blackout) { o.fail(errFailedLogin, 12) },
		"a new controller has never reached it": func(o *blackout) {
			o.fail(syscall.EHOSTUNREACH, 12)
			o.failOver()
			o.wait(90)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBlackout(t, nil, func(o *blackout) {
				o.wait(3)
				obstruct(o)
				o.kill(13, 12, 11)
				o.boot(13, 50)
				o.boot(12, 100)
				o.boot(11, 80)
				o.wantWaitWithoutLimit(12)
				o.fail(nil, 12)
				o.wantLeaderAfter(31, 12)
			})
		})
	}
}

func TestRestartOfAllNodesForgetsNoBrokerThatWasRead(t *testing.T) {
	tier.Gate(t)
	inBlackout(t, nil, func(o *blackout) {
		o.wait(3)
		o.fail(context.DeadlineExceeded, 12)
		o.crashWithControllers()
		o.wantWaitWithoutLimit(12)
		o.fail(nil, 12)
		o.wantLeaderAfter(31, 12)
	})
}

func TestPermanentFirewallCostsOneTimeoutAfterARestartOfAllNodes(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.fail(context.DeadlineExceeded, 11, 12, 13)
		o.wait(90)
		o.crashWithControllers()
		o.wantLeaderAfter(55, records.NoLeader)
		o.wantLeaderAfter(10, 11)
	})
}

func TestACLThatHidesTheTopicEndsTheWaitForABrokerThatWasRead(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.wait(3)
		o.change(func() { o.denied = true })
		o.crashWithControllers()
		o.wantLeaderAfter(12, 11)
	})
}

func TestOnlyABrokerThatIsGoneForGoodLosesItsReadMark(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		wantRead := func(want ...int32) {
			t.Helper()
			o.wait(3)
			if got := lastknown.In(o.c.Image()).Brokers(lastknown.Read); !slices.Equal(got, want) {
				t.Errorf("the brokers %v count as read, expected %v", got, want)
			}
		}
		wantRead(11, 12, 13)

		o.kill(13)
		handle[*kmsg.UnregisterBrokerResponse](o.t, o.c, &kmsg.UnregisterBrokerRequest{BrokerID: 13})
		wantRead(11, 12, 13)

		handle[*kmsg.DeleteTopicsResponse](o.t, o.c, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"orders"}})
		wantRead(11, 12)
	})
}
