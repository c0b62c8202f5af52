package config_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/image"
	"yakt/records"
)

const startupTimeout = "yakt.unclean.recovery.startup.timeout.ms"

// startedWith returns the image of a cluster of node 1 that stores some dynamic configs, each as "resource key value".
func startedWith(dynamic ...string) *image.Image {
	img := cmdtest.ImageWithConfigs(dynamic...)
	edit := img.Edit()
	edit.Replay(&records.FeatureLevel{Name: "metadata.version", Level: int16(records.DefaultMetadataVersion)}, img.EndOffset())
	edit.ReplayControl(&records.KRaftVoters{Voters: []records.Voter{{ID: 1}}}, img.EndOffset()+1)
	return edit.Image()
}

func TestOnlySettingsWithAnotherEffectDiffer(t *testing.T) {
	acls := cmdtest.WithAuthorizer
	const oauth = "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms=OAUTHBEARER\n" +
		"sasl.oauthbearer.expected.audience=kafka\nsasl.oauthbearer.jwks.endpoint.url=https://127.0.0.1/keys\n" // It is never fetched.
	const issuer, prefix = "sasl.oauthbearer.expected.issuer", "listener.name.controller.oauthbearer."
	img := startedWith(" min.insync.replicas 2")
	for _, test := range []struct{ one, other, want string }{
		{"", "unclean.leader.election.enable=true", "unclean.leader.election.enable"},
		{"num.partitions=3", "default.replication.factor=3", "default.replication.factor (revision 1) num.partitions"},
		{"", "log.retention.hours=1", "log.retention.ms"},
		{"", "group.consumer.max.session.timeout.ms=90000", "group.consumer.max.session.timeout.ms"},
		{"", "delegation.token.secret.key=a", "delegation.token.secret.key"},
		{"", startupTimeout + "=600000", startupTimeout + " (revision 1)"},
		{"", acls, "authorizer.class.name super.users"},
		{acls + "super.users=User:a", acls + "super.users=User:A", "super.users"},
		{oauth + prefix + issuer + "=a", oauth + prefix + issuer + "=b", issuer},

		{oauth + issuer + "=a", oauth + prefix + issuer + "=a", ""},
		{"", "unclean.leader.election.enable=FALSE\nnum.partitions=01\nlog.retention.hours=168", ""},
		{"", "node.id=2\nlog.dirs=other\nsuper.users=User:a\nssl.client.auth=required", ""},
		{"", "min.insync.replicas=3", ""}, // Both use the stored value.
		{acls + "super.users=User:a;User:b", acls + "super.users=User:b; User:a;\nallow.everyone.if.no.acl.found=false", ""},
		{"delegation.token.secret.key=a", "delegation.token.secret.key=b", ""},
	} {
		one := cmdtest.Settings(t, test.one)
		other := cmdtest.Settings(t, test.other)
		ofOther := other.Common(img)

		var differing []string
		for key, value := range one.Common(img) {
			if otherValue, reported := ofOther[key]; reported && otherValue != value {
				differing = append(differing, key)
			}
		}
		slices.Sort(differing)
		if got := strings.Join(differing, " "); got != test.want {
			t.Errorf("%q and %q differ in %q, want %q", test.one, test.other, got, test.want)
		}
	}
}

func TestComparedSettingsHaveNoSecret(t *testing.T) {
	const secret = "7654321"
	t.Setenv("HIDDEN", secret)
	s := cmdtest.Settings(t, cmdtest.WithAuthorizer+`config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
super.users=User:${env:HIDDEN}
log.retention.ms=${env:HIDDEN}
max.connections=${env:HIDDEN}
group.consumer.max.session.timeout.ms=${env:HIDDEN}
delegation.token.secret.key=`+secret, "--add-scram", "SCRAM-SHA-256=[name=alice,password="+secret+"]")

	img := startedWith(" log.retention.ms 1", " max.connections 1")
	if told := fmt.Sprint(s.Common(startedWith()), s.Common(img), s.Overridden(img)); strings.Contains(told, secret) {
		t.Errorf("the node tells %s", told)
	}
}

func TestEachOverriddenSettingIsNamed(t *testing.T) {
	img := startedWith(" min.insync.replicas 1", " log.retention.ms 3600000", " log.cleanup.policy delete", "1 max.connections 9")
	for _, test := range []struct{ file, flags, want string }{
		{"", "", "[]"},
		{"min.insync.replicas=1\nlog.retention.hours=1\nmax.connections=9\nunclean.leader.election.enable=true", "", "[]"},
		{"controller.quorum.voters=1@127.0.0.1:5010", "--metadata-version " + records.DefaultMetadataVersion.String(), "[]"},

		{"min.insync.replicas=2", "", "--all --set min.insync.replicas=2 --yes}]"},
		{"log.retention.hours=2", "", "log.retention.hours (as log.retention.ms) 7200000 3600000 }"},
		{"log.cleanup.policy=delete, compact", "", "compact,delete delete }"},
		{"max.connections=10", "", "max.connections 10 9"},
		{"controller.quorum.voters=1@127.0.0.1:5010,2@127.0.0.1:5020", "", "the ids [1 2] the ids [1]"},
		{"", "--metadata-version 3.9-IV0", "--metadata-version 3.9-IV0"},
		{"", "--feature group.version=1", "yakt features set group.version=1"},
		{"", "--add-scram SCRAM-SHA-256=[name=alice,password=x]", "alice"},
	} {
		s := cmdtest.Settings(t, test.file, strings.Fields(test.flags)...)
		if got := s.Overridden(img); len(got) > 1 || !strings.Contains(fmt.Sprint(got), test.want) {
			t.Errorf("%q %s: got %v, want %s", test.file, test.flags, got, test.want)
		}
		if got := s.Overridden(new(image.Image)); len(got) > 0 {
			t.Errorf("%q %s before the first records: %v", test.file, test.flags, got)
		}
	}
}

func TestNoCommandMakesRecordsLessSafe(t *testing.T) {
	img := startedWith(" min.insync.replicas 2", " log.retention.ms -1", " log.cleanup.policy compact", " unclean.leader.election.enable false")
	s := cmdtest.Settings(t, "min.insync.replicas=1\nlog.retention.hours=168\nlog.cleanup.policy=delete\nunclean.leader.election.enable=true")
	if got := s.Overridden(img); len(got) != 4 || strings.Contains(fmt.Sprint(got), "brokers alter") {
		t.Errorf("want four settings without a command, got %v", got)
	}
}

// TestDefaultsCompareAsInEarlierReleases protects a rolling upgrade from a false SETTINGS_DIFFER. Controllers compare the
// description of a default like a value.
func TestDefaultsCompareAsInEarlierReleases(t *testing.T) {
	settings := cmdtest.Settings(t, "")
	compared := settings.Common(startedWith())

	released := map[string]string{
		"controller.quorum.fetch.timeout.ms": "1000 if it is silent, 2000 in the other cases",
		"yakt.client.listener.names":         "usually the brokers' inter-broker listener",
		"yakt.unclean.recovery.timeout.ms":   "60000",
		startupTimeout + " (revision 1)":     "no limit",
	}
	for name, want := range released {
		if !strings.EqualFold(compared[name], want) {
			t.Errorf("%s is compared as %q, but earlier releases send %q; raise the row's Revision", name, compared[name], want)
		}
	}

	if got, isCompared := compared[startupTimeout]; isCompared {
		t.Errorf("%s is compared as %q with the 600000 that 80a4d7ec sends by default", startupTimeout, got)
	}
}
