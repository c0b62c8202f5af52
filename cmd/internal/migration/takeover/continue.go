package takeover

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

// win continues this node's log. It writes the data directory first: if that fails, the node has
// not won yet, and releases the votes.
func (t *Takeover) win(ctx context.Context, won note, f facts) error {
	won.Epoch = f.log.Epoch
	for _, p := range f.view().Peers {
		won.Epoch = max(won.Epoch, p.Epoch)
	}
	if err := t.writeDataDir(&won); err != nil {
		t.update(func(f *facts) { f.writeErr = datadir.WithRemedy(err) })
		time.AfterFunc(retryInterval, func() { t.update(func(f *facts) { f.writeErr = nil }) })
		return nil
	}
	if err := t.storeNote(won); err != nil {
		return err
	}
	return t.publishDataDir(ctx)
}

// writeDataDir writes the data directory under its unfinished name, and notes the new epoch.
func (t *Takeover) writeDataDir(won *note) error {
	s, old := t.settings, t.apacheLog
	// A single voter commits each record at once, so nothing would show that its directory is an old copy.
	old.Epoch, old.Complete = won.Epoch, len(old.VoterIDs()) > 1
	first := t.image.AfterMigration(time.Now())
	if won.Committed.Vetoes(old.LastEpoch, old.End) {
		t.logger.Warn("continuing a log that lacks committed records, because of --accept-loss",
			"end", old.End, "committed", won.Committed.Offset, "shownBy", won.Committed.Source)
		old.Complete, first = false, t.image.AfterLoss(first.Time)
	}
	if err := old.TakeOver(s.DataDir, s.Advertise, first); err != nil {
		return err
	}
	won.NewEpoch = first.Epoch(won.Epoch)
	won.Continued = agreement.Place{LastEpoch: old.LastEpoch, End: old.End, Epoch: won.NewEpoch}
	return oldcontrollers.Note(migrate.Unfinished(s.DataDir), t.image, s.NodeID)
}

// publishDataDir gives the data directory its name.
func (t *Takeover) publishDataDir(ctx context.Context) error {
	if err := t.apacheLog.Finish(t.settings.DataDir); err != nil {
		return err
	}
	t.logger.Info("a majority has sealed its directories; this node continues the log",
		"dir", t.settings.DataDir, "end", t.apacheLog.End)
	t.depose(context.WithoutCancel(ctx))
	done := t.snapshot().note
	done.Phase = agreement.Done
	return t.storeNote(done)
}

// checkWritable finds out before the seal whether the data directory could be written.
func checkWritable(dir string) error {
	if err := migrate.ClearAbandonedJoin(dir); err != nil {
		return err
	}
	if err := migrate.CheckMove(nil, dir); err != nil {
		return err
	}
	err := os.MkdirAll(migrate.Unfinished(dir), 0o700)
	if err != nil {
		return fmt.Errorf("cannot write the data directory: %w", err)
	}
	return os.Remove(migrate.Unfinished(dir))
}
