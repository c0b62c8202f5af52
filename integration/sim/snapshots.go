package sim

import (
	"bytes"
	"io"
	"io/fs"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// This file takes, keeps, serves and installs the checkpoints of the model's log.

// snapshot is a checkpoint and its position in raft's log.
type snapshot struct {
	id      records.SnapshotID
	applied int // entries of raft's log
	batches int // batches of the oracle
	content []byte
}

// loadCheckpoint replaces the state of the process with a checkpoint.
func (n *node) loadCheckpoint(s snapshot) {
	n.w.tracef("node %d: loads %s", n.id, s.id.FileName())
	n.w.count("checkpoints loaded")
	if err := n.ctl.Restore(s.id, bytes.NewReader(s.content)); err != nil {
		violate(invariant.CheckpointRestoresTheImage, "node %d cannot restore %s: %v", n.id, s.id.FileName(), err)
	}
	n.applied, n.committed, n.appliedBatches = s.applied, max(n.committed, s.applied), s.batches
	n.endOffset, n.held = s.id.EndOffset, nil
	n.seq = records.Sequence{End: s.id.EndOffset, Epoch: s.id.Epoch}
	n.checkPublished()
}

// LatestSnapshot implements controller.Log.
func (n *node) LatestSnapshot() (records.SnapshotID, bool) {
	if len(n.snapshots) == 0 {
		return records.SnapshotID{}, false
	}
	return n.snapshots[len(n.snapshots)-1].id, true
}

// OldestSnapshot implements controller.Log.
func (n *node) OldestSnapshot() (records.SnapshotID, bool) {
	if len(n.snapshots) == 0 {
		return records.SnapshotID{}, false
	}
	return n.snapshots[0].id, true
}

// OpenSnapshot implements controller.Log.
func (n *node) OpenSnapshot(id records.SnapshotID) (interface {
	io.ReaderAt
	io.Closer
	Size() int64
}, error) {
	for _, s := range n.snapshots {
		if s.id == id {
			return openSnapshot{bytes.NewReader(s.content)}, nil
		}
	}
	return nil, fs.ErrNotExist
}

type openSnapshot struct{ *bytes.Reader }

// Close implements io.Closer.
func (openSnapshot) Close() error { return nil }

// takeCheckpoint writes a checkpoint of the present image, which takes some time. Like raftlog, it
// refuses during a transaction.
func (n *node) takeCheckpoint() {
	id, write, err := n.ctl.Checkpoint()
	if err != nil || id.EndOffset == 0 || n.seq.Holding() {
		return
	}
	if latest, ok := n.LatestSnapshot(); ok && latest.EndOffset >= id.EndOffset {
		return
	}
	applied, batches := n.applied, n.appliedBatches
	n.after(n.w.between(0, 80*time.Millisecond), func() {
		var content bytes.Buffer
		if err := write(&content, func() {}); err != nil {
			violate(invariant.CheckpointRestoresTheImage, "node %d cannot write %s: %v", n.id, id.FileName(), err)
		}
		n.keepCheckpoint(snapshot{id: id, applied: applied, batches: batches, content: content.Bytes()})
	})
}

// keepCheckpoint adds a checkpoint and drops old ones. It may also trim the log. The checkpoint
// must restore the image of the oracle.
func (n *node) keepCheckpoint(s snapshot) {
	if latest, ok := n.LatestSnapshot(); ok && latest.EndOffset >= s.id.EndOffset {
		return
	}
	n.w.tracef("node %d: keeps %s, %d bytes", n.id, s.id.FileName(), len(s.content))
	n.w.count("checkpoints kept")
	img, err := image.ReadCheckpoint(s.id, bytes.NewReader(s.content))
	if err != nil {
		violate(invariant.CheckpointRestoresTheImage, "node %d cannot read %s: %v", n.id, s.id.FileName(), err)
	}
	n.w.oracle.checkImage(invariant.CheckpointRestoresTheImage, n, img, s.id.EndOffset)
	n.snapshots = append(n.snapshots, s)
	if len(n.snapshots) > 2 {
		n.snapshots = n.snapshots[1:]
	}
	if n.startOffset > 0 || n.w.chance(0.7) {
		n.startOffset = n.snapshots[0].id.EndOffset
	}
}

// installCheckpoint sends the newest checkpoint of a leader to follower m.
func (n *node) installCheckpoint(m *node) {
	if !n.leading || !m.receives(n) || m.term > n.term || len(n.snapshots) == 0 {
		return
	}
	s := n.snapshots[len(n.snapshots)-1]
	if s.applied <= m.applied {
		return
	}
	m.adoptTerm(n.term)
	m.leaderSeen = n.w.now
	for _, e := range m.log[m.applied:] {
		if m.isOwn(e) {
			m.resolve(e.proposal, errLeadershipLost) // the checkpoint may contain it or not
		}
	}
	m.truncate(0)
	m.extend(n.log[:s.applied]...)
	n.w.count("checkpoints installed")
	m.loadCheckpoint(s)
	m.snapshots, m.startOffset = []snapshot{s}, s.id.EndOffset
	m.applySoon()
	m.stepSoon()
}
