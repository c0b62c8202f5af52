package config_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/integration/harness/tier"
)

// load reads properties for a node with this data directory, without opening its stores.
func load(dir string, lines ...string) (config.Settings, error) {
	flags := config.NewFlags()
	flags.Environ, flags.Override = []string{}, append([]string{"metadata.log.dir=" + filepath.ToSlash(dir)}, lines...)
	return config.Load(flags)
}

// secured has a listener on which all keys for TLS and SASL count.
var secured = []string{
	"listener.security.protocol.map=CONTROLLER:SASL_SSL", "sasl.enabled.mechanisms=OAUTHBEARER",
}

// TestEachKeyOfKafkaHasADecidedClass gives each key a value that asks for something, and checks that
// a new node does what the table of Kafka's keys says. A test of the soak compares that table with the jars.
func TestEachKeyOfKafkaHasADecidedClass(t *testing.T) {
	tier.Gate(t)
	table, err := os.ReadFile("../../../controller/configs/brokers.txt")
	if err != nil {
		t.Fatal(err)
	}
	samples := map[string]string{"boolean": "true", "short": "30000", "int": "2000000", "long": "2000000000", "double": "0.5"}
	dir, seen := filepath.Join(t.TempDir(), "new"), map[string]int{}
	for line := range strings.Lines(string(table)) {
		column := strings.Fields(line)
		if len(column) == 0 || column[0] == "#" {
			continue
		}
		key, class := column[0], column[3]
		value, ok := samples[column[1]]
		if !ok {
			value = "com.example.Own"
		}
		s, err := load(dir, append(slices.Clone(secured), key+"="+value)...)
		if err == nil && class == "refused" { // some are refused when TLS is set up
			_, err = cmdtest.ParseSettings(t, "listener.security.protocol.map=CONTROLLER:SSL\n"+key+"="+value)
		}
		ignored := slices.Contains(s.Ignored, key)
		refused := err != nil && strings.Contains(err.Error(), key+": ")
		warned := slices.ContainsFunc(s.Values.Warnings, func(w string) bool { return strings.HasPrefix(w, key+": ") })
		var holds bool
		switch seen[class]++; class {
		case "applied": // the sample may be out of range
			holds = !ignored && (err == nil || !strings.Contains(err.Error(), "Java"))
		case "refused":
			holds = refused
		case "warned":
			holds = ignored && warned && err == nil
		case "tuning", "sasl", "brokers":
			holds = ignored && !warned && err == nil
		}
		if !holds {
			t.Errorf("%s=%s is %q in the table, but: ignored %t, warned %t, error %v", key, value, class, ignored, warned, err)
		}
	}
	if len(seen) != 6 {
		t.Errorf("the table has these classes: %v", seen)
	}
}

func TestNewRefusalsOnlyWarnANodeWithData(t *testing.T) {
	used := t.TempDir()
	if err := os.Mkdir(filepath.Join(used, "raft"), 0o700); err != nil {
		t.Fatal(err)
	}
	apaches := t.TempDir()
	if err := os.WriteFile(filepath.Join(apaches, "meta.properties"), []byte("version=1"), 0o600); err != nil {
		t.Fatal(err)
	}
	for refused, accepted := range map[string]string{
		"metadata.max.retention.ms=-1":                            "604800000",
		"metadata.max.retention.bytes=1073741824":                 "1048576",
		"zookeeper.metadata.migration.enable=true":                "False",
		"listener.name.controller.max.connections=10":             "2147483647",
		"listener.name.controller.max.connection.creation.rate=5": "",
		"connection.failed.authentication.delay.ms=5000":          "0",
		"sasl.server.max.receive.size=1024":                       "524288",
		"ssl.trustmanager.algorithm=Spiffe":                       "PKIX",
		"controller.quorum.auto.join.enable=no":                   "FALSE",
		"group.consumer.max.session.timeout.ms=90s":               "90000",
		"group.streams.max.warmup.replicas=many":                  "",
	} {
		t.Run(refused, func(t *testing.T) {
			key, _, _ := strings.Cut(refused, "=")
			lines := append(slices.Clone(secured), refused)
			for _, dir := range []string{filepath.Join(used, "new"), apaches} {
				_, err := load(dir, lines...)
				cmdtest.CheckRefused(t, err, key)
			}
			flags := config.NewFlags()
			flags.Environ, flags.Override = []string{}, append(lines, "log.dirs="+filepath.ToSlash(apaches))
			if _, err := config.LoadRunning(flags); err != nil {
				t.Errorf("a command cannot use the file: %v", err)
			}
			flags.TakeOver = true
			_, err := config.Load(flags)
			cmdtest.CheckRefused(t, err, key)

			s, err := load(used, lines...)
			if err != nil || len(s.Values.Warnings) != 1 || !strings.Contains(s.Values.Warnings[0], key) {
				t.Errorf("a node with data warns %q and fails with %v", s.Values.Warnings, err)
			}
			s, err = load(apaches, append(slices.Clone(secured), key+"="+accepted)...)
			if err != nil || len(s.Values.Warnings) > 0 {
				t.Errorf("with %q, a new node warns %q and fails with %v", accepted, s.Values.Warnings, err)
			}
		})
	}
}

func TestGapsOfOtherListenersStopNoStart(t *testing.T) {
	s, err := load(filepath.Join(t.TempDir(), "new"),
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,CLIENTS:SASL_SSL", "listener.name.clients.max.connections=10",
		"connection.failed.authentication.delay.ms=5000", "ssl.trustmanager.algorithm=Spiffe")
	if err != nil || len(s.Ignored) != 3 || len(s.Values.Warnings) > 0 {
		t.Errorf("ignores %q, warns %q, fails with %v", s.Ignored, s.Values.Warnings, err)
	}
}

func TestExtraConfigsNeedAType(t *testing.T) {
	if s := cmdtest.Settings(t, "yakt.extra.topic.configs=a.ms:long, b : list,"); len(s.Ignored) > 0 {
		t.Errorf("ignored keys %q", s.Ignored)
	}
	for _, value := range []string{"a.ms", "a.ms=long", "a.ms:number", "a.ms:long b:int", ":long"} {
		_, err := cmdtest.ParseSettings(t, "yakt.extra.group.configs="+value)
		cmdtest.CheckRefused(t, err, "yakt.extra.group.configs", "NAME:TYPE")
	}
}
