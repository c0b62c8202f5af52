package combined

// These tests put a waiting node beside combined nodes that have lost their directories, or have taken the log back.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/samelog"
	"yakt/cmd/internal/migration/takeover"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

const someCluster = "MkU3OEVBNTcwNTJENDM2Qg"

// logWithTopics returns a log of epoch 1 that has a batch for each topic. All logs have the same offsets.
func logWithTopics(t *testing.T, names ...string) (log []records.Batch) {
	t.Helper()
	for offset, name := range names {
		builder := records.NewBatchBuilder(int64(offset), 1, 0)
		must(t, builder.Add(&records.Topic{Name: name, TopicID: records.UUID{1, name[0]}}, 0))
		log = append(log, builder.Batch())
	}
	return log
}

// follow lets a node catch up with a leader, and returns the topics in its local log, and how many bytes it has fetched for that.
func follow(t *testing.T, n *Node, leader *harness.FakeCombined) (topics []string, fetched int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	before := n.localLog.appendedBytes
	n.localLog.caughtUp = func() bool { return true }
	from := client.Client{Servers: []string{leader.Addr}, Timeout: time.Minute}
	must(t, from.Follow(ctx, samelog.Verify(n.localLog)))

	// The disk counts, because a take-over continues what is there.
	must(t, n.localLog.load())
	for topic := range n.localLog.image.Load().Topics() {
		topics = append(topics, topic.Name)
	}
	slices.Sort(topics)
	return topics, n.localLog.appendedBytes - before
}

func TestLocalLogNeverMixesTheLogsOfTwoClustersWithOneID(t *testing.T) {
	for name, later := range map[string][]string{
		"a shorter log":   {"x"},
		"the same length": {"x", "y", "z"},
		"a longer log":    {"v", "w", "x", "y", "z"},
		"an earlier end":  {"a", "b"},
		"another end":     {"a", "b", "z"},
	} {
		t.Run(name, func(t *testing.T) {
			state := harness.CombinedState{Cluster: someCluster, Epoch: 1, Leads: true, Log: logWithTopics(t, "a", "b", "c")}
			kafka := harness.StartFakeCombined(t, 1, state)
			n, _ := start(t, filepath.Join(t.TempDir(), "yakt"))
			follow(t, n, kafka)

			state.Log = logWithTopics(t, later...)
			kafka.Restart(state)
			if topics, _ := follow(t, n, kafka); !slices.Equal(topics, later) {
				t.Errorf("the local log has the topics %v, and the cluster %v", topics, later)
			}
		})
	}
}

func TestLocalLogOfTheSameLogFetchesOnlyWhatIsNew(t *testing.T) {
	log := logWithTopics(t, "a", "b", "c")
	state := harness.CombinedState{Cluster: someCluster, Epoch: 1, Leads: true, Log: log[:2]}
	kafka := harness.StartFakeCombined(t, 1, state)
	n, _ := start(t, filepath.Join(t.TempDir(), "yakt"))
	follow(t, n, kafka)

	state.Epoch = 2
	state.Log = log
	kafka.Restart(state)
	if topics, fetched := follow(t, n, kafka); len(topics) != 3 || fetched != len(log[2]) {
		t.Errorf("the local log has the topics %v after %d bytes, and the new batch has %d", topics, fetched, len(log[2]))
	}
}

func TestRetirementIsNotFinishedAmongVotersThatWereFormattedAgain(t *testing.T) {
	n, won := elected(t)
	for epoch, want := range map[int32]error{0: errFormattedAgain, 3: errFormattedAgain, won.epoch: nil} {
		var voters []records.Voter
		for id := range int32(3) {
			// Only two nodes have voted in any case, and the third has missed the election.
			kafka := harness.StartFakeCombined(t, id, harness.CombinedState{Epoch: min(id, 1) * epoch})
			voters = append(voters, records.Voter{ID: id, Endpoints: []records.VoterEndpoint{endpoint("CONTROLLER", kafka.Addr)}})
		}

		harness.Eventually(t, time.Minute, fmt.Sprintf("the error %v among voters of epoch %d", want, epoch), func() error {
			b := Caller{Security: n.security}.openBallot(t.Context(), voters)
			defer b.close()
			if err := b.checkSameHistory(won.epoch); b.unreachable != nil || !errors.Is(err, want) {
				return fmt.Errorf("got %v", errors.Join(err, b.unreachable))
			}
			return nil
		})
	}
}

func TestNodeWithoutALeaderStandsOnlyAfterAnEarlierAttempt(t *testing.T) {
	n, won := elected(t) // It follows no leader.
	for epoch, refused := range map[int32]bool{1: true, won.epoch: false} {
		b := &ballot{voters: won.voters}
		for _, voter := range won.voters[:2] {
			b.conns = append(b.conns, voterConn{voter: voter, leader: -1, epoch: epoch})
		}
		if err := n.catchUpBeforeVote(t.Context(), b); errors.Is(err, errNothingToFinish) != refused {
			t.Errorf("among voters of epoch %d, the attempt ends with %v", epoch, err)
		}
	}
}

func TestNodeJoinsOnlyAPeerWhoseLogIsInUse(t *testing.T) {
	const yaktEpoch, afterWayBack, down = 10_000_101, 20_000_200, -1
	for name, test := range map[string]struct {
		combinedEpochs []int32
		peerHasLeader  bool
		joins          bool
	}{
		"a winner that waits for its peers":      {[]int32{101, 101, 101}, false, true},
		"the same, while a minority is down":     {[]int32{down, 1, 101}, false, true},
		"a quorum that has lost its leader":      {[]int32{yaktEpoch, yaktEpoch, down}, false, true},
		"a quorum of plain brokers":              {[]int32{down, down, down}, true, true},
		"nobody tells whether it went back":      {[]int32{down, down, down}, false, false},
		"it has missed the way back":             {[]int32{afterWayBack, afterWayBack, afterWayBack}, false, false},
		"a combined node has missed that too":    {[]int32{yaktEpoch, afterWayBack, afterWayBack}, false, false},
		"its quorum was restored from old disks": {[]int32{afterWayBack}, true, false},
		"the combined nodes are a new cluster":   {[]int32{1, 1, 1}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			n, _ := start(t, filepath.Join(t.TempDir(), "yakt"))
			for id, epoch := range test.combinedEpochs {
				addr := harness.FreeAddr(t)
				if epoch != down {
					addr = harness.StartFakeCombined(t, int32(id), harness.CombinedState{Epoch: epoch}).Addr
				}
				n.settings.Beside.Servers = append(n.settings.Beside.Servers, addr)
			}

			// Of the peer itself, the node only asks for its leader.
			peer := harness.StartFakeCombined(t, 13, harness.CombinedState{Epoch: yaktEpoch, Leads: test.peerHasLeader})
			status := takeover.Status{Role: takeover.RoleYAKt, Cluster: someCluster, Epoch: yaktEpoch}
			harness.Eventually(t, time.Minute, "the decision", func() error {
				if joins := n.mayJoin(t.Context(), peer.Addr, status); joins != test.joins {
					return fmt.Errorf("the node joins: %t", joins)
				}
				return nil
			})
		})
	}
}

func TestWayBackLeavesNoRegistrationWithoutSayingSo(t *testing.T) {
	const withUnregistration, without = records.LatestMetadataVersion, records.MetadataVersion(25)
	for name, test := range map[string]struct {
		level   records.MetadataVersion
		refused bool
		stay    bool
	}{
		"Apache removes them":         {level: withUnregistration},
		"the node lacks a permission": {level: withUnregistration, refused: true, stay: true},
		"the log has no such record":  {level: without, stay: true},
	} {
		t.Run(name, func(t *testing.T) {
			builder := records.NewBatchBuilder(0, 1, 0)
			must(t, builder.Add(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(test.level)}, 0))
			for _, id := range []int32{1, 11, 12, 13} {
				must(t, builder.Add(&records.RegisterController{ControllerID: id}, 0))
			}
			edit := new(image.Image).Edit()
			edit.ReplayBatch(builder.Batch())

			// Another node has removed the registration of node 13 already.
			registered := map[int32]string{1: "a:1", 11: "a:11", 12: "a:12"}
			kafka := harness.StartFakeCombined(t, 1, harness.CombinedState{Registered: registered, RefusesChanges: test.refused})
			n, _ := start(t, filepath.Join(t.TempDir(), "yakt"))
			courier := &Courier{
				requestHandler: newRequestHandler(nil, edit.Image),
				caller:         Caller{Security: n.security},
				logger:         slog.New(slog.DiscardHandler),
				apache:         &client.Quorum{LeaderAddr: kafka.Addr, Members: []client.Member{{ID: 1, Votes: true}}},
			}

			notes := strings.Join(courier.Unregister(t.Context()), "")
			if kafka.IsRegistered(11) != test.stay || kafka.IsRegistered(12) != test.stay || !kafka.IsRegistered(1) {
				t.Errorf("these are registered: %v", registered)
			}
			if (notes != "") != test.stay || strings.Contains(notes, "[11 12 13]") != test.stay {
				t.Errorf("the operator reads %q", notes)
			}
		})
	}
}
