package promises

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/apache"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	// jvmTimeout limits each wait for a JVM, which is slow on a busy machine.
	jvmTimeout = 5 * time.Minute
	// devMessage is the only message of the topic "orders".
	devMessage = "written by the release"
)

// TestDevFolderOfEachReleaseStarts continues the clusters in the archives with today's `yakt dev` and a real broker.
func TestDevFolderOfEachReleaseStarts(t *testing.T) {
	tier.Soak(t, "dev")
	for _, commit := range harness.ReleasesFrom(devFolder.since) {
		t.Run(commit, func(t *testing.T) {
			dir := filepath.Join(harness.Unpack(t, archiveOf(commit)), devFolder.name)
			cluster := startDev(t, todaysProgram(t), sample{dir: dir}.node())
			defer cluster.stop(t)

			ctx, cancel := context.WithTimeout(t.Context(), jvmTimeout)
			defer cancel()
			fetched := cluster.client(t, kgo.ConsumeTopics("orders")).PollFetches(ctx)
			if got := fetched.Records(); len(got) != 1 || string(got[0].Value) != devMessage {
				t.Errorf("the topic has %v, want the message %q: %v", got, devMessage, fetched.Err())
			}
		})
	}
}

// devFolder needs Kafka to be written. Its check opens only the controller's data, and so runs without Java.
var devFolder = format{name: "dev", since: withRestoreWaits, write: writeDevFolder, check: checkDevFolder}

func writeDevFolder(t *testing.T, s sample) {
	cluster := startDev(t, s.release, s.node())
	s.release.run(t, "topics", "create", "orders", "--server", cluster.controller)
	producer := cluster.client(t, kgo.UnknownTopicRetries(-1))
	must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(devMessage)}).FirstErr())
	cluster.stop(t)

	// The logs name paths of this machine. The broker's copy of the metadata names the controller's port, and can be fetched again.
	for _, pattern := range []string{"*.log", "*/*.log", "*/classes.txt", "*/tmp/*", "broker-101/data/__cluster_metadata-0"} {
		files, err := filepath.Glob(filepath.Join(s.node(), pattern))
		must(t, err)
		for _, file := range files {
			must(t, os.RemoveAll(file))
		}
	}
	y := s.release.serve(t, devController(s))
	registeredBroker(t, y, 101).moveTo(t, y, nowhere)
	s.kill(t, y)
}

func checkDevFolder(t *testing.T, s sample) {
	y := todaysProgram(t).serve(t, devController(s))
	ask(t, y, &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"},
	}})
	if identity := readFile(t, s.node(), "broker-101", "data", "meta.properties"); !strings.Contains(identity, y.ClusterID) {
		t.Errorf("the controller has the cluster id %s, but the broker has\n%s", y.ClusterID, identity)
	}
}

func devController(s sample) string { return filepath.Join(s.node(), "controller-1", "data") }

// devCluster is a running `yakt dev` with one broker.
type devCluster struct {
	process            *harness.Process
	broker, controller string
}

func startDev(t *testing.T, p program, dir string) devCluster {
	t.Helper()
	cmd := exec.Command(string(p), "dev", "-d", dir, "--brokers", "1", "--port", "0", "--controller-port", "0",
		"--kafka", apache.LibsFor(t, apache.Current),
		"--override", "log.retention.ms=-1") // The message of an archive is old.
	process := harness.StartProcess(t, "yakt dev", cmd)

	ctx, cancel := context.WithTimeout(t.Context(), jvmTimeout)
	defer cancel()
	if err := process.Output().WaitFor(ctx, func(text string) bool { return strings.Contains(text, "try next") }); err != nil {
		t.Fatalf("the cluster does not get ready: %v\n%s", err, process.Output())
	}
	banner := process.Output().String()
	return devCluster{process: process, broker: harness.BannerField(banner, "bootstrap"), controller: harness.BannerField(banner, "controller")}
}

func (c devCluster) client(t *testing.T, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.broker))...)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

func (c devCluster) stop(t *testing.T) { must(t, c.process.Stop(jvmTimeout)) }
