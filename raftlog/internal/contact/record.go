package contact

// Each node calls each member of the quorum every few seconds, and is called by it. This file has what a node
// remembers of those calls: whether they work in both directions, which process is the member, and when to call again.
//
// A process is named by a random id that is new at each start.

import (
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
)

const (
	// callInterval is the time between two calls to a member.
	callInterval = 2 * time.Second
	// firstRetryBackoff is the time until the next call after a first failure. It doubles with each further
	// failure, up to callInterval.
	firstRetryBackoff = pollInterval
	// maxBackoffDoublings keeps the doubling from overflowing.
	maxBackoffDoublings = 10

	// toleratedFailures is the number of failed calls in a row that mean nothing: a pause of this process fails one.
	toleratedFailures = 1
	// processTimeout is how long a process that cannot be called counts as running after its last sign of life.
	// Its own next call to this node is due within that time.
	processTimeout = callInterval + callTimeout
	// overdueCall is the time after a member's call at which its next one is clearly late.
	overdueCall = 2 * callInterval
)

// A memberRecord is what the calls between this node and one member have shown.
type memberRecord struct {
	// lastCallBegan is when the call began whose outcome this record has.
	lastCallBegan time.Time
	// nextCall is when the next periodic call is due. It is far in the future while one is under way.
	nextCall time.Time

	// outboundErr says why this node's latest call to the member has failed, or was refused.
	outboundErr error
	// inboundErr says why the member's latest call to this node has failed, as the member reports it.
	inboundErr string
	// failures counts the calls in a row that have ended with an outboundErr or an inboundErr.
	failures int
	// everWorked is set once a call has ended with neither of those errors.
	everWorked bool

	// state is what the member has said about itself in the latest call. It is nil if that call had no response.
	state *NodeState
	// difference is how the member's log differed from this node's in the latest comparison, or nil if it did not.
	difference *logDifference

	// process is the id of the process that counts as the member: the last one that has answered at its address, or
	// whose call was accepted. It is empty if there was none.
	process string
	// lastSeen is when that process has last answered or called.
	lastSeen time.Time
	// lastCalled is when this node has last accepted a call from the member.
	lastCalled time.Time
	// duplicateProcess is the id of a process that has claimed the member's address, while another one answered there.
	duplicateProcess string

	// duplicateProofs counts the calls in which the member has found another process at this node's address,
	// since it last accepted this node.
	duplicateProofs int
	// lastDuplicateProof is when the latest of those calls was counted.
	lastDuplicateProof time.Time

	// lastRejoinAttempt is when this node has last tried to replace the member by a superseded directory.
	lastRejoinAttempt time.Time
}

// record returns a copy of the record of a member. That is the zero value if nothing is known about it.
func (m *Monitor) record(id raft.ServerID) memberRecord {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.records[id]
}

// updateRecord changes the record of a member. The function change runs under the Monitor's lock.
func (m *Monitor) updateRecord(id raft.ServerID, change func(*memberRecord)) {
	m.mu.Lock()
	defer m.mu.Unlock()

	record := m.records[id]
	change(&record)
	m.records[id] = record
}

// recordCall stores the outcome of a call to the member, and schedules the next one. hello is empty unless the member
// has completed the handshake, and resp is nil unless it has also answered the RPC.
func (r *memberRecord) recordCall(began time.Time, hello link.Hello, resp *response, err error) {
	r.lastCallBegan = began
	r.outboundErr = err
	r.inboundErr = ""
	r.state = nil
	if resp != nil {
		r.inboundErr = resp.CallbackErr
		r.state = &resp.NodeState
	}
	if hello.From != "" {
		r.recordProcess(hello.Process)
	}

	if r.lastCallFailed() {
		r.nextCall = time.Now().Add(retryBackoff(r.failures))
		r.failures++
		return
	}

	r.failures = 0
	r.everWorked = true
	r.nextCall = time.Now().Add(callInterval)
}

// retryBackoff returns the time until the next call after a failure that follows a number of earlier ones.
func retryBackoff(earlierFailures int) time.Duration {
	doublings := min(earlierFailures, maxBackoffDoublings)
	return min(firstRetryBackoff<<doublings, callInterval)
}

// recordProcess stores which process is the member, and that it has just given a sign of life.
func (r *memberRecord) recordProcess(process string) {
	r.process = process
	r.lastSeen = time.Now()
}

// processIsAlive reports whether the member's process has given a sign of life lately.
func (r memberRecord) processIsAlive() bool { return time.Since(r.lastSeen) < processTimeout }

// lastCallFailed reports whether the latest call has shown a failure in either direction.
func (r memberRecord) lastCallFailed() bool { return r.outboundErr != nil || r.inboundErr != "" }

// keepsFailing reports whether more calls in a row have failed than a pause of this process explains.
func (r memberRecord) keepsFailing() bool { return r.failures > toleratedFailures }

// worksBothWays reports whether the member and this node can call each other.
func (r memberRecord) worksBothWays() bool { return r.everWorked && !r.keepsFailing() }

// callIsOverdue reports whether the member's periodic calls have stopped arriving.
func (r memberRecord) callIsOverdue() bool { return time.Since(r.lastCalled) > overdueCall }
