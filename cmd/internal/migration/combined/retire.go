package combined

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/election"
	"yakt/cmd/internal/progress"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// fillerRecords is the number of records in a batch that only fills the log.
const fillerRecords = 10_000

// attempt tries once to take over, and reports whether the data directory has the log.
func (n *Node) attempt(ctx context.Context) bool {
	err := n.takeOver(ctx)
	n.publish()
	n.update(func(f *sharedState) {
		if err != nil {
			f.attemptsLeft, f.attemptErr, f.step = max(0, f.attemptsLeft-1), err, ""
		}
	})
	if err != nil && !errors.Is(err, election.ErrTooFew) {
		n.retries.postpone(pollInterval)
	}
	if err != nil && ctx.Err() == nil {
		n.logger.Warn("this attempt to take over has failed", "err", err)
	}
	return err == nil
}

func (n *Node) takeOver(ctx context.Context) error {
	m := n.mirror
	if err := m.checkUsable(); err != nil {
		return err
	}
	id, _, err := migrate.ReadIdentity(m.dir)
	if err != nil {
		return err
	}
	n.setStep("asks the old voters for their votes")
	t := &term{Caller: Caller{m.cluster, voterOf(n.settings, id.Directory), n.security}, voters: m.electorate.Voters}
	b := t.openBallot(ctx, t.voters)
	defer b.close()
	// Right after a response of the leader, the mirror is least likely to lack a record of the voters.
	switch unfollowed := n.snapshot().fetchErr; {
	case unfollowed != nil && b.hasLeader():
		return errors.Join(errUnreachableLeader, unfollowed)
	case unfollowed == nil && (n.fetch(ctx) != nil || !n.attemptDue()):
		return errors.New("the leader of the combined nodes has changed")
	}
	if err := m.checkUsable(); err != nil || !reflect.DeepEqual(m.electorate.Voters, t.voters) {
		return errors.Join(errors.New("the log has just changed"), err)
	}
	last := m.tail.last()
	var granted []int32
	if t.epoch, granted, err = b.win(ctx, last.Epoch, last); err != nil {
		return err
	}
	opening, err := controlBatch(last.End, t.epoch, m.electorate.RetirementRecords(t.Self, granted))
	if err == nil {
		err = m.write(opening)
	}
	if err != nil {
		return err
	}
	n.logger.Info("elected by the old voters; retiring them", "epoch", t.epoch, "offset", last.End, "votes", granted)
	n.publish()
	n.update(func(f *sharedState) {
		f.fetchErr = errors.New("this node has deposed the leader of the combined nodes")
	})
	t.rules, t.batches = election.Retire(election.IDs(t.voters), m.tail.positions()), m.tail.batches
	var unwritten error
	return n.lead(ctx, t, func(overdue bool) (done bool, err error) {
		if unwritten != nil && !overdue {
			return false, nil
		}
		var from, to int64
		t.mu.Lock()
		if overdue {
			t.rules.Overdue()
		}
		from, to, done = t.rules.End(), t.rules.NextConfirmationOffset(), t.rules.Done()
		n.setStep(describeWait(t.rules))
		t.mu.Unlock()
		switch {
		case done:
			if unwritten = n.continueLog(); unwritten != nil { // another election would only lengthen the log
				n.logger.Error("cannot write the data directory; retrying", "err", unwritten)
				n.setStep("cannot write its data directory: " + unwritten.Error())
			}
			return unwritten == nil, nil
		case to > 0:
			return false, n.confirm(t, from, to)
		}
		return false, nil
	})
}

func (n *Node) setStep(text string) { n.update(func(f *sharedState) { f.step = text }) }

// describeWait says what a retirement waits for.
func describeWait(t *election.Term) string {
	if t.Stored() {
		return fmt.Sprintf("waits for a heartbeat of the brokers %v", t.Silent())
	}
	return fmt.Sprintf("waits until the nodes %v fetch from it; start them, and let them reach its port", t.Lacking())
}

// confirm fills the log up to an offset, and repeats the retirement there.
func (n *Node) confirm(t *term, from, to int64) error {
	var batches []records.Batch
	for from < to {
		b := records.NewBatchBuilder(from, t.epoch, time.Now().UnixMilli())
		for range min(to-from, fillerRecords) {
			if err := b.Add(new(records.NoOp), 0); err != nil {
				return err
			}
		}
		batches = append(batches, b.Batch())
		from = batches[len(batches)-1].EndOffset()
	}
	closing, err := controlBatch(from, t.epoch, election.SoleVoterRecords(t.Self))
	if batches = append(batches, closing); err == nil {
		err = n.mirror.write(batches...)
	}
	if err == nil {
		n.logger.Info("confirming the retirement", "offset", from)
		t.append(batches)
	}
	return err
}

func controlBatch(offset int64, epoch int32, all []records.ControlRecord) (records.Batch, error) {
	b := records.NewBatchBuilder(offset, epoch, time.Now().UnixMilli())
	for _, r := range all {
		if err := b.AddControl(r); err != nil {
			return nil, err
		}
	}
	return b.Batch(), nil
}

// continueLog writes the data directory. Until that has its name, a restarted node stands again.
func (n *Node) continueLog() error {
	s := n.settings
	n.setStep("writes its data directory")
	n.logger.Info("the old voters are retired; this node continues the log", "dir", s.DataDir)
	old, err := n.mirror.Read()
	if err != nil {
		return err
	}
	img, err := datadir.CheckLog(old, progress.New(io.Discard))
	if err != nil {
		return err
	}
	members := []int32{s.NodeID}
	for _, p := range s.Peers {
		members = append(members, p.NodeID)
	}
	old.Complete = true
	first := img.AfterMigration(time.Now())
	err = old.Continue(s.DataDir, s.NodeID, s.Advertise, first, members)
	if err == nil {
		err = datadir.ProtectionOf(img, s.NodeID).Write(migrate.Unfinished(s.DataDir))
	}
	if err == nil {
		err = old.Finish(s.DataDir)
	}
	if err != nil {
		return datadir.WithRemedy(err)
	}
	n.mirror.tail = tail{start: election.Position{Epoch: first.Epoch(old.Epoch)}}
	return nil
}

func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}
