package takeover

// This file has the start of a node with --take-over. The node has two directories: that of the Apache controller which
// it replaces, and its own data directory. An earlier process may have been killed at any step, so open first finds out
// how far the take-over has come.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/rehearsal"
	"yakt/cmd/internal/observe/progress"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records/sleep"
	"yakt/records/text/shell"
)

// open reads Apache's directory, and reports whether the data directory has a log already. If so, nothing is left
// to take over.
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
	phase, err := t.loadState()
	if err != nil {
		return false, err
	}
	if err := t.cleanUp(phase); err != nil {
		return false, err
	}

	// A winner that was killed before its data directory was complete writes that again, whatever is in it.
	resumesWin := phase == agreement.Won && t.apacheLog != nil
	if !resumesWin {
		hasData, err := t.inspectDataDir(phase)
		if err != nil {
			return false, err
		}
		if hasData {
			return true, t.leave()
		}
	}

	if t.apacheLog != nil {
		return false, t.checkApacheLog(ctx)
	}

	// Neither directory has a log, so the node can only join others.
	if len(t.Addresses()) == 0 {
		forNewCluster := "leave out --take-over"
		if s.ByKafkaScripts { // The operator has not given that flag, and cannot remove it.
			forNewCluster = "move the files of that directory elsewhere and format it again with kafka-storage.sh"
		}
		return false, fmt.Errorf("%s has no log of Apache's controller, and the settings list no other controller. Mount its volume, or "+
			"correct log.dirs. To start a new cluster, %s", s.ApacheDir, forNewCluster)
	}
	t.update(func(f *facts) { f.checked = true })
	return false, nil
}

// lockApacheLog locks Apache's directory, and reads its log. It waits while the directory is in use, because a
// controller closes its port a moment before it releases the directory.
func (t *Takeover) lockApacheLog(ctx context.Context) error {
	warned := false
	for {
		var err error
		t.apacheLog, err = migrate.OpenApache(t.settings.ApacheDir)
		if !errors.Is(err, store.ErrInUse) {
			return err
		}

		if !warned {
			t.logger.Warn("waiting until Apache's controller has stopped", "dir", t.settings.ApacheDir)
			warned = true
		}
		if !sleep.For(ctx, client.RetryBackoff) {
			return ctx.Err()
		}
	}
}

// loadState takes the cluster id and the promises of earlier processes from Apache's directory into the facts.
// It returns how far this node has come.
func (t *Takeover) loadState() (agreement.Phase, error) {
	stored, identity, err := readState(t.settings.ApacheDir)
	if err != nil {
		return "", err
	}
	if identity != nil {
		if err := t.checkIdentity(*identity); err != nil {
			return "", err
		}
	}

	t.update(func(f *facts) {
		f.stored = stored
		f.committed = stored.Committed
		if identity != nil {
			f.cluster = identity.Cluster
		}
	})
	return stored.Phase, nil
}

// checkIdentity refuses the directory of another node or cluster than the settings name.
func (t *Takeover) checkIdentity(id store.Identity) error {
	s := t.settings
	switch {
	case id.Node != s.NodeID:
		return fmt.Errorf("%s belongs to node %d, but node.id is %d; use that controller's properties file",
			s.ApacheDir, id.Node, s.NodeID)
	case s.ClusterID != "" && s.ClusterID != id.Cluster:
		return fmt.Errorf("%s belongs to cluster %s, not to %s; correct CLUSTER_ID or --cluster-id",
			s.ApacheDir, id.Cluster, s.ClusterID)
	}
	return nil
}

// cleanUp finishes or removes what a killed process has left. It looks before it removes, because a read-only disk
// also refuses to remove what it lacks.
func (t *Takeover) cleanUp(phase agreement.Phase) error {
	s := t.settings
	var err error
	if datadir.Exists(s.ApacheDir, rehearsalFolder) {
		err = os.RemoveAll(filepath.Join(s.ApacheDir, rehearsalFolder))
	}

	// A candidate writes its data directory before it counts as the winner. What is left of that would block this start.
	hasNotWon := phase == agreement.Sealed || (phase == agreement.Open && t.apacheLog != nil)
	unfinished := migrate.Unfinished(s.DataDir)
	if hasNotWon && datadir.Exists(unfinished) {
		err = errors.Join(err, os.RemoveAll(unfinished))
	}

	// A kill in the middle of a seal leaves no meta.properties, and Apache's container image would format the directory.
	if phase != agreement.Open && !datadir.Exists(s.ApacheDir, store.MetaFile) {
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

// inspectDataDir reports whether the data directory has a log. If Apache's unsealed directory has one too, only the
// operator knows which of them is the cluster's, so that is an error.
func (t *Takeover) inspectDataDir(phase agreement.Phase) (hasData bool, err error) {
	s := t.settings
	dir := datadir.InspectLayout(s.DataDir)
	if err := dir.CheckStart(); err != nil || dir.Kind == datadir.New {
		return false, err
	}

	if phase == agreement.Open && hasLog(s.ApacheDir) {
		return false, fmt.Errorf("both %s and %s have a log, and Apache's is not sealed, so its controller could still start. "+
			"If %[1]s was imported from Apache's log, run `%[3]s`. Only if %[1]s is left over from an earlier test, move it elsewhere",
			s.DataDir, s.ApacheDir, shell.Command("migrate seal", []string{s.ApacheDir}))
	}
	return true, nil
}

// checkApacheLog replays Apache's log, and records in the facts what speaks against continuing it. Such problems keep the
// node waiting, so that it can report them. An error ends the process.
func (t *Takeover) checkApacheLog(ctx context.Context) error {
	s := t.settings
	checkpoint := checkpointEvidence(t.apacheLog) // CheckLog may replace Apache's checkpoint by one of its own.

	var err error
	var unfit datadir.UnfitError
	t.image, err = datadir.CheckLog(t.apacheLog, progress.New(io.Discard))
	if err != nil && !errors.As(err, &unfit) {
		return err
	}
	t.security.Users.SetFallbackImage(t.image) // Callers log in as the users in Apache's log.

	log := logWithAddresses(t.apacheLog, t.image, s)
	markChecked := func(f *facts) {
		f.log = log
		f.stored.Voters = log.Voters
		f.checked = true
	}

	phase := t.snapshot().stored.Phase
	if phase == agreement.Won || phase == agreement.Done {
		t.update(markChecked)
		return nil // It is too late to refuse the log.
	}

	report := t.findProblems(ctx, unfit)
	mayFetch := fetchPermission(s.Authorizer, t.image)
	t.update(func(f *facts) {
		markChecked(f)
		f.problems = report.Problems
		f.misconfigured = len(report.OfSettings) > 0
		f.mayFetch = mayFetch
		f.committed = f.committed.Merge(checkpoint)

		// The attempt must rise with each seal, but a directory that was given back has no state file. The clock replaces it.
		if f.stored.Phase == agreement.Open {
			f.stored.Attempt = time.Now().UnixMilli()
		}
	})

	if err := migrate.CheckSeal(s.ApacheDir); err != nil {
		return err
	}
	return checkWritable(s.DataDir)
}

// findProblems compares Apache's log with the settings, and logs what the operator should know but may ignore.
// unfit is the reason why YAKt cannot continue the log, or empty.
func (t *Takeover) findProblems(ctx context.Context, unfit datadir.UnfitError) *rehearsal.Report {
	report := rehearsal.OfStopped(t.apacheLog, t.image, rehearsal.Accepted(t.settings))
	report.CheckAuthorizer(ctx, nil) // Apache's controllers may all have stopped.
	for _, text := range report.Notes {
		t.logger.Info("note on the migration", "note", text)
	}
	if t.apacheLog.Follows() {
		t.logger.Warn("this controller is not a voter in Apache's quorum, but becomes one when it joins YAKt's quorum",
			"advice", "if it is meant to be an observer, stop it")
	}

	if unfit != "" {
		report.Problems = append(report.Problems, string(unfit))
	}

	// The voters of a static quorum are in the settings. If those have changed, it is unclear what a majority is.
	var configured []int32
	for _, voter := range t.settings.Voters {
		configured = append(configured, voter.NodeID)
	}
	slices.Sort(configured)
	isStatic := t.apacheLog.Voters == nil
	if isStatic && len(configured) > 0 && !slices.Equal(configured, t.apacheLog.VoterIDs()) {
		report.Problems = append(report.Problems, fmt.Sprintf("controller.quorum.voters lists the nodes %v, but Apache last ran with %v; "+
			"use the properties file that Apache last ran with", configured, t.apacheLog.VoterIDs()))
	}
	return report
}
