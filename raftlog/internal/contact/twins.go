package contact

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
)

// A copy with an unchanged file advertises the address of its member, where another process answers.
// The members would forget that at a restart, and the copy could be elected while its original is down.
// So the copy stores the verdict itself. That lasts, so it needs repeated, positive proof: a call that
// fails, or that names no process, shows nothing.

const (
	// proofsNeeded is how often each voter of a majority must find another process at this node's address.
	proofsNeeded = 3

	// proofInterval is the least time between two proofs of one voter. Refused calls follow each other within
	// fractions of a second, so one stale answer of DNS would otherwise be enough for all proofs.
	proofInterval = time.Second

	// copyVerdict begins the reason of this verdict, and of no other. All releases store it like this,
	// and `yakt status` chooses its remedy by it.
	copyVerdict = "it is a copy: "
)

// IsCopyVerdict reports whether a node is set aside as a copy, and not for its log.
func IsCopyVerdict(why string) bool { return strings.HasPrefix(why, copyVerdict) }

// errCalleeAside is the failure of a call of a node that is set aside. Readmit finds its text in the
// answers of all releases, so that must not change.
var errCalleeAside = errors.New("its directory is set aside")

// twinError refuses a caller because another process answers at its address.
type twinError struct {
	// seenNow is set if a call has just shown that. Otherwise this node remembers it from an earlier one.
	seenNow bool
}

func (twinError) Error() string { return "another process answers at that address" }

// checkProcess refuses a caller if another process has answered at its address since it first called. If
// that address cannot be called, a member still has one process at a time: the one that was there first.
func (b *Monitor) checkProcess(ctx context.Context, caller link.Hello) error {
	seenNow := b.findsAnotherProcess(ctx, caller)

	var err error
	b.update(caller.From, func(c *contact) {
		if seenNow {
			c.copy = caller.Process
		}
		isAnother := c.process != caller.Process
		switch {
		case isAnother && c.copy == caller.Process:
			err = twinError{seenNow}
		case isAnother && c.isRunning():
			err = errors.New("another process with its ids was running a moment ago")
		default:
			c.noteProcess(caller.Process)
		}
	})

	if errors.As(err, new(twinError)) {
		return b.refuse(caller.From, caller.Address, err)
	}
	return err
}

// findsAnotherProcess calls the address of a caller that is not the known process there. It reports
// whether a process has answered that names itself, and is not the caller. The handshake of older
// releases names none, and a broken connection makes any node fall back to it.
func (b *Monitor) findsAnotherProcess(ctx context.Context, caller link.Hello) bool {
	if b.get(caller.From).process == caller.Process {
		return false
	}
	c, fresh := b.refresh(ctx, caller.From, patience)
	answered := fresh && c.err == nil && c.process != ""
	return answered && c.process != caller.Process
}

// countTwinProof notes what a member's answer shows about the process at this node's address. It sets this
// node aside once a majority has found another one often enough.
func (b *Monitor) countTwinProof(ctx context.Context, witness raft.ServerID, a *answer) {
	if a.Refusal == "" {
		b.update(witness, func(c *contact) { c.twinProofs = 0 })
		return
	}
	// Release 4171c717 also says Twin after a broken handshake, so this node looks for itself.
	proven := a.TwinSeenNow || (a.Twin && b.leadsToTwin(ctx, b.Address))
	if !proven {
		return
	}
	b.update(witness, func(c *contact) {
		if time.Since(c.lastTwinProof) >= proofInterval {
			c.twinProofs++
			c.lastTwinProof = time.Now()
		}
	})

	others, majority := b.others()
	var witnesses []int32
	for _, m := range others {
		if m.Voter && b.get(m.ID).twinProofs >= proofsNeeded {
			witnesses = append(witnesses, nodeOf(m.ID))
		}
	}
	if len(witnesses) >= majority {
		b.Node.SetAside(fmt.Sprintf(copyVerdict+"the controllers %v reach another process with its ids at %s. "+
			"A copy needs addresses of its own", witnesses, b.Address))
	}
}

// leadsToTwin reports whether this node reaches another process with its ids at an address.
func (b *Monitor) leadsToTwin(ctx context.Context, address string) bool {
	peer := b.identify(ctx, address)
	return peer.From == b.self && peer.Process != "" && peer.Process != b.ProcessID
}

// Readmit ends the verdict that this node is a copy, for an operator. The operator may be mistaken, so
// this node and the voters that reach this very process at its address must be a majority, and no member
// may object. Readmit ends no other verdict, and does nothing without one.
func (b *Monitor) Readmit(ctx context.Context) error {
	select {
	case <-b.running:
	default:
		return errStarting
	}

	verdict := b.Node.Verdict()
	if verdict == "" {
		return nil
	}
	if !IsCopyVerdict(verdict) {
		return fmt.Errorf("it was not taken for a copy, but set aside because %s", verdict)
	}

	// This verdict hides any later one. The leader would overwrite a log that differs before the next comparison.
	if len(b.Standing().Differing) > 0 {
		return errors.New("its committed log differs from that of another controller")
	}
	err := b.checkIsTheMember(ctx)
	if err != nil {
		return err
	}

	others, _ := b.others()
	for _, m := range others {
		b.update(m.ID, func(c *contact) { c.twinProofs = 0 })
	}
	return b.Node.EndVerdict(verdict)
}

// checkIsTheMember asks all members who runs at the address of this node, which is set aside.
func (b *Monitor) checkIsTheMember(ctx context.Context) error {
	others, majority := b.others()
	var members []quorum.Peer
	for _, m := range others {
		members = append(members, quorum.Peer{NodeID: nodeOf(m.ID), Addr: m.Address})
	}

	confirming := 1 // this node
	for i, r := range b.askAll(ctx, members, question{}) {
		if r.answer == nil || r.peer.From != others[i].ID {
			continue
		}
		if r.answer.Refusal != "" {
			return fmt.Errorf("controller %d refuses it: %s", nodeOf(r.peer.From), r.answer.Refusal)
		}
		// A copy that has taken the place of its original must not vote without what that one has stored.
		if r.answer.Acknowledged > b.Node.State().LastIndex {
			return errors.New("it lacks entries that the member has acknowledged, so it is a copy")
		}
		if others[i].Voter && r.answer.Back == errCalleeAside.Error() {
			confirming++
		}
	}

	if confirming < majority {
		return fmt.Errorf("too few voters reach it at %s; start the other controllers, and try again", b.Address)
	}
	return nil
}
