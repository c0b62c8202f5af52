package promises

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// These are the log directories of the broker in this file.
const (
	firstPath  = "/disk1"
	secondPath = "/disk2"
)

// TestDiskDrainOfTheReleaseOpensWhole upgrades a controller while a replica moves between two disks. Today's program must know
// that move as its own: only then does an undo discard the copy, and lift the cordon and the throttle.
func TestDiskDrainOfTheReleaseOpensWhole(t *testing.T) {
	tier.Soak(t, "releases")
	diskDrain.checkLive(t)
}

var diskDrain = format{name: "disk-drain", since: withRestoreWaits, write: writeDiskDrain, check: checkDiskDrain}

func writeDiskDrain(t *testing.T, s sample) {
	y, b := serveBrokerWithTwoDisks(t, s)
	disks := startTwoDisks(t, y)
	b.moveTo(t, y, disks.addr)
	createSingleReplica(t, y, "orders", b)
	ask(t, y, b.assignmentRequest(t, y))

	awaitWithHeartbeats(t, y, "the drain is accepted", []*steppedBroker{b}, func() error {
		if _, stderr, err := s.release.try(t, "drain", "101", "--dir", firstPath, "--yes", "--server", y.Addr); err != nil {
			return errors.New(stderr)
		}
		return nil
	})
	awaitWithHeartbeats(t, y, "the copy begins", []*steppedBroker{b}, func() error {
		if !disks.isCopying.Load() {
			return errors.New("the broker has got no request")
		}
		return nil
	})
	for _, key := range []string{"disk.101.", "cordon.101.", "local.", "throttle.local"} {
		awaitStored(t, s.release, y, "yakt.balance."+key)
	}
	b.moveTo(t, y, nowhere)
	s.kill(t, y, forOutages...)
}

func checkDiskDrain(t *testing.T, s sample) {
	current := todaysProgram(t)
	y := current.serve(t, s.node(), forOutages...)
	b, disks := registeredBroker(t, y, 101), startTwoDisks(t, y)
	disks.isCopying.Store(true)
	b.moveTo(t, y, disks.addr)

	_, body := call(t, y, "GET", "/v1/goals", "")
	names{".goals[0].kind = drain-dir": true, ".goals[0].broker = 101": true, ".goals[0].dir = " + firstPath: true}.
		keptIn(t, values(t, body, regexp.MustCompile(`^\.offset$`)), "today's program has lost")

	cordonOrThrottle := regexp.MustCompile(`cordoned\.log\.dirs|replica\.alter\.log\.dirs`)
	if _, body := call(t, y, "GET", "/get_metadata", ""); len(cordonOrThrottle.FindAllString(body, -1)) < 2 {
		t.Fatalf("the metadata lacks the cordon or the throttle: %s", body)
	}
	current.run(t, "drain", "101", "--dir", firstPath, "--undo", "--server", y.Addr)
	awaitWithHeartbeats(t, y, "the copy, the cordon and the throttle are gone", []*steppedBroker{b}, func() error {
		if disks.isCopying.Load() {
			return errors.New("the broker still copies the replica")
		}
		if _, body := call(t, y, "GET", "/get_metadata", ""); cordonOrThrottle.MatchString(body) {
			return errors.New(body)
		}
		return nil
	})
}

// TestSuspendedCordonOfTheReleaseReturns upgrades a controller while a broker starts whose cordoned disk has failed.
func TestSuspendedCordonOfTheReleaseReturns(t *testing.T) {
	tier.Soak(t, "releases")
	suspendedCordon.checkLive(t)
}

var suspendedCordon = format{name: "suspended-cordon", since: withRestoreWaits, write: writeSuspendedCordon, check: checkSuspendedCordon}

func writeSuspendedCordon(t *testing.T, s sample) {
	y, b := serveBrokerWithTwoDisks(t, s)
	ask(t, y, envelope("admin", &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "101",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "cordoned.log.dirs", Value: new(secondPath)}},
	}}}))
	report := harness.Heartbeat(b.id, b.epoch)
	report.Version, report.CordonedLogDirs = 2, [][16]byte{b.furtherDisks[0]}
	ask(t, y, report)
	b.shutDown(t, y)

	// The restart ends the broker's session, which would keep a new process from registering.
	y.Stop(t)
	y = s.release.serve(t, y.Dir, forOutages...)
	b.furtherDisks = nil
	b.register(t, y)
	awaitStored(t, s.release, y, "yakt.suspended.cordoned.log.dirs")
	s.kill(t, y, forOutages...)
}

func checkSuspendedCordon(t *testing.T, s sample) {
	y := todaysProgram(t).serve(t, s.node(), forOutages...)
	checkCordon := func(want string) error {
		var stored struct{ Configs map[string]string }
		_, body := call(t, y, "GET", "/v1/brokers/101/configs", "")
		must(t, json.Unmarshal([]byte(body), &stored))
		if stored.Configs["cordoned.log.dirs"] != want {
			return fmt.Errorf("the configs are %s, want the cordon %q", body, want)
		}
		return nil
	}
	must(t, checkCordon(""))

	b := registeredBroker(t, y, 101)
	b.moveTo(t, y, startTwoDisks(t, y).addr)
	awaitWithHeartbeats(t, y, "the cordon is back", []*steppedBroker{b}, func() error { return checkCordon(secondPath) })
}

// serveBrokerWithTwoDisks returns a node of the release, and its only broker.
func serveBrokerWithTwoDisks(t *testing.T, s sample) (*harness.Yakt, *steppedBroker) {
	y := s.release.serve(t, s.node(), forOutages...)
	b := &steppedBroker{id: 101, disk: records.UUID{1, 1}, furtherDisks: []records.UUID{{2, 2}}}
	b.register(t, y)
	connectForHeartbeats(t, y)(harness.Heartbeat(b.id, b.epoch))
	return y, b
}

// twoDisks is the listener of a broker that has the replica of "orders" on its first disk. A copy to the second one never ends.
type twoDisks struct {
	addr      string
	isCopying atomic.Bool
}

func startTwoDisks(t *testing.T, y *harness.Yakt) *twoDisks {
	d := new(twoDisks)
	d.addr = listenAsBroker(t, responders{
		kmsg.DescribeCluster: func(_ kmsg.Request, resp kmsg.Response) {
			cluster := resp.(*kmsg.DescribeClusterResponse)
			cluster.ClusterID, cluster.ClusterAuthorizedOperations = y.ClusterID, 1<<kmsg.ACLOperationAlter
		},
		kmsg.DescribeConfigs: func(_ kmsg.Request, resp kmsg.Response) {
			configs := []kmsg.DescribeConfigsResponseResourceConfig{{Name: "log.dirs", Value: new(firstPath + "," + secondPath)}}
			resp.(*kmsg.DescribeConfigsResponse).Resources = []kmsg.DescribeConfigsResponseResource{{Configs: configs}}
		},
		kmsg.DescribeLogDirs: func(_ kmsg.Request, resp kmsg.Response) {
			resp.(*kmsg.DescribeLogDirsResponse).Dirs = d.describe()
		},
		kmsg.AlterReplicaLogDirs: func(req kmsg.Request, _ kmsg.Response) {
			d.isCopying.Store(req.(*kmsg.AlterReplicaLogDirsRequest).Dirs[0].Dir == secondPath)
		},
	})
	return d
}

func (d *twoDisks) describe() []kmsg.DescribeLogDirsResponseDir {
	holding := func(log kmsg.DescribeLogDirsResponseDirTopicPartition) []kmsg.DescribeLogDirsResponseDirTopic {
		return []kmsg.DescribeLogDirsResponseDirTopic{{Topic: "orders", Partitions: []kmsg.DescribeLogDirsResponseDirTopicPartition{log}}}
	}
	first, second := emptyDisk(firstPath), emptyDisk(secondPath)
	first.Topics = holding(kmsg.DescribeLogDirsResponseDirTopicPartition{Size: 1 << 30})
	if d.isCopying.Load() {
		second.Topics = holding(kmsg.DescribeLogDirsResponseDirTopicPartition{Size: 1 << 20, OffsetLag: 1000, IsFuture: true})
	}
	return []kmsg.DescribeLogDirsResponseDir{first, second}
}
