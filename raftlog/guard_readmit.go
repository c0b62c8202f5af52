package raftlog

// A node is quarantined, with a stored reason, if the others reach another process at its address: it is
// then taken for a copy of that member. This file has both ends of `yakt quorum readmit`, with which an operator ends
// this one kind of quarantine. Package contact decides whether it may end: a majority must reach this very process at its
// address, and no member may object (docs/design/raft-quorum.md#a-member-is-its-id-its-directory-and-its-address).

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"yakt/raftlog/internal/contact"
	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/raftlog/store"
)

// AskReadmit asks the node at the other end of a new connection to end its quarantine as a clone.
// It returns nil if that node is not quarantined afterwards. The node must have the given id.
func AskReadmit(c net.Conn, node int32) error {
	hello, err := link.Greet(c, link.Hello{})
	if err != nil {
		return err
	}
	// The request names no node, so a wrong address would readmit another one.
	answering := selfOf(hello).ID
	if answering != node {
		return fmt.Errorf("node %d runs at that address; correct the id or the address", answering)
	}

	err = c.SetDeadline(time.Now().Add(quorum.AskTimeout))
	if err != nil {
		return err
	}
	reply, err := exchange(c, quorum.Request{Kind: quorum.Readmit})
	switch {
	case err != nil:
		return err
	case reply.Outcome != quorum.Done:
		return errors.New(reply.Why)
	}
	return nil
}

// TakenForCopy reports whether this node has the one kind of quarantine that AskReadmit can end.
func (l *Log) TakenForCopy() bool { return IsCloneReason(l.QuarantineReason()) }

// IsCloneReason is TakenForCopy for the QuarantineReason of another node, of any release.
func IsCloneReason(reason string) bool { return contact.IsCloneReason(reason) }

// answerReadmit answers the request of AskReadmit. If package contact agrees, it calls EndQuarantine.
func (l *Log) answerReadmit(ctx context.Context) quorum.Reply {
	err := l.contacts.Readmit(ctx)
	if err != nil {
		return quorum.Reply{Outcome: quorum.Refused, Why: err.Error()}
	}
	return quorum.Reply{Outcome: quorum.Done}
}

// EndQuarantine implements contact.Node. It lets this node take part in its quorum again, if why is still the reason.
func (n contactNode) EndQuarantine(why string) error {
	l := n.log

	// A second request must not erase a quarantine that has followed the first one's end.
	l.endingQuarantine.Lock()
	defer l.endingQuarantine.Unlock()
	if l.QuarantineReason() != why {
		return errors.New("the reason for its quarantine has just changed; read the new reason in `yakt status`, and try again")
	}

	// The stored reason goes first. No new one can be given before the next step, so this write erases none.
	err := l.store.SetValue(store.KeyQuarantine, nil)
	if err != nil {
		return err
	}
	l.quarantineReason.Store(nil)

	l.logger.Warn("raftlog: an operator has readmitted this node to its quorum", "verdict", why)
	l.wakeWaiters()
	l.wakeNotifier()
	return nil
}
