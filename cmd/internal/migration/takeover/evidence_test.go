package takeover

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/agreement"
	"yakt/controller/access"
	"yakt/controller/image"
)

// TestOnlyAnAuthorizedBrokerOfThisClusterVetoes has a single voter whose log ends at 10 in epoch 2.
func TestOnlyAnAuthorizedBrokerOfThisClusterVetoes(t *testing.T) {
	authorizer, err := access.New("User:broker", "false")
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		principal, cluster string
		offset, committed  int64
		epoch              int32
		vetoes             bool
	}{
		"has committed more":          {"User:broker", "c", 12, 11, 2, true},
		"has committed a later epoch": {"User:broker", "c", 10, 10, 3, true},
		"has uncommitted records":     {"User:broker", "c", 12, 10, 3, false},
		"has just started":            {"User:broker", "c", 12, -1, 2, false},
		"sends no high watermark":     {"User:broker", "c", 12, math.MaxInt64, 2, false},
		"is of another cluster":       {"User:broker", "d", 12, 12, 2, false},
		"may not fetch":               {"User:alice", "c", 12, 12, 2, false},
	} {
		node := New(config.Default(), nil, nil)
		node.update(func(f *facts) {
			f.cluster, f.checked, f.mayFetch = "c", true, fetchPermission(authorizer, new(image.Image))
			f.log = agreement.Log{Node: 1, LastEpoch: 2, Epoch: 2, End: 10, Voters: []agreement.Voter{{ID: 1}}}
			f.stored.Phase = agreement.Open
		})
		at := kmsg.FetchRequestTopicPartition{
			FetchOffset: test.offset, LastFetchedEpoch: test.epoch, HighWatermark: test.committed,
		}
		node.recordFetch(access.Caller{Principal: test.principal}, &kmsg.FetchRequest{
			Version: 18, ClusterID: &test.cluster,
			Topics: []kmsg.FetchRequestTopic{{Partitions: []kmsg.FetchRequestTopicPartition{at}}},
		})
		f := node.snapshot()
		if seals := agreement.NextPromise(f.state(), f.view()).Phase == agreement.Sealed; seals == test.vetoes {
			t.Errorf("beside a broker that %s, the node seals: %t", name, seals)
		}
	}
}

// TestNodeThatStillReplaysIsNoWayAroundAVeto has a quorum whose log was continued at offset 10.
func TestNodeThatStillReplaysIsNoWayAroundAVeto(t *testing.T) {
	const epoch = 1_000_000
	f := facts{cluster: "c", log: agreement.Log{Node: 3, LastEpoch: 2, End: 10}}
	joiner := Status{Role: RoleYAKt, Cluster: "c", Epoch: epoch, Replaying: true}
	for committed, joins := range map[int64]bool{10: true, 11: false} {
		f.committed.Offset = committed
		if f.peers = map[string]peer{"b:1": {status: joiner}}; len(f.joinAddresses()) > 0 {
			t.Errorf("committed %d: the node joins a log that it knows nothing about", committed)
		}
		replayed := joiner
		replayed.Replaying, replayed.Places = false, []agreement.Place{{LastEpoch: 2, End: 10, Epoch: epoch}}
		if f.peers["b:1"] = (peer{status: replayed}); len(f.joinAddresses()) > 0 != joins {
			t.Errorf("committed %d: the node joins through %v", committed, f.joinAddresses())
		}
	}
}
