package byhand

// `yakt migrate in --from` shortens the pause of a migration. It fetches the metadata log from Apache's running
// controllers as a broker does, and converts it while they still work. After their stop, only the last few records have
// to come from one of their directories. This file has that preparation.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/migration/samelog"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/wire"
)

const (
	// followedFile is the file in the copy's directory that stores an observedQuorum.
	followedFile = "followed.json"
	// noTimeout lets the fetching wait for a leader for ever. The operator stops the controllers one by one, and may be
	// slow to stop the last one, which has no majority.
	noTimeout = 100 * 365 * 24 * time.Hour
)

// observedQuorum is what the command has seen of the old quorum. It is stored, because a command that is repeated after
// the stop can no longer ask.
type observedQuorum struct {
	wire.Quorum
	// Committed is an offset that the high watermark has reached.
	Committed int64 `json:"committed"`
	// LeaderLast says that the leader still ran when the others could elect no more. Its directory then has every
	// committed record, unless the quorum has run again since.
	LeaderLast bool `json:"leaderLast"`
}

// follower follows the old controllers until they stop. It keeps the log twice:
//
//   - The copy has every batch, and outlives the process. It helps if all directories are lost.
//   - The draft and its image have the committed batches. The draft becomes the new directory.
//
// It extends each method of samelog.Follower, and passes the call on to RunningCopy, or to the Copy embedded in that if
// RunningCopy adds nothing. A second goroutine runs watch, see watch.go.
type follower struct {
	*logcopy.RunningCopy
	cmd *In
	// cluster is the cluster id of the old directories. If none can be read, it is empty until Begin.
	cluster string
	// dirNodes are the node ids of those directories.
	dirNodes []int32

	// draft is the new data directory while it grows. It is nil until the copy has caught up.
	draft *migrate.Draft
	// image is the metadata at the end of the draft.
	image *image.Image
	// pending has the batches that are in the copy, but not committed yet. They wait, because a draft cannot remove any.
	pending []records.Batch

	// mu guards the fields below against the goroutine of watch.
	mu       sync.Mutex
	observed observedQuorum
	// sawLeader says that this process has followed a leader. Otherwise observed is from an earlier command, or zero.
	sawLeader bool
	// draftReady says that the draft has caught up, so the operator may stop the controllers.
	draftReady bool
}

// follow returns when the old controllers have stopped, or without --yes when the copy has caught
// up. The caller closes f, also after an error.
func (f *follower) follow(ctx context.Context) error {
	voters := newProber(f.cmd.Cluster)
	defer voters.close()

	err := migrate.ReadStateFile(filepath.Join(f.Dir, followedFile), &f.observed)
	isRepeated := err == nil
	if !isRepeated && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if isRepeated && voters.probe(ctx, f.observed.Quorum).running == 0 {
		return f.reopenCopy()
	}

	err = f.fetchAndWatch(ctx, voters)
	neverConnected := f.Copy == nil
	switch {
	case err == errAllStopped:
		return f.save()
	case neverConnected && errors.As(err, new(*net.OpError)):
		return fmt.Errorf("%w\nif the old controllers have stopped already, omit --from", err)
	}
	return err
}

// reopenCopy opens the copy of an earlier command, without a controller that could tell the cluster id.
func (f *follower) reopenCopy() error {
	id, _, err := migrate.ReadIdentity(f.Dir)
	if err != nil {
		return err
	}
	return f.Begin(id.Cluster)
}

// fetchAndWatch fetches the log, and watches the controllers beside that. It returns the result of whichever ends first.
func (f *follower) fetchAndWatch(ctx context.Context, voters *prober) error {
	source := *f.cmd.Cluster
	source.Servers = slices.AppendSeq(slices.Clone(source.Servers), maps.Values(f.observed.Voters))
	source.Timeout = noTimeout

	ctx, stop := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		err := f.watch(ctx, voters)
		stop(err)
	})

	err := source.Follow(ctx, samelog.Verify(f))
	stop(nil)
	watching.Wait()

	if errors.Is(err, context.Canceled) {
		return context.Cause(ctx)
	}
	return err
}

// save stores what the command has seen of the old quorum.
func (f *follower) save() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return migrate.WriteStateFile(filepath.Join(f.Dir, followedFile), f.observed)
}

// close closes the draft and the copy, if they were opened.
func (f *follower) close() error {
	if f.Copy == nil {
		return nil
	}
	return errors.Join(f.dropDraft(), f.Close())
}

// Begin implements wire.MetadataLog. It refuses controllers of another cluster than the old directories.
func (f *follower) Begin(cluster string) error {
	if f.cluster != "" && f.cluster != cluster {
		return fmt.Errorf("the controllers belong to cluster %s, and the directory to %s; correct --from",
			cluster, f.cluster)
	}
	f.cluster = cluster
	return f.RunningCopy.Begin(cluster)
}

// Leader implements wire.MetadataLog. It records the quorum, and takes the defaults of the node's id and address from it.
func (f *follower) Leader(quorum wire.Quorum) error {
	f.mu.Lock()
	// A quorum that has run again, or has elected another leader, may have commits that the earlier leader lacks.
	if !f.sawLeader || quorum.Epoch != f.observed.Epoch {
		f.observed.LeaderLast = false
	}
	f.observed.Quorum = quorum
	f.sawLeader = true
	f.mu.Unlock()

	if err := f.cmd.fillFromQuorum(quorum); err != nil {
		return err
	}
	return f.save()
}

// Append implements wire.MetadataLog. The batches go into the copy at once, and into the draft once they are committed.
func (f *follower) Append(batches []byte) error {
	if err := f.Copy.Append(batches); err != nil {
		return err
	}
	if f.draft == nil {
		return nil
	}

	for {
		batch, rest, err := records.ParseBatch(batches)
		if err != nil {
			return nil // No whole batch is left. The copy has checked them, so this is no damage.
		}
		f.pending = append(f.pending, batch)
		batches = rest
	}
}

// Truncate implements wire.MetadataLog. The draft begins anew once the copy has caught up again.
func (f *follower) Truncate(offset int64, epoch int32) error {
	losesCommitted, err := f.hasCommittedBeyond(offset, epoch)
	if err != nil {
		return err
	}
	if losesCommitted { // No leader of the same log asks for that.
		return f.otherLogError("the controllers have")
	}
	return errors.Join(f.dropDraft(), f.Copy.Truncate(offset, epoch))
}

// hasCommittedBeyond reports whether the copy has a committed record from an offset on, or of a later epoch.
func (f *follower) hasCommittedBeyond(offset int64, epoch int32) (bool, error) {
	copied, err := f.Read()
	if err != nil {
		return false, err
	}
	if offset < min(copied.End, f.observed.Committed) {
		return true, nil
	}

	for batch, err := range copied.Batches() {
		if err != nil {
			return false, err
		}
		if batch.LeaderEpoch() > epoch {
			return batch.BaseOffset() < f.observed.Committed, nil
		}
	}
	return false, nil
}

// Distrust implements samelog.Follower. It keeps a copy of another log, which may be the last one: only the operator
// knows whether the controllers were formatted on purpose.
func (f *follower) Distrust(reason samelog.Reason) error {
	if reason == samelog.Diverged {
		return f.otherLogError("the controllers have")
	}
	return errors.Join(f.dropDraft(), f.RunningCopy.Distrust(reason))
}

// checkSameLog returns an error if the log of a stopped controller is not the one that was copied.
func (f *follower) checkSameLog(old *migrate.Apache) error {
	if end, _ := f.End(); end == 0 {
		return nil
	}
	copied, err := f.Read()
	if err != nil {
		return err
	}

	contradicts, err := old.Contradicts(copied)
	if contradicts {
		return f.otherLogError(old.Dir() + " has")
	}
	return err
}

// otherLogError returns the refusal for a log that has the cluster id of the copy, but other records.
func (f *follower) otherLogError(whoHas string) error {
	return fmt.Errorf("%s a different log than the one replicated to %s, as after a format with the same cluster id; "+
		"if the replicated log is outdated, move it elsewhere and repeat this command", whoHas, f.Dir)
}

// Replace implements wire.MetadataLog. The draft begins anew once the copy has caught up again.
func (f *follower) Replace(offset int64, epoch int32, size int64, file io.Reader) error {
	return errors.Join(f.dropDraft(), f.RunningCopy.Replace(offset, epoch, size, file))
}

// Committed implements wire.MetadataLog. Without --yes it is done once the copy has caught up. With --yes it then begins
// the draft and keeps that up to date, and only watch ends the fetching.
func (f *follower) Committed(highWatermark int64) (done bool, err error) {
	if err := f.recordHighWatermark(highWatermark); err != nil {
		return false, err
	}
	if f.draft != nil {
		return false, f.extendDraft(highWatermark)
	}

	caughtUp, err := f.RunningCopy.Committed(highWatermark)
	if err != nil || !caughtUp || !f.cmd.Yes {
		return caughtUp, err
	}
	return false, f.beginDraft()
}

// recordHighWatermark stores a high watermark that has risen. A directory whose log ends before it is then known to lack
// committed records, even if the command is killed and repeated.
func (f *follower) recordHighWatermark(highWatermark int64) error {
	f.mu.Lock()
	hasRisen := highWatermark > f.observed.Committed
	if hasRisen {
		f.observed.Committed = highWatermark
	}
	f.mu.Unlock()

	if !hasRisen {
		return nil
	}
	return f.save()
}

// beginDraft checks and converts the copy, which ends at the high watermark.
func (f *follower) beginDraft() error {
	endStep := f.Progress.During("reading the copy")
	copied, err := f.Read()
	endStep()
	if err != nil {
		return err
	}

	f.image, err = datadir.CheckLog(copied, f.Progress)
	if err != nil {
		return err
	}
	if err := datadir.CheckNoBroker(f.image, *f.cmd.NodeID); err != nil {
		return err
	}

	showProgress := func(offset int64) { f.Progress.Offset("prepared", offset, copied.End) }
	f.draft, err = copied.Draft(*f.cmd.NodeID, f.cmd.Advertise, showProgress)
	f.setDraftReady(err == nil)
	return err
}

// extendDraft moves the pending batches that are now committed into the draft and its image.
func (f *follower) extendDraft(highWatermark int64) error {
	count := 0
	for count < len(f.pending) && f.pending[count].EndOffset() <= highWatermark {
		count++
	}
	committed := f.pending[:count]
	f.pending = f.pending[count:]

	if err := f.replay(committed); err != nil {
		return err
	}
	return f.draft.Append(committed)
}

// dropDraft closes the draft, if there is one, and forgets all that belongs to it.
func (f *follower) dropDraft() error {
	if f.draft == nil {
		return nil
	}
	f.setDraftReady(false)

	draft := f.draft
	f.draft = nil
	f.image = nil
	f.pending = nil
	return draft.Close()
}

// setDraftReady also decides who prints. While the draft is ready, watch tells the operator what to stop. Otherwise the
// fetching shows its progress.
func (f *follower) setDraftReady(ready bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.draftReady = ready
}

// replay applies batches to the image of the draft.
func (f *follower) replay(batches []records.Batch) (err error) {
	eachBatch := func(yield func(records.Batch, error) bool) {
		for _, batch := range batches {
			if !yield(batch, nil) {
				return
			}
		}
	}

	f.image, err = datadir.Replay(f.image, eachBatch)
	if err != nil {
		return fmt.Errorf("YAKt cannot import this log: %w", err)
	}
	return nil
}

// addRest completes the draft with the log of a stopped controller, and returns the image at its
// end. The image is nil if there is no draft that this log continues.
func (f *follower) addRest(old *migrate.Apache) (*image.Image, error) {
	if f.draft == nil {
		return nil, f.checkSameLog(old)
	}
	rest, continuesDraft, err := old.Adopt(f.draft)
	if err != nil {
		return nil, err
	}
	if !continuesDraft {
		return nil, f.checkSameLog(old)
	}

	fmt.Fprintf(f.cmd.Screen, "records left to copy: %d\n", old.End-f.image.EndOffset())
	if err := f.replay(rest); err != nil {
		return nil, err
	}
	return f.image, datadir.CheckEnd(f.image, old.VoterIDs())
}
