package takeover

// The operator replaces one of Apache's controllers after the other, and must know when to go on. This file turns the
// facts of a waiting node into that answer, for /readyz, for `yakt migrate status` and for the node's log.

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

// Status returns the answer of this node to StatusRPC, until its log is open.
func (t *Takeover) Status() Status {
	f := t.snapshot()
	status := Status{
		Role:    RoleYAKt,
		NodeID:  f.log.Node,
		Cluster: f.cluster,
		Epoch:   f.stored.NewEpoch,
		Voters:  f.stored.Voters,
	}
	if f.stored.Continued.End > 0 {
		status.Places = []agreement.Place{f.stored.Continued}
	}
	if f.finished {
		return status
	}

	status.Role = Waiting
	status.State = f.state()
	status.Rehearsed = f.rehearsed
	if err := t.whyNot(f); err != nil {
		status.WhyNot = err.Error()
	}
	if f.checked { // Before that, each log would look empty.
		status.Reason, _ = agreement.WaitReason(status.State, f.view())
	}
	return status
}

// ordinaryStep is a reason to wait that each take-over passes through, and that needs no operator.
type ordinaryStep string

func (s ordinaryStep) Error() string { return string(s) }

// reasonWithPeers is a reason to wait, followed by the state of the other controllers, which changes more often.
type reasonWithPeers struct {
	reason error
	peers  string
}

func (r reasonWithPeers) Error() string { return r.reason.Error() + r.peers }

func (r reasonWithPeers) Unwrap() error { return r.reason }

// withPeers adds the state of the other controllers to a reason.
func (f facts) withPeers(reason error) error {
	return reasonWithPeers{reason: reason, peers: f.describePeers()}
}

// ownReason returns the text of a result of whyNot, without the state of the other controllers.
func ownReason(err error) string {
	if full, ok := errors.AsType[reasonWithPeers](err); ok {
		err = full.reason
	}
	return fmt.Sprint(err)
}

// whyNot returns why the operator must not replace the next controller yet, or nil.
func (t *Takeover) whyNot(f facts) error {
	if err := t.whyUnfit(f); err != nil {
		return err
	}
	if err := t.whyAgreementWaits(f); err != nil {
		return err
	}
	return f.whyNotRehearsed()
}

// whyUnfit returns what is wrong with this node's own log, settings or disk, or nil.
func (t *Takeover) whyUnfit(f facts) error {
	switch {
	case !f.checked:
		return fmt.Errorf("this node is reading Apache's log in %s", t.settings.ApacheDir)
	case f.hasProblems():
		problems := slices.Concat(f.problems, f.rehearsalProblems)
		return errors.New(strings.Join(problems, "; "))
	case f.writeErr != nil:
		return fmt.Errorf("this node cannot import the log: %w", f.writeErr)
	}
	return nil
}

// whyAgreementWaits puts the agreement's reason into words, with a remedy. It returns nil if the node only waits for
// further controllers to be replaced.
func (t *Takeover) whyAgreementWaits(f facts) error {
	s := t.settings
	own := f.state()
	why, quorum := agreement.WaitReason(own, f.view())

	switch why {
	case agreement.NoLog:
		return f.withPeers(fmt.Errorf("%s has no log of Apache's controller, so this node does not count towards a majority, and only "+
			"joins once YAKt has taken over. If a volume is missing, stop this node and mount it", s.ApacheDir))
	case agreement.Left:
		return f.withPeers(fmt.Errorf("%s is permanently sealed (locked against any start), because YAKt has taken over, but YAKt's directory %s is empty, "+
			"so this node only joins a running quorum. If a volume is missing, stop this node and mount it", s.ApacheDir, s.DataDir))
	case agreement.OtherVoters:
		return f.withPeers(fmt.Errorf("the quorum at %s has imported a log that shares no voter with the log in %s, "+
			"so one of them was reformatted. If that quorum is the real one, with the cluster's original metadata, "+
			"move this node's files out of %[2]s; otherwise stop that quorum",
			quorum, s.ApacheDir))
	case agreement.LacksRecords:
		return f.withPeers(fmt.Errorf("%s, but the quorum at %s has imported a log that ends before that offset. "+
			"See \"When a take-over cannot finish\" in docs/recover/disasters.md, or restart this node with --accept-loss to join that quorum "+
			"without those records",
			f.describeEvidence(), quorum))
	case agreement.NotAlone:
		return f.withPeers(fmt.Errorf("the log in %s has a single voter, but there seem to be other controllers. "+
			"If it was formatted with --standalone by mistake, move its files elsewhere. If it is the real log, "+
			"stop the other controllers, and then either remove them from the settings or add --accept-loss", s.ApacheDir))
	case agreement.Superseded:
		return f.withPeers(fmt.Errorf("%s reports that another migration has imported the log in %s, "+
			"so this node waits until the quorum of that migration runs YAKt, and then joins it. If that quorum is permanently lost, "+
			"see \"When a take-over cannot finish\" in docs/recover/disasters.md",
			f.committed.Source, s.ApacheDir))
	case agreement.Vetoed:
		return f.withPeers(fmt.Errorf("%s, and the logs of the waiting nodes end before that offset, so a volume may be an old copy. "+
			"Mount the right volume, or start YAKt with --take-over on the controller that has the whole log. "+
			"If those records are permanently lost, start each waiting node with --accept-loss", f.describeEvidence()))
	case agreement.Bound:
		return f.withPeers(fmt.Errorf("this node has agreed that node %d imports Apache's metadata log, and is waiting for it; start that node if it is down", own.Vote.Node))
	case agreement.Agreeing:
		return ordinaryStep("the controllers are choosing the newest log to import")
	}
	return nil
}

// whyNotRehearsed returns why the node has not yet rehearsed and sealed its directory. It returns nil if it has, or
// if the operator should not wait for that.
func (f facts) whyNotRehearsed() error {
	switch {
	case f.rehearsed && f.state().Phase == agreement.Sealed:
		return nil
	case f.apacheHasLeader && f.rehearsalErr == nil:
		return ordinaryStep("this node is rehearsing the migration (a dry run)")
	case !f.apacheHasLeader && f.peerHasRehearsed():
		// Neither side has a majority, and only the next controller can change that.
		return nil
	case f.rehearsalErr != nil:
		return f.withPeers(fmt.Errorf("this node cannot rehearse the migration (a dry run): %w", f.rehearsalErr))
	}
	return ordinaryStep("this node is looking for the other controllers")
}

// peerHasRehearsed reports whether another waiting node of this cluster has passed a rehearsal.
func (f facts) peerHasRehearsed() bool {
	for _, p := range f.peers {
		if p.status.Rehearsed && p.status.Cluster == f.cluster {
			return true
		}
	}
	return false
}

// describeEvidence says who has shown the highest high watermark, as the beginning of a sentence.
func (f facts) describeEvidence() string {
	return fmt.Sprintf("%s reports that the log is committed up to offset %d", f.committed.Source, f.committed.Offset)
}

// describePeers describes the other controllers, as the end of a sentence.
func (f facts) describePeers() (text string) {
	for _, addr := range slices.Sorted(maps.Keys(f.peers)) {
		text += f.describePeer(addr)
	}
	return text
}

// describePeer returns a clause about one address that begins with a semicolon, or nothing if it has not been asked yet.
func (f facts) describePeer(addr string) string {
	status := f.peers[addr].status
	failure := f.peers[addr].failure
	clustersKnown := status.Role != Apache && status.Cluster != "" && f.cluster != ""
	isUnfitWithLog := status.State.End > 0 && !status.State.Fit

	switch {
	case failure != "":
		return fmt.Sprintf("; %s does not answer (%s)", addr, failure)
	case clustersKnown && status.Cluster != f.cluster:
		return fmt.Sprintf("; %s belongs to the cluster %q", addr, status.Cluster)
	case status.Role == RoleYAKt:
		return fmt.Sprintf("; %s runs YAKt, but did not import this log "+
			`(see "A node does not join after a rollback" in docs/recover/disasters.md)`, addr)
	case status.Role == Waiting && isUnfitWithLog:
		// The peer's problem may be all that this node waits for, so the operator should see it here too.
		// It is only quoted up to its remedy, which is for that host.
		cause, _, _ := strings.Cut(strings.ReplaceAll(status.WhyNot, "\n", "; "), "; ")
		return fmt.Sprintf("; %s: waiting, but cannot take part in the take-over: %s", addr, cause)
	case status.Role != "":
		return fmt.Sprintf("; %s: %s", addr, status.Role)
	}
	return ""
}

// logReadiness logs whether to go on, unless the main reason is the one that was logged last. It returns that reason
// for the next call.
func (t *Takeover) logReadiness(lastReason string) string {
	f := t.snapshot()
	err := t.whyNot(f)
	reason := ownReason(err) // A nil error prints as <nil>, so "go on" is logged once too.
	if reason == lastReason {
		return reason
	}

	switch {
	case err == nil && !f.apacheHasLeader:
		t.logger.Warn("neither Apache's controllers nor YAKt's have a majority; continue the take-over immediately",
			"advice", "metadata cannot change until you replace the next Apache controller with `yakt server --take-over`")
	case err == nil:
		t.logger.Info("go on: stop Apache's controller on the next host, and start YAKt there with --take-over",
			"advice", fmt.Sprintf("node %d leads; replace it last for the shortest pause", f.apacheLeader))
	case !errors.As(err, new(ordinaryStep)) || !f.state().Fit:
		t.logger.Warn("do not go on yet", "why", err)
	default:
		t.logger.Info("taking over", "step", err)
	}
	return reason
}
