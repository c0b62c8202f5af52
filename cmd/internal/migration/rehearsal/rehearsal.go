// Package rehearsal checks whether YAKt can take over a cluster. It reads the log as a broker does,
// and writes it to a temporary directory in YAKt's layout. The cluster does not change.
//
//	nodes.go     the controllers and brokers, their releases, and the connections to the voters
//	compare.go   the comparison with Apache's own checkpoint
//	settings.go  the settings and configs, and what YAKt will do differently with them
//	report.go    the page
package rehearsal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/progress"
	"yakt/cmd/internal/security"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
)

// Report has the results of a rehearsal.
type Report struct {
	Problems    []string // each one prevents the migration
	OfSettings  []string // those among them that a change of the settings can end
	Unreachable []string // the voters that this node could not connect to, which prevents it too
	Notes       []string // untested cases and things to do

	quorum                 *client.Quorum
	migrated               bool         // YAKt leads it
	combined               bool         // its voters are brokers too
	image                  *image.Image // nil if YAKt cannot read the log
	recordsAfterCheckpoint int64        // records after the newest checkpoint
	logBytes               int64        // of the files to copy
	migrationTime          time.Duration
	comparison             string // the result of the comparison, or empty
	settings               *Settings
}

// Ready reports whether nothing prevents the migration.
func (r *Report) Ready() bool { return len(r.Problems)+len(r.Unreachable) == 0 }

func (r *Report) addProblem(format string, args ...any) {
	r.Problems = append(r.Problems, fmt.Sprintf(format, args...))
}

func (r *Report) addNote(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// Run rehearses with the running controllers of a cluster, in a temporary directory. settings may be
// nil. An error means that it could not read their log.
func Run(ctx context.Context, from *client.Client, settings *Settings, dir string, screen io.Writer) (*Report, error) {
	copied := filepath.Join(dir, "copy")
	if err := logcopy.Fetch(ctx, from, copied, screen); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, from.Timeout)
	defer cancel()
	quorum, err := from.Describe(ctx)
	if err != nil {
		return nil, err
	}
	isApache, err := security.ProbeApache(ctx, quorum.LeaderAddr, from.TLS)
	r := &Report{quorum: quorum, migrated: err == nil && !isApache, settings: settings}
	if err := r.tryMigration(copied, filepath.Join(dir, "new"), screen); errors.As(err, new(datadir.UnfitError)) {
		r.addProblem("%v", err)
	} else if err != nil {
		r.addProblem("YAKt cannot continue the log: %v; repeat the check, and if this stays, "+
			"keep Apache's controllers and report this line", err)
	}
	r.checkImage()
	r.checkVoters(ctx)
	return r, nil
}

// OnNode is Run for a node that waits to take over. It removes dir afterwards, and what a killed process has left there.
func OnNode(ctx context.Context, from *client.Client, s config.Settings, dir string) (*Report, error) {
	if err := os.RemoveAll(dir); err != nil {
		return nil, err
	}
	r, err := Run(ctx, from, Accepted(s), dir, io.Discard)
	return r, cmp.Or(err, os.RemoveAll(dir))
}

// OfStopped is the part of a rehearsal that needs only the log of a stopped controller, and its image.
func OfStopped(old *migrate.Apache, img *image.Image, settings *Settings) *Report {
	r := &Report{quorum: &client.Quorum{Cluster: old.Cluster}, image: img, settings: settings}
	for _, id := range old.VoterIDs() {
		r.quorum.Members = append(r.quorum.Members, client.Member{ID: id, Votes: true})
	}
	r.checkImage()
	return r
}

func (r *Report) checkImage() {
	r.checkNodes()
	before := len(r.Problems)
	r.checkSettings()
	r.checkDynamicConfigs()
	r.OfSettings = slices.Clone(r.Problems[before:])
	r.checkOldKeys()
	r.checkDifferences()
}

// tryMigration runs the steps of `yakt migrate in` in a temporary directory.
func (r *Report) tryMigration(copied, to string, screen io.Writer) (err error) {
	steps := progress.New(screen)
	old, err := datadir.OpenApache(copied, steps)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, old.Close()) }()
	r.recordsAfterCheckpoint = old.End
	if old.Checkpoint != nil {
		r.recordsAfterCheckpoint -= old.Checkpoint.EndOffset
	}
	if r.logBytes, err = sizeOf(filepath.Join(copied, store.MetadataDir)); err != nil {
		return err
	}
	start, theirs := time.Now(), old.Checkpoint
	if r.image, err = datadir.CheckLog(old, steps); err != nil {
		return err
	}
	err = old.In(to, r.quorum.Leader, "rehearsal:1", func(offset int64) {
		steps.Offset("rehearsed", offset, old.End)
	})
	r.migrationTime = time.Since(start)
	if err != nil || theirs == nil || *theirs != *old.Checkpoint {
		return err
	}
	s, err := datadir.OpenStopped(migrate.Unfinished(to))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	base, err := datadir.NewestSnapshot(s) // from Apache's checkpoint
	if err != nil {
		return err
	}
	defer steps.During("comparing the checkpoint")()
	r.comparison, err = compareCheckpoint(old, base)
	return err
}

// sizeOf returns the number of bytes in the files of a directory.
func sizeOf(dir string) (total int64, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			return 0, err
		}
		total += info.Size()
	}
	return total, err
}
