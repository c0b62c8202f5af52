package takeover

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/rehearsal"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/progress"
	"yakt/controller/query"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
)

// open reads Apache's directory, and reports whether the data directory has a log already.
func (t *Takeover) open(ctx context.Context) (hasData bool, err error) {
	s := t.settings
	if s.ApacheDir == s.DataDir && migrate.BelongsToYakt(s.DataDir) {
		return true, nil
	}
	if hasLog(s.ApacheDir) && !datadir.Exists(s.DataDir, store.MetaFile) {
		if err := t.lockApacheLog(ctx); err != nil {
			return false, err
		}
	}
	n, id, err := readNote(s.ApacheDir)
	if err != nil {
		return false, err
	}
	if id != nil {
		if err := t.checkIdentity(*id); err != nil {
			return false, err
		}
	}
	t.update(func(f *facts) {
		f.note, f.committed = n, n.Committed
		if id != nil {
			f.cluster = id.Cluster
		}
	})
	if err := t.cleanUp(n.Phase); err != nil {
		return false, err
	}
	if n.Phase != agreement.Won || t.apacheLog == nil {
		switch isNew, err := datadir.Inspect(s.DataDir); {
		case err != nil:
			return false, err
		case !isNew && n.Phase == agreement.Open && hasLog(s.ApacheDir):
			return false, fmt.Errorf("both %s and %s have a log, and Apache's is not sealed. If %[1]s continues "+
				"Apache's log, run `%[3]s`. Only if it is left from a trial, empty it",
				s.DataDir, s.ApacheDir, query.Command("migrate seal", []string{s.ApacheDir}))
		case !isNew:
			return true, t.leave()
		}
	}
	if t.apacheLog != nil {
		return false, t.checkApacheLog()
	}
	if len(t.Addresses()) == 0 {
		return false, fmt.Errorf("%s has no log of Apache's controller, and the settings name no other controller. "+
			"Mount its volume, or correct log.dirs. To start a new cluster, leave out --take-over", s.ApacheDir)
	}
	t.update(func(f *facts) { f.checked = true })
	return false, nil
}

// cleanUp finishes or removes what a killed process has left. It looks first, because a read-only disk
// also refuses to remove what it lacks.
func (t *Takeover) cleanUp(phase agreement.Phase) (err error) {
	s := t.settings
	if datadir.Exists(s.ApacheDir, rehearsalFolder) {
		err = os.RemoveAll(filepath.Join(s.ApacheDir, rehearsalFolder))
	}
	hasNotWon := phase == agreement.Sealed || phase == agreement.Open && t.apacheLog != nil
	if part := migrate.Unfinished(s.DataDir); hasNotWon && datadir.Exists(part) {
		err = errors.Join(err, os.RemoveAll(part))
	}
	if phase != agreement.Open && !datadir.Exists(s.ApacheDir, store.MetaFile) { // Apache's image would format it
		err = errors.Join(err, t.seal())
	}
	return err
}

// seal keeps Apache's controller from starting on its directory.
func (t *Takeover) seal() error {
	if t.apacheLog != nil {
		return t.apacheLog.Seal(t.settings.DataDir)
	}
	return migrate.Seal(t.settings.ApacheDir)
}

// lockApacheLog reads Apache's log. A controller closes its port a moment before it releases the directory.
func (t *Takeover) lockApacheLog(ctx context.Context) (err error) {
	for first := true; ; first = false {
		if t.apacheLog, err = migrate.OpenApache(t.settings.ApacheDir); !errors.Is(err, store.ErrInUse) {
			return err
		}
		if first {
			t.logger.Warn("waiting until Apache's controller has stopped", "dir", t.settings.ApacheDir)
		}
		if !peers.Pause(ctx, client.RetryPause) {
			return ctx.Err()
		}
	}
}

func (t *Takeover) checkIdentity(id store.Identity) error {
	s := t.settings
	switch {
	case id.Node != s.NodeID:
		return fmt.Errorf("%s belongs to node %d, but node.id is %d; use the file of that controller",
			s.ApacheDir, id.Node, s.NodeID)
	case s.ClusterID != "" && s.ClusterID != id.Cluster:
		return fmt.Errorf("%s belongs to cluster %s, not to %s; correct CLUSTER_ID or --cluster-id",
			s.ApacheDir, id.Cluster, s.ClusterID)
	}
	return nil
}

// checkApacheLog replays Apache's log, and looks for reasons not to continue it.
func (t *Takeover) checkApacheLog() (err error) {
	s := t.settings
	var unfit datadir.UnfitError
	checkpoint := checkpointEvidence(t.apacheLog)
	if t.image, err = datadir.CheckLog(t.apacheLog, progress.New(io.Discard)); err != nil && !errors.As(err, &unfit) {
		return err
	}
	t.security.Users.SetFallbackImage(t.image)
	log := logWithAddresses(t.apacheLog, t.image, s)
	if phase := t.snapshot().note.Phase; phase == agreement.Won || phase == agreement.Done {
		t.update(func(f *facts) { f.log, f.note.Voters, f.checked = log, log.Voters, true })
		return nil // it is too late to refuse the log
	}
	report := rehearsal.OfStopped(t.apacheLog, t.image, rehearsal.Accepted(s))
	for _, n := range report.Notes {
		t.logger.Info("note on the migration", "note", n)
	}
	if t.apacheLog.Follows() {
		t.logger.Warn("this controller is no voter in Apache's log, but becomes one when it joins YAKt's quorum",
			"advice", "if it is meant to be an observer, stop it")
	}
	if unfit != "" {
		report.Problems = append(report.Problems, string(unfit))
	}
	var listed []int32
	for _, v := range s.Voters {
		listed = append(listed, v.NodeID)
	}
	if slices.Sort(listed); t.apacheLog.Voters == nil && len(listed) > 0 && !slices.Equal(listed, t.apacheLog.VoterIDs()) {
		report.Problems = append(report.Problems, fmt.Sprintf("controller.quorum.voters lists the nodes %v, but "+
			"Apache last ran with %v; use the file of that run", listed, t.apacheLog.VoterIDs()))
	}
	admits := fetchPermission(s.Authorizer, t.image)
	t.update(func(f *facts) {
		f.log, f.note.Voters, f.problems, f.checked = log, log.Voters, report.Problems, true
		f.misconfigured, f.mayFetch, f.committed = len(report.OfSettings) > 0, admits, f.committed.Merge(checkpoint)
		if f.note.Phase == agreement.Open {
			f.note.Attempt = time.Now().UnixMilli()
		}
	})
	if err := migrate.CheckSeal(s.ApacheDir); err != nil {
		return err
	}
	return checkWritable(s.DataDir)
}
