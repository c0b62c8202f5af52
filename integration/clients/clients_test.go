package clients

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// clientTimeout limits a step of a client, with its retries.
const clientTimeout = time.Minute

// admin connects an admin client to YAKt's own address, with the login of y.
func admin(t *testing.T, y *harness.Yakt) (*kadm.Client, context.Context) {
	t.Helper()
	options := append(y.Options(), kgo.SeedBrokers(y.Addr), kgo.MetadataMinAge(50*time.Millisecond))
	client, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	ctx, cancel := context.WithTimeout(t.Context(), clientTimeout)
	t.Cleanup(cancel)
	return kadm.NewClient(client), ctx
}

func TestFlagListsTheControllerBesideTheBrokers(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, harness.ListController)
	harness.StartFakeBroker(t, y, 101)
	client, ctx := admin(t, y)
	m, err := client.Metadata(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if m.Cluster != y.ClusterID || m.Controller != 1 {
		t.Errorf("got cluster %q and controller %d", m.Cluster, m.Controller)
	}
	// Clients must find the controller among the nodes.
	if ids := m.Brokers.NodeIDs(); !slices.Equal(ids, []int32{1, 101}) {
		t.Errorf("got nodes %v", ids)
	}
}

func TestFlagHidesTheControllerFromClients(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, "--list-controller=false")
	client, ctx := admin(t, y)
	m, err := client.Metadata(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if m.Controller != -1 || len(m.Brokers) != 0 {
		t.Errorf("without brokers, got nodes %v and controller %d", m.Brokers.NodeIDs(), m.Controller)
	}
	harness.StartFakeBroker(t, y, 102)
	harness.StartFakeBroker(t, y, 101)
	client, ctx = admin(t, y)
	if m, err = client.Metadata(ctx); err != nil {
		t.Fatal(err)
	}
	if ids := m.Brokers.NodeIDs(); !slices.Equal(ids, []int32{101, 102}) || !slices.Contains(ids, m.Controller) {
		t.Errorf("got nodes %v and controller %d", ids, m.Controller)
	}
}

func TestTopicIsCreatedAndDeleted(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, harness.ListController)
	for _, id := range []int32{101, 102, 103} {
		harness.StartFakeBroker(t, y, id)
	}
	client, ctx := admin(t, y)
	configs := map[string]*string{"cleanup.policy": kadm.StringPtr("compact")}
	created, err := client.CreateTopic(ctx, 6, 3, configs, "orders")
	if err != nil {
		t.Fatal(err)
	}
	if created.NumPartitions != 6 || created.ReplicationFactor != 3 {
		t.Errorf("created %+v", created)
	}
	topics, err := client.ListTopics(ctx, "orders")
	if err != nil {
		t.Fatal(err)
	}
	orders := topics["orders"]
	if orders.ID != created.ID || len(orders.Partitions) != 6 {
		t.Fatalf("described %+v", orders)
	}
	led := map[int32]int{}
	for _, p := range orders.Partitions {
		led[p.Leader]++
		replicas := slices.Sorted(slices.Values(p.Replicas))
		if !slices.Equal(replicas, []int32{101, 102, 103}) || len(p.ISR) != 3 {
			t.Errorf("partition %+v", p)
		}
	}
	if led[101] != 2 || led[102] != 2 || led[103] != 2 {
		t.Errorf("led partitions by broker: %v", led)
	}
	if _, err := client.CreateTopic(ctx, 1, 1, nil, "orders"); !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Errorf("the second creation returned %v", err)
	}
	if deleted, err := client.DeleteTopics(ctx, "orders"); err != nil || deleted["orders"].Err != nil {
		t.Fatalf("the deletion returned %v, %+v", err, deleted)
	}
	topics, err = client.ListTopics(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if len(topics) != 0 {
		t.Errorf("topics after the deletion: %v", topics.Names())
	}
	deleted, err := client.DeleteTopics(ctx, "orders")
	if err != nil || !errors.Is(deleted["orders"].Err, kerr.UnknownTopicOrPartition) {
		t.Errorf("the second deletion returned %v, %+v", err, deleted)
	}
}

func TestNewClusterAnswersWithoutBrokers(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	client, ctx := admin(t, y)
	m, err := client.Metadata(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if m.Controller != 1 || len(m.Brokers) != 1 || len(m.Topics) != 0 {
		t.Errorf("metadata %+v", m)
	}
	if _, err := client.CreateTopic(ctx, 1, 1, nil, "early"); !errors.Is(err, kerr.InvalidReplicationFactor) {
		t.Errorf("a creation without brokers returned %v", err)
	}
	topics, err := client.ListTopics(ctx, "early")
	if err != nil {
		t.Fatal(err)
	}
	if err := topics["early"].Err; !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("the description returned %v", err)
	}
}

// TestTopicsOutliveTheirBrokers describes and deletes topics after all brokers have died and YAKt
// has restarted.
func TestTopicsOutliveTheirBrokers(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	y := harness.StartYakt(t, harness.ListController)
	broker := harness.StartFakeBroker(t, y, 101)
	client, ctx := admin(t, y)
	for _, name := range []string{"kept", "removed"} {
		if _, err := client.CreateTopic(ctx, 3, 1, nil, name); err != nil {
			t.Fatal(err)
		}
	}
	broker.Stop()
	y.Kill()
	y.Args = append(y.Args, "--config", propertiesFile(t, "broker.session.timeout.ms=1000"))
	y.Start(t)
	harness.Eventually(t, clientTimeout, "the silent broker fenced", func() error {
		m, err := y.Metadata()
		if err == nil && m.Unfenced(101) {
			err = errors.New("it is unfenced")
		}
		return err
	})
	client, ctx = admin(t, y)
	topics, err := client.ListTopics(ctx, "kept")
	if err != nil {
		t.Fatal(err)
	}
	if kept := topics["kept"]; len(kept.Partitions) != 3 {
		t.Errorf("described %+v", kept)
	}
	for _, p := range topics["kept"].Partitions {
		if p.Leader != -1 {
			t.Errorf("partition %d has leader %d", p.Partition, p.Leader)
		}
	}
	if deleted, err := client.DeleteTopics(ctx, "removed"); err != nil || deleted["removed"].Err != nil {
		t.Errorf("the deletion returned %v, %+v", err, deleted)
	}
	if m := y.MustMetadata(t); len(m.Topics) != 1 || m.Topics[0].Name != "kept" {
		t.Errorf("topics %+v", m.Topics)
	}
}

func TestObserverFollowsTheLogThroughARestart(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t, harness.ListController)
	observer := harness.StartObserver(t, y, 900)
	harness.StartFakeBroker(t, y, 101)
	client, ctx := admin(t, y)
	for _, name := range []string{"one", "two"} {
		if _, err := client.CreateTopic(ctx, 2, 1, nil, name); err != nil {
			t.Fatal(err)
		}
	}
	observer.WaitFor(t, y.MustMetadata(t).Offset)
	y.Stop(t)
	y.Start(t)
	client, ctx = admin(t, y)
	if _, err := client.CreateTopic(ctx, 2, 1, nil, "three"); err != nil {
		t.Fatal(err)
	}
	m := y.MustMetadata(t)
	observer.WaitFor(t, m.Offset)
	if _, _, epoch := observer.Position(); epoch != m.Epoch {
		t.Errorf("the observer is in epoch %d, the controller in %d", epoch, m.Epoch)
	}
	for _, v := range observer.Violations() {
		t.Error(v)
	}
}
