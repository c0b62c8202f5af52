package raftlog

import (
	"io"
	"net"
	"slices"
	"strconv"

	"yakt/records"
)

// KRaftVoters records tell every node and every broker where the voters run. An old record can name
// machines that belong to another cluster by now, as after a restore or in a copy of a cluster. So a
// node takes no address from a record that it only replays, and a snapshot hides old records from readers.

// addressOf returns the address at which the other controllers reach a voter, or nothing.
func addressOf(v records.Voter) string {
	if len(v.Endpoints) == 0 {
		return ""
	}
	return net.JoinHostPort(v.Endpoints[0].Host, strconv.Itoa(int(v.Endpoints[0].Port)))
}

func votersIn(r *records.KRaftVoters) []records.Voter {
	if r == nil {
		return nil
	}
	return r.Voters
}

// learnVoters takes the addresses that a record has changed. The current leader keeps the one that it
// sends with its requests.
func (l *Log) learnVoters(r, before *records.KRaftVoters) {
	leader, _ := localNode{l}.LastLeader()
	if id, _ := l.Leader(); id < 0 {
		leader = ""
	}
	for _, v := range votersIn(r) {
		key, address := records.ReplicaKey{ID: v.ID, DirectoryID: v.DirectoryID}, addressOf(v)
		same := func(was records.Voter) bool { return was.DirectoryID == v.DirectoryID && addressOf(was) == address }
		switch {
		case address == "":
		case key == l.self:
			l.recordedAddress.Store(&address)
		case serverID(key) != leader && !slices.ContainsFunc(votersIn(before), same):
			l.transport.Learn(serverID(key), address)
		}
	}
}

// applyVoters takes a committed record with the place of its batch.
func (f *fsm) applyVoters(r *records.KRaftVoters, p committedBatch) {
	l, before := f.log, f.voters
	f.voters = r
	switch term, leads := l.Leading(); {
	case p.index <= l.counters.old && p.batch.LeaderEpoch() <= l.termAtOpen: // Open has taken the last of these
	case leads && term == p.batch.LeaderEpoch(): // it has written the record, and may know newer addresses
		l.learnVoters(r, r)
	default:
		l.learnVoters(r, before)
	}
	for _, was := range votersIn(before) {
		if !slices.ContainsFunc(r.Voters, func(v records.Voter) bool { return addressOf(v) == addressOf(was) }) {
			l.retiredAddressEnd.Store(p.batch.EndOffset())
		}
	}
}

// restoreVoters takes the voters of a snapshot.
func (f *fsm) restoreVoters(id records.SnapshotID) error {
	checkpoint, err := f.log.readCheckpoint(id)
	if err != nil {
		return err
	}
	f.voters = checkpoint.Voters
	select {
	case <-f.log.started:
		f.log.learnVoters(f.voters, nil)
	default: // Open takes the last record of the log
	}
	return nil
}

// readCheckpoint returns the beginning of a snapshot, without its metadata records.
func (l *Log) readCheckpoint(id records.SnapshotID) (*records.CheckpointReader, error) {
	file, err := l.snapshots.OpenFile(id)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return records.ReadCheckpoint(io.NewSectionReader(file, 0, file.Size()))
}

// StartsWithOldVoters reports whether a reader that begins now would meet the address of a voter that
// has left it. If so, it causes the snapshot that ends this.
func (l *Log) StartsWithOldVoters() bool {
	latest, _ := l.LatestSnapshot()
	old := l.retiredAddressEnd.Load() > latest.EndOffset
	if old {
		signal(l.snapshotDue)
	}
	return old
}

// MayNameOtherVoters reports whether the applied metadata may have the voters of the cluster that this
// one was copied or restored from. That ends when it has caught up with a leader that knows its address.
func (l *Log) MayNameOtherVoters() bool {
	if l.Replayed() {
		recorded := l.recordedAddress.Load() // usually spares each Metadata request the list of members
		return (recorded == nil || *recorded != l.config.Advertise) && l.contacts.AwaitsNewAddress()
	}
	leader, _ := l.Leader()
	return leader >= 0 || l.quorum.OnlyVoter() || l.contacts.Moving()
}
