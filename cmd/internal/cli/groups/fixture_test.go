package groups

// The tests of this package use kfake, which can fail single requests. integration/apache compares with real brokers.

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
)

// firstMessage is the time of offset 0 in each partition. Each further message is a minute later.
var firstMessage = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// fixture has two brokers, and the topics orders and refunds. Each has two partitions with ten messages. The group billing is at
// 4 and 7 in orders, and the group audit at 9 in partition 0 of both topics.
type fixture struct {
	*testing.T
	brokers *kfake.Cluster
	admin   *kadm.Client
}

func newFixture(t *testing.T) *fixture {
	t.Chdir(t.TempDir())
	f := &fixture{T: t, brokers: kfake.MustCluster(kfake.NumBrokers(2), kfake.SeedTopics(2, "orders", "refunds"))}
	t.Cleanup(f.brokers.Close)

	var records []*kgo.Record
	for _, topic := range []string{"orders", "refunds"} {
		for partition := range int32(2) {
			f.must(f.brokers.MoveTopicPartition(topic, partition, partition))
			for i := range 10 {
				at := firstMessage.Add(time.Duration(i) * time.Minute)
				records = append(records, &kgo.Record{Topic: topic, Partition: partition, Timestamp: at})
			}
		}
	}
	producer := f.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	f.must(producer.ProduceSync(t.Context(), records...).FirstErr())

	f.admin = kadm.NewClient(producer)
	f.commit("billing", "orders", 4, 7)
	f.commit("audit", "orders", 9)
	f.commit("audit", "refunds", 9)
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(f.brokers.ListenAddrs()...), kgo.FetchMaxWait(10*time.Millisecond))...)
	f.must(err)
	f.Cleanup(client.Close)
	return client
}

// commit sets the offsets of the partitions from 0 on.
func (f *fixture) commit(group, topic string, offsets ...int64) {
	committed := kadm.Offsets{}
	for partition, offset := range offsets {
		committed.AddOffset(topic, int32(partition), offset, -1)
	}
	f.must(f.admin.CommitAllOffsets(f.Context(), group, committed))
}

// join adds a member to a group, which commits nothing.
func (f *fixture) join(group, topic string) {
	f.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.ClientID("worker"))
	_, err := f.brokers.WaitGroupStable(f.Context(), group, 1)
	f.must(err)
}

// fail makes all such requests fail, with an error that clients do not retry.
func (f *fixture) fail(key kmsg.Key, fault kfake.Fault) {
	fault.Keys, fault.Count = []kmsg.Key{key}, -1
	if fault.Err == nil {
		fault.Err = kerr.UnknownServerError
	}
	f.brokers.Fault(fault)
}

// run runs `yakt groups`, and checks its exit code and parts of its output. In that, a space stands for any number of them.
func (f *fixture) run(line string, wantCode int, wantParts ...string) string {
	f.Helper()
	args := slices.Insert(strings.Fields(line), 1, "--bootstrap-server", f.brokers.ListenAddrs()[0], "--timeout", "5m")
	parsed, err := kong.Must(&Commands{}, kong.Vars{"server_help": ""}).Parse(args)
	f.must(err)

	var out strings.Builder
	code := 0
	if err := cmdtest.Execute(f.T, parsed.Selected().Target.Addr().Interface().(cli.Command), &out); err != nil {
		fmt.Fprintln(&out, err)
		code = 1
		if exit, isExit := errors.AsType[cli.Exit](err); isExit {
			code = exit.Code
		}
	}

	if code != wantCode {
		f.Fatalf("%s: the exit code is %d, want %d:\n%s", line, code, wantCode, &out)
	}
	for _, part := range wantParts {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), part) {
			f.Errorf("%s: the output lacks %q:\n%s", line, part, &out)
		}
	}
	return out.String()
}

func (f *fixture) runJSON(line string, wantCode int, result any) {
	f.Helper()
	f.must(json.NewDecoder(strings.NewReader(f.run(line+" --json", wantCode))).Decode(result))
}

// checkOffsets compares what a consumer of a group would be told, such as "orders-0=4 orders-1=7".
func (f *fixture) checkOffsets(group, want string) {
	f.Helper()
	fetched, err := f.admin.FetchOffsets(f.Context(), group)
	if !errors.Is(err, kerr.GroupIDNotFound) {
		f.must(err)
	}
	var got []string
	for _, o := range fetched.Sorted() {
		if o.At >= 0 {
			got = append(got, fmt.Sprintf("%s-%d=%d", o.Topic, o.Partition, o.At))
		}
	}
	if strings.Join(got, " ") != want {
		f.Errorf("the offsets of %s are %q, want %q", group, got, want)
	}
}
