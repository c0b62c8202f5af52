package takeover

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/migration/agreement"
)

// Ready reports whether Run is still waiting. If so, the error is nil when the operator may replace
// the next controller.
func (t *Takeover) Ready() (waits bool, err error) {
	f := t.snapshot()
	return !f.finished, t.whyNot(f)
}

// Status returns the answer of this node to Question, until its log is open.
func (t *Takeover) Status() Status {
	f := t.snapshot()
	s := Status{Role: Running, NodeID: f.log.Node, Cluster: f.cluster, Epoch: f.note.NewEpoch}
	s.Voters = f.note.Voters
	if f.note.Continued.End > 0 {
		s.Places = []agreement.Place{f.note.Continued}
	}
	if !f.finished {
		s.Role, s.State, s.Rehearsed = Waiting, f.state(), f.rehearsed
		if err := t.whyNot(f); err != nil {
			s.WhyNot = err.Error()
		}
		if f.checked {
			s.Reason, _ = agreement.WaitReason(s.State, f.view())
		}
	}
	return s
}

func (t *Takeover) whyNot(f facts) error {
	s, own := t.settings, f.state()
	why, quorum := agreement.WaitReason(own, f.view())
	switch {
	case !f.checked:
		return fmt.Errorf("this node is reading Apache's log in %s", s.ApacheDir)
	case len(f.problems)+len(f.rehearsalProblems) > 0:
		return errors.New(strings.Join(slices.Concat(f.problems, f.rehearsalProblems), "; "))
	case f.writeErr != nil:
		return fmt.Errorf("this node cannot continue the log: %w", f.writeErr)
	case why == agreement.NoLog:
		return fmt.Errorf("%s has no log of Apache's controller, so this node counts for no majority, and only joins "+
			"once YAKt has taken over. If a volume is missing, stop this node and mount it%s", s.ApacheDir, f.describePeers())
	case why == agreement.Left:
		return fmt.Errorf("%s is sealed for good and %s is empty, so this node only joins a running quorum. If a "+
			"volume is missing, stop this node and mount it%s", s.ApacheDir, s.DataDir, f.describePeers())
	case why == agreement.OtherVoters:
		return fmt.Errorf("the quorum at %s continues a log that shares no voter with the one in %s, so one of "+
			"them was formatted again. If that quorum is the real one, empty that directory; "+
			"if not, stop the quorum%s", quorum, s.ApacheDir, f.describePeers())
	case why == agreement.LacksRecords:
		return fmt.Errorf("%s, but the quorum at %s continues a log that ends before that. See \"When a "+
			"take-over cannot finish\" in docs/recovery.md, or join it with --accept-loss%s",
			f.describeEvidence(), quorum, f.describePeers())
	case why == agreement.NotAlone:
		return fmt.Errorf("the log in %s has a single voter, but there seem to be other controllers. If it was "+
			"formatted with --standalone by mistake, empty that directory. If it is the real log, stop the others, "+
			"and remove them from the settings or add --accept-loss%s", s.ApacheDir, f.describePeers())
	case why == agreement.Superseded:
		return fmt.Errorf("%s has shown that another migration has continued the log in %s, so this node only joins "+
			"that quorum once it runs YAKt. If that quorum is lost for good, see \"When a take-over cannot finish\" "+
			"in docs/recovery.md%s", f.committed.Source, s.ApacheDir, f.describePeers())
	case why == agreement.Vetoed:
		return fmt.Errorf("%s, and the logs of the nodes that wait end before that, so a volume may be an old copy. "+
			"Mount the right one, or replace the controller that has the whole log. If those records are lost "+
			"for good, start each waiting node with --accept-loss%s", f.describeEvidence(), f.describePeers())
	case why == agreement.Bound:
		return fmt.Errorf("this node has agreed that node %d continues the log, and waits for it%s",
			own.Vote.Node, f.describePeers())
	case why == agreement.Agreeing:
		return errors.New("the controllers are agreeing on one log")
	case f.rehearsed && own.Phase == agreement.Sealed:
		return nil
	case f.apacheHasLeader && f.rehearsalErr == nil:
		return errors.New("this node is rehearsing the migration")
	case !f.apacheHasLeader && slices.ContainsFunc(slices.Collect(maps.Values(f.peers)), func(p peer) bool {
		return p.Rehearsed && p.Cluster == f.cluster
	}):
		return nil // neither side has a majority, and only the next controller can change that
	case f.rehearsalErr != nil:
		return fmt.Errorf("this node cannot rehearse: %w%s", f.rehearsalErr, f.describePeers())
	}
	return errors.New("this node is looking for the other controllers")
}

func (f facts) describeEvidence() string {
	return fmt.Sprintf("%s has shown that the log is committed up to offset %d", f.committed.Source, f.committed.Offset)
}

// describePeers describes the other controllers, as the end of a sentence.
func (f facts) describePeers() (text string) {
	for _, addr := range slices.Sorted(maps.Keys(f.peers)) {
		switch s := f.peers[addr]; {
		case s.failure != "":
			text += fmt.Sprintf("; %s does not answer (%s)", addr, s.failure)
		case s.Role != Apache && s.Cluster != f.cluster && s.Cluster != "" && f.cluster != "":
			text += fmt.Sprintf("; %s belongs to the cluster %q", addr, s.Cluster)
		case s.Role == Running:
			text += fmt.Sprintf("; %s runs YAKt, but does not continue this log "+
				`(see "A node does not join after a rollback" in docs/recovery.md)`, addr)
		case s.Role == Waiting && s.State.End > 0 && !s.State.Fit: // that may be all that this node waits for
			cause, _, _ := strings.Cut(strings.ReplaceAll(s.WhyNot, "\n", "; "), "; ")
			text += fmt.Sprintf("; %s: waiting, and says: %s", addr, cause)
		case s.Role != "":
			text += fmt.Sprintf("; %s: %s", addr, s.Role)
		}
	}
	return text
}

// logReadiness logs whether to go on, if the first reason differs from the last one. It returns that reason.
func (t *Takeover) logReadiness(last string) string {
	f := t.snapshot()
	err := t.whyNot(f)
	reason, _, _ := strings.Cut(fmt.Sprint(err), "; ")
	switch {
	case reason == last:
	case err == nil && !f.apacheHasLeader:
		t.logger.Warn("go on at once: neither Apache's controllers nor YAKt's have a majority")
	case err == nil:
		t.logger.Info("go on: stop Apache's controller on the next host, and start YAKt there with --take-over",
			"advice", fmt.Sprintf("node %d leads; leave it until the end for the shortest pause", f.apacheLeader))
	case strings.Contains(err.Error(), "; "), !f.state().Fit:
		t.logger.Warn("do not go on yet", "why", err)
	default:
		t.logger.Info("taking over", "step", err)
	}
	return reason
}
