package datadir

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"strings"

	"yakt/cmd/internal/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// UnfitError is the error for a log that YAKt can read, but must not continue.
type UnfitError string

func (u UnfitError) Error() string { return string(u) }

// CheckLog is the check that a log in Apache's layout passes before YAKt continues it. It returns the
// image at the end of the log, also with an Unfit.
//
// Apache's metadata transactions may span batches and leaders in ways that records.Sequence does not
// count, and all releases of YAKt must count alike. So CheckLog lets such a log start at a checkpoint
// behind the last of them.
func CheckLog(a *migrate.Apache, steps *progress.Reporter) (*image.Image, error) {
	var sequence records.Sequence
	if a.Checkpoint != nil {
		sequence = records.Sequence{End: a.Checkpoint.EndOffset, Epoch: a.Checkpoint.Epoch}
	}
	var start *image.Image
	counts := true
	img, err := replayApache(a, steps, func(b records.Batch, edit *image.Edit) {
		if _, err := sequence.Next(b, b.LeaderEpoch()); err != nil {
			counts = false
		}
		if !counts && !edit.View().InTransaction() {
			start, counts = edit.Image(), true
			sequence = records.Sequence{End: b.EndOffset(), Epoch: b.LeaderEpoch()}
		}
	})
	if err != nil {
		return nil, err
	}
	if start != nil {
		a.StartAt(records.SnapshotID{EndOffset: start.EndOffset(), Epoch: start.Epoch()}, func(w io.Writer) error {
			return start.WriteCheckpoint(w, start.Timestamp())
		})
	}
	return img, CheckEnd(img)
}

// CheckEnd is the part of CheckLog that a log needs again after it has grown.
func CheckEnd(img *image.Image) error {
	var problems []string
	for _, f := range UnsupportedFeatures(img) {
		problems = append(problems, fmt.Sprintf("YAKt does not support %s=%d; run: kafka-features.sh "+
			"--bootstrap-server BROKER downgrade --feature %[1]s=%[3]d", f.Name, f.Level, f.Highest))
	}
	for b := range img.Brokers() {
		if b.IsMigratingZkBroker && !b.Fenced { // it fetches no metadata, but waits for Apache's controller to send it
			problems = append(problems, fmt.Sprintf("broker %d still runs in ZooKeeper mode; "+
				"finish that migration with Kafka 3.9 first", b.ID))
			break
		}
	}
	if img.InTransaction() {
		problems = append(problems, fmt.Sprintf("the log has an unfinished metadata transaction at offset %d; "+
			"start the old controllers, which end it, and stop them again", img.Stable().EndOffset()))
	}
	if len(problems) == 0 {
		return nil
	}
	return UnfitError(strings.Join(problems, "; "))
}

// Feature is the level of a feature in a log, and the highest one that YAKt supports.
type Feature struct {
	Name           string
	Level, Highest int16
}

// UnsupportedFeatures is the part of CheckLog that also applies to a log of YAKt's own.
func UnsupportedFeatures(img *image.Image) (all []Feature) {
	highest := map[string]int16{}
	for _, f := range records.SupportedFeatures() {
		highest[f.Name] = f.Max
	}
	for name, level := range img.Features() {
		if level > highest[name] {
			all = append(all, Feature{name, level, highest[name]})
		}
	}
	return all
}

// ReplayApache returns the image at the end of a log in Apache's layout.
func ReplayApache(a *migrate.Apache, steps *progress.Reporter) (*image.Image, error) {
	return replayApache(a, steps, nil)
}

// replayApache calls after, unless that is nil, behind each batch.
func replayApache(
	a *migrate.Apache, steps *progress.Reporter, after func(records.Batch, *image.Edit),
) (img *image.Image, err error) {
	defer steps.During("checking the records")()
	if img, err = CheckpointOf(a); err == nil {
		img, err = replay(img, a.Batches(), after)
	}
	if err != nil {
		return nil, fmt.Errorf("YAKt cannot read this log: %w; if a later release of Kafka has written it, "+
			"keep Apache's controllers until YAKt supports that release", err)
	}
	return img, nil
}

// CheckpointOf returns the image before the batches of a log in Apache's layout.
func CheckpointOf(a *migrate.Apache) (*image.Image, error) {
	if a.Checkpoint == nil {
		return new(image.Image), nil
	}
	file, err := a.OpenCheckpoint()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return image.ReadCheckpoint(*a.Checkpoint, bufio.NewReaderSize(file, 64<<10))
}

// Replay returns the image after the batches that follow base. Earlier batches may precede them.
func Replay(base *image.Image, batches iter.Seq2[records.Batch, error]) (*image.Image, error) {
	return replay(base, batches, nil)
}

func replay(
	base *image.Image, batches iter.Seq2[records.Batch, error], after func(records.Batch, *image.Edit),
) (img *image.Image, err error) {
	defer func() {
		switch failed := recover().(type) {
		case nil:
		case *image.ReplayError:
			img = nil
			err = failed
		default:
			panic(failed)
		}
	}()
	edit := base.Edit()
	for b, err := range batches {
		if err != nil {
			return nil, err
		}
		if b.BaseOffset() < edit.View().EndOffset() {
			continue
		}
		edit.ReplayBatch(b)
		if after != nil {
			after(b, edit)
		}
	}
	return edit.Image(), nil
}

// LastContinuation returns the latest place at which other controllers have continued a log, or nil.
func LastContinuation(img *image.Image) (last *records.Continuation) {
	for c := img.ContinuationAfter(0); c != nil; c = img.ContinuationAfter(c.Epoch) {
		last = c
	}
	return last
}
