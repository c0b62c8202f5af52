package settings

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/integration/harness"
)

func check(t *testing.T, text string, asJSON bool) (string, error) {
	t.Helper()
	c := &Command{File: filepath.Join(t.TempDir(), "c.properties"), Format: cli.Format{JSON: asJSON}}
	c.Environ, c.Override = []string{"COUNT=31337"}, []string{"default.replication.factor=3"}
	if err := os.WriteFile(c.File, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err := cmdtest.Execute(t, c, &out)
	return out.String(), err
}

func TestEachSettingHasItsSourceAndNoSecretShows(t *testing.T) {
	const file = `node.id=4
delegation.token.secret.key=hush
plugin.password=hush
config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
num.partitions=${env:COUNT}
log.dirs=/data/\u001b[2J
`
	out, err := check(t, file, false)
	for _, want := range []string{
		`c.properties:1 +node.id=4$`, `--override.* +default.replication.factor=3$`, `num.partitions=\(hidden\)$`,
		`^default +broker.session.timeout.ms=9000$`, `no effect on this node:\n  plugin.password$`, "accepts these",
	} {
		if err != nil || !regexp.MustCompile("(?m)"+want).MatchString(out) {
			t.Errorf("no match of %q, %v:\n%s", want, err, out)
		}
	}
	asJSON, err := check(t, file, true)
	if err != nil || !json.Valid([]byte(asJSON)) || regexp.MustCompile("hush|31337|\x1b").MatchString(out+asJSON) {
		t.Errorf("%v:\n%s%s", err, out, asJSON)
	}
}

func TestAllErrorsComeAtOnce(t *testing.T) {
	out, err := check(t, "num.partitions=x\nsuper.user=User:a\nlistener.security.protocol.map=CONTROLLER:SSL\n"+
		"ssl.keystore.location=/nowhere/k.p12\nyakt.broker.client.listener.name=A\nyakt.broker.client.config=/nowhere/c", false)
	cmdtest.CheckRefused(t, err, ":1: num.partitions", ":2: super.user", "/nowhere/k.p12", "/nowhere/c")
	if strings.Contains(out, "accepts") {
		t.Error(out)
	}
}

func TestRequestLimitAboveTheCapIsNamed(t *testing.T) {
	for limit, isCapped := range map[string]bool{"16777215": false, "16777216": true} {
		out, err := check(t, "socket.request.max.bytes="+limit, false)
		if err != nil || strings.Contains(out, "at 16777215") != isCapped {
			t.Errorf("%s: %v:\n%s", limit, err, out)
		}
	}
}

func TestCertificateThatOtherControllersWouldRefuseGetsAWarning(t *testing.T) {
	const voters = "\nnode.id=1\nlisteners=CONTROLLER://127.0.0.1:9093\ncontroller.quorum.voters=1@127.0.0.1:9093,2@127.0.0.1:9094\n"
	for _, serverOnly := range []bool{false, true} {
		ca := harness.NewCA(t)
		ca.ServerOnly = serverOnly
		out, err := check(t, cmdtest.SecureFile(t, ca)+voters, true)
		var got report
		if err != nil || json.Unmarshal([]byte(out), &got) != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
		if warns := strings.Contains(strings.Join(got.Warnings, " "), "certificate"); warns != serverOnly {
			t.Errorf("with a certificate only for servers: %v, the warnings are %q", serverOnly, got.Warnings)
		}
	}
}

func TestCertificateForAnotherHostGetsANote(t *testing.T) {
	file := cmdtest.SecureFile(t, harness.NewCA(t)) // Its certificate is for localhost and 127.0.0.1.
	for _, c := range []struct {
		host, extra string
		wantsNote   bool
	}{
		{host: "127.0.0.1"},
		{host: "localhost"},
		{host: "10.0.0.3", wantsNote: true},
		{host: "controller-3.example", wantsNote: true},
		{host: "10.0.0.3", extra: "ssl.endpoint.identification.algorithm="},
	} {
		out, err := check(t, file+"listeners=CONTROLLER://:9093\nadvertised.listeners=CONTROLLER://"+c.host+":9093\n"+c.extra, true)
		var got report
		if err != nil || json.Unmarshal([]byte(out), &got) != nil {
			t.Fatalf("%+v: %v:\n%s", c, err, out)
		}
		if strings.Contains(strings.Join(got.Notes, " "), c.host) != c.wantsNote {
			t.Errorf("%+v: the notes are %q", c, got.Notes)
		}
	}
}

func TestDefaultMinISRIsWhatANewClusterStores(t *testing.T) {
	for version, want := range map[string]string{"4.3": "min.insync.replicas=2\n", "3.9": "min.insync.replicas=1\n"} {
		settings := cmdtest.Settings(t, "node.id=1", "--metadata-version", version)
		var out strings.Builder
		report{Settings: settings.Effective(config.NewFlags())}.Text(&out)
		if !strings.Contains(out.String(), want) {
			t.Errorf("with metadata.version %s, want %q in:\n%s", version, want, &out)
		}
	}
}
