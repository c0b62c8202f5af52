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

func TestPathsPrincipalsAndSecretsOutsideASCIINeedEscapes(t *testing.T) {
	const tls = "listener.security.protocol.map=CONTROLLER:SSL\n"
	for line, needs := range map[string]string{
		"log.dirs=/hunterä":                           "",
		"metadata.log.dir=/hunter\xe4":                "",
		"delegation.token.secret.key=hunterä":         "",
		"super.users=User:hunterä":                    cmdtest.WithAuthorizer,
		"ssl.keystore.location=/hunterä":              tls,
		"ssl.keystore.password=hunterä":               tls,
		"ssl.principal.mapping.rules=RULE:hunterä/x/": tls,
	} {
		key, _, _ := strings.Cut(line, "=")
		_, err := cmdtest.ParseSettings(t, needs+line)
		if cmdtest.CheckRefused(t, err, key+" has characters outside ASCII"); strings.HasSuffix(key, "key") && strings.Contains(err.Error(), "hunter") {
			t.Errorf("the error shows the secret: %v", err)
		}
	}

	// The password is the broker's, since this node has no TLS.
	s := cmdtest.Settings(t, cmdtest.WithAuthorizer+`super.users=User:voil\u00e0`+"\nssl.keystore.password=ä")
	if !s.Authorizer.Trusts(access.Caller{Principal: "User:voilà"}) || s.Authorizer.Trusts(access.Caller{Principal: "User:voilÃ\u00a0"}) {
		t.Error("the super user is not exactly the one that the escape names")
	}
}

func TestNodeNeverStartsBesideItsDataInAnotherEncoding(t *testing.T) {
	for _, c := range []struct {
		written string
		present []string
		// advice is the end of the path that the refusal names, or "" if the node starts.
		advice string
	}{
		{`\u00e4`, nil, ""},
		{`\u00e4`, []string{"ä/raft", "Ã¤/raft"}, ""},
		{`\u00e4`, []string{"ä/raft", "Ã¤/meta.properties"}, ""},
		{`\u00e4`, []string{"Ã¤/raft"}, `/\u00c3\u00a4"`},
		{`\u00e4`, []string{"Ã¤/meta.properties"}, `/\u00c3\u00a4"`},
		{`\u00e4`, []string{"\uFFFD/raft"}, `/\ufffd"`},
		{`\u00c3\u00a4`, []string{"ä/raft"}, `/\u00e4"`},
		{`\u00c3\u00a4`, []string{"Ã¤/meta.properties", "ä/yakt/raft"}, `/\u00e4"`},
	} {
		dir := filepath.ToSlash(t.TempDir()) + "/"
		for _, path := range c.present {
			if err := os.MkdirAll(dir+path, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		_, err := cmdtest.ParseSettings(t, "log.dirs="+dir+c.written)
		if c.advice != "" {
			cmdtest.CheckRefused(t, err, c.advice+"; write that path")
		} else if err != nil {
			t.Errorf("%q: %v", c, err)
		}
	}
}
