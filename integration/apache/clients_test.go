package apache

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// clients tests Go clients and librdkafka. The tools test calls it with its cluster.
func clients(t *testing.T, y *harness.Yakt, broker *Broker) {
	t.Run("GoInAClassicGroup", func(t *testing.T) { goGroup(t, y, "classic") })
	t.Run("GoInAConsumerGroup", func(t *testing.T) {
		goGroup(t, y, "consumer", kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
	})
	t.Run("Librdkafka", func(t *testing.T) {
		python := pythonWithLibrdkafka(t)
		librdkafka(t, python, broker.Addr, "by-broker", 2)
		librdkafka(t, python, y.Addr, "by-yakt", 2)
	})
}

// goGroup produces and consumes with kgo clients that bootstrap from YAKt. They consume in a group
// of the given protocol: "classic", or "consumer" from KIP-848, where the coordinator assigns
// partitions.
func goGroup(t *testing.T, y *harness.Yakt, protocol string, options ...kgo.Opt) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	name := "go-" + protocol
	connect := func(options ...kgo.Opt) *kgo.Client {
		options = append(options, y.Options()...)
		options = append(options, kgo.SeedBrokers(y.Addr), kgo.MetadataMinAge(50*time.Millisecond),
			kgo.UnknownTopicRetries(-1)) // a busy broker learns late of a new topic
		client, err := kgo.NewClient(options...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}
	producer := connect()
	admin := kadm.NewClient(producer)
	if _, err := admin.CreateTopic(ctx, 4, 1, nil, name); err != nil {
		t.Fatal(err)
	}
	produce(t, ctx, producer, name, 1000)
	options = append(options, kgo.ConsumerGroup(name), kgo.ConsumeTopics(name),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	member := connect(options...)
	consume(t, ctx, member, 1000)
	if err := member.CommitUncommittedOffsets(ctx); err != nil {
		t.Fatal(err)
	}
	groups, err := admin.ListGroupsByType(ctx, []string{protocol})
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := groups[name]; !ok {
		t.Errorf("group %s is not among the groups of type %s: %v", name, protocol, groups.Groups())
	}
	member.Close()
	next := connect(options...)
	produce(t, ctx, producer, name, 500)
	if values := consume(t, ctx, next, 500); len(values) != 500 {
		t.Errorf("the next member read %d records after the committed offsets, want 500", len(values))
	}
	if _, err := admin.DeleteTopics(ctx, name); err != nil {
		t.Error(err)
	}
}

// librdkafkaVersion is the version of confluent-kafka for Python, which includes librdkafka.
const librdkafkaVersion = "2.16.1"

// librdkafka runs testdata/librdkafka.py with a list of addresses and the properties of a secure
// client. The script stops at the first error.
func librdkafka(t *testing.T, python, bootstrap, name string, brokers int, login ...string) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var out strings.Builder
	args := append([]string{filepath.Join("testdata", "librdkafka.py"), bootstrap, name, strconv.Itoa(brokers)}, login...)
	cmd := exec.Command(python, args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := harness.RunProcess(ctx, cmd); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
}

func pythonWithLibrdkafka(t *testing.T) string {
	t.Helper()
	return pythonWith(t, "confluent_kafka", "confluent-kafka=="+librdkafkaVersion)
}

// pythonWith returns the path of a Python that can import a module. The first call installs the
// requirements into a virtual environment, which stays in the same cache as Kafka.
func pythonWith(t *testing.T, module string, requirements ...string) string {
	t.Helper()
	cache, err := cacheDir()
	if err != nil {
		t.Fatal(err)
	}
	home := filepath.Join(cache, strings.ReplaceAll(strings.Join(requirements, "-"), "==", "-"))
	python := filepath.Join(home, "bin", "python")
	if err := os.MkdirAll(cache, 0o755); err != nil {
		t.Fatal(err)
	}
	lock, err := harness.LockFile(home + ".lock")
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if exec.Command(python, "-c", "import "+module).Run() == nil {
		return python
	}
	ctx, cancel := context.WithTimeout(t.Context(), fetchTimeout)
	defer cancel()
	for _, args := range [][]string{
		{"python3", "-m", "venv", "--clear", home},
		append([]string{python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check",
			"--only-binary", ":all:"}, requirements...),
	} {
		if output, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); err != nil {
			tier.Lacks(t, tier.Program, "%s needs python3 with venv and pip: %s: %v\n%s",
				module, strings.Join(args, " "), err, output)
		}
	}
	return python
}
