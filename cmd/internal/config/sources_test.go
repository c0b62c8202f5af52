package config_test

import (
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/access"
)

const envProvider = "config.providers=env\n" +
	"config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"

func TestVariablesCountOnlyWithTheSwitch(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("YAKT_ENVIRONMENT", "")
	t.Setenv("KAFKA_NODE_ID", "5")
	t.Setenv("KAFKA_NUM_PARTITIONS", "5")
	t.Setenv("CLUSTER_ID", cmdtest.SomeClusterID)
	if s := cmdtest.Settings(t, "node.id=2"); s.NodeID != 2 || s.NumPartitions != 1 || s.ClusterID != "" {
		t.Errorf("without the switch: %+v", s)
	}
	s := cmdtest.Settings(t, "node.id=2", "--environment", "--override", "num.partitions=7")
	if origin, _ := s.Values.Origin("node.id"); s.NodeID != 5 || s.NumPartitions != 7 ||
		s.ClusterID != cmdtest.SomeClusterID || origin.String() != "KAFKA_NODE_ID" {
		t.Errorf("with the switch: %+v", s)
	}
	t.Setenv("YAKT_ENVIRONMENT", "true")
	t.Setenv("CLUSTER_ID", "")
	if s := cmdtest.Settings(t, "", "-i", "9"); s.NodeID != 9 || s.NumPartitions != 5 ||
		s.ClusterID != "5L6g3nShT-eMCtK--X86sw" {
		t.Errorf("as in the image: %+v", s)
	}
	t.Setenv("KAFKA_NUM_PARTITIONS", "many")
	_, err := cmdtest.ParseSettings(t, "")
	cmdtest.CheckRefused(t, err, "KAFKA_NUM_PARTITIONS: num.partitions")
}

func TestErrorsShowNoResolvedSecret(t *testing.T) {
	t.Setenv("SECRET", "hunter2")
	for _, lines := range []string{
		"num.partitions=${env:SECRET}", "listeners=${env:SECRET}", "log.retention.ms=${env:SECRET}",
		"authorizer.class.name=${env:SECRET}",
		"listener.security.protocol.map=CONTROLLER:SSL\nssl.keystore.location=/none/${env:SECRET}",
	} {
		_, err := cmdtest.ParseSettings(t, envProvider+lines)
		if cmdtest.CheckRefused(t, err, "[value of ${env:SECRET}]"); strings.Contains(err.Error(), "hunter") {
			t.Error(err)
		}
	}
}

func TestPrincipalsAndSecretsAreReadAsInKafka(t *testing.T) {
	for _, test := range []struct {
		mark, written, want string
		warns               bool
	}{
		{"", `hunter\u00e4`, "hunterä", false},
		{"", "hunter\xe4", "hunterä", false},
		{"", "hunterä", "hunterÃ¤", true},
		{"\uFEFF", "hunterä", "hunterä", false},
	} {
		s := cmdtest.Settings(t, test.mark+cmdtest.WithAuthorizer+"super.users=User:"+test.written+"\ndelegation.token.secret.key="+test.written)
		if !s.Authorizer.Trusts(access.Caller{Principal: "User:" + test.want}) || s.Properties["delegation.token.secret.key"] != test.want {
			t.Errorf("%+v: the properties are %q", test, s.Properties)
		}
		warnings := strings.Join(s.Values.Warnings, "\n")
		if (warnings != "") != test.warns || strings.Contains(warnings, "hunter") {
			t.Errorf("%+v: the warnings are %q", test, warnings)
		}
	}
}
