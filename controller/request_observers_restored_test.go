package controller

import (
	"bytes"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

const (
	oldEpoch       = 3         // the last one before a continuation
	continuedEpoch = 5_000_000 // the first one of the continuation
	justStarted    = -1        // the high watermark of a broker that has none yet
	before18       = math.MaxInt64
)

// kafkaNode is the raft client of an Apache broker or controller.
var kafkaNode = access.Caller{ClientID: "raft-client-101", Host: "192.0.2.1"}

// reelect lets the controller take over in an epoch.
func reelect(t *testing.T, c *Controller, l *fakeLog, epoch int32) {
	t.Helper()
	end := l.EndOffset()
	l.lead(epoch)
	if err := l.Wait(t.Context(), end, 1, epoch); err != nil {
		t.Fatal(err)
	}
	awaitActive(t, c, l)
}

// continueLog ends the log in oldEpoch and continues it, as a migration or a restore does. It returns
// the end of the old log. The controller then leads the epoch after continuedEpoch.
func continueLog(t *testing.T, c *Controller, l *fakeLog, proven int32) (end int64) {
	t.Helper()
	reelect(t, c, l, oldEpoch)
	register(t, c, 103)
	end = l.EndOffset()
	first, err := records.Restoration{LastEpoch: oldEpoch, Proven: proven}.Batches(end, continuedEpoch, 1)
	if err != nil {
		t.Fatal(err)
	}
	l.depose()
	l.mu.Lock()
	l.epoch = continuedEpoch
	l.mu.Unlock()
	appended := make(chan error)
	l.Append(first[0], nil, func(err error) { appended <- err })
	if err := <-appended; err != nil {
		t.Fatal(err)
	}
	reelect(t, c, l, continuedEpoch+1)
	return end
}

// fetchAs sends the Fetch of a broker in the leader's epoch.
func fetchAs(t *testing.T, c *Controller, id int32, offset int64, epoch int32, committed int64) *kmsg.FetchResponse {
	t.Helper()
	_, current := c.Leader()
	req := fetchRequest(18, current, offset, epoch)
	req.ReplicaState.ID, req.Topics[0].Partitions[0].HighWatermark = id, committed
	resp, err := c.Handle(t.Context(), kafkaNode, req)
	if err != nil {
		t.Fatal(err)
	}
	return resp.(*kmsg.FetchResponse)
}

// effect names the effect of a response on a broker.
func effect(resp *kmsg.FetchResponse) string {
	if err := kerr.TypedErrorForCode(resp.ErrorCode); err != nil {
		return err.Message
	}
	switch p := resp.Topics[0].Partitions[0]; {
	case p.ErrorCode != 0:
		return kerr.TypedErrorForCode(p.ErrorCode).Message
	case p.DivergingEpoch.Epoch == 0:
		return "rolls back"
	case p.DivergingEpoch.Epoch > 0:
		return "truncates"
	case p.SnapshotID.Epoch >= 0:
		return "loads a snapshot"
	case p.HighWatermark == -1 && len(p.RecordBatches) == 0:
		return "waits"
	}
	return "follows"
}

// TestOnlyUncommittedRecordsAreTruncated has brokers at each position around the end of an old log.
// A truncation below the high watermark would halt one, and a snapshot would delete its topics.
func TestOnlyUncommittedRecordsAreTruncated(t *testing.T) {
	const known, unknown = true, false
	cases := []struct {
		name             string
		offset           int64 // from the end of the old log
		epoch            int32
		sent             bool  // the Fetch has a high watermark
		committed        int64 // from the end of the old log, if sent
		proven, unproven string
	}{
		{"at the end", 0, oldEpoch, known, 0, "follows", "follows"},
		{"at the end", 0, oldEpoch, unknown, 0, "follows", "follows"},
		{"behind", -1, oldEpoch, unknown, 0, "follows", "follows"},
		{"an uncommitted record more", 1, oldEpoch, known, 0, "truncates", "truncates"},
		{"a record more", 1, oldEpoch, unknown, 0, "truncates", "waits"},
		{"a committed record more", 2, oldEpoch, known, 1, "waits", "waits"},
		{"an uncommitted epoch more", 1, oldEpoch + 1, known, 0, "truncates", "rolls back"},
		{"an epoch more", 1, oldEpoch + 1, unknown, 0, "truncates", "waits"},
		{"another committed epoch at a known offset", 0, oldEpoch + 1, known, 0, "waits", "waits"},
		{"the rest of an epoch that raft has ended", 0, 1, unknown, 0, "truncates", "truncates"},
		{"the epoch of a migration that was done again", 1, continuedEpoch - 30, unknown, 0, "waits", "waits"},
	}
	for _, proven := range []int32{0, oldEpoch + 1} {
		c, l := start(t)
		end := continueLog(t, c, l, proven)
		id := int32(200)
		for _, compacted := range []bool{false, true} {
			if compacted {
				if _, err := l.snapshot(); err != nil {
					t.Fatal(err)
				}
			}
			for _, tc := range cases {
				want := map[bool]string{true: tc.proven, false: tc.unproven}[proven > 0]
				if compacted && (want == "follows" || want == "truncates") {
					want = "loads a snapshot"
				}
				all := []int64{justStarted, before18}
				if tc.sent {
					all = []int64{end + tc.committed}
				}
				for _, committed := range all {
					id++
					resp := fetchAs(t, c, id, end+tc.offset, tc.epoch, committed)
					if got := effect(resp); got != want {
						t.Errorf("%s, high watermark %d, proven up to %d, compacted %v: the broker %s, want: %s",
							tc.name, committed, proven, compacted, got, want)
					}
					if to := resp.Topics[0].Partitions[0].DivergingEpoch; want == "rolls back" && to.EndOffset != committed {
						t.Errorf("%s: back to %d instead of %d", tc.name, to.EndOffset, committed)
					}
				}
			}
		}
	}
}

// TestRestoreOfAnEarlierReleaseIsRecognized has a log with the gap, but without a continuation.
func TestRestoreOfAnEarlierReleaseIsRecognized(t *testing.T) {
	c, l := start(t)
	register(t, c, 101)
	makeUsed(t, c)
	end := l.EndOffset()
	reelect(t, c, l, 1+2*records.RestoredGap)
	check := func(id int32, offset int64, epoch int32, want string) {
		t.Helper()
		if got := effect(fetchAs(t, c, id, offset, epoch, before18)); got != want {
			t.Errorf("at offset %d of epoch %d the broker %s, want: %s", offset, epoch, got, want)
		}
	}
	check(201, end, 1, "follows")
	check(202, end+1, 1, "waits")
	check(203, end, 2, "waits")
	if _, err := l.snapshot(); err != nil {
		t.Fatal(err)
	}
	check(204, end+1, 1, "waits")
	check(205, 0, 0, "loads a snapshot")
}

// makeUsed puts broker 101 into service, and returns its registration.
func makeUsed(t *testing.T, c *Controller) *kmsg.BrokerRegistrationResponse {
	t.Helper()
	b := register(t, c, 101)
	if finish, _ := beat(t, c, b, nil); finish().IsFenced {
		t.Fatal("the broker is fenced")
	}
	return b
}

// TestBrokerWaitsOnAnOlderDirectory has a log that nothing marks as replaced, and a broker that is no witness of a loss
// because the quorum has served it. The log even grows beyond the broker's, in the same epoch.
func TestBrokerWaitsOnAnOlderDirectory(t *testing.T) {
	var out bytes.Buffer
	var stored map[int32]records.SnapshotID
	c, l := startWith(t, func(cfg *Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(&out, nil))
		cfg.StoreWaiting = func(all map[int32]records.SnapshotID) { stored = all }
		cfg.Settings.SessionTimeout = time.Hour
	})
	b := makeUsed(t, c)
	c.RecordServed([]int32{101})
	ahead := l.EndOffset() + 1
	for id := range int32(3) {
		if got := effect(fetchAs(t, c, 101, ahead, 1, before18)); got != "waits" {
			t.Errorf("the log ends at %d, and the broker at %d %s", l.EndOffset(), ahead, got)
		}
		register(t, c, 200+id)
	}
	if ids := c.WaitingBrokers(); !slices.Equal(ids, []int32{101}) {
		t.Errorf("waiting: %v", ids)
	}
	ids := &kmsg.AllocateProducerIDsRequest{BrokerID: 101, BrokerEpoch: b.BrokerEpoch}
	if resp := handle[*kmsg.AllocateProducerIDsResponse](t, c, ids); resp.ErrorCode != kerr.NotController.Code {
		t.Errorf("producer ids that the lost records may have given out: %+v", resp)
	}
	restarted, _ := startWith(t, func(cfg *Config) { cfg.Waiting = stored })
	makeUsed(t, restarted)
	register(t, restarted, 200)
	if got := effect(fetchAs(t, restarted, 101, ahead, 1, before18)); got != "waits" {
		t.Errorf("after a restart of the controller, the broker %s", got)
	}
	if got := effect(fetchAs(t, c, 101, 0, 0, justStarted)); got != "follows" || len(c.WaitingBrokers())+len(stored) > 0 {
		t.Errorf("with an empty copy the broker %s; waiting: %v", got, c.WaitingBrokers())
	}
	// Another client sends the id of the broker that follows.
	if got := effect(fetchAs(t, c, 101, 1000, 1, 1000)); got != "waits" || len(c.WaitingBrokers()) > 0 {
		t.Errorf("the client %s; waiting: %v", got, c.WaitingBrokers())
	}
	c.Close() // ends all writes to out
	if n := strings.Count(out.String(), `msg="broker's metadata log is ahead`); n != 1 {
		t.Errorf("%d log lines name the broker:\n%s", n, out.String())
	}
}

// TestOnlyAConfirmedLeaderNamesABrokerOfALaterEpoch has a leader that may just have been deposed.
func TestOnlyAConfirmedLeaderNamesABrokerOfALaterEpoch(t *testing.T) {
	clock := new(testClock)
	c, l := startWith(t, func(cfg *Config) { cfg.Clock = clock.now })
	makeUsed(t, c)
	for i, step := range []struct{ silent, named bool }{{false, false}, {true, false}, {false, true}} {
		l.mu.Lock()
		l.silent = step.silent
		l.mu.Unlock()
		fetchOnce(t, c, fetchRequest(18, 2, l.EndOffset(), 1))
		if named := len(c.WaitingBrokers()) > 0; named != step.named {
			t.Errorf("Fetch %d: the broker is named: %v", i+1, named)
		}
		clock.add(100)
	}
}

// TestWaitingBrokersCanProduceAndStop has two brokers that will never see the records of a shutdown, and
// one whose registration is lost.
func TestWaitingBrokersCanProduceAndStop(t *testing.T) {
	c, l := start(t)
	brokers := map[int32]*kmsg.BrokerRegistrationResponse{104: {BrokerEpoch: 1000}}
	heartbeat := func(id int32, offset int64, stop bool) *kmsg.BrokerHeartbeatResponse {
		finish, _ := beat(t, c, brokers[id], func(req *kmsg.BrokerHeartbeatRequest) {
			req.BrokerID, req.CurrentMetadataOffset, req.WantShutdown = id, offset, stop
		})
		return finish()
	}
	for _, id := range []int32{101, 102} {
		brokers[id] = register(t, c, id)
		heartbeat(id, l.EndOffset(), false)
	}
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.Topics = 7, []kmsg.CreateTopicsRequestTopic{{Topic: "a", NumPartitions: 2, ReplicationFactor: 2}}
	handle[*kmsg.CreateTopicsResponse](t, c, create)
	ahead := continueLog(t, c, l, 0) + 1
	if c.Image().NumLed(101) == 0 {
		t.Fatal("broker 101 leads nothing")
	}
	for id := range brokers {
		fetchAs(t, c, id, ahead, oldEpoch, ahead)
		heartbeat(id, ahead-1, false)
	}
	ids := &kmsg.AllocateProducerIDsRequest{BrokerID: 101, BrokerEpoch: brokers[101].BrokerEpoch}
	if resp := handle[*kmsg.AllocateProducerIDsResponse](t, c, ids); resp.ErrorCode != 0 {
		t.Errorf("producer ids for a broker that waits: %+v", resp)
	}
	isr := &kmsg.AlterPartitionRequest{Version: 3, BrokerID: 101, BrokerEpoch: brokers[101].BrokerEpoch}
	if resp := handle[*kmsg.AlterPartitionResponse](t, c, isr); resp.ErrorCode != kerr.NotController.Code {
		t.Errorf("AlterPartition of a broker that waits: %+v", resp)
	}
	if !heartbeat(104, ahead-1, true).ShouldShutdown {
		t.Error("the broker without a registration may not stop")
	}
	heartbeat(101, ahead-1, true) // moves its leaderships
	if !heartbeat(101, ahead-1, true).ShouldShutdown {
		t.Error("broker 101 waits until broker 102 has seen its shutdown")
	}
}

// TestLostPermissionHaltsNoBroker denies only a broker that has no lost records.
func TestLostPermissionHaltsNoBroker(t *testing.T) {
	c, l := startGuarded(t)
	check := func(offset int64, epoch int32, want *kerr.Error) {
		t.Helper()
		if got := effect(fetchAs(t, c, 101, offset, epoch, offset)); got != want.Message {
			t.Errorf("offset %d of epoch %d: %s, want %s", offset, epoch, got, want.Message)
		}
	}
	check(0, 0, kerr.ClusterAuthorizationFailed)
	check(1000, 1, kerr.BrokerNotAvailable)
	end := continueLog(t, c, l, 0)
	check(end, oldEpoch, kerr.ClusterAuthorizationFailed)
	check(end+1, oldEpoch, kerr.BrokerNotAvailable)
}

// TestStandbyNamesNoLeaderToABrokerAhead has a broker that may know another leader of the same epoch.
func TestStandbyNamesNoLeaderToABrokerAhead(t *testing.T) {
	c, l := start(t)
	l.depose()
	l.mu.Lock()
	l.leader = 2
	l.mu.Unlock()
	for offset, want := range map[int64]int32{l.EndOffset(): 2, l.EndOffset() + 1: -1} {
		p := fetchOnce(t, c, fetchRequest(16, 1, offset, 1)).Topics[0].Partitions[0]
		if p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != want {
			t.Errorf("offset %d: %+v", offset, p)
		}
	}
}

// TestLongerHistoryIsReportedOnceForEachBroker sends offsets beyond the end of the log. Clients
// that are no brokers may do so without a reason.
func TestLongerHistoryIsReportedOnceForEachBroker(t *testing.T) {
	var out bytes.Buffer
	c, l := startWith(t, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&out, nil)) })
	register(t, c, 101)
	register(t, c, 102)
	for _, id := range []int32{-1, 7, 101, 101, 102} {
		req := fetchRequest(18, 1, l.EndOffset()+5, 1)
		req.ReplicaState.ID = id
		fetchOnce(t, c, req)
	}
	c.Close() // ends all writes to the log
	text := out.String()
	for _, want := range []string{"broker=101 ", "broker=102 "} {
		if n := strings.Count(text, want); n != 1 {
			t.Errorf("%d lines about %s", n, want)
		}
	}
	if n := strings.Count(text, `msg="broker's metadata log is ahead`); n != 2 {
		t.Errorf("%d lines, want 2:\n%s", n, text)
	}
}
