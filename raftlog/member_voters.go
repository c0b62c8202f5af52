package raftlog

// KRaftVoters records (KIP-853) tell every node and every broker where the voters run. An old record can name
// machines that belong to another cluster by now, as after a restore or in a copy of a cluster. This file keeps such
// addresses from being used: a node takes no address from a record that it only replays, and a snapshot hides old
// records from brokers that begin to read the log.

import (
	"io"
	"net"
	"slices"
	"strconv"

	"github.com/hashicorp/raft"

	"yakt/records"
)

// addressOf returns the address at which the other controllers reach a voter, or nothing.
func addressOf(voter records.Voter) string {
	if len(voter.Endpoints) == 0 {
		return ""
	}
	endpoint := voter.Endpoints[0]
	return net.JoinHostPort(endpoint.Host, strconv.Itoa(int(endpoint.Port)))
}

// votersIn returns the voters of a record, which may be nil.
func votersIn(record *records.KRaftVoters) []records.Voter {
	if record == nil {
		return nil
	}
	return record.Voters
}

// listsAt reports whether a record, which may be nil, has the voter with a directory id at an address.
func listsAt(record *records.KRaftVoters, directory records.UUID, address string) bool {
	return slices.ContainsFunc(votersIn(record), func(voter records.Voter) bool {
		return voter.DirectoryID == directory && addressOf(voter) == address
	})
}

// retiresAddress reports whether the previous record, which may be nil, has an address that a record no longer has.
func retiresAddress(record, previous *records.KRaftVoters) bool {
	for _, former := range votersIn(previous) {
		hasItsAddress := func(voter records.Voter) bool { return addressOf(voter) == addressOf(former) }
		if !slices.ContainsFunc(record.Voters, hasItsAddress) {
			return true
		}
	}
	return false
}

// learnVoters gives the transport the addresses in which a record differs from the previous one, or all of them if that
// is nil. It also records the address that the record has for this node.
func (l *Log) learnVoters(record, previous *records.KRaftVoters) {
	l.recordedVoters.Store(record)
	leader := l.currentLeaderServer()
	for _, voter := range votersIn(record) {
		key := records.ReplicaKey{ID: voter.ID, DirectoryID: voter.DirectoryID}
		address := addressOf(voter)

		switch {
		case address == "":
			// There is nothing to learn.
		case key == l.self:
			l.recordedAddress.Store(&address)
		case serverID(key) == leader:
			// The current leader keeps the address that it sends with its requests.
		case !listsAt(previous, voter.DirectoryID, address):
			l.transport.Learn(serverID(key), address)
		}
	}
}

// currentLeaderServer returns raft's name for the leader of the newest epoch, or "" while that is unknown.
func (l *Log) currentLeaderServer() raft.ServerID {
	lastLeader, _ := localNode{l}.LastLeader()
	id, _ := l.Leader()
	if id < 0 {
		return ""
	}
	return lastLeader
}

// applyVoters takes a committed record, with the batch that has it.
func (f *fsm) applyVoters(record *records.KRaftVoters, in committedBatch) {
	l := f.log
	previous := f.voters
	f.voters = record

	term, leads := l.Leading()
	epoch := in.batch.LeaderEpoch()
	wasStoredAtOpen := in.index <= l.lastIndexAtOpen && epoch <= l.termAtOpen
	switch {
	case wasStoredAtOpen:
		// Open has taken the last of these records. An earlier one would bring old addresses back.
	case leads && term == epoch:
		// This node has written the record, and may know newer addresses by now. Compared with itself, the record
		// changes none, and only this node's own address is noted.
		l.learnVoters(record, record)
	default:
		l.learnVoters(record, previous)
	}

	if retiresAddress(record, previous) {
		l.retiredAddressEnd.Store(in.batch.EndOffset())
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
	default:
		// The log is still opening. Open takes the last record of the log, which may be newer than the snapshot.
	}
	return nil
}

// readCheckpoint returns the beginning of a snapshot: its header and its voters. The metadata records cannot be read
// from it, because the file is closed.
func (l *Log) readCheckpoint(id records.SnapshotID) (*records.CheckpointReader, error) {
	file, err := l.snapshots.OpenFile(id)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return records.ReadCheckpoint(io.NewSectionReader(file, 0, file.Size()))
}

// StartsWithOldVoters reports whether a reader that begins now would meet the address of a voter that
// has left it. A broker registers with the first voters that it reads, so it has to wait then. The call also causes
// the snapshot that ends this.
func (l *Log) StartsWithOldVoters() bool {
	// A new reader begins with the latest snapshot, or at offset 0 if there is none.
	latest, _ := l.LatestSnapshot()
	neededEnd := l.retiredAddressEnd.Load()
	if neededEnd <= latest.EndOffset {
		return false
	}

	l.schedule.readerNeedsEnd.Store(neededEnd)
	signal(l.schedule.due)
	return true
}

// MayNameOtherVoters reports whether the applied metadata may have the voters of the cluster that this
// one was copied or restored from. A client that got those would send its changes to that cluster. This ends when the
// node has caught up with a leader that knows its address.
func (l *Log) MayNameOtherVoters() bool {
	if l.Replayed() {
		// The usual case is decided first, which spares each Metadata request the list of members.
		recorded := l.recordedAddress.Load()
		if recorded != nil && *recorded == l.config.Advertise {
			return false
		}
		return l.contacts.Moving()
	}

	// The node has not caught up, so its metadata may be that of the other cluster. If it has a leader or needs none, it
	// soon will have, and the answer is yes until then. Otherwise that may take long, and the answer is yes only if its
	// log has this node at another address.
	leader, _ := l.Leader()
	aboutToCatchUp := leader >= 0 || l.quorum.OnlyVoter()
	return aboutToCatchUp || l.contacts.Moving()
}
