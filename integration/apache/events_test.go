package apache

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestEventsNameWhoDeletedATopic asks three nodes that have never had the log of the deletion.
func TestEventsNameWhoDeletedATopic(t *testing.T) {
	tier.Soak(t, "brokers")
	t.Parallel()
	needJava(t)
	q := harness.StartQuorum(t, "--override", "metadata.log.max.record.bytes.between.snapshots=1")
	clients := harness.FreeAddr(t)
	b := StartBroker(t, Current, 101, q.Nodes[0], ByBootstrapServers(q.Nodes...),
		"listeners=PLAINTEXT://"+harness.FreeAddr(t)+",CLIENTS://"+clients,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN",
		"listener.name.clients.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "+
			`required user_alice="alice" user_bob="bob";`)
	waitStarted(t, b.process)
	as := func(user string) *kadm.Client {
		login := saslplain.Auth{User: user, Pass: user}.AsMechanism()
		return kadm.NewClient(b.Client(t, kgo.SeedBrokers(clients), kgo.SASL(login)))
	}
	alice, bob := as("alice"), as("bob")
	create := func(name string) {
		if _, err := alice.CreateTopic(t.Context(), 1, 1, nil, name); err != nil {
			t.Fatal(err)
		}
	}
	create("orders")
	if _, err := bob.DeleteTopic(t.Context(), "orders"); err != nil {
		t.Fatal(err)
	}

	snapshots := func(y *harness.Yakt) int { return strings.Count(y.Process().Output().String(), "took a snapshot") }
	before, later := []int{snapshots(q.Nodes[0]), snapshots(q.Nodes[1]), snapshots(q.Nodes[2])}, 0
	harness.Eventually(t, time.Minute, "three snapshots on each node", func() error {
		later++
		create(fmt.Sprint("later-", later))
		for i, y := range q.Nodes {
			if took := snapshots(y) - before[i]; took < 3 {
				return fmt.Errorf("node %d has taken %d", i+1, took)
			}
		}
		return nil
	})
	for i, y := range q.Nodes {
		y.Kill()
		if err := os.RemoveAll(y.Dir); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			y.Args = append(y.Args, "-e", "2/"+q.Nodes[1].Addr)
		}
		y.Start(t)
		q.WaitVoters(t, 3)
		if !strings.Contains(y.Process().Output().String(), "restored a snapshot") {
			t.Fatalf("node %d has got the whole log", i+1)
		}
		harness.Eventually(t, time.Minute, "the new node names both authors", func() error {
			page := runYakt(t, "events", "--server", y.Addr, "--topic", "orders")
			created, deleted, _ := strings.Cut(page, "was deleted")
			if !strings.Contains(created, "User:alice") || !strings.Contains(deleted, "User:bob") {
				return fmt.Errorf("it says: %s", page)
			}
			return nil
		})
	}
}
