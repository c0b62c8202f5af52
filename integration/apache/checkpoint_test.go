package apache

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestKafkaReadsACheckpoint reads one of YAKt's checkpoints with a broker, DumpLogSegments and
// MetadataShell. The tools complain even about Apache's checkpoints: the shell calls control
// records errors. So both tools also read one of Apache's, and our file must cause no additional
// messages.
func TestKafkaReadsACheckpoint(t *testing.T) {
	tier.Soak(t, "tools")
	classpath(t, Current) // may skip the test, so call it before starting any process
	y := harness.StartYakt(t, harness.ListController, "--config", propertiesFile(t, "metadata.log.max.record.bytes.between.snapshots=1000"))
	harness.StartFakeBroker(t, y, 101)
	harness.StartFakeBroker(t, y, 102)
	client, err := kgo.NewClient(kgo.SeedBrokers(y.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	configs := map[string]*string{"retention.ms": ptr("1000")}
	const topics = 20
	for i := range topics {
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 3, 2, configs, fmt.Sprintf("topic-%d", i))
		if err != nil {
			t.Fatal(err)
		}
	}
	ours := copyCheckpoint(t, waitForCheckpoint(t, y))
	theirs := copyCheckpoint(t,
		filepath.Join("testdata", "__cluster_metadata-0", "00000000000000000328-0000000001.checkpoint"))

	t.Run("DumpLogSegments", func(t *testing.T) {
		dump := func(file string) (string, string) {
			out, stderr, err := runTool(t, Current, "", dumpTool, "--cluster-metadata-decoder", "--files", file)
			if err != nil {
				t.Fatalf("%v\n%s\n%s", err, out, stderr)
			}
			return out, stderr
		}
		ourOut, ourErr := dump(ours)
		theirOut, theirErr := dump(theirs)
		checkNoNewKinds(t, "standard output", ourOut, theirOut)
		checkNoNewKinds(t, "standard error", ourErr, theirErr)
		for _, want := range []string{
			"SnapshotHeader", "KRaftVersion", "KRaftVoters", "SnapshotFooter",
			"FEATURE_LEVEL_RECORD", "REGISTER_BROKER_RECORD", "TOPIC_RECORD", "PARTITION_RECORD", "CONFIG_RECORD",
		} {
			if !strings.Contains(ourOut, want) {
				t.Errorf("the dump has no %s:\n%s", want, ourOut)
			}
		}
	})
	t.Run("BrokerStartsFromIt", func(t *testing.T) { brokerStartsFrom(t, y, topics) })
	t.Run("MetadataShell", func(t *testing.T) {
		ourErr := findInShell(t, ours, "/image/topics/byName/topic-0/id", "/image/topics/byName/topic-0/2")
		theirErr := findInShell(t, theirs, "/image/topics/byName/orders/id")
		checkNoNewKinds(t, "standard error", ourErr, theirErr)
	})
}

// findInShell waits until MetadataShell finds all paths in a checkpoint, and returns its standard
// error. It may need several attempts: the shell runs a command before it has read the whole file.
func findInShell(t *testing.T, file string, paths ...string) (stderr string) {
	t.Helper()
	harness.Eventually(t, 3*time.Minute, "MetadataShell finds the topics", func() error {
		out, errs, err := runTool(t, Current, "", metadataShell, "--snapshot", file, "find", "/image/topics/byName")
		if err != nil {
			t.Fatalf("%v\n%s\n%s", err, out, errs)
		}
		stderr = errs
		found := strings.Split(out, "\n")
		for _, path := range paths {
			if !slices.Contains(found, path) {
				return fmt.Errorf("the tree of %s has no %s:\n%s", file, path, out)
			}
		}
		return nil
	})
	return stderr
}

// brokerStartsFrom starts a new broker, which must load a checkpoint and then know all topics.
func brokerStartsFrom(t *testing.T, y *harness.Yakt, topics int) {
	b := StartBroker(t, Current, 103, y, ByBootstrapServers(y))
	b.WaitRunning(t)
	if !strings.Contains(b.Log(), "snapshot OffsetAndEpoch") && !strings.Contains(b.Log(), ".checkpoint") {
		t.Error("the broker's log mentions no snapshot")
	}
	listed, err := kadm.NewClient(b.Client(t)).ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for i := range topics {
		name := fmt.Sprintf("topic-%d", i)
		if len(listed[name].Partitions) != 3 {
			t.Errorf("the broker lists topic %s as %+v", name, listed[name])
		}
	}
	b.Stop(t)
}

// waitForCheckpoint waits until the newest checkpoint contains topics, and returns its path.
func waitForCheckpoint(t *testing.T, y *harness.Yakt) string {
	t.Helper()
	var newest string
	harness.Eventually(t, time.Minute, "YAKt writes a checkpoint with topics", func() error {
		files, err := filepath.Glob(filepath.Join(y.Dir, "__cluster_metadata-0", "*.checkpoint"))
		if err != nil {
			return err
		}
		if len(files) == 0 {
			return fmt.Errorf("no checkpoint yet")
		}
		newest = slices.Max(files)
		content, err := os.ReadFile(newest)
		if err != nil {
			return err
		}
		if !strings.Contains(string(content), "topic-0") {
			return fmt.Errorf("%s contains no topics yet", newest)
		}
		return nil
	})
	return newest
}

// copyCheckpoint copies a checkpoint into a temporary directory and returns the new path.
// MetadataShell locks the directory above the file's directory.
func copyCheckpoint(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(harness.TempDir(t), "__cluster_metadata-0")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(dir, filepath.Base(file))
	if err := os.WriteFile(file, content, 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

// checkNoNewKinds fails the test for each kind of line that only our output has.
func checkNoNewKinds(t *testing.T, stream, ours, theirs string) {
	t.Helper()
	known := map[string]bool{}
	for line := range strings.Lines(theirs) {
		known[kindOf(line)] = true
	}
	for line := range strings.Lines(ours) {
		if kind := kindOf(line); !known[kind] {
			t.Errorf("%s has a line that Apache's own checkpoint does not cause:\n%s(kind: %s)", stream, line, kind)
			known[kind] = true
		}
	}
}

// kindOf returns a line without its paths, numbers and record fields, which differ between files.
// An unreadable record has no type in the output, so it keeps a kind of its own.
func kindOf(line string) string {
	line = paths.ReplaceAllString(strings.TrimSpace(line), "PATH")
	line = payload.ReplaceAllString(line, `$1 …`)
	line = control.ReplaceAllString(line, `$1 …`)
	return numbers.ReplaceAllString(line, "N")
}

var (
	paths   = regexp.MustCompile(`/\S*__cluster_metadata-0/\S*`)
	payload = regexp.MustCompile(`(payload: \{"type":"[A-Z_]+","version":\d+,"data":)\{.*`)
	control = regexp.MustCompile(`((?:SnapshotHeader|SnapshotFooter|KRaftVersion|KRaftVoters) )\{.*`)
	numbers = regexp.MustCompile(`\d+`)
)

func ptr[T any](v T) *T { return &v }
