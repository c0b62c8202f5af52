package testcluster

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/integration/yakttest"
)

// startQuorum starts three controllers whose leader outlasts a stall of the machine. In an election that the test has not
// asked for, a client could repeat a change that has succeeded. In the soak they have the defaults, as in a user's test.
func startQuorum(t *testing.T, options yakttest.Options) *yakttest.Cluster {
	options.Controllers = 3
	options.Binary = harness.Binary(t)
	options.Args = tier.Size([]string{"--override", harness.SteadyLeader}, options.Args)
	return yakttest.Start(t, options)
}

func createListAndDelete(t *testing.T, client *kadm.Client, topic string) {
	t.Helper()
	if _, err := client.CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
		t.Fatalf("create %s: %v", topic, err)
	}
	if topics, err := client.ListTopics(t.Context()); err != nil || !topics.Has(topic) || len(topics) != 1 {
		t.Fatalf("the topics are %q, want only %s: %v", topics.Names(), topic, err)
	}
	if _, err := client.DeleteTopic(t.Context(), topic); err != nil {
		t.Fatalf("delete %s: %v", topic, err)
	}
}

func TestNoCallFailsAfterAFailover(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	sizes := tier.Size([]int{4}, []int{1, 3, 4, 9})
	failovers := tier.Size(2, 20)

	for _, dummies := range sizes {
		t.Run(fmt.Sprint(dummies, " dummies"), func(t *testing.T) {
			t.Parallel()
			cluster := startQuorum(t, yakttest.Options{Brokers: dummies})
			client := admin(t, cluster)
			createListAndDelete(t, client, "before")

			for round := range failovers {
				leader := cluster.Leader()
				cluster.Kill(leader)
				if round%2 == 0 { // A list has fewer attempts than a change.
					if _, err := client.ListTopics(t.Context()); err != nil {
						t.Fatalf("the first call after failover %d: %v", round, err)
					}
				}
				createListAndDelete(t, client, fmt.Sprint("after-", round))
				cluster.Restart(leader)
			}
		})
	}
}

// refresh is the call of docs/start/test-cluster.md.
func refresh(cluster *yakttest.Cluster, client *kgo.Client) {
	cluster.Refresh(func(ctx context.Context) error {
		_, err := client.Request(ctx, kmsg.NewPtrMetadataRequest())
		return err
	})
}

// With more than nine dummies, one Metadata request can fail after a kill.
func TestRefreshedClientKnowsWhereEachDummyIs(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	cluster := startQuorum(t, yakttest.Options{Brokers: 30})
	client := connect(t, cluster)
	check := func(topic string) {
		refresh(cluster, client)

		// Nothing repeats these requests, and nothing refreshes the metadata before them.
		for _, dummy := range client.DiscoveredBrokers() {
			if _, err := dummy.Request(t.Context(), kmsg.NewPtrListGroupsRequest()); err != nil {
				t.Fatalf("%s: %v", topic, err)
			}
		}
		createListAndDelete(t, kadm.NewClient(client), topic)
	}

	check("at-the-start")
	for round := range tier.Size(1, 50) {
		leader := cluster.Leader()
		cluster.Kill(leader)
		check(fmt.Sprint("after-kill-", round))
		cluster.Restart(leader)
		check(fmt.Sprint("after-restart-", round))
	}
}

func TestRefreshRepeatsAFailedRequest(t *testing.T) {
	t.Parallel()
	attempts := 0
	yakttest.Start(t, yakttest.Options{Binary: harness.Binary(t)}).Refresh(func(context.Context) error {
		if attempts++; attempts == 1 {
			return errors.New("connection refused")
		}
		return nil
	})
	if attempts != 2 {
		t.Errorf("got %d attempts, want 2", attempts)
	}
}

func TestEachDummyAnswersAfterAStandbyIsKilled(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	cluster := startQuorum(t, yakttest.Options{})
	standby := cluster.Leader()%3 + 1
	cluster.Kill(standby)

	// This call goes to each broker, and franz-go does not repeat it after a refused connection.
	if _, err := admin(t, cluster).ListGroups(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestDummiesThatCannotSpreadAreNotAwaited has a metadata.version whose dummies stay at the active controller.
func TestDummiesThatCannotSpreadAreNotAwaited(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	log := &logRecorder{TB: t}
	cluster := yakttest.Start(log, yakttest.Options{Controllers: 3, Binary: harness.Binary(t), Args: []string{"--metadata-version", "3.6"}})
	if len(log.lines) > 0 {
		t.Errorf("the start has logged %q", log.lines)
	}
	createListAndDelete(t, admin(t, cluster), "orders")
}

type logRecorder struct {
	testing.TB
	lines []string
	// isFailed lets the code under test believe that the test has failed.
	isFailed bool
}

func (r *logRecorder) Failed() bool { return r.isFailed }

func (r *logRecorder) Logf(format string, args ...any) {
	r.lines = append(r.lines, fmt.Sprintf(format, args...))
}

func TestEachNewTopicIsListed(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	topics := tier.Size(50, 5000)
	client := admin(t, startQuorum(t, yakttest.Options{}))
	for i := range topics {
		createListAndDelete(t, client, fmt.Sprint("topic-", i))
	}
}

func TestEachDummyAppliesTheUsersAndACLs(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	users := map[string]string{"root": "secret", "alice": `a,b="c"]`}
	cluster := startQuorum(t, yakttest.Options{Users: users, SuperUsers: []string{"root"}, ACLs: []yakttest.ACL{
		{Principal: "User:alice", Operation: "ALL", ResourceType: "TOPIC", ResourceName: "alice-", PatternType: "PREFIXED"},
	}})
	login := func(user string) *kgo.Client {
		return connect(t, cluster, kgo.SASL(scram.Auth{User: user, Pass: users[user]}.AsSha512Mechanism()))
	}

	alice := login("alice")
	for dummy := 101; dummy <= 103; dummy++ {
		for prefix, want := range map[string]error{"alice-": nil, "bob-": kerr.TopicAuthorizationFailed} {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: fmt.Sprint(prefix, dummy), NumPartitions: 1, ReplicationFactor: 1}}
			resp, err := alice.Broker(dummy).RetriableRequest(t.Context(), req)
			if err == nil {
				err = kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
			}
			if !errors.Is(err, want) {
				t.Errorf("create %s%d: got %v, want %v", prefix, dummy, err, want)
			}
		}
	}

	cluster.Restart(cluster.Leader())
	if _, err := kadm.NewClient(login("root")).CreateTopic(t.Context(), 1, 3, nil, "bob-1"); err != nil {
		t.Errorf("the super user got %v", err)
	}
}
