package link

// This file sends a snapshot to a follower, and keeps track of the transfer. snapshotreceiver.go has the other end.

import (
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"
)

// errSnapshotMayBeStale makes raft try again, with the snapshot that is the newest by then.
var errSnapshotMayBeStale = errors.New("raftlog: the follower is back, and gets the newest snapshot instead")

// An outgoingSnapshot is one that a follower is receiving or loading.
type outgoingSnapshot struct {
	stream Meter
	size   int64
	// lastIndex is the last entry that the snapshot includes.
	lastIndex uint64
}

// InstallSnapshot implements raft.Transport.
func (t *Transport) InstallSnapshot(id raft.ServerID, address raft.ServerAddress, req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader) error {
	hasWaited, err := t.waitUntilMaySendTo(id, req.Term)
	if err != nil {
		return err
	}
	if t.hasInstalledMeanwhile(id, address, req) {
		*resp = raft.InstallSnapshotResponse{Term: req.Term, Success: true}
		return nil
	}
	// raft has opened the snapshot before that wait. If the log no longer continues it, the follower would need a second one.
	if hasWaited {
		return errSnapshotMayBeStale
	}

	snapshot := &outgoingSnapshot{size: req.Size, lastIndex: req.LastLogIndex}
	endTransfer := t.progress.beginSnapshot(id, req.Term, snapshot)
	defer endTransfer()

	began := time.Now()
	t.logger.Info("raftlog: sending a snapshot", "node", string(id), "size", req.Size)
	err = t.inner.InstallSnapshot(id, address, req, resp, snapshot.stream.Reader(data))
	took := time.Since(began).Round(time.Millisecond)

	stillLeads := t.checkMaySend(req.Term) == nil
	switch {
	case err == nil && resp.Success:
		t.logger.Info("raftlog: the follower has installed the snapshot", "node", string(id), "size", req.Size, "took", took)
	case err != nil && stillLeads:
		t.logger.Warn("raftlog: snapshot transfer failed; the leader tries again automatically", "node", string(id),
			"sent", snapshot.stream.BytesRead(), "size", req.Size, "took", took, "cause", whyTransferFailed(err), "err", err)
	}
	return err
}

// hasInstalledMeanwhile reports whether a follower has installed a snapshot whose transfer failed after its last byte.
// That happens if the loading pauses for long. Each further attempt would pause too, and the follower would never catch up.
func (t *Transport) hasInstalledMeanwhile(id raft.ServerID, address raft.ServerAddress, snapshot *raft.InstallSnapshotRequest) bool {
	progress, _ := t.Progress(id)
	if progress.sentSnapshotIndex != snapshot.LastLogIndex {
		return false
	}

	// The follower accepts this request only if it has the snapshot's last entry.
	req := &raft.AppendEntriesRequest{
		RPCHeader:    snapshot.RPCHeader,
		Term:         snapshot.Term,
		PrevLogEntry: snapshot.LastLogIndex,
		PrevLogTerm:  snapshot.LastLogTerm,
	}
	var resp raft.AppendEntriesResponse
	err := t.AppendEntries(id, address, req, &resp)
	return err == nil && resp.Success
}

// isBusyWithSnapshot reports whether a follower is installing a snapshot, and still answers heartbeats.
func (t *Transport) isBusyWithSnapshot(id raft.ServerID) bool {
	progress, _ := t.Progress(id)
	return progress.SnapshotSize > 0 && time.Since(progress.Followed) < rpcTimeout
}

// whyTransferFailed explains the error of a transfer to an operator.
func whyTransferFailed(err error) string {
	cause := causeOf(err)
	switch {
	case errors.As(err, new(dialError)):
		return "the follower is unreachable"
	case errors.Is(cause, os.ErrDeadlineExceeded):
		return "the link or the follower is slower than the minimum rate"
	case errors.Is(cause, net.ErrClosed):
		return "this node closed the connection, usually because the follower stopped answering heartbeats"
	case isBrokenConnection(cause):
		return "the connection ended; see the follower's log"
	}
	return "the follower could not install it, or this node could not read it"
}
