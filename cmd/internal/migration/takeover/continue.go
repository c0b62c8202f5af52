package takeover

// This file has the steps of the node whose log a majority has voted for. It converts Apache's log to a data directory
// under a temporary name, stores in its state file that it has won, and then gives the directory its real name. After a crash
// between the last two steps, the next process writes the directory again.

import (
	"context"
	"fmt"
	"os"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/oldcontrollers"
	"yakt/raftlog/migrate"
)

// win continues this node's log. It writes the data directory before it counts as the winner. So a full disk does not
// block the migration: the node has not won yet, and releases the votes.
func (t *Takeover) win(ctx context.Context, won storedState, f facts) error {
	// YAKt's first epoch must be above all that the old controllers have heard of.
	won.Epoch = f.log.Epoch
	for _, other := range f.view().Peers {
		won.Epoch = max(won.Epoch, other.Epoch)
	}

	if err := t.writeDataDir(&won); err != nil {
		t.withdraw(err)
		return nil
	}
	if err := t.storeState(won); err != nil {
		return err
	}
	return t.publishDataDir(ctx)
}

// withdraw makes the node unfit for retryInterval, after a failure to write the data directory. Its next step then
// gives up the candidacy.
func (t *Takeover) withdraw(writeErr error) {
	t.update(func(f *facts) { f.writeErr = datadir.WithRemedy(writeErr) })
	time.AfterFunc(retryInterval, func() {
		t.update(func(f *facts) { f.writeErr = nil })
	})
}

// writeDataDir writes the data directory under its temporary name. It sets NewEpoch and Continued in won.
func (t *Takeover) writeDataDir(won *storedState) error {
	s := t.settings
	old := t.apacheLog
	old.Epoch = won.Epoch
	// The votes prove the log complete, unless it has a single voter. That one commits each record at once, so nothing
	// would show that its directory is an old copy.
	old.Complete = len(old.VoterIDs()) > 1

	firstRecords := t.image.AfterMigration(time.Now())
	if won.Committed.Vetoes(old.LastEpoch, old.End) {
		t.logger.Warn("importing a log that is missing committed records, because of --accept-loss",
			"end", old.End, "committed", won.Committed.Offset, "shownBy", won.Committed.Source)
		old.Complete = false
		// The lost records may have given out epochs of partitions, which must not be used a second time.
		firstRecords = t.image.AfterLoss(firstRecords.Time)
	}
	if err := old.TakeOver(s.DataDir, s.Advertise, firstRecords); err != nil {
		return err
	}

	won.NewEpoch = firstRecords.Epoch(won.Epoch)
	won.Continued = agreement.Place{LastEpoch: old.LastEpoch, End: old.End, Epoch: won.NewEpoch}
	return oldcontrollers.Remember(migrate.Unfinished(s.DataDir), t.image, s.NodeID)
}

// publishDataDir gives the data directory its real name, and ends this node's part in the agreement.
func (t *Takeover) publishDataDir(ctx context.Context) error {
	if err := t.apacheLog.Finish(t.settings.DataDir); err != nil {
		return err
	}
	t.logger.Info("a majority of the controllers have sealed Apache's directories, so that Apache's quorum cannot return; "+
		"this node imports the log",
		"dir", t.settings.DataDir, "end", t.apacheLog.End)

	t.depose(context.WithoutCancel(ctx)) // Its requests outlast Run, which is about to end ctx.

	done := t.snapshot().stored
	done.Phase = agreement.Done
	return t.storeState(done)
}

// checkWritable finds out whether the data directory could be written. It runs before the seal, so that a wrong path
// or owner takes no voter from Apache. It clears what an abandoned join has left there.
func checkWritable(dir string) error {
	if err := migrate.ClearAbandonedJoin(dir); err != nil {
		return err
	}
	if err := migrate.CheckMove(nil, dir); err != nil {
		return err
	}

	if err := os.MkdirAll(migrate.Unfinished(dir), 0o700); err != nil {
		return fmt.Errorf("cannot write the data directory: %w", err)
	}
	return os.Remove(migrate.Unfinished(dir))
}
