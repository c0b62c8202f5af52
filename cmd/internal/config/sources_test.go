package config_test

import (
	"os"
	"path/filepath"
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

func TestDataDirectoryIsFoundUnderEitherReading(t *testing.T) {
	for _, c := range []struct {
		written string
		present []string
		want    string
	}{
		{"ä/data", nil, "ä/data"},
		{"à", []string{"à/raft"}, "à"},
		{"à", []string{"Ã\u00a0/raft", "à"}, "Ã\u00a0"},
		{"ä", []string{"Ã¤/meta.properties", "ä/raft"}, "ä"},
		{"ä/data", []string{"Ã¤"}, "Ã¤/data"},
		{"\xe4", nil, "ä"},
		{"\xe4", []string{"\uFFFD/raft"}, "\uFFFD"},
	} {
		dir := filepath.ToSlash(t.TempDir()) + "/"
		for _, path := range c.present {
			if err := os.MkdirAll(dir+path, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		s := cmdtest.Settings(t, "log.dirs="+dir+c.written)
		if s.DataDir != dir+c.want || len(s.Values.Warnings) != 1 {
			t.Errorf("%q: got %q with the warnings %q", c, s.DataDir, s.Values.Warnings)
		}
	}
}

func TestPrincipalsAndTheTokenKeyHaveBothReadings(t *testing.T) {
	s := cmdtest.Settings(t, cmdtest.WithAuthorizer+"super.users=User:voilà\ndelegation.token.secret.key=hunterä")
	for principal, want := range map[string]bool{"User:voilà": true, "User:voilÃ\u00a0": true, "User:voilÃ": false} {
		if s.Authorizer.Trusts(access.Caller{Principal: principal}) != want {
			t.Errorf("%q: want %v", principal, want)
		}
	}
	if string(s.TokenKey) != "hunterÃ¤" || string(s.OtherTokenKey) != "hunterä" {
		t.Errorf("the keys are %q and %q", string(s.TokenKey), string(s.OtherTokenKey))
	}
	if warnings := strings.Join(s.Values.Warnings, "\n"); len(s.Values.Warnings) != 2 ||
		strings.Contains(warnings, "hunter") {
		t.Error(warnings)
	}
}
