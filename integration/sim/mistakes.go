package sim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// This file has what operators do with the directories of controllers. Most of it replaces the
// history: the cluster continues from a copy, and the oracle returns to the time of that copy.
// Brokers keep running, so they may know more than the new history, see waiting.go.

var mistakes = []fault{
	{"the directories are copied", 1500 * time.Millisecond, (*world).copyDirectories},
	{"a node starts on an older copy of its directory", 1500 * time.Millisecond, startOnOlderCopy},
	{"the history is replaced", 3 * time.Second, replaceHistory},
	{"a node starts without its volume", 12 * time.Second, forgetVolume},
	{"a broker of another cluster fetches", 2 * time.Second, fetchAsStranger},
}

// copies are the directories of all nodes at one moment, as a snapshot of their volumes has them.
type copies struct {
	disks     []disk
	committed []*entry
	elections []election
	leaders   map[int32]int32
	oracle    *oracle
}

func (w *world) copyDirectories() {
	w.tracef("the directories are copied at offset %d", w.oracle.head.EndOffset())
	c := copies{committed: w.committed, elections: w.elections, leaders: w.leaders, oracle: w.oracle}
	for _, n := range w.nodes {
		c.disks = append(c.disks, n.disk)
	}
	w.copies = c.clone()
}

// startOnOlderCopy sets one node of a working quorum back. Raft survives that only if the node's
// lost entries and votes are not needed. So all other voters have the leader's whole log, and the
// members are the same as in the copy.
func startOnOlderCopy(w *world) {
	n, leader := w.randomNode(), w.leader()
	if w.copies == nil || int(n.id) > len(w.copies.disks) || n == leader || n.removed || !w.canLoseNode() {
		return
	}
	old := w.copies.disks[n.id-1]
	lags := func(m *node) bool { return leader.match[m.id] < len(leader.log) || m.term != leader.term }
	if old.directory != n.directory || old.members() != leader.members() || slices.ContainsFunc(leader.peers(), lags) {
		return
	}
	w.count("nodes on older directories")
	n.crash()
	n.disk = old
	w.copies = nil
	n.boot()
}

// replacement is a way in which the cluster continues from a copy.
type replacement int

const (
	provenMigration  replacement = iota // from the newest log
	wrongMigration                      // from a controller that has missed an election
	restoration                         // of a backup, or a recovery on a node that lags
	olderDirectories                    // all nodes start on their copies, and nothing else is done
	numReplacements
)

// replaceHistory stops all nodes and continues from a copy. Only every third seed does that, because
// the quorum needs long to grow again. The ways take turns.
func replaceHistory(w *world) {
	if w.seed%3 != 0 || slices.ContainsFunc(w.brokers, func(b *broker) bool { return b.follower.stranded != 0 }) {
		return
	}
	way := replacement((w.seed/3 + w.replaced) % uint64(numReplacements))
	if way == provenMigration {
		w.copyDirectories()
	}
	c, old := w.copies, w.oracle
	if c == nil || len(c.oracle.batches) == 0 || way == wrongMigration && c.oracle.head.Epoch() == old.head.Epoch() {
		return
	}
	w.replaced++
	w.returnTo(c)
	switch way {
	case provenMigration:
		w.count("proven migrations")
		w.continueAlone(true)
		w.sendAhead(old)
	case wrongMigration:
		w.count("migrations from older directories")
		w.continueAlone(false)
		w.sendAhead(old)
		w.strandBrokers(strandedAtContinuation)
	case restoration:
		w.count("restorations")
		w.commitRestoration(w.continueAlone(false), 0)
		w.strandBrokers(strandedAtContinuation)
	case olderDirectories:
		w.count("quorums on older directories")
		w.strandBrokers(strandedWithoutTrace)
	}
	for _, n := range w.nodes {
		if !n.removed {
			n.boot()
			n.retire()
		}
	}
	w.attendToLosses(w.replaced)
}

// returnTo stops all nodes and replaces their directories with the copies.
func (w *world) returnTo(c *copies) {
	w.tracef("all directories return from offset %d to %d", w.oracle.head.EndOffset(), c.oracle.head.EndOffset())
	for _, n := range w.nodes {
		if n.up {
			n.crash()
		}
	}
	for i, n := range w.nodes {
		if i < len(c.disks) {
			n.disk = c.disks[i]
		} else {
			n.eraseDirectory()
		}
	}
	w.histories.finish()
	clear(w.histories.current)
	w.histories.unresolved = nil
	w.committed, w.elections, w.leaders, w.oracle, w.copies = c.committed, c.elections, c.leaders, c.oracle, nil
	for _, b := range w.brokers {
		b.follower.snapshot, b.follower.told = nil, b.follower.committed
	}
}

// continueAlone makes the node with the newest log the only voter, and commits that log. It ends like
// a migration, a restore or a recovery. proven means that the log has all committed records. It returns the image of
// that log.
func (w *world) continueAlone(proven bool) *image.Image {
	n, term := w.nodes[0], int32(0)
	for _, m := range w.nodes {
		term = max(term, m.term)
		if !n.logUpToDate(m) {
			n = m
		}
	}
	for _, m := range w.nodes {
		if m != n {
			m.eraseDirectory()
		}
	}
	w.commitEntries(n.log)
	head := w.oracle.head
	r := records.Restoration{Time: time.UnixMilli(max(head.Timestamp()+1, epoch.Add(w.now).UnixMilli())), LastEpoch: head.Epoch()}
	if proven {
		r.Proven = term
	}
	n.term, n.voted, n.removed = r.Epoch(term), 0, false
	w.tracef("node %d: continues alone at %d in epoch %d, proven %v", n.id, head.EndOffset(), n.term, proven)
	first, err := r.Batches(head.EndOffset(), n.term, n.id)
	if err != nil {
		panic(fmt.Sprintf("model: %v", err))
	}
	n.directory++
	n.announce()
	w.leaders[n.term] = n.id
	for _, e := range []*entry{
		{kind: entryMembers, members: &membership{voters: []member{n.member()}}},
		{kind: entryBatch, batch: first[0], proposal: &proposal{}},
	} {
		w.serial++
		e.serial, e.term = w.serial, n.term
		n.extend(e)
	}
	w.commitEntries(n.log)
	return head
}

// sendAhead gives brokers records above their high watermark, as Apache's controllers do before a
// migration. They are of the old history, and the last one may never have been committed.
func (w *world) sendAhead(old *oracle) {
	if observedIn := old.head.Lineage().ObservedIn; observedIn > 0 && old.head.Epoch()-observedIn < records.RestoredGap {
		return // Only YAKt observes a loss, and the epoch jumps before Apache's controllers take over.
	}
	shared := len(w.oracle.batches)
	for !old.beginsWith(w.oracle.batches[:shared]) {
		shared--
	}
	for _, b := range w.brokers {
		f := &b.follower
		if len(f.log) == 0 || !old.beginsWith(f.log) || w.chance(0.2) {
			continue
		}
		if !w.oracle.beginsWith(f.log) && w.chance(0.7) { // it had not heard that the lost ones were committed
			f.log = w.oracle.batches[:shared]
			f.commit(w.oracle)
			f.told = f.committed
		}
		f.log = old.batches
		end, last := f.position()
		if last > f.leader.epoch {
			f.learn(leaderAndEpoch{-1, last})
		}
		if i := len(f.log); w.oracle.beginsWith(f.log) && w.oracle.batches[i].LeaderEpoch() == last {
			continue // the new history has more of this epoch
		}
		uncommitted := records.NewBatchBuilder(end, last, old.head.Timestamp()+1)
		if err := uncommitted.Add(new(records.NoOp), 0); err != nil {
			panic(fmt.Sprintf("model: %v", err))
		}
		f.log = append(slices.Clip(f.log), uncommitted.Batch())
	}
}

// forgetVolume starts a node without its volume. The operator mounts it later.
func forgetVolume(w *world) {
	n := w.randomNode()
	if !n.up || w.unavailable() > 0 && len(n.members().voters) > 1 {
		return
	}
	n.crash()
	n.startSecondCluster()
	n.bootAfter(w.between(500*time.Millisecond, 2*time.Second))
}

// startSecondCluster runs the command of the first start on an empty directory. That starts another
// cluster at the address of the node, which is a world of its own.
func (n *node) startSecondCluster() {
	w := n.w
	second := &world{
		rand: w.rand, seed: w.seed, settings: w.settings, pace: w.pace, now: w.now, faultsOver: true,
		stats: map[string]int{}, leaders: map[int32]int32{}, voters: map[member]records.Voter{}, second: true,
	}
	if w.chance(0.5) { // the command has no --cluster-id
		second.settings.ClusterID = otherClusterID
	}
	second.oracle, second.histories = newOracle(second), newHistories(second)
	n.impostor = newNode(second, n.id)
	n.impostor.initialMembers = &membership{voters: []member{n.impostor.member()}}
	second.nodes = []*node{n.impostor}
	n.impostor.boot()
	n.impostor.campaign(true)
	w.tracef("node %d: starts the cluster %s", n.id, second.settings.ClusterID)
}

// olderCluster implements controller.Config.OlderCluster.
func (n *node) olderCluster(witness string) {
	if !n.w.second {
		violate(invariant.OnlySecondClustersStop, "node %d of the real cluster stops because of %s", n.id, witness)
	}
	n.up = false
}

// fetchFromImpostor sends a Fetch to the second cluster at the address of a node. A broker whose
// position is also in the log of that cluster shows nothing, so it stays away.
func (b *broker) fetchFromImpostor(address *node) {
	w, n := b.w, address.impostor
	for n.w.events[0].at <= w.now {
		n.w.next()
	}
	n.w.now = w.now
	if end, _ := b.follower.position(); end == 0 || end > b.follower.committed || b.follower.seemsPartOf(n) {
		return
	}
	active := n.ctl.Active()
	resp := n.answerFetch(context.Background(), b.id, b.fetchRequest())
	switch {
	case resp.ErrorCode == 0 && resp.Topics[0].Partitions[0].HighWatermark >= 0:
		violate(invariant.HistoriesNeverMix, "the second cluster at node %d serves broker %d", n.id, b.id)
	case !n.up:
		w.tracef("node %d: its second cluster stops because of broker %d", n.id, b.id)
		w.count("second clusters stopped")
		address.impostor = nil
	case active:
		violate(invariant.OnlySecondClustersStop, "the second cluster at node %d continues after a Fetch of broker %d",
			n.id, b.id)
	}
}

// fetchAsStranger sends the Fetch of a broker that was given the addresses of the wrong cluster.
func fetchAsStranger(w *world) {
	if n := w.randomNode(); n.up && !n.paused() {
		w.count("fetches of another cluster")
		req := fetchRequest(otherClusterID, 900)
		p := &req.Topics[0].Partitions[0]
		p.CurrentLeaderEpoch, p.LastFetchedEpoch, p.FetchOffset, p.HighWatermark = 50, 50, 1_000_000, 1_000_000
		n.answerFetch(context.Background(), 900, req)
	}
}

// clone returns an oracle that continues from the same state.
func (o *oracle) clone() *oracle {
	c := *o
	c.held, c.accepted, c.batches = slices.Clone(o.held), slices.Clip(o.accepted), slices.Clip(o.batches)
	c.images, c.states = maps.Clone(o.images), slices.Clip(o.states)
	c.epochs, c.changed, c.blocks = maps.Clone(o.epochs), maps.Clone(o.changed), maps.Clone(o.blocks)
	c.returned, c.mayLackLeader = maps.Clone(o.returned), maps.Clone(o.mayLackLeader)
	c.deleted = maps.Clone(o.deleted)
	return &c
}
