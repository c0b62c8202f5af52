package controller

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/harness/handlerpool"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// pooledSite is a blackout whose brokers have finite pools of request handlers.
type pooledSite struct {
	*blackout
	pools   map[int32]*handlerpool.Broker
	clients map[int32]*handlerpool.Client
}

// inPooledSite runs a test. ordersHang says that the topic "orders" is on the disk that may hang.
func inPooledSite(t *testing.T, ordersHang bool, change func(*Config), test func(pooledSite)) {
	pools := map[int32]*handlerpool.Broker{}
	clients := map[int32]*handlerpool.Client{}
	for id := int32(11); id <= 13; id++ {
		pools[id] = new(handlerpool.Broker)
		clients[id] = &handlerpool.Client{Broker: pools[id], Sending: SendingToBroker}
	}
	describeDirs := func(takesLogLocks bool) func(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
		return func(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
			dirs := []kmsg.DescribeLogDirsResponseDir{{Dir: "/data", TotalBytes: 1 << 40, UsableBytes: 1 << 39}}
			return &kmsg.DescribeLogDirsResponse{Dirs: dirs}, clients[b.ID].Request(ctx, takesLogLocks)
		}
	}

	configure := func(cfg *Config) {
		listOffsets := brokersOf(cfg).Offsets
		brokersOf(cfg).Offsets = func(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
			if err := clients[b.ID].Request(ctx, ordersHang); err != nil {
				return nil, err
			}
			return listOffsets(ctx, b, req)
		}
		brokersOf(cfg).LogDirs = describeDirs(true)
		brokersOf(cfg).Disks = describeDirs(false)
		brokersOf(cfg).Versions = func(ctx context.Context, b *image.Broker) error { return clients[b.ID].Connect(ctx) }
		brokersOf(cfg).Configs = func(ctx context.Context, b *image.Broker, _ []string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
			return nil, clients[b.ID].Request(ctx, false)
		}
		if change != nil {
			change(cfg)
		}
	}
	inBlackout(t, configure, func(o *blackout) {
		o.wait(5)
		test(pooledSite{o, pools, clients})
	})
}

func (s pooledSite) turnOnPolicies() {
	s.setPolicies(plan.PolicyChange{Set: map[string]string{"demote.after": "20s", "max.shutdown.delay": "1m", "relieve.above": "85"}})
}

func (s pooledSite) wantBlocked(broker int32, want int) {
	s.t.Helper()
	if got := s.pools[broker].Blocked(); got != want {
		s.t.Fatalf("the controller blocks %d request handlers of broker %d, expected %d", got, broker, want)
	}
}

func (s pooledSite) resumeQueries(broker int32) *plan.Refusal {
	response, err := s.c.Run(s.t.Context(), access.Caller{Internal: true}, plan.QueryResumption(broker))
	if err != nil {
		s.t.Fatal(err)
	}
	return response.Refusal
}

func TestDiskThatHangsForADayCostsTwoHandlers(t *testing.T) {
	tier.Soak(t, "hung_disk")
	testHungLeader(t, 24*time.Hour)
}

func TestHungLeaderIsDemotedUntilItsQueriesResume(t *testing.T) { testHungLeader(t, 20*time.Minute) }

// testHungLeader lets a disk of the leader hang, with the policies on, an open web page, and a failover every five minutes.
func testHungLeader(t *testing.T, duration time.Duration) {
	inPooledSite(t, true, nil, func(s pooledSite) {
		s.turnOnPolicies()
		s.pools[11].Set(handlerpool.Faults{DiskHangs: true})
		s.wait(60)
		s.pools[11].Set(handlerpool.Faults{DiskHangs: true, BlockedByClients: handlerpool.Size - 2})
		s.wait(60)
		s.pools[11].Set(handlerpool.Faults{DiskHangs: true}) // Free handlers let the test count any further query.
		for range duration / (5 * time.Minute) {
			for range 20 {
				go s.c.ReplicaSizes(s.t.Context(), nil)
				go s.c.BrokerConfigs(s.t.Context(), []int32{11})
				s.wait(15)
			}
			s.wantBlocked(11, 2)
			s.wantLeader(12)
			s.failOver()
		}

		s.pools[11].Set(handlerpool.Faults{})
		s.wait(60)
		s.brokers[11].wantCondition(report.QueriesSuspended)
		for broker, want := range map[int32]bool{11: true, 12: true, 99: false} {
			if refusal := s.resumeQueries(broker); (refusal == nil) != want || (!want && refusal.Err != kerr.BrokerIDNotRegistered) {
				s.t.Errorf("the refusal for broker %d is %v", broker, refusal)
			}
		}
		s.wait(5)
		if status := s.c.BrokerStatuses()[11]; !status.CanTakeOver() {
			s.t.Errorf("after the repair, the account is %+v", status)
		}
	})
}

func TestBrokerWithAHungDiskLeadsUntilItAnswersNothing(t *testing.T) {
	inPooledSite(t, false, nil, func(s pooledSite) {
		s.turnOnPolicies()
		s.pools[11].Set(handlerpool.Faults{DiskHangs: true})
		s.wait(300)
		s.brokers[11].wantCondition(report.Hung)
		s.wantLeader(11)

		s.pools[11].Set(handlerpool.Faults{DiskHangs: true, BlockedByClients: handlerpool.Size})
		s.wantLeaderAfter(60, 12)
	})
}

// TestLostResponsesSuspendQueriesUntilAnOperatorResumesThem has a network that passes only small packets. The next controller cannot
// tell that from a disk that hangs, and any request that could show the difference might block a handler.
func TestLostResponsesSuspendQueriesUntilAnOperatorResumesThem(t *testing.T) {
	inPooledSite(t, true, nil, func(s pooledSite) {
		s.pools[13].Set(handlerpool.Faults{LostRequests: 2, ClosesAfter: time.Minute})
		s.wait(60)
		s.failOver()
		s.wait(120)
		s.brokers[13].wantCondition(report.QueriesSuspended)

		if refusal := s.resumeQueries(13); refusal != nil {
			s.t.Fatal(refusal)
		}
		s.wait(5)
		s.brokers[13].wantCondition(report.Serving)
	})
}

func TestMetadataThatResumesEndsTheSuspension(t *testing.T) {
	inPooledSite(t, true, nil, func(s pooledSite) {
		sick := s.brokers[13]
		s.pools[13].Set(handlerpool.Faults{DiskHangs: true, ClosesAfter: time.Minute})
		s.wait(120)
		sick.wantCondition(report.QueriesSuspended)

		stuckAt := s.l.EndOffset() - 1
		s.setTopicConfig("retention.ms", "1000")
		for range 60 {
			s.run(time.Second, s.brokers[11], s.brokers[12])
			sick.beat(func(req *kmsg.BrokerHeartbeatRequest) { req.CurrentMetadataOffset = stuckAt })
			sick.fetch(s.l.EndOffset())
		}
		s.wantBlocked(13, 2)

		s.pools[13].Set(handlerpool.Faults{})
		s.wait(5)
		sick.wantCondition(report.Serving)
	})
}

func TestBrokerAtItsConnectionLimitIsNoSuccessorAndIsNotDemoted(t *testing.T) {
	inPooledSite(t, true, nil, func(s pooledSite) {
		s.turnOnPolicies()
		s.pools[11].Set(handlerpool.Faults{AtConnectionLimit: true})
		s.clients[11].Disconnect()
		s.failOver()
		for range 180 {
			s.wait(1)
			if status := s.c.BrokerStatuses()[11]; status.CanTakeOver() {
				s.t.Fatalf("a stop may rely on the account %+v", status)
			}
		}
		s.brokers[11].wantCondition(report.Unresponsive)
		s.wantLeader(11)
	})
}

// suspendLongestLog ends all brokers, and lets the one with the longest log return first, with a disk that hangs.
func (s pooledSite) suspendLongestLog() {
	s.kill(13, 12, 11)
	s.boot(12, 100)
	s.pools[12].Set(handlerpool.Faults{DiskHangs: true})
	s.wait(60)
	s.brokers[12].wantCondition(report.Hung)
}

func TestBestLogWinsAlthoughAnotherDiskOfItsBrokerHangs(t *testing.T) {
	inPooledSite(t, false, nil, func(s pooledSite) {
		s.suspendLongestLog()
		s.boot(13, 70)
		s.boot(11, 80)
		s.wantLeaderAfter(5, 12)
		s.wantBlocked(12, 2)
	})
}

func TestRecoveryWaitsForARequiredLogWhoseRequestsAreWithheld(t *testing.T) {
	inPooledSite(t, true, nil, func(s pooledSite) {
		s.suspendLongestLog()
		s.boot(13, 70)
		s.boot(11, 80)
		s.wantLeaderAfter(300, records.NoLeader)
		s.wantBlocked(12, 3)

		s.pools[12].Set(handlerpool.Faults{})
		s.wantLeaderAfter(35, 12)
	})
}

func TestWithheldRequestDoesNotHoldAnUncleanElection(t *testing.T) {
	inPooledSite(t, true, nil, func(s pooledSite) {
		s.suspendLongestLog()
		s.boot(13, 70)
		s.boot(11, 80)
		s.wait(60)
		s.setTopicConfig("unclean.leader.election.enable", "true")
		s.wantLeaderAfter(70, 11)
	})
}

func TestRecoveryDoesNotWaitForTheOneBrokerBehindAFirewall(t *testing.T) {
	inPooledSite(t, true, nil, func(s pooledSite) {
		s.pools[13].Set(handlerpool.Faults{NetworkDown: true})
		s.fail(context.DeadlineExceeded, 13) // The test of access finds the firewall.
		s.failOver()
		s.wait(150)
		s.beginWait()
		s.wantLeaderAfter(5, 12)
	})
}

func TestWithoutPeriodicQueriesBrokersAreLeftAloneUntilAnElection(t *testing.T) {
	inPooledSite(t, true, func(cfg *Config) { cfg.NoPeriodicQueries = true }, func(s pooledSite) {
		s.turnOnPolicies()
		before := s.pools[11].Requests()
		s.wait(700)
		if n := s.pools[11].Requests() - before; n > 0 {
			s.t.Errorf("the broker has got %d requests", n)
		}

		s.beginWait()
		s.boot(13, 100)
		s.wantLeaderAfter(5, 13)
	})
}

func TestRecoveryWaitsForTheLateAnswersAboutARequiredLog(t *testing.T) {
	inPooledSite(t, false, func(cfg *Config) { cfg.RecoveryTimeout = 15 * time.Second }, func(s pooledSite) {
		s.pools[12].Set(handlerpool.Faults{Latency: 22 * time.Second})
		s.kill(13, 12, 11)
		s.boot(12, 100)
		s.wait(60) // The first probes measure it.
		s.boot(13, 70)
		s.boot(11, 80)
		s.wantLeaderAfter(150, 12)
	})
}

func TestSlowBrokerThatAlwaysFailsGetsOneTimeoutIfItIsNotRequired(t *testing.T) {
	alwaysFails := func(cfg *Config) {
		ask := brokersOf(cfg).Offsets
		brokersOf(cfg).Offsets = func(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
			resp, err := ask(ctx, b, req)
			if b.ID == 12 && err == nil {
				return nil, errors.New("the response is malformed")
			}
			return resp, err
		}
	}
	inPooledSite(t, false, alwaysFails, func(s pooledSite) {
		s.pools[12].Set(handlerpool.Faults{Latency: 2 * time.Second})
		s.kill(12, 13, 11)
		s.boot(12, 100)
		s.wait(60)
		s.boot(13, 70)
		s.boot(11, 80)
		s.wantLeaderAfter(50, records.NoLeader)
		s.wantLeaderAfter(60, 11)
	})
}
