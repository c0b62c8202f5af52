package brokergate

// This file reads the errors of the transport, and chooses those for callers. The choice matters for safety: without a way to
// query a broker, elections go ahead on weaker evidence. A *brokerinfo.PendingError makes them wait instead.

import (
	"context"
	"fmt"

	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/transport"
)

var (
	errStandby   = withheld("this node is not the active controller")
	errRestarted = withheld("it has just restarted")
	errBusy      = withheld("it has not answered an earlier request yet")
	errSuspended = withheld("queries are suspended, because it has left two requests unanswered")

	errNoAnswerYet  = &brokerinfo.PendingError{Reason: "it has not answered in time"}
	errNoConnection = fmt.Errorf("cannot connect to it: %w", context.DeadlineExceeded)
)

func withheld(reason string) error { return &brokerinfo.PendingError{Reason: reason, Withheld: true} }

// connectTimedOut returns the error for a caller whose time has ended before its request could be sent. Some callers wait
// only for a second, so a ping then finds out whether the broker is out of reach.
func (g *Gate) connectTimedOut(p *process, err error) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	isSilent := transport.IsSilence(err)
	mayAnswer := g.isWithinReach(p) || (isSilent && g.anyAnswers)
	p.contact.needsPing = p.contact.needsPing || mayAnswer || isSilent
	switch {
	case mayAnswer && isSilent:
		return &brokerinfo.PendingError{Reason: err.Error()}
	case mayAnswer:
		return errNoAnswerYet // The transport's error would blame the settings for what may only be a slow broker.
	}
	return err
}

// whyStillBusy returns the error for a caller whose time has ended while it waited for a lane. The caller holds mu.
func (g *Gate) whyStillBusy(p *process, l *lane) error {
	switch {
	case l.isSent() || g.isWithinReach(p):
		return errBusy
	case p.contact.lastFailure != nil:
		return p.contact.lastFailure // The request ahead is waiting for a connection, as this one would have.
	}
	return errNoConnection
}

// isWithinReach reports whether this node's network and settings allow requests to a broker. Until its first result after a
// failover, the answers of other brokers count for that. The caller holds mu.
func (g *Gate) isWithinReach(p *process) bool {
	return p.contact.answers || g.isSilentByItself(p) || (g.awaitsProbe(p) && g.anyAnswers)
}
