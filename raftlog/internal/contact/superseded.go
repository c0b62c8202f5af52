package contact

// A directory is "superseded" once its node has joined again with another one. If the node later returns to it, as when
// a volume is mounted again, it has been admitted before, so it never asks to join. The leader notices it at
// the member's address, and lets it replace the member if the leader's log provably contains the directory's. Like an
// empty directory, it votes only once it has caught up.
//
// A copy at another address is never called, and neither is a node that an operator has removed. So both stay out.
// See docs/design/raft-quorum.md#the-operator-changes-the-members.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/quorum"
)

// rejoinInterval is the least time between two attempts for one member. Each may read the logs of both nodes.
const rejoinInterval = 10 * time.Second

// Superseded has directories that have been members, each with the index of an entry that has its successor.
type Superseded map[raft.ServerID]uint64

// BatchID identifies an entry with a record batch. A batch has the millisecond of its creation, so unlike an index and
// a term, its checksum does not recur in another history. The zero value stands for no batch. Nodes exchange it, so
// the JSON names must stay.
type BatchID struct {
	Index    uint64 `json:"index"`
	Term     uint64 `json:"term"`
	Checksum uint32 `json:"checksum"`
}

// otherServerError is the failure of a call that has reached another node, or another directory of the same node.
type otherServerError struct{ answering raft.ServerID }

func (e otherServerError) Error() string { return fmt.Sprintf("node %s answers there", e.answering) }

// callVacantSeats starts the due calls to the addresses of removed members whose successors have not been added. The
// previous leader may have stopped between those two changes.
func (m *Monitor) callVacantSeats(ctx context.Context, start func(func())) {
	for _, former := range m.node.VacantSeats() {
		if m.takeDueCall(former.ID, callInterval) {
			start(func() { m.rejoinIfSuperseded(ctx, former, m.identify(ctx, former.Address).From) })
		}
	}
}

// rejoinIfSuperseded lets the server that has answered in a member's place replace that member, if this node leads and
// that server is a superseded directory of the same node.
func (m *Monitor) rejoinIfSuperseded(ctx context.Context, member Member, answering raft.ServerID) {
	isOtherDirectory := answering != member.ID && nodeID(answering) == nodeID(member.ID)
	if !isOtherDirectory || m.node.State().Leader != m.self {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, quorum.AskTimeout)
	defer cancel()

	req := m.comparingRequest(callback)
	req.WantsLastBatch = true
	_, resp, err := m.callServer(ctx, answering, member.Address, req)
	if err != nil {
		return
	}

	// A directory without a log asks for itself, or waits for an operator. One that has a leader has just joined, or
	// belongs to another quorum.
	awaitsLeader := resp.LastIndex > 0 && resp.Leader == ""
	if !awaitsLeader || !m.takeRejoinAttempt(member.ID) {
		return
	}

	err = m.checkOnlyBehind(answering, req, resp)
	if err == nil {
		err = m.node.Add(ctx, answering, member.Address)
	}
	if err != nil {
		m.config.Logger.Warn("raftlog: a controller runs with a different data directory than the quorum lists, and cannot rejoin",
			"member", string(member.ID), "node", string(answering), "err", err,
			"advice", "do not delete that data directory, and see CONTROLLER_OTHER_DIRECTORY in docs/health.md")
	}
}

// takeRejoinAttempt reports whether an attempt to replace a member is due, and postpones the next one if so.
func (m *Monitor) takeRejoinAttempt(member raft.ServerID) (due bool) {
	m.updateRecord(member, func(r *memberRecord) {
		due = time.Since(r.lastRejoinAttempt) >= rejoinInterval
		if due {
			r.lastRejoinAttempt = time.Now()
		}
	})
	return due
}

// checkOnlyBehind returns nil if a response proves that a directory has only an earlier state of this leader's log.
// Otherwise it may be this quorum that has lost its data, and a rejoin would erase the last copy.
func (m *Monitor) checkOnlyBehind(id raft.ServerID, req request, resp *response) error {
	if resp.IsQuarantined {
		return errCalleeQuarantined
	}

	own := m.node.State()
	if own.Superseded[id] == 0 {
		return errors.New("the quorum has no record of that directory id as a former member")
	}
	if resp.CommitIndex >= own.Superseded[id] {
		return errors.New("that data directory has changes that were committed after the quorum replaced it")
	}
	if resp.Term > own.Term || resp.CommitIndex > own.LastIndex || !own.hasLogAsNewAs(resp.NodeState) {
		return errors.New("its log is ahead of the leader's")
	}
	if difference := m.findDifference(req, resp); difference != nil {
		return fmt.Errorf("its log has diverged: %v", difference)
	}
	return m.checkHasBatch(resp.LastBatch)
}

// checkHasBatch returns nil if this node's log has the last batch of another log, and with it all earlier ones.
//
// The absence of a difference is not enough. Voters whose volumes have gone back in time use the same terms and offsets
// again, and after a compaction nothing is left to compare. The leader's snapshot would then replace the other log.
// The batch need not be marked as committed there, because a node that crashes forgets its latest commits.
func (m *Monitor) checkHasBatch(last BatchID) error {
	if last == (BatchID{}) {
		return errors.New("its log cannot be compared with the leader's: it has only a snapshot")
	}
	if m.node.LastBatch(last.Index) != last {
		return fmt.Errorf("that directory may have changes that the quorum is missing: its last batch (entry %d of term %d) is not "+
			"in the leader's log, which has either compacted that batch or never had it", last.Index, last.Term)
	}
	return nil
}
