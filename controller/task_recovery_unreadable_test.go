package controller

// These tests are about replicas whose brokers run, but whose logs the controller cannot read. task_recovery_test.go has their set-up.

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/transport"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// obstacle keeps the controller from reading the logs of some brokers.
type obstacle struct {
	begin func(o *blackout, brokers ...int32)
	// optionalWait is the most seconds that it costs an election which requires none of those logs.
	optionalWait time.Duration
}

func failsWith(err error) func(*blackout, ...int32) {
	return func(o *blackout, brokers ...int32) { o.fail(err, brokers...) }
}

var errNoListener = errors.New("no such listener")

var obstacles = map[string]obstacle{
	"no listener":     {failsWith(errNoListener), 0},
	"a refused login": {failsWith(errFailedLogin), 12},
	"a denied topic":  {failsWith(kerr.TopicAuthorizationFailed), 12},
	"a closed port":   {failsWith(syscall.ECONNREFUSED), 0},
	"a firewall":      {failsWith(context.DeadlineExceeded), 0},
}

// canAsk is transport.Brokers.CanAsk.
func (o *blackout) canAsk(b *image.Broker) error {
	o.answers.Lock()
	defer o.answers.Unlock()
	if o.failures[b.ID] == errNoListener {
		return errNoListener
	}
	return nil
}

// accessTo is transport.Brokers.AccessTo.
func (o *blackout) accessTo(broker int32) transport.Access {
	o.answers.Lock()
	defer o.answers.Unlock()
	if _, runs := o.ends[broker]; !runs {
		return transport.Access{}
	}
	failure := o.failures[broker]
	if _, isAnswer := failure.(*kerr.Error); isAnswer || failure == nil {
		return transport.Access{IsConfirmed: true}
	}
	return transport.Access{Err: failure}
}

// withEachObstacle runs a test in clusters whose controller has never been able to read some brokers.
func withEachObstacle(t *testing.T, change func(*Config), brokers []int32, test func(*blackout, obstacle)) {
	for name, obstacle := range obstacles {
		t.Run(name, func(t *testing.T) {
			inBlackout(t, change, func(o *blackout) {
				obstacle.begin(o, brokers...)
				o.failOver()
				o.wait(75)
				test(o, obstacle)
			})
		})
	}
}

// loseTailOfLastLeader crashes all brokers. Broker 11 returns with a short log, and broker 12 with the only complete one.
func (o *blackout) loseTailOfLastLeader() {
	o.kill(13, 12, 11)
	o.boot(13, 50)
	o.boot(12, 100)
	o.boot(11, 80)
}

func TestRequiredLogIsAwaitedWithoutCredentials(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.fail(errNoListener, 11, 12, 13)
		o.loseTailOfLastLeader()
		o.wantLeaderAfter(70, records.NoLeader)
		o.fail(nil, 11, 12, 13)
		o.wantLeaderAfter(10, 12)
	})
}

func TestUnreadableRequiredLogIsAwaitedUntilAccessReturns(t *testing.T) {
	tier.Gate(t)
	for _, unreadable := range []int32{11, 12} {
		withEachObstacle(t, nil, []int32{unreadable}, func(o *blackout, _ obstacle) {
			o.loseTailOfLastLeader()
			o.wantWaitWithoutLimit(unreadable)
			o.fail(nil, unreadable)
			o.wantLeaderAfter(31, 12)
		})
	}
}

func TestOperatorEndsTheWaitForUnreadableLogs(t *testing.T) {
	tier.Gate(t)
	withEachObstacle(t, nil, []int32{11, 12, 13}, func(o *blackout, _ obstacle) {
		o.loseTailOfLastLeader()
		o.wantLeaderAfter(70, records.NoLeader)
		o.electUncleanly()
		o.wantLeader(11)
	})
}

func TestLimitEndsTheWaitForUnreadableLogs(t *testing.T) {
	tier.Gate(t)
	withLimit := func(cfg *Config) { cfg.RecoveryStartupTimeout = 2 * time.Minute }
	withEachObstacle(t, withLimit, []int32{11, 12, 13}, func(o *blackout, _ obstacle) {
		o.loseTailOfLastLeader()
		o.wantLeaderAfter(115, records.NoLeader)
		o.wantLeaderAfter(10, 11)
	})
}

func TestSoleRequiredReplicaLeadsUnread(t *testing.T) {
	tier.Gate(t)
	withEachObstacle(t, withMinISR1, []int32{11}, func(o *blackout, obstacle obstacle) {
		o.kill(13, 12)
		o.wait(20) // The departures are no longer recent.
		o.kill(11)
		o.boot(12, 50)
		o.boot(13, 50)
		o.boot(11, 100)
		o.wantLeaderAfter(obstacle.optionalWait, 11)
	})
}

func TestUncleanTopicDoesNotWaitForLogsThatAreKnownToBeUnreadable(t *testing.T) {
	tier.Gate(t)
	withEachObstacle(t, allowUnclean, []int32{11, 12, 13}, func(o *blackout, obstacle obstacle) {
		o.kill(13, 12)
		o.boot(12, 50)
		o.boot(13, 70)
		o.kill(11)
		o.wantLeaderAfter(obstacle.optionalWait, 12)
	})
}

func TestAnswerThatTheDiskHasFailedCountsAsRead(t *testing.T) {
	for failure, leader := range map[error]int32{kerr.KafkaStorageError: 11, kerr.NotLeaderForPartition: records.NoLeader} {
		inBlackout(t, nil, func(o *blackout) {
			o.fail(failure, 12)
			o.loseTailOfLastLeader()
			o.wantLeaderAfter(70, leader)
		})
	}
}

func TestLastLeaderWithAFailedDiskDoesNotBeatARequiredLog(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.fail(kerr.KafkaStorageError, 11)
		o.loseTailOfLastLeader()
		o.wantLeaderAfter(70, records.NoLeader)
	})
}

func TestLowerMinimumDoesNotEndTheWait(t *testing.T) {
	inBlackout(t, nil, func(o *blackout) {
		o.fail(errFailedLogin, 12)
		o.loseTailOfLastLeader()
		o.setTopicConfig("min.insync.replicas", "1")
		o.wantWaitWithoutLimit(12)
		o.fail(nil, 12)
		o.wantLeaderAfter(31, 12)
		o.wait(20)
		o.wantNoMarksOfTheOutage()
	})
}
