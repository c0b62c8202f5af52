package shadow

// Apache's leader also sends records that are not committed yet, and a successor may replace them. So a batch waits here until
// a high watermark covers it. Only then does it reach the image, the history and the tally, none of which can go back.

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"yakt/cmd/internal/migration/samelog"
	"yakt/cmd/internal/shadow/judge"
	"yakt/controller/image"
	"yakt/records"
	"yakt/wire"
)

// quietPeriod is how long a large operation may pause before it counts as complete. That only matters if the controllers
// write no NoOp records.
const quietPeriod = 5 * time.Second

// mirror implements samelog.Follower for a shadow.
type mirror struct {
	shadow    *shadow
	askLeader func(wire.Quorum) (leader, error)
	cutter    *judge.Cutter
	// uncommitted has the batches after those of the cutter.
	uncommitted []records.Batch
	// lastCommit is when the cutter last got a batch.
	lastCommit time.Time
	// last is the committed batch that each leader must have. After a restart, it is the one that was stored.
	last landmark
}

// A landmark is a committed batch by which the shadow recognizes its log. The zero value stands for none.
type landmark struct {
	Batch records.Batch `json:"batch"`
	// EpochBefore is the epoch of the record before the batch.
	EpochBefore int32 `json:"epochBefore"`
}

// endsAfter reports whether the batch ends after an offset, or is of a later epoch.
func (l landmark) endsAfter(offset int64, epoch int32) bool {
	return l.Batch != nil && (l.Batch.EndOffset() > offset || l.Batch.LeaderEpoch() > epoch)
}

// mayBeStored reports whether a batch is small and has no secrets. That is true of the first batch of each epoch, and
// of the NoOp that Apache's controllers write twice a second.
func mayBeStored(b records.Batch) bool {
	if b.Control() {
		return b.LeaderChange() != nil
	}
	if b.Count() > 1 {
		return false
	}
	decoded, err := b.Decode()
	if err != nil {
		return false
	}
	_, isNoOp := decoded[0].(*records.NoOp)
	return isNoOp
}

func newMirror(s *shadow, askLeader func(wire.Quorum) (leader, error)) *mirror {
	m := &mirror{shadow: s, askLeader: askLeader, last: s.storedLandmark}
	m.cutter = judge.NewCutter(s.image, m.apply)
	return m
}

func (m *mirror) Begin(string) error { return nil }

func (m *mirror) Leader(q wire.Quorum) error {
	s := m.shadow
	if s.tally.LogLost {
		return s.logLostError()
	}
	// This leader would reject each fetch with INVALID_REQUEST. It may only be a deposed one, so the tally does not end.
	if epoch := m.committedEpoch(); q.Epoch < epoch {
		return lastingError{fmt.Errorf("the active controller is in epoch %d, but the shadow has followed the log up to epoch %d; %s",
			q.Epoch, epoch, otherLogAdvice)}
	}
	current, err := m.askLeader(q)
	if err != nil {
		return err
	}
	if current.Epoch != s.leader.Epoch {
		s.Logger.Info("following the active controller", "leader", q.Leader, "epoch", q.Epoch)
	}
	if current.warning != "" && current.warning != s.leader.warning {
		s.Logger.Warn("the comparison is limited", "reason", current.warning)
	}
	s.change(func() {
		s.leader = current
		s.voters = q.Voters
	})

	// The new leader may have replaced these batches, so only a committed one can show that it has the same log.
	m.uncommitted = nil
	return nil
}

// committedEpoch returns the latest epoch in which this shadow, or an earlier run of it, has seen a committed record.
func (m *mirror) committedEpoch() int32 {
	epoch := m.cutter.Head().Epoch()
	if m.last.Batch != nil {
		epoch = max(epoch, m.last.Batch.LeaderEpoch())
	}
	return epoch
}

func (m *mirror) LastBatch() (batch records.Batch, epochBefore int32) {
	return m.last.Batch, m.last.EpochBefore
}

// Distrust goes on if there is nothing to compare, because a shadow overwrites nothing. The timestamps of later records
// can still show another log, see Tally.Contradicts.
func (m *mirror) Distrust(reason samelog.Reason) error {
	if reason == samelog.Diverged {
		return m.otherLog()
	}
	return nil
}

func (m *mirror) End() (offset int64, epoch int32) {
	if n := len(m.uncommitted); n > 0 {
		return m.uncommitted[n-1].EndOffset(), m.uncommitted[n-1].LeaderEpoch()
	}
	return m.cutter.Head().EndOffset(), m.cutter.Head().Epoch()
}

func (m *mirror) Replace(offset int64, epoch int32, _ int64, file io.Reader) error {
	s := m.shadow
	download := &download{file: file}
	img, err := image.ReadCheckpoint(records.SnapshotID{EndOffset: offset, Epoch: epoch}, bufio.NewReader(download))
	switch {
	case download.err != nil:
		return download.err
	case err != nil:
		return lastingError{fmt.Errorf("%w; if a newer Kafka has written it, upgrade YAKt", err)}
	case offset < m.cutter.Head().EndOffset() || s.tally.Contradicts(offset, img.Timestamp()):
		return m.otherLog()
	}

	m.cutter.Interrupt()
	m.cutter = judge.NewCutter(img, m.apply)
	m.uncommitted = nil
	m.last = landmark{}
	if s.tally.To > 0 && s.tally.To < offset {
		s.Logger.Warn("the shadow has missed records that the leader has already deleted, "+
			"and has loaded a snapshot instead", "from", s.tally.To, "to", offset,
			"advice", "`yakt shadow report` does not cover these offsets; the cluster is not affected")
	}
	s.change(func() { s.tally.Skip(img, judge.GapCheckpoint) })
	m.publish(img)
	return nil
}

// download remembers a failure of the connection, which must not be taken for an unreadable checkpoint.
type download struct {
	file io.Reader
	err  error
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.file.Read(p)
	if err != nil && err != io.EOF {
		d.err = err
	}
	return n, err
}

func (m *mirror) Append(batches []byte) error {
	for len(batches) > 0 {
		batch, rest, err := records.ParseBatch(batches)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return nil // The next response repeats this batch.
		}
		if err != nil {
			return lastingError{fmt.Errorf("the leader has sent an unreadable batch: %w", err)}
		}
		m.uncommitted = append(m.uncommitted, batch)
		batches = rest
	}
	return nil
}

func (m *mirror) Truncate(offset int64, epoch int32) error {
	m.uncommitted = slices.DeleteFunc(m.uncommitted, func(b records.Batch) bool {
		return b.EndOffset() > offset || b.LeaderEpoch() > epoch
	})
	committed := m.cutter.Head()
	if committed.EndOffset() > offset || committed.Epoch() > epoch || m.last.endsAfter(offset, epoch) {
		return m.otherLog()
	}
	return nil
}

// otherLog ends the tally for good. The new log may soon grow past the same offset in the same epoch, and nothing would then
// tell its records from those that continue the old one.
func (m *mirror) otherLog() error {
	s := m.shadow
	s.change(func() { s.tally.LogLost = true })
	return s.logLostError()
}

const otherLogAdvice = "if the cluster was reformatted or restored from a backup, restart the shadow with a new --data-dir"

func (s *shadow) logLostError() error {
	return lastingError{fmt.Errorf("the controllers no longer have the log that the shadow has followed up to offset %d; %s",
		s.tally.To, otherLogAdvice)}
}

func (m *mirror) Committed(highWatermark int64) (done bool, err error) {
	for len(m.uncommitted) > 0 && m.uncommitted[0].EndOffset() <= highWatermark {
		if err := m.commit(m.uncommitted[0]); err != nil {
			m.uncommitted = nil // Otherwise each retry would fetch more, and keep it.
			return false, err
		}
		m.uncommitted = m.uncommitted[1:]
	}

	if highWatermark <= 0 || m.cutter.Head().EndOffset() < highWatermark {
		return false, nil
	}
	if len(m.uncommitted) == 0 && time.Since(m.lastCommit) > quietPeriod {
		m.cutter.Flush()
	}

	s := m.shadow
	first := s.caughtUp.IsZero()
	if s.problem != nil {
		s.Logger.Info("caught up with the metadata log", "offset", highWatermark)
	}
	s.change(func() {
		s.caughtUp = time.Now()
		s.problem = nil
	})
	if first {
		close(s.started)
		s.OnReady(s.ClusterID)
	}
	return false, nil
}

func (m *mirror) commit(b records.Batch) error {
	if m.shadow.tally.Contradicts(b.EndOffset(), b.Timestamp()) {
		return m.otherLog()
	}
	epochBefore := m.cutter.Head().Epoch()
	if err := m.cutter.Add(b); err != nil {
		return lastingError{err}
	}
	m.lastCommit = time.Now()
	m.last = landmark{Batch: b, EpochBefore: epochBefore}

	// After a restart the log is read again, which must not move the stored landmark back.
	s := m.shadow
	if !s.storedLandmark.endsAfter(b.EndOffset(), b.LeaderEpoch()) && mayBeStored(b) {
		s.change(func() { s.storedLandmark = landmark{Batch: slices.Clone(b), EpochBefore: epochBefore} })
	}
	return nil
}

// apply passes committed batches to the history, the tally and the readers.
func (m *mirror) apply(stretch *judge.Stretch) {
	for i, authors := range authorsOf(stretch) {
		m.shadow.history.Committed(stretch.Batches[i], authors)
	}
	if stretch.After.EndOffset() > m.shadow.tally.To {
		m.judge(stretch)
	}
	m.publish(stretch.After.Stable())
}

func (m *mirror) judge(stretch *judge.Stretch) {
	s := m.shadow
	ofThisLeader := stretch.After.Epoch() == s.leader.Epoch
	if s.leader.isYAKt || stretch.AfterMigration() && !ofThisLeader {
		s.change(func() { s.tally.Skip(stretch.After, judge.GapYAKt) })
		return
	}

	// An earlier leader probably had the same settings.
	known := s.leader.properties != nil && ofThisLeader
	decisions := stretch.Decisions(judge.Settings{ControllerID: s.leader.Leader, Properties: s.leader.properties, Known: known})
	s.change(func() { s.tally.Add(stretch.After, decisions) })
	for _, d := range decisions {
		if d.Result == judge.Differs {
			s.Logger.Warn("YAKt would have decided otherwise; see `yakt shadow report`", "kind", d.Kind, "offset", d.Offset)
		}
	}
}

func (m *mirror) publish(img *image.Image) {
	s := m.shadow
	s.change(func() {
		s.image = img
		close(s.published)
		s.published = make(chan struct{})
	})
}
