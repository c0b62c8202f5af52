package resources

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/config"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/httpapi/risks"
)

func TestOnlyRiskyChangesOfATopicNeedYes(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders -p 2 -r 2 -c retention.ms=1000 -c cleanup.policy=delete -c min.insync.replicas=1")
	const alter = "topics alter orders "

	c.wantHarmless(alter + "--set retention.ms=2000 --set max.message.bytes=5000000")
	c.wantRisk(alter+"--set retention.ms=1999", `from "2000" to "1999"`)
	c.wantHarmless(alter + "--set retention.ms=-1")
	c.wantRisk(alter+"--set retention.ms=5000", `from "-1" to "5000"`)

	// Dummy brokers report no configs, so only a stored default is known.
	c.wantRisk(alter+"--delete retention.ms", "to an unknown value")
	c.wantRows(alter+"--delete retention.ms", "There is nothing to change.")
	c.wantRisk(alter+"--set retention.bytes=1000000", "from an unknown value")
	c.wantRows("brokers alter --all --set log.retention.bytes=2000000 --yes")
	c.wantHarmless(alter + "--delete retention.bytes")
	c.wantRows(alter + "--set retention.bytes=-1")
	c.wantRisk(alter+"--delete retention.bytes", `to "2000000"`)

	c.wantRisk(alter+"--set cleanup.policy=compact,delete", "delete messages")
	c.wantHarmless(alter + "--set cleanup.policy=compact")
	c.wantRisk(alter+"--set cleanup.policy=delete", "delete messages")
	c.wantHarmless(alter + "--set unclean.leader.election.enable=false")
	c.wantRisk(alter+"--set unclean.leader.election.enable=TRUE", "acknowledged")
	c.wantHarmless(alter + "--set remote.storage.enable=false")
	c.wantHarmless(alter + "--set min.insync.replicas=2")
	c.wantRisk(alter+"--set min.insync.replicas=3", "only 2 in-sync replicas")
	c.wantRisk(alter+"--partitions 3", "never be removed")

	c.wantRefusal(alter+"--partitions 1", "partitions")
	c.wantRefusal(alter+"--set retention.ms=soon", "whole number")
	c.wantRefusal(alter+"--set retention.ms=1 --delete retention.ms", "both set and deleted")
	c.wantRefusal(alter, "no change")

	c.wantRisk(alter+"--set max.message.bytes=2MiB", `to "2097152" (from 5 MB to 2 MiB)`)
	c.wantRefusal(alter+"--set retention.ms=1GiB", "not a time")

	// The ISR counts, not the replicas.
	c.wantHarmless(alter + "--set min.insync.replicas=1")
	orders, _ := c.controller.Image().TopicByName("orders")
	for _, p := range orders.Partitions() {
		c.fenceBroker(p.Leader)
		break
	}
	c.wantRisk(alter+"--set min.insync.replicas=2", "only 1 in-sync replica")
}

func (c *cluster) fenceBroker(id int32) {
	fencing := plan.RegistrationChange{BrokerID: id, Fenced: new(true)}
	if r, err := c.controller.Run(c.t.Context(), access.Caller{}, fencing); err != nil || r.Refusal != nil {
		c.t.Fatal(err, r.Refusal)
	}
}

func TestNewTopicThatCannotWorkIsCreatedWithAWarning(t *testing.T) {
	c := newCluster(t, config.Default())
	for line, want := range map[string][]risks.Code{
		"topics create a -r 3 -c min.insync.replicas=2 -c max.message.bytes=1KiB -c retention.ms=7d": nil,
		"topics create b -r 2 -c min.insync.replicas=3 -c max.message.bytes=10": {
			risks.MessageLimitLowered, risks.MinISRTooHigh, risks.GuaranteeLost,
		},
		"topics create c -r 2": {risks.NoSpareReplica},
	} {
		var result findings
		if c.decode(line, &result); !slices.Equal(result.RiskCodes, want) {
			t.Errorf("%s: want %v, got %+v", line, want, result)
		}
	}
	c.wantTopics(3)
	c.wantRows("topics describe a", "retention.ms 604800000", "max.message.bytes 1024")
}

func TestOnlyRiskyChangesOfBrokersNeedYes(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders -r 2")

	c.wantRisk("brokers alter --all --set message.max.bytes=10", "to 10 bytes")
	c.wantHarmless("brokers alter --all --set message.max.bytes=5000000")
	c.wantRisk("brokers alter --all --set log.retention.ms=1000", "from an unknown value")
	c.wantHarmless("brokers alter --all --set log.retention.ms=2000")
	c.wantRisk("brokers alter 101 --set log.retention.ms=1999", `from "2000" to "1999"`)
	c.wantRows("brokers configs", "log.retention.ms 2000")
	c.wantRows("brokers configs 101", "log.retention.ms 1999")
	c.wantHarmless("brokers alter 101 --delete log.retention.ms")
	c.wantRisk("brokers alter --all --delete log.retention.ms", "to an unknown value")
	c.wantRows("brokers alter --all --delete log.retention.ms", "There is nothing to change.")

	c.wantRisk("brokers alter --all --set min.insync.replicas=3", "only 1 in-sync replica")
	c.wantHarmless("brokers alter --all --set min.insync.replicas=2")
	c.wantRisk("brokers alter 101 --set listener.name.internal.max.connections=5", "connections")
	c.wantRisk("brokers alter 101 --set max.connections.per.ip.overrides=192.0.2.1:0", "locked out")

	if out := c.wantRows("brokers alter 101 --set retention.ms=1 --set plugin.key=hunter2 --dry-run"); strings.Contains(out, "hunter2") ||
		!strings.Contains(out, "Warning: ") {
		t.Errorf("want the controller's warning and no secret, got\n%s", out)
	}
	c.wantRefusal("brokers alter --all --set log.retention.hours=1", "cannot change at run time")
	c.wantRefusal("brokers alter --set message.max.bytes=1", "either")
	c.wantRefusal("brokers alter 101 --all --set message.max.bytes=1", "either")
}

func TestPreviewShowsNoSecret(t *testing.T) {
	addr := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"configs": {}, "risks": [{"message": "grave", "needsConsent": true}]}`)
	})
	c := &cluster{t: t, flags: []string{"--server", addr}}

	for _, name := range []string{"ssl.key.password", "listener.name.a.plain.sasl.jaas.config", "sasl.plugin.token"} {
		out, err := c.run("brokers", "alter", "1", "--set", name+"=hunter2")
		if !errors.Is(err, errNotConfirmed) || strings.Contains(out, "hunter2") {
			t.Errorf("%s: want a risk without the value, got %v and\n%s", name, err, out)
		}
	}
}

func TestUnknownBrokerConfigGetsAWarning(t *testing.T) {
	c := newCluster(t, config.Default())
	if out := c.wantRows("brokers alter --all --set log.retention.msec=1000"); !strings.Contains(out, "Kafka knows no broker config") {
		t.Errorf("want a warning, got\n%s", out)
	}
}

func TestDummyBrokerHasKafkasLimitOnMessages(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders")
	c.wantHarmless("topics alter orders --set max.message.bytes=2MiB")
	c.wantRisk("topics alter orders --delete max.message.bytes", "to 1,048,588 bytes")
	c.wantRisk("brokers alter --all --set message.max.bytes=100kB", "from 1,048,588 bytes")
	c.wantHarmless("brokers alter --all --delete message.max.bytes")
}
