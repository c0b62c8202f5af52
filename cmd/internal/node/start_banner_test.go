package node

import (
	"math"
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/config"
	"yakt/records"
)

func TestSuggestedBrokerIDIsValid(t *testing.T) {
	t.Parallel()
	for id, want := range map[int32]string{1: "node.id=101", math.MaxInt32: "node.id=2147483547"} {
		if got := (banner{settings: config.Settings{NodeID: id}}).brokerProperties(); got[1] != want {
			t.Errorf("%q, want %q", got[1], want)
		}
	}
}

func TestSuggestedBrokerIDIsFree(t *testing.T) {
	t.Parallel()
	b := banner{settings: config.Settings{NodeID: 1}, controllers: []int32{102, 1, 101}}
	if got := b.brokerProperties(); got[1] != "node.id=103" {
		t.Error(got[1])
	}
}

func TestQuorumNamesAllControllersAndKeepsTheReplicasOfOffsets(t *testing.T) {
	t.Parallel()
	s := config.Settings{NodeID: 2, Listener: config.Listener{Advertise: "b:1"}}
	got := banner{settings: s, otherVoters: map[int32]string{1: "a:1", 3: "c:1"}}.brokerProperties()
	if !slices.Contains(got, "controller.quorum.bootstrap.servers=a:1,b:1,c:1") ||
		slices.ContainsFunc(got, func(line string) bool { return slices.Contains(singleReplica, line) }) {
		t.Error(got)
	}
}

func firstStart(listener config.Listener) banner {
	return banner{
		settings: config.Settings{NodeID: 1, Listener: listener}, listen: listener.Advertise,
		clusterID: "YRx8WoY4Sf6A3PgWVgH5ew", newDir: true, needsBroker: true, level: records.DefaultMetadataVersion, minISR: "1",
	}
}

func TestFirstStartFitsOnOneScreen(t *testing.T) {
	t.Parallel()
	for _, others := range []map[int32]string{nil, {2: "127.0.0.1:5020"}} {
		b := firstStart(config.Listener{ListenerName: "CONTROLLER", Advertise: "127.0.0.1:5010", Protocol: config.Plaintext})
		b.otherVoters = others
		text := b.String()

		lines := strings.Split(strings.TrimSpace(text), "\n")
		if len(lines) > 24 || slices.ContainsFunc(lines, func(line string) bool { return len(line) > 80 }) {
			t.Errorf("the text does not fit into 24 lines of 80 characters:\n%s", text)
		}
		for _, want := range []string{"http://127.0.0.1:5010/\n", "yakt status --server 127.0.0.1:5010\n"} {
			if !strings.Contains(text, want) {
				t.Errorf("want %q in:\n%s", want, text)
			}
		}
	}
}

func TestSuggestedListenerDiffersFromTheControllers(t *testing.T) {
	t.Parallel()
	for listener, want := range map[config.Listener][]string{
		{ListenerName: "PLAINTEXT", Advertise: "localhost:9092", Protocol: "PLAINTEXT"}: {
			"listeners=BROKER://127.0.0.1:9093", "controller.listener.names=PLAINTEXT", "inter.broker.listener.name=BROKER",
			"listener.security.protocol.map=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
		},
		{ListenerName: "SSL", Advertise: "localhost:9093", Protocol: "PLAINTEXT"}: {
			"listeners=PLAINTEXT://127.0.0.1:9092", "controller.listener.names=SSL",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:PLAINTEXT",
		},
		{ListenerName: "CONTROLLER", Advertise: "localhost:9093", Protocol: "SASL_SSL"}: {
			"listeners=PLAINTEXT://127.0.0.1:9092", "controller.listener.names=CONTROLLER",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_SSL",
		},
	} {
		if got := firstStart(listener).brokerListenerProperties(); !slices.Equal(got, want) {
			t.Errorf("%+v: got %q, want %q", listener, got, want)
		}
	}
}

func TestSuggestedBrokerLoginUsesAnEnabledMechanism(t *testing.T) {
	for enabled, want := range map[string]string{
		"PLAIN,SCRAM-SHA-512": "SCRAM-SHA-512", "SCRAM-SHA-256": "SCRAM-SHA-256", "OAUTHBEARER": "OAUTHBEARER", "PLAIN": "PLAIN",
	} {
		var b banner
		b.settings.ListenerName, b.settings.Protocol = "CONTROLLER", "SASL_PLAINTEXT"
		b.settings.Properties = map[string]string{"listener.name.controller.sasl.enabled.mechanisms": enabled}

		got := b.brokerSecurityProperties()
		jaasKey := "listener.name.controller." + strings.ToLower(want) + ".sasl.jaas.config="
		if len(got) < 2 || got[0] != "sasl.mechanism.controller.protocol="+want || !strings.HasPrefix(got[1], jaasKey) {
			t.Errorf("%s: got %q, want a login by %s", enabled, got, want)
		}
	}
}
