package byhand

import (
	"cmp"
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
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/wire"
)

// followedFile is the note in a copy that has a followed.
const followedFile = "followed.json"

// observedQuorum has facts about the old quorum. A command that is repeated after the stop needs them.
type observedQuorum struct {
	wire.Quorum
	Committed  int64 `json:"committed"`  // an offset that the high watermark has reached
	LeaderLast bool  `json:"leaderLast"` // the leader still ran when the others could elect no more
}

// follower follows the old controllers until they stop. It keeps the log twice:
//
//   - The copy has every batch, and outlives the process. It helps if all directories are lost.
//   - The draft and its image have the committed batches. The draft becomes the new directory.
//
// It implements wire.MetadataLog. A second goroutine runs watch, see watch.go.
type follower struct {
	*logcopy.RunningCopy
	cmd      *In
	cluster  string  // of the old directories; empty: none can be read
	dirNodes []int32 // the nodes of those directories

	draft   *migrate.Draft // nil until the copy has caught up
	image   *image.Image
	pending []records.Batch // in the copy, but not committed yet

	mu         sync.Mutex
	observed   observedQuorum
	sawLeader  bool // this process has followed a leader
	draftReady bool // the operator may stop the controllers
}

// follow returns when the old controllers have stopped, or without --yes when the copy has caught
// up. The caller closes p, also after an error.
func (p *follower) follow(ctx context.Context) error {
	voters := &prober{client: p.cmd.Cluster, conns: map[string]net.Conn{}}
	defer voters.close()
	err := migrate.ReadNote(filepath.Join(p.Dir, followedFile), &p.observed)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err == nil && voters.probe(ctx, p.observed.Quorum).running == 0 {
		id, _, err := migrate.ReadIdentity(p.Dir)
		if err != nil {
			return err
		}
		return p.Begin(id.Cluster)
	}
	from := *p.cmd.Cluster
	from.Servers = slices.AppendSeq(slices.Clone(from.Servers), maps.Values(p.observed.Voters))
	ctx, stop := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { stop(p.watch(ctx, voters)) })
	from.Timeout = 100 * 365 * 24 * time.Hour // the last controller has no majority, and the operator may be slow
	err = from.Follow(ctx, p)
	stop(nil)
	watching.Wait()
	if errors.Is(err, context.Canceled) {
		err = context.Cause(ctx)
	}
	switch {
	case err == errAllStopped:
		return p.save()
	case p.Copy == nil && errors.As(err, new(*net.OpError)):
		return fmt.Errorf("%w\nif the old controllers have stopped already, omit --from", err)
	}
	return err
}

func (p *follower) save() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return migrate.WriteNote(filepath.Join(p.Dir, followedFile), p.observed)
}

func (p *follower) close() error {
	if p.Copy == nil {
		return nil
	}
	return errors.Join(p.dropDraft(), p.Close())
}

// Begin implements wire.MetadataLog.
func (p *follower) Begin(cluster string) error {
	if cmp.Or(p.cluster, cluster) != cluster {
		return fmt.Errorf("the controllers belong to cluster %s, and the directory to %s; correct --from",
			cluster, p.cluster)
	}
	p.cluster = cluster
	return p.RunningCopy.Begin(cluster)
}

// Leader implements wire.MetadataLog.
func (p *follower) Leader(q wire.Quorum) error {
	p.mu.Lock()
	if !p.sawLeader || q.Epoch != p.observed.Epoch {
		p.observed.LeaderLast = false
	}
	p.observed.Quorum, p.sawLeader = q, true
	p.mu.Unlock()
	if err := p.cmd.fillFromQuorum(q); err != nil {
		return err
	}
	return p.save()
}

// Append implements wire.MetadataLog.
func (p *follower) Append(batches []byte) error {
	if err := p.Copy.Append(batches); err != nil || p.draft == nil {
		return err
	}
	for {
		b, rest, err := records.ParseBatch(batches)
		if err != nil {
			return nil // the end, because the copy has checked them
		}
		p.pending, batches = append(p.pending, b), rest
	}
}

// Truncate implements wire.MetadataLog.
func (p *follower) Truncate(offset int64, epoch int32) error {
	return errors.Join(p.dropDraft(), p.Copy.Truncate(offset, epoch))
}

// Replace implements wire.MetadataLog.
func (p *follower) Replace(offset int64, epoch int32, size int64, file io.Reader) error {
	return errors.Join(p.dropDraft(), p.RunningCopy.Replace(offset, epoch, size, file))
}

// Committed implements wire.MetadataLog.
func (p *follower) Committed(highWatermark int64) (done bool, err error) {
	p.mu.Lock()
	risen := highWatermark > p.observed.Committed
	p.observed.Committed = max(p.observed.Committed, highWatermark)
	p.mu.Unlock()
	if risen {
		if err := p.save(); err != nil {
			return false, err
		}
	}
	if p.draft == nil {
		caughtUp, err := p.RunningCopy.Committed(highWatermark)
		if err != nil || !caughtUp || !p.cmd.Yes {
			return caughtUp, err
		}
		return false, p.beginDraft()
	}
	n := 0
	for n < len(p.pending) && p.pending[n].EndOffset() <= highWatermark {
		n++
	}
	committed := p.pending[:n]
	p.pending = p.pending[n:]
	if err := p.replay(committed); err != nil {
		return false, err
	}
	return false, p.draft.Append(committed)
}

// beginDraft converts the copy, which ends at the high watermark.
func (p *follower) beginDraft() error {
	done := p.Progress.During("reading the copy")
	copied, err := p.Read()
	done()
	if err != nil {
		return err
	}
	if p.image, err = datadir.CheckLog(copied, p.Progress); err != nil {
		return err
	}
	if err := datadir.CheckNoBroker(p.image, *p.cmd.NodeID); err != nil {
		return err
	}
	p.draft, err = copied.Draft(*p.cmd.NodeID, p.cmd.Advertise, func(offset int64) {
		p.Progress.Offset("prepared", offset, copied.End)
	})
	p.setReady(err == nil)
	return err
}

func (p *follower) dropDraft() error {
	if p.draft == nil {
		return nil
	}
	p.setReady(false)
	draft := p.draft
	p.draft, p.image, p.pending = nil, nil, nil
	return draft.Close()
}

// setReady passes the screen to watch, or takes it back.
func (p *follower) setReady(ready bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.draftReady = ready
}

func (p *follower) replay(batches []records.Batch) (err error) {
	p.image, err = datadir.Replay(p.image, func(yield func(records.Batch, error) bool) {
		for _, b := range batches {
			if !yield(b, nil) {
				return
			}
		}
	})
	if err != nil {
		return fmt.Errorf("YAKt cannot continue this log: %w", err)
	}
	return nil
}

// addRest completes the draft with the log of a stopped controller, and returns the image at its
// end. The image is nil if there is no draft that this log continues.
func (p *follower) addRest(old *migrate.Apache) (*image.Image, error) {
	if p == nil || p.draft == nil {
		return nil, nil
	}
	rest, ok, err := old.Adopt(p.draft)
	if err != nil || !ok {
		return nil, err
	}
	fmt.Fprintf(p.cmd.Screen, "records left to copy: %d\n", old.End-p.image.EndOffset())
	if err := p.replay(rest); err != nil {
		return nil, err
	}
	return p.image, datadir.CheckEnd(p.image)
}
