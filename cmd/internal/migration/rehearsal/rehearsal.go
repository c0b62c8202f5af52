// Package rehearsal checks whether YAKt can take over a cluster from Apache's controllers. It reads the metadata log as
// a broker does, and writes it to a temporary directory in YAKt's layout. The cluster does not change.
//
// `yakt migrate check` prints the result. A node with --take-over rehearses too, before it takes a voter from Apache.
//
//	rehearsal.go  the entry points, and the trial migration
//	nodes.go      the controllers and brokers, and the connections to the voters
//	address.go    whether the brokers will reach the address that YAKt advertises
//	compare.go    the comparison with Apache's own checkpoint
//	settings.go   the settings and configs, and what YAKt will do differently with them
//	authorizer.go whether the controllers would lose their authorizer
//	kafka39.go    what the operator of a Kafka 3.9 cluster should know
//	guarantee.go  how many topics will be outside the guarantee
//	logaccess.go  whether elections could read the brokers' logs
//	report.go     the result as text and as JSON
package rehearsal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/wire/minrate"
)

// placeholderAddr is the address of the node in the trial migration, which never starts.
const placeholderAddr = "rehearsal:1"

// Report has the results of a rehearsal. Its methods whose names begin with check add to it.
type Report struct {
	// Problems are the findings that prevent the migration.
	Problems []string
	// OfSettings are those Problems that a change of the settings can end.
	OfSettings []string
	// Unreachable describes the voters that this node could not connect to. They prevent the migration too.
	Unreachable []string
	// Notes are untested cases and things to do. They prevent nothing.
	Notes []string

	// settings are those that YAKt would run with. They are nil if the operator has named none.
	settings *Settings
	// quorum has the cluster's controllers.
	quorum *client.Quorum
	// migrated says that YAKt leads that quorum already.
	migrated bool
	// combined says that voters of that quorum are brokers too.
	combined bool
	// formerBrokers has the voters that are registered as brokers, but say that they are only controllers.
	formerBrokers []client.Member
	// image is the metadata at the end of the log. It is nil if YAKt cannot read the log.
	image *image.Image

	// recordsAfterCheckpoint counts the records after the newest checkpoint.
	recordsAfterCheckpoint int64
	// logBytes is the size of the files that a migration has to copy.
	logBytes int64
	// migrationTime is how long the trial has taken to check and convert the log.
	migrationTime time.Duration
	// comparison is the sentence which says that Apache's checkpoint and YAKt's state agree. It is empty if there was
	// nothing to compare, or if they differ.
	comparison string
}

// Ready reports whether nothing prevents the migration.
func (r *Report) Ready() bool { return len(r.Problems) == 0 && len(r.Unreachable) == 0 }

func (r *Report) addProblem(format string, args ...any) {
	r.Problems = append(r.Problems, fmt.Sprintf(format, args...))
}

func (r *Report) addNote(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// Run rehearses with the running controllers of a cluster, in a temporary directory. settings may be
// nil. An error means that it could not read their log.
func Run(ctx context.Context, from *client.Client, settings *Settings, dir string, screen io.Writer) (*Report, error) {
	if err := from.CheckReleases(ctx); err != nil {
		return nil, err
	}

	copyDir := filepath.Join(dir, "copy")
	if err := logcopy.Fetch(ctx, from, copyDir, screen); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, from.Timeout)
	defer cancel()
	quorum, err := from.Describe(ctx)
	if err != nil {
		return nil, err
	}
	isApache, err := from.ProbeApache(ctx, quorum.LeaderAddr)
	r := &Report{quorum: quorum, migrated: err == nil && !isApache, settings: settings}

	err = r.tryMigration(copyDir, filepath.Join(dir, "new"), screen)
	switch {
	case errors.As(err, new(datadir.UnfitError)): // Such an error has its own advice.
		r.addProblem("%v", err)
	case err != nil:
		r.addProblem("YAKt cannot import the log: %v; repeat the check, and if this persists, keep Apache's controllers and report this "+
			"line", err)
	}

	r.findFormerBrokers(ctx, from)
	r.checkImage()
	r.CheckAuthorizer(ctx, from)
	r.checkVoters(ctx)
	r.checkOnlyVoter(ctx)
	return r, nil
}

// progressLines takes the place of the screen on a node. It counts each line as progress within a context, so that a
// command which waits for the rehearsal goes on waiting while the log is loaded.
type progressLines struct{ ctx context.Context }

func (p progressLines) Write(line []byte) (int, error) {
	// Lines are a second or more apart, so each is worth several.
	const secondsPerLine = 10
	minrate.Progress(p.ctx, secondsPerLine*minrate.BytesPerSecond)
	return len(line), nil
}

// OnNode is Run for a node that waits to take over. It removes dir afterwards, and first what a killed process has
// left there.
func OnNode(ctx context.Context, from *client.Client, s config.Settings, dir string) (*Report, error) {
	if err := os.RemoveAll(dir); err != nil {
		return nil, err
	}

	r, err := Run(ctx, from, Accepted(s), dir, progressLines{ctx})
	removeErr := os.RemoveAll(dir)
	if err != nil {
		return r, err
	}
	return r, removeErr
}

// OfStopped is the part of a rehearsal that needs only the log of a stopped controller, and its image.
func OfStopped(old *migrate.Apache, img *image.Image, settings *Settings) *Report {
	quorum := &client.Quorum{Cluster: old.Cluster}
	for _, id := range old.VoterIDs() {
		quorum.Members = append(quorum.Members, client.Member{ID: id, Votes: true})
	}

	r := &Report{quorum: quorum, image: img, settings: settings}
	r.checkImage()
	return r
}

// checkImage runs the checks that need no connection to the cluster.
func (r *Report) checkImage() {
	r.checkNodes()

	firstOfSettings := len(r.Problems)
	r.checkSettings()
	r.checkDynamicConfigs()
	r.checkLoopback()
	r.OfSettings = slices.Clone(r.Problems[firstOfSettings:])

	r.checkKafka39Configs()
	r.checkOldKeys()
	r.checkDifferences()
	r.checkGuarantee()
}

// tryMigration runs the steps of `yakt migrate in` on the copy of the log, and measures them. It never finishes the new
// directory, so no node can start on it.
func (r *Report) tryMigration(copyDir, newDir string, screen io.Writer) (err error) {
	steps := progress.New(screen)
	old, err := datadir.OpenApache(copyDir, steps)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, old.Close()) }()

	r.recordsAfterCheckpoint = old.End
	if old.Checkpoint != nil {
		r.recordsAfterCheckpoint -= old.Checkpoint.EndOffset
	}
	r.logBytes, err = sizeOf(filepath.Join(copyDir, store.MetadataDir))
	if err != nil {
		return err
	}

	start := time.Now()
	apacheCheckpoint := old.Checkpoint
	r.image, err = datadir.CheckLog(old, steps)
	if err != nil {
		return err
	}
	showProgress := func(offset int64) { steps.Offset("rehearsed", offset, old.End) }
	err = old.In(newDir, r.quorum.Leader, placeholderAddr, showProgress)
	r.migrationTime = time.Since(start)
	if err != nil {
		return err
	}

	// CheckLog may have replaced Apache's checkpoint by one that YAKt writes. A comparison with that would prove nothing.
	if apacheCheckpoint == nil || *apacheCheckpoint != *old.Checkpoint {
		return nil
	}
	return r.compareWithApache(old, migrate.Unfinished(newDir), steps)
}

// compareWithApache loads the snapshot that the trial has made of Apache's checkpoint, as a node would. It fails if the
// resulting state has other records than that checkpoint.
func (r *Report) compareWithApache(old *migrate.Apache, dataDir string, steps *progress.Reporter) (err error) {
	node, err := datadir.OpenStopped(dataDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, node.Close()) }()

	loaded, err := datadir.NewestSnapshot(node)
	if err != nil {
		return err
	}

	endStep := steps.During("comparing the checkpoint")
	defer endStep()
	r.comparison, err = compareCheckpoint(old, loaded)
	return err
}

// sizeOf returns the number of bytes in the files of a directory.
func sizeOf(dir string) (int64, error) {
	entries, readErr := os.ReadDir(dir)

	var total int64
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			return 0, err
		}
		total += info.Size()
	}
	return total, readErr
}
