package combined

// This file takes over from the combined nodes. The node wins an election among them, retires them as their leader by
// making them store that it is the only voter, and then writes YAKt's data directory from its copy of their log.
//
// The retirement has three phases, which package election steers:
//
//  1. A majority stores the batch that retires the voters. No log without it can win an election from then on.
//  2. A majority stores a confirmation, which repeats the retirement at a much higher offset. See confirm.
//  3. The broker of each voter that has fetched the confirmation sends a heartbeat to this node. A broker finds its
//     controller among the voters of its log, so that is evidence that the voter obeys the retirement.
//
// An attempt begins at the operator's command. It also begins by itself if the local log still has the retirement of an
// earlier attempt, which this node then has to finish (see attemptDue).
//
// If YAKt continued the log before phase 3 ends, the old voters might still elect a leader, and the cluster would have
// two active controllers. See docs/design/migration.md#an-election-among-combined-nodes.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/combined/election"
	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// fillerRecords is the number of records in a batch that only fills the log.
const fillerRecords = 10_000

// attempt tries once to take over, and reports whether the data directory has the log.
func (n *Node) attempt(ctx context.Context) (won bool) {
	err := n.takeOver(ctx)
	n.publish()
	if err == nil {
		return true
	}

	n.update(func(s *sharedState) {
		s.attemptsLeft = max(0, s.attemptsLeft-1)
		s.attemptErr = err
		s.step = ""
	})

	// An attempt that has reached too few voters has asked for no vote, so to repeat it soon disturbs nobody.
	if !errors.Is(err, election.ErrTooFew) {
		n.retries.postpone(pollInterval)
	}
	if ctx.Err() == nil {
		n.logger.Warn("this attempt to take over has failed", "err", err,
			"advice", "`yakt migrate status` has the next step")
	}
	return false
}

// takeOver wins an election among the old voters and retires them. It returns nil once the data directory has the log.
func (n *Node) takeOver(ctx context.Context) error {
	// A node that deposed Apache's leader with a log that YAKt cannot continue would leave the cluster without a controller.
	if err := n.localLog.checkUsable(); err != nil {
		return err
	}
	t, err := n.newTerm()
	if err != nil {
		return err
	}

	n.setStep("is standing for election among the combined nodes")
	b := t.openBallot(ctx, t.voters)
	defer b.close()
	if err := n.catchUpBeforeVote(ctx, b); err != nil {
		return err
	}

	position := n.localLog.tail.last()
	if err := b.checkSameHistory(position.Epoch); err != nil {
		return err
	}
	epochToExceed := position.Epoch
	epoch, granted, err := b.win(ctx, epochToExceed, position)
	if err != nil {
		return err
	}
	t.epoch = epoch

	if err := n.beginRetirement(t, position.End, granted); err != nil {
		return err
	}
	r := retirement{node: n, term: t}
	return n.lead(ctx, t, r.step)
}

// newTerm returns a term among the voters of the local log. It has no epoch yet.
func (n *Node) newTerm() (*term, error) {
	id, _, err := migrate.ReadIdentity(n.localLog.dir)
	if err != nil {
		return nil, err
	}
	caller := Caller{Cluster: n.localLog.cluster, Self: voterOf(n.settings, id.Directory), Security: n.security}
	return &term{Caller: caller, voters: n.localLog.electorate.Voters}, nil
}

// catchUpBeforeVote fetches once more from Apache's leader, if the node follows one. It returns an error if the
// election should not take place.
func (n *Node) catchUpBeforeVote(ctx context.Context, b *ballot) error {
	// fetchErr says why the local log follows no leader: a fetch has failed, or beginRetirement has deposed that leader.
	whyNotFollowing := n.snapshot().fetchErr
	followsLeader := whyNotFollowing == nil

	// Without the leader's newest records this node would lose, and its election would only depose that leader.
	if !followsLeader && b.hasLeader() {
		return errors.Join(errUnreachableLeader, whyNotFollowing)
	}

	// Only a leader can show that the local log has the voters' log, and not that of a cluster before they were formatted
	// again. So unless an earlier attempt keeps them from electing one, the node waits for that.
	if !followsLeader && b.majorityHasNone(voterConn.mayBeRetired) {
		return errNothingToFinish
	}

	// Right after a response of the leader, the local log is least likely to lack a record that the voters have.
	if followsLeader {
		if err := n.fetch(ctx); err != nil {
			return fmt.Errorf("the last fetch before the election has failed: %w", err)
		}

		// Only an attempt to finish an earlier retirement can cease to be due here. A new leader has then removed that
		// batch in this fetch, so nothing is left to finish.
		if !n.attemptDue() {
			return errors.New("the leader of the combined nodes has changed")
		}
	}

	// That fetch may have changed the voters, and a majority of the earlier ones would prove nothing.
	err := n.localLog.checkUsable()
	if err != nil || !reflect.DeepEqual(n.localLog.electorate.Voters, b.voters) {
		return errors.Join(errors.New("the log has just changed"), err)
	}
	return nil
}

// beginRetirement writes the first batch of a term that the node has won, at an offset, and prepares the term to serve
// it. granted has the voters that have elected the node.
//
// The batch is on disk before any voter gets it. Otherwise a crash could leave the voters retired in favour of a node
// that does not know it, and nobody would lead them again.
func (n *Node) beginRetirement(t *term, offset int64, granted []int32) error {
	local := n.localLog
	batch, err := controlBatch(offset, t.epoch, local.electorate.RetirementRecords(t.Self, granted))
	if err != nil {
		return err
	}
	if err := local.write(batch); err != nil {
		return err
	}

	n.logger.Info("elected by the old voters; removing them from the quorum", "epoch", t.epoch, "offset", offset, "votes", granted)
	n.publish()

	// If this term fails, the next attempt must not fetch from the deposed leader.
	n.update(func(s *sharedState) {
		s.fetchErr = errors.New("this node has replaced the leader of the combined nodes, as part of the take-over")
	})

	t.rules = election.Retire(election.IDs(t.voters), local.tail.positions())
	t.batches = local.tail.batches
	return nil
}

// retirement takes a term from its first batch to the new data directory.
type retirement struct {
	node *Node
	term *term
	// writeFailed says that the voters are retired, but that the last try to write the data directory has failed.
	writeFailed bool
}

// step does what the rules of the term ask for next. It is the stepFunc of the term. overdue says that the brokers have
// had the time to call. If a broker has not, the rules ask for another confirmation, which leaves a voter that does not
// fetch it too far behind to be elected. After a few confirmations they stop waiting for silent brokers.
func (r *retirement) step(overdue bool) (done bool, err error) {
	if r.writeFailed && !overdue {
		return false, nil // The disk gets another try after a pause, and not after each Fetch of a voter.
	}

	t := r.term
	t.mu.Lock()
	if overdue {
		t.rules.Overdue()
	}
	logEnd := t.rules.End()
	confirmAt := t.rules.NextConfirmationOffset()
	retired := t.rules.Done()
	r.node.setStep(describeWait(t.rules))
	t.mu.Unlock()

	switch {
	case retired:
		return r.writeDataDirectory(), nil
	case confirmAt > 0:
		return false, r.node.confirm(t, logEnd, confirmAt)
	}
	return false, nil
}

// writeDataDirectory reports whether it could write the data directory. A failure does not end the term, because
// another election would not mend the disk, and would only lengthen the log.
//
// The log's content cannot keep the retries failing. datadir.CheckLog finds a log unfit by datadir.CheckEnd, which the
// local log has passed right before the vote. It has got only control records and filler since.
func (r *retirement) writeDataDirectory() (written bool) {
	err := r.node.continueLog()
	r.writeFailed = err != nil
	if err != nil {
		r.node.logger.Error("cannot write the data directory; retrying", "err", err)
		r.node.setStep("cannot write its data directory: " + err.Error())
	}
	return err == nil
}

// describeWait says what a retirement waits for, as the rest of a sentence about the node. Once a majority has the
// whole log, only the heartbeats of phase 3 are missing.
func describeWait(t *election.Term) string {
	if t.Stored() {
		return fmt.Sprintf("waits for a heartbeat of the brokers %v", t.Silent())
	}
	return fmt.Sprintf("waits until the nodes %v fetch from it; check that those nodes run and can reach its port", t.Lacking())
}

// confirm fills the log from its end up to an offset, and repeats the retirement there.
//
// It prevents a second active controller. Raft's proof for phase 1 assumes that each voter acts on the voters record
// that it has stored. The voters are another program, in several versions, and a take-over cannot be undone. So this
// node does not take that on trust, and each voter has to end up in one of two states:
//
//   - It has fetched the confirmation, and its broker has called this node (phase 3). That shows that it obeys.
//   - It has not fetched the confirmation. Its log is then shorter than that of a majority, so it wins no election,
//     whatever it has made of the first batch.
//
// The first batch may replace uncommitted records of an earlier leader. The confirmation is a plain append for every
// voter, because the filler puts it election.Margin offsets further on. That no voter has had a longer uncommitted tail
// is an accepted assumption; see docs/design/migration.md#the-model-of-the-election.
//
// The voters get these batches only once they are on disk, so that after a crash this node's log is still as new as
// theirs, and it can win again.
func (n *Node) confirm(t *term, logEnd, offset int64) error {
	batches, err := fillerBatches(logEnd, offset, t.epoch)
	if err != nil {
		return err
	}
	confirmation, err := controlBatch(offset, t.epoch, election.SoleVoterRecords(t.Self))
	if err != nil {
		return err
	}
	batches = append(batches, confirmation)

	if err := n.localLog.write(batches...); err != nil {
		return err
	}
	n.logger.Info("confirming the removal of the old voters by writing it to the log a second time", "offset", offset)
	t.append(batches)
	return nil
}

// fillerBatches returns batches of records without an effect, for the offsets from one to before another.
func fillerBatches(from, to int64, epoch int32) ([]records.Batch, error) {
	var batches []records.Batch
	for base := from; base < to; base += fillerRecords {
		builder := records.NewBatchBuilder(base, epoch, time.Now().UnixMilli())
		for range min(to-base, fillerRecords) {
			if err := builder.Add(new(records.NoOp), 0); err != nil {
				return nil, err
			}
		}
		batches = append(batches, builder.Batch())
	}
	return batches, nil
}

// controlBatch returns a batch of control records that begins at an offset.
func controlBatch(offset int64, epoch int32, controlRecords []records.ControlRecord) (records.Batch, error) {
	builder := records.NewBatchBuilder(offset, epoch, time.Now().UnixMilli())
	for _, r := range controlRecords {
		if err := builder.AddControl(r); err != nil {
			return nil, err
		}
	}
	return builder.Batch(), nil
}

// continueLog checks the local log as it is on disk, and writes the data directory from it.
func (n *Node) continueLog() error {
	n.setStep("writes its data directory")
	n.logger.Info("the old voters are removed; this node imports the log", "dir", n.settings.DataDir)

	old, err := n.localLog.Read()
	if err != nil {
		return err
	}
	img, err := datadir.CheckLog(old, progress.New(io.Discard))
	if err != nil {
		return err
	}
	old.Complete = true // A majority of the old voters has stored this log, so it has every committed record.

	firstEpoch, err := n.writeContinuation(old, img)
	if err != nil {
		return datadir.WithRemedy(err)
	}

	// From now on the node shows its peers the epoch of YAKt's log.
	n.localLog.tail = tail{start: election.Position{Epoch: firstEpoch}}
	return nil
}

// writeContinuation writes a data directory that continues Apache's log, and returns its first epoch. The directory
// gets its name only in the last step. So a node that crashes before that finds no half of one, and is a candidate again.
func (n *Node) writeContinuation(old *migrate.Apache, img *image.Image) (firstEpoch int32, err error) {
	s := n.settings
	var members []int32
	for _, node := range yaktNodes(s) {
		members = append(members, node.ID)
	}

	first := img.AfterMigration(time.Now())
	if err := old.Continue(s.DataDir, s.NodeID, s.Advertise, first, members); err != nil {
		return 0, err
	}

	// The directory records whether the old controllers had TLS, authentication or ACLs, which its next start then expects.
	if err := datadir.ProtectionOf(img, s.NodeID).Write(migrate.Unfinished(s.DataDir)); err != nil {
		return 0, err
	}
	if err := old.Finish(s.DataDir); err != nil {
		return 0, err
	}
	return first.Epoch(old.Epoch), nil
}
