package apache

import (
	"crypto/tls"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestRunningClusterChangesToSASL turns on SASL_SSL between three controllers and two brokers, one
// process at a time. Then it replaces the CA. Meanwhile a client creates topics through the
// brokers, and another one produces.
func TestRunningClusterChangesToSASL(t *testing.T) {
	tier.Soak(t, "brokers")
	t.Parallel()
	needJava(t)
	ca, next := harness.NewCA(t), harness.NewCA(t)
	next.Dir = ca.Dir
	q := harness.ListedQuorum(t)
	q.StartAll(t)
	d := &deployment{q: q}
	var addrs []string
	for id := range int32(2) {
		b := StartBroker(t, Current, 101+id, q.Nodes[0], ByBootstrapServers(q.Nodes...))
		d.brokers, addrs = append(d.brokers, b), append(addrs, b.Addr)
	}
	for _, b := range d.brokers {
		b.WaitRunning(t)
		d.clients = append(d.clients, b.Client(t))
	}
	users, err := kadm.NewClient(d.clients[0]).AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
		{User: "broker", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "secret"},
	})
	if err != nil || users.Error() != nil {
		t.Fatal(err, users.Error())
	}
	d.steady = startSteadyProducer(t, d.brokers[0], partitionsEach, 2)
	d.creator = startCreator(t, addrs, "created-")

	secure := append(ca.Stores(t, "controller"),
		"listener.security.protocol.map=CONTROLLER:SASL_SSL", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"yakt.controller.principals=User:CN=controller,OU=kafka,O=example")
	restart := func(client *tls.Config, properties ...string) {
		t.Helper()
		for _, y := range q.Nodes {
			y.Stop(t)
			y.Configure(t, properties...)
			y.TLS = client
			y.Start(t)
			q.WaitVoters(t, 3) // so that two of them stay connected when the next one stops
			d.waitWorking(t)
		}
	}
	restart(nil, append(slices.Clone(secure), "yakt.accept.plaintext=true")...)
	ca.Trust(t, ca, next) // brokers only read it when they start
	for _, b := range d.brokers {
		b.Stop(t)
		b.add(t, append(ca.Stores(t, "broker"),
			"listener.security.protocol.map=CONTROLLER:SASL_SSL,PLAINTEXT:PLAINTEXT",
			"sasl.mechanism.controller.protocol=SCRAM-SHA-512",
			"listener.name.controller.scram-sha-512.sasl.jaas.config="+
				"org.apache.kafka.common.security.scram.ScramLoginModule required "+
				`username="broker" password="secret";`)...)
		b.Start(t)
		b.WaitRunning(t)
		d.waitInSync(t)
	}
	encrypted := ca.Client(t, "controller")
	restart(encrypted, secure...)

	next.Issue(t, "controller")
	encrypted = next.Client(t, "controller")
	harness.Eventually(t, time.Minute, "the new certificate", func() error {
		for _, y := range q.Nodes {
			if err := (&harness.Yakt{Addr: y.Addr, Login: harness.Login{TLS: encrypted}}).Ready(); err != nil {
				return err
			}
		}
		return nil
	})
	for _, y := range q.Nodes {
		y.TLS = encrypted
	}
	next.Trust(t, next)
	restart(encrypted, secure...) // all connections are new
	for _, b := range d.brokers {
		b.yakt = nil // its own listener still has plain text
	}
	d.checkNothingLost(t)
}

// add appends properties to those of a stopped broker. The last of equal keys wins.
func (b *Broker) add(t testing.TB, properties ...string) {
	t.Helper()
	text, err := os.ReadFile(b.file)
	if err == nil {
		err = os.WriteFile(b.file, []byte(string(text)+strings.Join(properties, "\n")+"\n"), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// waitInSync waits until both brokers have all records of the producer, so that one may stop.
func (d *deployment) waitInSync(t *testing.T) {
	t.Helper()
	harness.Eventually(t, time.Minute, "all replicas are in sync", func() error {
		m, err := d.q.Nodes[0].Metadata()
		if err != nil {
			return err
		}
		topic, _ := m.Topic(d.steady.topic)
		for _, p := range topic.Partitions {
			if len(p.ISR) < len(p.Replicas) {
				return fmt.Errorf("partition %+v", p)
			}
		}
		return nil
	})
}
