package contact

// This file handles a duplicate: a process that runs on a copy of a member's data directory, with unchanged settings.
// It has the member's ids and advertises the member's address, but another process answers there. Only the random id
// that each process gets at its start tells the two apart. Both sides act:
//
//   - A member refuses the duplicate when that calls, in admitProcess.
//   - The members would forget this at a restart, and the copy could then be elected while its original is down. So
//     the duplicate quarantines itself, in countDuplicateProof: it stores the reason, and takes no part in the quorum.
//
// That quarantine lasts until an operator ends it (readmit.go). So it needs repeated, positive proof: a call that fails,
// or that names no process, shows nothing. See docs/design/raft-quorum.md#a-member-is-its-id-its-directory-and-its-address.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/protocol/phrases"
	"yakt/raftlog/link"
)

const (
	// proofsNeeded is how often each voter of a majority must find another process at this node's address.
	proofsNeeded = 3

	// proofInterval is the least time between two proofs of one voter. Refused calls follow each other within
	// fractions of a second, so one stale answer of DNS would otherwise be enough for all proofs.
	proofInterval = time.Second
)

// IsCloneReason reports whether a node with this reason is quarantined as a clone, and not for its log.
func IsCloneReason(why string) bool { return strings.HasPrefix(why, phrases.CloneReason) }

// duplicateError refuses a caller because another process answers at its address.
type duplicateError struct {
	// seenNow is set if a call has just shown that. Otherwise this node remembers it from an earlier one.
	seenNow bool
}

func (duplicateError) Error() string {
	return "another process answers at that address with the same node id and directory id"
}

// admitProcess decides whether a caller that has the ids and the address of a member is also that member's process.
// If so, it records the process. It refuses the caller if another process has answered at the address since the caller
// first called.
func (m *Monitor) admitProcess(ctx context.Context, caller link.Hello) error {
	seenNow := m.callFindsAnotherProcess(ctx, caller)

	var err error
	m.updateRecord(caller.From, func(r *memberRecord) {
		if seenNow {
			r.duplicateProcess = caller.Process
		}

		isOtherProcess := caller.Process != r.process
		switch {
		case isOtherProcess && caller.Process == r.duplicateProcess:
			err = duplicateError{seenNow: seenNow}
		case isOtherProcess && r.processIsAlive():
			// The address cannot be called, so nothing shows which of the two runs there. A member still has only
			// one process at a time: the one that was there first.
			err = errors.New("another process with the same node id and directory id was running a moment ago")
		default:
			r.recordProcess(caller.Process)
		}
	})

	if errors.As(err, new(duplicateError)) {
		return m.refuse(caller.From, caller.Address, err)
	}
	return err
}

// callFindsAnotherProcess calls the address of a caller, unless the caller is the process that is known there.
// It reports whether another process than the caller has answered.
func (m *Monitor) callFindsAnotherProcess(ctx context.Context, caller link.Hello) bool {
	if m.record(caller.From).process == caller.Process {
		return false
	}

	record, fresh := m.callBack(ctx, caller.From, m.callbackTimeout(caller.From))
	answered := fresh && record.outboundErr == nil
	return answered && record.process != caller.Process
}

// countDuplicateProof records what a member's response shows about the process at this node's address. It quarantines this
// node once a majority of the voters has found another process there often enough.
func (m *Monitor) countDuplicateProof(ctx context.Context, witness raft.ServerID, resp *response) {
	if resp.Refusal == "" {
		m.forgetDuplicateProofs(witness)
		return
	}

	// DuplicateSeen alone is no proof, since the member may only remember it from an earlier call.
	// This node then dials its own address, to see which process answers there.
	proven := resp.DuplicateSeenNow
	if !proven && resp.DuplicateSeen {
		proven = m.ownAddressLeadsToOtherProcess(ctx)
	}
	if !proven {
		return
	}

	m.updateRecord(witness, func(r *memberRecord) {
		if time.Since(r.lastDuplicateProof) >= proofInterval {
			r.duplicateProofs++
			r.lastDuplicateProof = time.Now()
		}
	})
	m.quarantineIfProvenDuplicate()
}

// forgetDuplicateProofs lets the count of a member's proofs begin again.
func (m *Monitor) forgetDuplicateProofs(witness raft.ServerID) {
	m.updateRecord(witness, func(r *memberRecord) { r.duplicateProofs = 0 })
}

// quarantineIfProvenDuplicate quarantines this node as a clone, if each voter of a majority has enough proofs.
func (m *Monitor) quarantineIfProvenDuplicate() {
	others, majority := m.otherMembers()
	var witnesses []int32
	for _, member := range others {
		if member.Voter && m.record(member.ID).duplicateProofs >= proofsNeeded {
			witnesses = append(witnesses, nodeID(member.ID))
		}
	}
	if len(witnesses) < majority {
		return
	}

	reason := fmt.Sprintf(phrases.CloneReason+"the controllers %v reach another process with the same ids at %s. A clone needs its own "+
		"addresses", witnesses, m.config.Address)
	m.node.Quarantine(reason)
}

// ownAddressLeadsToOtherProcess dials the address that this node advertises, and reports whether another process
// with this node's ids answers there.
func (m *Monitor) ownAddressLeadsToOtherProcess(ctx context.Context) bool {
	hello := m.identify(ctx, m.config.Address)
	return hello.From == m.self && hello.Process != m.config.ProcessID
}
