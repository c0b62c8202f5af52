package apache

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestKafkaReadsAnExport exports the directory of a stopped node and reads it with Kafka's tools.
// They must print the same records as YAKt, and build the same image that the node served last.
func TestKafkaReadsAnExport(t *testing.T) {
	tier.Soak(t, "tools")
	classpath(t, Current) // may skip the test, so call it before starting any process
	t.Run("FromTheBeginning", func(t *testing.T) {
		y := harness.StartYakt(t)
		writeHistory(t, y)
		files, served := export(t, y)
		if len(files) != 1 || filepath.Base(files[0]) != "00000000000000000000.log" {
			t.Fatal(files)
		}
		checkDump(t, files[0])
		checkTree(t, files[0], served)
	})
	t.Run("AfterCompaction", func(t *testing.T) {
		y := harness.StartYakt(t, "--config", propertiesFile(t,
			"metadata.log.max.record.bytes.between.snapshots=3000", "metadata.log.max.snapshot.interval.ms=1000"))
		writeHistory(t, y)
		harness.Eventually(t, time.Minute, "a checkpoint contains the whole log", func() error {
			checkpoints, err := filepath.Glob(filepath.Join(y.Dir, "__cluster_metadata-0", "*.checkpoint"))
			if err != nil {
				return err
			}
			end := fmt.Sprintf("%020d-", y.MustMetadata(t).Offset)
			if len(checkpoints) != 2 || !strings.HasPrefix(filepath.Base(checkpoints[1]), end) {
				return fmt.Errorf("the log ends at %s, the checkpoints are %q", end, checkpoints)
			}
			return nil
		})
		files, served := export(t, y)
		if len(files) != 3 || filepath.Base(files[1])[:20] == strings.Repeat("0", 20) {
			t.Fatal(files)
		}
		for _, file := range files {
			checkDump(t, file)
		}
		checkTree(t, files[2], served)
	})
}

// writeHistory creates brokers, topics, partitions, configs and producer ids. Then it changes some
// of them and deletes others.
func writeHistory(t *testing.T, y *harness.Yakt) {
	t.Helper()
	harness.Eventually(t, time.Minute, "the controller has registered itself", func() error {
		var m image
		callHTTP(t, y, "GET", "/get_metadata", "", &m)
		if len(m.Controllers) != 1 {
			return fmt.Errorf("controllers %+v", m.Controllers)
		}
		return nil
	})
	for i := range 3 {
		broker := fmt.Sprintf(`{"brokerId": %d, "brokerHost": "127.0.0.1", "brokerPort": %d, "rackId": "rack-%d"}`,
			101+i, 9001+i, i%2)
		callHTTP(t, y, "POST", "/register_broker", broker, nil)
	}
	callHTTP(t, y, "POST", "/register_broker",
		`{"brokerId": 104, "brokerHost": "gone.example", "brokerPort": 9004, "securityProtocol": "SSL"}`, nil)
	client, err := kgo.NewClient(kgo.SeedBrokers(y.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for i := range 12 {
		name := fmt.Sprintf("topic-%d", i)
		topic := fmt.Sprintf(`{"name": %q, "numPartitions": %d, "replicationFactor": %d, `+
			`"configs": {"retention.ms": "%d", "cleanup.policy": "compact"}}`, name, 1+i%3, 1+i%3, 1000+i)
		callHTTP(t, y, "POST", "/create_topic", topic, nil)
		if i%3 == 0 {
			callHTTP(t, y, "POST", "/create_partition", fmt.Sprintf(`{"topicName": %q}`, name), nil)
		}
		if i%4 == 1 {
			changes := []kadm.AlterConfig{
				{Name: "retention.ms", Value: ptr("5")}, {Op: kadm.DeleteConfig, Name: "cleanup.policy"},
			}
			_, err := admin.AlterTopicConfigs(t.Context(), changes, name)
			check(err)
		}
		if i%4 == 2 {
			deleted, err := admin.DeleteTopics(t.Context(), fmt.Sprintf("topic-%d", i-1))
			check(err)
			check(deleted.Error())
		}
	}
	segmentBytes := kadm.AlterConfig{Name: "log.segment.bytes", Value: ptr("2000000")}
	_, err = admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{segmentBytes})
	check(err)
	callHTTP(t, y, "POST", "/register_producer/102", "", nil)
	callHTTP(t, y, "PUT", "/broker_registration_change", `{"brokerId": 103, "fenced": true}`, nil)
	callHTTP(t, y, "PUT", "/delete_broker/104", "", nil)
}

// export stops the node and exports its directory. It returns the exported files, segments first,
// and the image that the node served last.
func export(t *testing.T, y *harness.Yakt) (files []string, served image) {
	t.Helper()
	text, err := y.Get("/get_metadata")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &served); err != nil {
		t.Fatal(err)
	}
	y.Stop(t)
	out := harness.TempDir(t)
	runYakt(t, "export", y.Dir, "--to", out)
	for _, pattern := range []string{"*.log", "*.checkpoint"} {
		found, err := filepath.Glob(filepath.Join(out, "__cluster_metadata-0", pattern))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, found...)
	}
	all, err := os.ReadDir(filepath.Join(out, "__cluster_metadata-0"))
	if err != nil || len(all) != len(files) {
		t.Fatalf("the export contains other files: %v, error %v", all, err)
	}
	if !strings.HasSuffix(files[0], ".log") {
		t.Fatalf("the export contains no segment: %v", files)
	}
	if runYakt(t, "dump", y.Dir) != runYakt(t, "dump", files[0]) {
		t.Error("yakt dump prints different records for the directory and for the exported segment")
	}
	return files, served
}

// runYakt runs a yakt command, which must succeed, and returns its standard output.
func runYakt(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), harness.Binary(t), args...).Output()
	if err != nil {
		t.Fatalf("yakt %q: %v", args, err)
	}
	return string(out)
}

// checkDump compares how DumpLogSegments and yakt dump print the batches and records of a file.
func checkDump(t *testing.T, file string) {
	t.Helper()
	theirs, ours := dumpedByKafka(t, file), dumpedByYakt(t, file)
	if len(ours) == 0 || len(ours) != len(theirs) {
		t.Fatalf("%s: YAKt prints %d batches and records, Kafka %d", file, len(ours), len(theirs))
	}
	for i := range ours {
		if ours[i] != theirs[i] {
			t.Errorf("%s:\nYAKt  %s\nKafka %s", file, ours[i], theirs[i])
		}
	}
	t.Logf("%s: %d batches and records", filepath.Base(file), len(ours))
}

// The lines that DumpLogSegments prints for a batch, a metadata record and a control record.
var (
	dumpedBatch = regexp.MustCompile(`^baseOffset: (\d+) lastOffset: (\d+) count: (\d+) ` +
		`baseSequence: -1 lastSequence: -1 producerId: -1 producerEpoch: -1 ` +
		`partitionLeaderEpoch: (\d+) isTransactional: false isControl: (\w+) deleteHorizonMs: OptionalLong.empty ` +
		`position: \d+ CreateTime: (\d+) size: (\d+) magic: 2 compresscodec: none crc: (\d+) isvalid: true$`)
	dumpedRecord = regexp.MustCompile(`^\| offset: (\d+) CreateTime: \d+ keySize: -1 valueSize: \d+ ` +
		`sequence: -1 headerKeys: \[\] payload: (\{.*\})$`)
	dumpedControl = regexp.MustCompile(`^\| offset: (\d+) CreateTime: \d+ keySize: 4 valueSize: \d+ ` +
		`sequence: -1 headerKeys: \[\] (\w+):? (\{.*\})$`)
)

// dumpedByKafka returns a line for each batch and record of a file, as DumpLogSegments prints them.
func dumpedByKafka(t *testing.T, file string) (lines []string) {
	t.Helper()
	out, stderr, err := runTool(t, Current, "", dumpTool, "--cluster-metadata-decoder", "--files", file)
	if err != nil {
		t.Fatalf("%v\n%s\n%s", err, out, stderr)
	}
	// The first two lines show the file's name and the offset in that name.
	for _, line := range strings.Split(strings.TrimSpace(out), "\n")[2:] {
		if m := dumpedBatch.FindStringSubmatch(line); m != nil {
			lines = append(lines, "batch "+strings.Join(m[1:], " "))
		} else if m := dumpedRecord.FindStringSubmatch(line); m != nil {
			var r struct {
				Type    string
				Version int
				Data    any
			}
			decode(t, m[2], &r)
			lines = append(lines, fmt.Sprintf("%s %s %d %s", m[1], plain(r.Type), r.Version, encode(t, r.Data)))
		} else if m := dumpedControl.FindStringSubmatch(line); m != nil {
			var data any
			decode(t, m[3], &data)
			lines = append(lines, fmt.Sprintf("%s %s %s", m[1], plain(m[2]), encode(t, data)))
		} else {
			t.Fatalf("DumpLogSegments printed an unexpected line: %s", line)
		}
	}
	return lines
}

// dumpedByYakt returns the same lines as dumpedByKafka, from the output of `yakt dump`.
func dumpedByYakt(t *testing.T, file string) (lines []string) {
	t.Helper()
	for line := range strings.Lines(runYakt(t, "dump", "--strict", "--secrets", file)) {
		var b struct {
			BaseOffset, LastOffsetDelta, RecordCount, PartitionLeaderEpoch, BatchLength, BaseTimestamp, CRC int64
			Control                                                                                         bool
			Records                                                                                         []struct {
				Offset  int64
				Type    string
				Version int
				JSON    any
			}
		}
		decode(t, line, &b)
		lines = append(lines, fmt.Sprintf("batch %d %d %d %d %v %d %d %d",
			b.BaseOffset, b.BaseOffset+b.LastOffsetDelta, b.RecordCount, b.PartitionLeaderEpoch,
			b.Control, b.BaseTimestamp, b.BatchLength+12, b.CRC))
		for _, r := range b.Records {
			if b.Control {
				lines = append(lines, fmt.Sprintf("%d %s %s", r.Offset, plain(r.Type), encode(t, r.JSON)))
			} else {
				lines = append(lines, fmt.Sprintf("%d %s %d %s", r.Offset, plain(r.Type), r.Version, encode(t, r.JSON)))
			}
		}
	}
	return lines
}

// plain returns the same text for TOPIC_RECORD, which Kafka prints, and for YAKt's TopicRecord.
func plain(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

func decode(t *testing.T, text string, into any) {
	t.Helper()
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if err := d.Decode(into); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
}

// encode returns the value as JSON with sorted keys.
func encode(t *testing.T, data any) string {
	t.Helper()
	text, err := json.Marshal(data)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// shellTree returns the value at each path of the tree that MetadataShell builds from a file.
func shellTree(t *testing.T, file string) map[string]string {
	t.Helper()
	tree := map[string]string{}
	var path []string
	for line := range strings.Lines(Tool(t, Current, metadataShell, "--snapshot", file, "tree", "/")) {
		text := strings.TrimSpace(line)
		path = path[:(len(line)-len(strings.TrimLeft(line, " ")))/2]
		if name, ok := strings.CutSuffix(text, ":"); ok {
			path = append(path, name)
			continue
		}
		tree[strings.Join(path, "/")] = text
	}
	return tree
}

// checkTree compares the tree that MetadataShell builds from a file with the image that the node
// served. Both must have the same paths and values. It may need several attempts: the shell runs a
// command before it has read the whole file.
func checkTree(t *testing.T, file string, served image) {
	t.Helper()
	want := served.tree()
	want["image/configs/BROKER:2147483647/yakt.balance.policy.minisr.automatic"] = "2" // HTTP leaves out the controller's own state.
	harness.Eventually(t, 3*time.Minute, "MetadataShell shows the node's image", func() error {
		shell := shellTree(t, file)
		delete(shell, "image/provenance") // describes the file, not the metadata
		var errs []error
		for path, text := range want {
			if shell[path] != text {
				errs = append(errs, fmt.Errorf("%s is %q in Kafka's tree, want %q", path, shell[path], text))
			}
		}
		for path, text := range shell {
			if _, ok := want[path]; !ok && strings.HasPrefix(path, "image/") {
				errs = append(errs, fmt.Errorf("only Kafka's tree has %s: %q", path, text))
			}
		}
		return errors.Join(errs[:min(len(errs), 5)]...)
	})
	t.Logf("compared %d values of the tree", len(want))
}
