package datadir

// This file replays a stored metadata log into an image, which is the state of all metadata at one offset. A replay
// begins with the newest snapshot, which Kafka's files call a checkpoint, and applies the batches after it. The log is
// either in the data directory of a stopped node of YAKt, or in Apache's layout, that is, in the files of a Kafka node.

import (
	"bufio"
	"fmt"
	"io"
	"iter"

	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/raftlog/offline"
	"yakt/records"
)

// readBufferBytes is the size of the buffer through which a checkpoint is read.
const readBufferBytes = 64 << 10

// ReplayLog returns the image at the end of a stopped node's log. If steps is nil, it prints no progress.
func ReplayLog(stopped *offline.Directory, steps *progress.Reporter) (*image.Image, error) {
	base, err := NewestSnapshot(stopped)
	if err != nil {
		return nil, err
	}

	batchesWithProgress := func(yield func(records.Batch, error) bool) {
		for batch, err := range stopped.Batches() {
			if steps != nil && err == nil {
				steps.Offset("checked", batch.EndOffset(), stopped.EndOffset())
			}
			if !yield(batch, err) {
				return
			}
		}
	}
	return Replay(base, batchesWithProgress)
}

// NewestSnapshot returns the image in the newest snapshot of a stopped node, or an empty image if there is no snapshot.
func NewestSnapshot(stopped *offline.Directory) (*image.Image, error) {
	snapshots := stopped.Snapshots()
	if len(snapshots) == 0 {
		return new(image.Image), nil
	}

	newest := snapshots[len(snapshots)-1]
	file, err := stopped.OpenSnapshot(newest)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return image.ReadCheckpoint(newest, bufio.NewReaderSize(file, readBufferBytes))
}

// ReplayApache returns the image at the end of a log in Apache's layout.
func ReplayApache(log *migrate.Apache, steps *progress.Reporter) (*image.Image, error) {
	return replayApache(log, steps, nil)
}

// A batchHook is called after each batch of a replay. The edit has the state that includes the batch.
type batchHook func(records.Batch, *image.Edit)

// replayApache is ReplayApache with a hook, which may be nil.
func replayApache(log *migrate.Apache, steps *progress.Reporter, afterBatch batchHook) (*image.Image, error) {
	done := steps.During("checking the records")
	defer done()

	base, err := CheckpointOf(log)
	if err != nil {
		return nil, unreadableLogError(err)
	}
	img, err := replay(base, log.Batches(), afterBatch)
	if err != nil {
		return nil, unreadableLogError(err)
	}
	return img, nil
}

// unreadableLogError adds advice to the error of a log in Apache's layout.
func unreadableLogError(err error) error {
	return fmt.Errorf("YAKt cannot read this log: %w; if Confluent Server or a later release of Kafka wrote it, "+
		"do not migrate until YAKt supports that release", err)
}

// CheckpointOf returns the image before the batches of a log in Apache's layout. Without a checkpoint, that is empty.
func CheckpointOf(log *migrate.Apache) (*image.Image, error) {
	if log.Checkpoint == nil {
		return new(image.Image), nil
	}

	file, err := log.OpenCheckpoint()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return image.ReadCheckpoint(*log.Checkpoint, bufio.NewReaderSize(file, readBufferBytes))
}

// Replay returns the image after the batches that follow base. It skips earlier batches, which base has already.
func Replay(base *image.Image, batches iter.Seq2[records.Batch, error]) (*image.Image, error) {
	return replay(base, batches, nil)
}

// replay is Replay with a hook, which may be nil.
func replay(base *image.Image, batches iter.Seq2[records.Batch, error], afterBatch batchHook) (img *image.Image, err error) {
	// Package image panics with a ReplayError at a batch that it cannot apply. A stored log may well have such a batch, so
	// here that is an ordinary error. Any other panic is a fault of the program, and goes on.
	defer func() {
		cause := recover()
		if cause == nil {
			return
		}
		replayErr, ok := cause.(*image.ReplayError)
		if !ok {
			panic(cause)
		}
		img = nil
		err = replayErr
	}()

	edit := base.Edit()
	for batch, err := range batches {
		if err != nil {
			return nil, err
		}
		alreadyApplied := batch.BaseOffset() < edit.View().EndOffset()
		if alreadyApplied {
			continue
		}

		edit.ReplayBatch(batch)
		if afterBatch != nil {
			afterBatch(batch, edit)
		}
	}
	return edit.Image(), nil
}

// EachRecord calls visit with each record of a checkpoint.
func EachRecord(checkpoint io.Reader, visit func(records.Record)) error {
	reader, err := records.ReadCheckpoint(bufio.NewReaderSize(checkpoint, readBufferBytes))
	for err == nil {
		var batch []records.Record
		batch, err = reader.Next()
		for _, record := range batch {
			visit(record)
		}
	}

	if err == io.EOF {
		return nil
	}
	return err
}
