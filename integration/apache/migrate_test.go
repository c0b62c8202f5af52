package apache

import (
	"fmt"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// migrations are the clusters that move with the commands for stopped controllers.
var migrations = []migration{
	{name: "Certificates", version: Current, brokers: 1, killed: true, patient: true, certificates: true},
	{name: "Plain", version: Current, brokers: 1, killed: true, patient: true},
	{name: "Secured", version: "4.3.2", brokers: 3, secured: true},
	{name: "SecuredDynamic", version: Current, brokers: 3, secured: true, dynamic: true, checkpoints: true},
	{name: "Kafka40", version: "4.0.2", brokers: 3},
	{name: "Kafka40Dynamic", version: "4.0.2", brokers: 3, dynamic: true, checkpoints: true},
	{name: "Level39", version: "4.0.2", release: "3.9-IV0", brokers: 3},
	{name: "Level39Dynamic", version: Current, release: "3.9-IV0", brokers: 3, dynamic: true},
	{name: "Kafka39", version: kafka39, brokers: 3},
	{name: "LargeLog", version: Current, brokers: 1, large: true},
}

// TestClusterMovesToYaktAndBack moves a cluster from three of Apache's controllers to YAKt, back,
// and to YAKt again. Meanwhile clients create topics, produce and consume, and the brokers keep
// running.
func TestClusterMovesToYaktAndBack(t *testing.T) {
	tier.Soak(t, "offline_migrations")
	for _, m := range migrations {
		t.Run(m.name, m.run)
	}
}

// TestOlderReleaseMovesToYaktAndBack is the short form of that test for each older release of Kafka, with one broker.
func TestOlderReleaseMovesToYaktAndBack(t *testing.T) {
	tier.Soak(t, "versions")
	for _, old := range olderBrokers {
		t.Run("Kafka-"+old.version, migration{version: old.version, brokers: 1, killed: true, patient: true}.run)
	}
}

// migration describes a cluster.
type migration struct {
	name         string
	version      string // of controllers and brokers
	release      string // the metadata.version; empty: the latest
	voters       int    // 0: three
	brokers      int
	secured      bool // by SASL_SSL and an authorizer
	certificates bool // by SSL and an authorizer, with a certificate for each controller
	dynamic      bool // the log names the voters
	checkpoints  bool // the log starts with a checkpoint
	large        bool // 200 MiB of log
	killed       bool // the active controller ends by SIGKILL, which is quicker
	patient      bool // the controllers keep their leader while the machine stalls
}

func (m migration) run(t *testing.T) {
	needJava(t)
	c := m.start(t)
	for round := range 3 {
		began := time.Now()
		way := "to YAKt"
		if round == 1 {
			way = "to Apache's controllers"
			c.out(t)
		} else {
			c.in(t, round == 0)
		}
		c.topics.waitFor(t, 10)
		c.steady.waitFor(t, aFew)
		t.Logf("%s: the longest wait for a topic took %.1f s, for a produced record %.1f s",
			way, c.topics.longestSince(began).Seconds(), c.steady.pause().Seconds())
		for _, b := range c.brokers {
			b.CheckUp(t)
		}
		c.checkContents(t)
	}
	c.finish(t)
}

// checkTopics compares the topics that a broker knows with those that were acknowledged.
func checkTopics(t testing.TB, b *Broker, created map[string]string) {
	t.Helper()
	client := b.Client(t)
	harness.Eventually(t, time.Minute, "the broker knows all topics", func() error {
		known, err := topicsOfSeed(t.Context(), client)
		if err != nil {
			return err
		}
		for name, id := range created {
			if known[name] != id {
				return fmt.Errorf("topic %s has id %q, want %q", name, known[name], id)
			}
		}
		return nil
	})
}
