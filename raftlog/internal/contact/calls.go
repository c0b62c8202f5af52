package contact

// This file has the loop in which a node calls each member of the quorum, and what it does with each outcome.
// There are two kinds of calls:
//
//   - A periodic call asks the member to check the opposite direction too, before it answers.
//   - A callback is made while another node waits for this one. It is short, and leads to no further calls.
//
// The loop also lets a leader hand over to another voter, if the calls show that this one would serve better.

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// pollInterval is how often the loop looks for calls that are due.
	pollInterval = 100 * time.Millisecond
	// pauseDuringCall is longer than any call takes, so no second one starts. The end of the call schedules the next.
	pauseDuringCall = 30 * time.Second
	// localCallbackTimeout is how long a callback may take on a local network, and so how long the other node waits for it.
	localCallbackTimeout = 500 * time.Millisecond
	// transferDelay is how long a leader must see a better one before it hands over. By then the evidence comes
	// from calls that it has made as the leader, and not from before its election.
	transferDelay = callInterval + time.Second
)

// A callKind says why this node calls a member.
type callKind int

const (
	// periodicCall is the regular call, for which nobody waits.
	periodicCall callKind = iota
	// callback is a call for which another node waits.
	callback
)

// callLoop starts the periodic calls, and hands leadership to a better voter, until ctx ends.
func (m *Monitor) callLoop(ctx context.Context, start func(func())) {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()

	delayBegan := time.Now()
	for {
		for _, id := range m.takeDueCalls() {
			start(func() { m.callAndRecord(ctx, id, periodicCall) })
		}
		m.callVacantSeats(ctx, start)
		m.majorityLacksRoom.Store(m.needsVoterWithoutRoom())

		successor, found := m.betterLeader()
		if !found {
			delayBegan = time.Now()
		} else if time.Since(delayBegan) > transferDelay {
			m.config.Logger.Warn("raftlog: this leader is cut off from other controllers or has a full disk; transferring leadership",
				"to", string(successor))
			_ = m.node.Transfer(successor) // After a failure, the loop tries again once the delay has passed.
			delayBegan = time.Now()
		}

		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// takeDueCalls returns the members whose periodic call is due, and marks those calls as under way.
// A node that is not a member itself makes no such calls.
func (m *Monitor) takeDueCalls() []raft.ServerID {
	if !m.isMember() {
		return nil
	}

	others, _ := m.otherMembers()
	var due []raft.ServerID
	for _, member := range others {
		if m.takeDueCall(member.ID, pauseDuringCall) {
			due = append(due, member.ID)
		}
	}
	return due
}

// takeDueCall reports whether a call to a server is due. If so, the next one is due after a pause.
func (m *Monitor) takeDueCall(id raft.ServerID, pause time.Duration) (due bool) {
	now := time.Now()
	m.updateRecord(id, func(r *memberRecord) {
		due = !now.Before(r.nextCall)
		if due {
			r.nextCall = now.Add(pause)
		}
	})
	return due
}

// callbackTimeout returns how long a callback to a member may take. If it ignored the distance, no callback to another
// region would ever finish, and the checks against copies of a member would find no evidence.
func (m *Monitor) callbackTimeout(id raft.ServerID) time.Duration {
	distance := m.transport.RequestDelay(m.transport.Address(id))
	return min(localCallbackTimeout+distance, nestedCallTimeout)
}

// callBack calls a member while another node waits, and returns the member's record afterwards. If the timeout cuts
// the call short, fresh is false and the record has only the earlier evidence.
func (m *Monitor) callBack(
	ctx context.Context, id raft.ServerID, timeout time.Duration,
) (record memberRecord, fresh bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return m.callAndRecord(ctx, id, callback)
}

// callAndRecord calls a member at its known address, stores the outcome, and acts on it. It returns the member's
// record after the call. A call that the end of ctx cuts short is no evidence: nothing is stored, and fresh is false.
func (m *Monitor) callAndRecord(ctx context.Context, id raft.ServerID, kind callKind) (_ memberRecord, fresh bool) {
	began := time.Now()
	req := m.comparingRequest(kind)
	hello, resp, err := m.callServer(ctx, id, m.transport.Address(id), req)
	if ctx.Err() != nil {
		return m.record(id), false
	}
	if err == nil {
		err = rejectionIn(resp)
	}

	var before, after memberRecord
	m.updateRecord(id, func(r *memberRecord) {
		before = *r
		// Calls can overlap. A slow one must not replace the outcome of one that began later.
		if !began.Before(r.lastCallBegan) {
			r.recordCall(began, hello, resp, err)
		}
		// A callback does not ask whether the member can call this node, so it must not postpone the call that does.
		if kind == callback && before.nextCall.Before(r.nextCall) {
			r.nextCall = before.nextCall
		}
		after = *r
	})

	// If another process is the member now, raft must stop talking to the earlier one.
	if after.process != before.process {
		m.transport.HangUpOnOthers(id, after.process)
	}

	// Only in a periodic call does the member check which process runs at this node's address.
	if resp != nil && kind == periodicCall {
		m.countDuplicateProof(ctx, id, resp)
	}

	if before.worksBothWays() && !after.worksBothWays() {
		m.config.Logger.Warn("raftlog: cannot communicate with another controller",
			"node", string(id), "out", err, "in", after.inboundErr, "advice", "check that controller and the network path to it")
	}

	if err == nil {
		m.learnAddresses(id, resp.NodeState)
		m.compareLogs(ctx, id, req, resp, kind)
	}
	if err == nil && kind == periodicCall {
		m.node.LearnSuperseded(resp.Superseded)
	}
	if other, ok := errors.AsType[otherServerError](err); ok && kind == periodicCall {
		m.rejoinIfSuperseded(ctx, Member{ID: id, Address: m.transport.Address(id)}, other.answering)
	}
	return after, true
}

// comparingRequest returns a request whose response lets this node compare the two logs.
func (m *Monitor) comparingRequest(kind callKind) request {
	return request{
		NoCallback:   kind == callback,
		Range:        m.node.Checksum(allOffsets).Range,
		DroppedIndex: m.node.LastDroppedIndex(),
	}
}

// rejectionIn returns an error if a response says that its sender does not work with this node.
func rejectionIn(resp *response) error {
	if resp.Refusal != "" {
		return errors.New("it refuses this node: " + resp.Refusal)
	}
	if resp.IsQuarantined {
		return errCalleeQuarantined
	}
	return nil
}

// betterLeader returns a voter that should lead instead of this node, if this node leads and is cut off from a
// majority or has a full disk. Brokers that connect anew would probably not reach a leader that is cut off, and one
// with a full disk refuses changes. Of several such voters, it returns the one with the longest log.
func (m *Monitor) betterLeader() (best raft.ServerID, found bool) {
	own := m.node.State()
	if own.Leader != m.self {
		return "", false
	}
	isCutOff := !m.isConnected()

	var bestIndex uint64
	others, _ := m.otherMembers()
	for _, member := range others {
		record := m.record(member.ID)
		if !member.Voter || record.state == nil || !isFitToLead(record.state) {
			continue
		}

		// Such a voter is in contact with a majority, although the calls between it and this node fail.
		isBetterConnected := isCutOff && record.keepsFailing()
		hasMoreRoom := own.DiskFull && record.worksBothWays()
		isBetter := isBetterConnected || hasMoreRoom
		if isBetter && record.state.LastIndex > bestIndex {
			best = member.ID
			bestIndex = record.state.LastIndex
			found = true
		}
	}
	return best, found
}

// isFitToLead reports whether a node is in contact with a majority, takes part in the quorum, and has room on its disk.
func isFitToLead(state *NodeState) bool {
	return state.Connected && !state.IsQuarantined && !state.DiskFull
}

// isConnected reports whether this node can call, and be called by, a majority of the voters that includes itself.
func (m *Monitor) isConnected() bool { return m.holdsForMajority(memberRecord.worksBothWays) }

// MayBeCutOff reports whether this node is not connected to a majority, or misses its calls. The latter shows dropped
// packets within seconds, long before the callers have timed out and said so. It is only a suspicion, since a stall
// of the callers looks the same.
func (m *Monitor) MayBeCutOff() bool {
	return !m.holdsForMajority(func(r memberRecord) bool { return r.worksBothWays() && !r.callIsOverdue() })
}

// MajorityLacksRoom reports whether each majority of the voters that answer includes another one whose disk is nearly full.
func (m *Monitor) MajorityLacksRoom() bool { return m.majorityLacksRoom.Load() }

// needsVoterWithoutRoom computes MajorityLacksRoom. A majority that is missing for other reasons does not count.
//
// Both counts come from one reading. With two, a voter that joins or falls silent between them would pass for a full disk.
func (m *Monitor) needsVoterWithoutRoom() bool {
	others, majority := m.otherMembers()
	answering, withRoom := 1, 1 // This node counts too.
	for _, member := range others {
		state := m.record(member.ID).state
		if !member.Voter || state == nil {
			continue
		}
		answering++
		if !state.DiskFull {
			withRoom++
		}
	}
	return m.isMember() && answering >= majority && withRoom < majority
}

// holdsForMajority reports whether the voters whose records meet a condition are a majority, together with this node.
func (m *Monitor) holdsForMajority(condition func(memberRecord) bool) bool {
	others, majority := m.otherMembers()
	count := 1 // This node counts too.
	for _, member := range others {
		if member.Voter && condition(m.record(member.ID)) {
			count++
		}
	}
	return count >= majority
}
