package testcluster

// This file tests what `yakt dev` does with a folder that exists.

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestDevLeavesAForeignFolderAsItIs(t *testing.T) {
	dir := harness.TempDir(t)
	foreign := fstest.MapFS{"broker-101/tmp/draft": {Data: []byte("mine")}, "broker-101/broker.properties": {Data: []byte("mine")}}
	if err := os.CopyFS(dir, foreign); err != nil {
		t.Fatal(err)
	}
	expectRefusal(t, dir, fakeKafka(t, "exit 1"), "is not a folder of `yakt dev`")

	files := 0
	fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, _ error) error {
		if !entry.IsDir() && read(t, dir, path) != "mine" {
			t.Errorf("%s has been written", path)
		} else if !entry.IsDir() {
			files++
		}
		return nil
	})
	if files != len(foreign) {
		t.Errorf("%d of %d files are left", files, len(foreign))
	}
}

// startUntilBrokers starts `yakt dev` with brokers that never get ready. It returns the output once they are starting.
func startUntilBrokers(t *testing.T, dir string, env []string, args ...string) (output string, stop func()) {
	t.Helper()
	dev := startDev(t, dir, env, args...)
	return awaitOutput(t, dev, " of Kafka "), func() {
		t.Helper()
		if err := dev.Stop(jvmTimeout); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDevCountsOnlyNodesThatHaveJoined(t *testing.T) {
	tier.Gate(t)
	dir, env := harness.TempDir(t), fakeKafka(t, hangs)
	for _, start := range []struct{ deleted, args, want string }{
		{"", "--brokers 5", "(?s)Starting 1 controller.*Starting 5 brokers"},
		{"", "--brokers 1 --controllers 3", "(?s)Starting 3 controllers.*Starting 1 broker "},
		{"", "", "(?s)Starting 3 controllers.*Starting 3 brokers"},
		{"controller-3", "", "Starting 3 controllers"},
	} {
		if start.deleted != "" {
			if err := os.RemoveAll(filepath.Join(dir, start.deleted)); err != nil {
				t.Fatal(err)
			}
		}
		output, stop := startUntilBrokers(t, dir, env, strings.Fields(start.args)...)
		stop()
		if !regexp.MustCompile(start.want).MatchString(output) {
			t.Fatalf("with %q, the output lacks %q:\n%s", start.args, start.want, output)
		}
	}
}

func TestDevChangesItsSecurityWithItsOwnFlags(t *testing.T) {
	tier.Gate(t)
	dir, env := harness.TempDir(t), fakeKafka(t, hangs)
	starts := func(args ...string) {
		t.Helper()
		_, stop := startUntilBrokers(t, dir, env, args...)
		stop()
	}
	for _, secured := range [][]string{
		{"--override", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "--override", "super.users=User:ANONYMOUS"},
		{"--user", "alice=secret", "--super-user", "alice"},
		{"--tls", "server"},
		{"--tls", "mutual"},
	} {
		starts(secured...)
		starts(secured...)
		expectRefusal(t, dir, env, "start once with --insecure")
		starts("--insecure")
	}
	starts()
}

func TestUpgradeOfKafkaLeavesNoSettingToCorrect(t *testing.T) {
	tier.Gate(t)
	dir, env, older := harness.TempDir(t), fakeKafka(t, hangs), t.TempDir()
	if err := os.WriteFile(filepath.Join(older, "kafka_2.13-4.1.0.jar"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, stop := startUntilBrokers(t, dir, env, "--kafka", older)
	stop()
	output, stop := startUntilBrokers(t, dir, env)
	defer stop()

	advice := regexp.MustCompile("`yakt (features set .*--server (\\S+))`").FindStringSubmatch(output)
	if advice == nil {
		t.Fatalf("the start does not say how to raise the metadata.version:\n%s", output)
	}
	expectHealth := func(version string) {
		t.Helper()
		body, err := (&harness.Yakt{Addr: advice[2]}).Get("/v1/health")
		if err != nil || strings.Contains(string(body), "SETTING_OVERRIDDEN") || !strings.Contains(string(body), `"`+version) {
			t.Errorf("with the metadata.version %s, the health is %s: %v", version, body, err)
		}
	}
	expectHealth("4.1-IV")
	if out, err := exec.Command(harness.Binary(t), strings.Fields(advice[1])...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", advice[0], err, out)
	}
	expectHealth("4.4-IV")
}
