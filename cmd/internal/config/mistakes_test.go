package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
)

func TestSpareWaitsIfItMustNotJoinByItself(t *testing.T) {
	const spare = "controller.quorum.bootstrap.servers=127.0.0.2:9093\ncontroller.quorum.auto.join.enable="
	for _, test := range []struct {
		file  string
		args  []string
		waits bool
	}{
		{spare + "false", nil, true},
		{spare + "true", nil, false},
		{spare + "false", []string{"--standalone"}, false},
		{spare + "false", []string{"-e", "2/127.0.0.2:9093"}, false},
		{"controller.quorum.auto.join.enable=false", nil, false},
	} {
		s := cmdtest.Settings(t, test.file, test.args...)
		if err := s.CheckFirstStart(); s.Wait != test.waits || len(s.Ignored) > 0 || err != nil {
			t.Errorf("%+v: waits %v, ignores %q, %v", test, s.Wait, s.Ignored, err)
		}
	}
}

func TestMetadataLogDirMayHaveAComma(t *testing.T) {
	cut := filepath.Join(t.TempDir(), "meta")
	file := "metadata.log.dir=" + filepath.ToSlash(cut) + ",v2"
	if s := cmdtest.Settings(t, file); filepath.Clean(s.DataDir) != cut+",v2" || len(s.Values.Warnings) > 0 {
		t.Errorf("a new node uses %s and warns %q", s.DataDir, s.Values.Warnings)
	}
	if err := os.MkdirAll(filepath.Join(cut, "raft"), 0o700); err != nil {
		t.Fatal(err)
	}
	if s := cmdtest.Settings(t, file); filepath.Clean(s.DataDir) != cut || len(s.Values.Warnings) != 1 {
		t.Errorf("a node with data before the comma uses %s and warns %q", s.DataDir, s.Values.Warnings)
	}
}

func TestEmptyFileStartsNoNewCluster(t *testing.T) {
	dir := t.TempDir()
	_, err := cmdtest.ParseSettings(t, "# generated\n", "-d", dir)
	cmdtest.CheckRefused(t, err, "has no properties")
	if err := os.WriteFile(filepath.Join(dir, "meta.properties"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if s := cmdtest.Settings(t, "# generated\n", "-d", dir); len(s.Values.Warnings) != 1 {
		t.Errorf("a node with data warns %q", s.Values.Warnings)
	}
}

func TestSecretsInsideOtherValuesAreNotShown(t *testing.T) {
	const oauth = "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms=OAUTHBEARER\n" +
		"sasl.oauthbearer.jwks.endpoint.url="
	const tls = "listener.security.protocol.map=CONTROLLER:SSL\n"
	for _, file := range []string{
		oauth + "https://user:hunter2@127.0.0.1:1/keys",
		oauth + "http://user:hunter2@127.0.0.1:1/keys",
		oauth + "https://user:hunter2@127.0.0.1:port/keys",
		tls + "ssl.keystore.type=PEM\\\nssl.keystore.key=-----BEGIN PRIVATE KEY-----hunter2",
		tls + "ssl.keystore.location=k.pem\\\nssl.keystore.key=-----BEGIN PRIVATE KEY-----hunter2",
	} {
		s, err := cmdtest.ParseSettings(t, file)
		if shown := fmt.Sprint(s.Effective(config.NewFlags()), err); strings.Contains(shown, "hunter2") {
			t.Errorf("%s\nshows %s", file, shown)
		}
	}
}

func TestHugeKeyStoreIsRefused(t *testing.T) {
	store := filepath.Join(t.TempDir(), "huge.jks")
	if err := os.WriteFile(store, make([]byte, 17<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := cmdtest.ParseSettings(t,
		"listener.security.protocol.map=CONTROLLER:SSL\nssl.keystore.location="+filepath.ToSlash(store))
	cmdtest.CheckRefused(t, err, "huge.jks", "larger than 16 MiB")
}

func TestVariablesOfKubernetesServicesAreNoProperties(t *testing.T) {
	flags := config.NewFlags()
	flags.Environment, flags.Environ = true, []string{
		"KAFKA_NODE_ID=7", "KAFKA_PORT=tcp://10.0.0.1:9092", "KAFKA_YAKT_PORT=tcp://10.0.0.2:9093",
		"KAFKA_YAKT_SERVICE_HOST=10.0.0.2", "KAFKA_YAKT_SERVICE_PORT=9093", "KAFKA_YAKT_SERVICE_PORT_HEALTH=9094",
		"KAFKA_YAKT_PORT_9093_TCP=tcp://10.0.0.2:9093", "KAFKA_YAKT_PORT_9093_TCP_ADDR=10.0.0.2",
	}
	if s, err := config.Load(flags); err != nil || s.NodeID != 7 || len(s.Ignored) > 0 {
		t.Errorf("node %d ignores %q: %v", s.NodeID, s.Ignored, err)
	}
}
