package image

// This file converts between an image and a checkpoint: the file with all metadata at one offset, which replaces the
// log before it (KIP-630). Package records has the format of the file.

import (
	"errors"
	"fmt"
	"io"
	"runtime"

	"yakt/records"
)

// checkpointStep is the number of records after which a checkpoint yields the processor. That is
// about every half millisecond. Go's scheduler would wait ten milliseconds. A change passes through
// a dozen goroutines on its way to the disk and back, and each of them could have to wait that
// long.
const checkpointStep = 1024

// WriteCheckpoint writes the image as a checkpoint file with the creation time nowMs, in
// milliseconds since the Unix epoch. It fails during a metadata transaction. Other goroutines can
// edit later images in the meantime.
func (i *Image) WriteCheckpoint(w io.Writer, nowMs int64) error {
	return i.WritePacedCheckpoint(w, nowMs, runtime.Gosched)
}

// WritePacedCheckpoint is like WriteCheckpoint. It calls yield about every half millisecond, which may rest.
func (i *Image) WritePacedCheckpoint(w io.Writer, nowMs int64, yield func()) error {
	if i.InTransaction() {
		return fmt.Errorf("image: cannot write a metadata snapshot at offset %d: a metadata transaction is open since offset %d",
			i.endOffset, i.stable.endOffset)
	}

	id := records.SnapshotID{EndOffset: i.endOffset, Epoch: i.epoch}
	kraft, voters := i.controlRecords()
	header := records.SnapshotHeader{LastContainedLogTimestamp: i.timestamp, Continues: i.quorum.continues}
	writer := header.NewWriter(w, id, nowMs, kraft, voters)

	var single [1]records.Record // Append takes a list. All records use this one, which saves an allocation for each.
	count := 0
	i.walk(reusePartitionRecord, func(r records.Record) bool {
		count++
		if count%checkpointStep == 0 {
			yield()
		}

		single[0] = r
		err := writer.Append(single[:], i.MetadataVersion())
		return err == nil
	})

	// Close also returns the error of Append.
	if err := writer.Close(); err != nil {
		return fmt.Errorf("image: write the metadata snapshot at offset %d: %w", i.endOffset, err)
	}
	return nil
}

// ReadCheckpoint returns the image in a checkpoint file. It fails if the file is damaged, is not
// the one that id names, or has records that contradict each other. All records count as records at
// the checkpoint's last offset.
func ReadCheckpoint(id records.SnapshotID, r io.Reader) (img *Image, err error) {
	defer func() {
		// Replay panics on a record that contradicts the earlier ones. Here that means a bad file, so it becomes an
		// error. Any other panic goes on.
		switch failed := recover().(type) {
		case nil:
		case *ReplayError:
			img = nil
			err = failed
		default:
			panic(failed)
		}

		if err != nil {
			err = fmt.Errorf("image: checkpoint %s: %w", id.FileName(), err)
		}
	}()
	return replayCheckpoint(id, r)
}

// replayCheckpoint replays a checkpoint file on an empty image. It panics as Replay does.
func replayCheckpoint(id records.SnapshotID, r io.Reader) (*Image, error) {
	reader, err := records.ReadCheckpoint(r)
	if err != nil {
		return nil, err
	}
	if reader.Epoch != id.Epoch {
		return nil, fmt.Errorf("its contents have leader epoch %d, but its name says %d", reader.Epoch, id.Epoch)
	}

	edit := new(Image).Edit()
	lastOffset := id.EndOffset - 1
	edit.ReplayControl(&reader.Header, lastOffset)
	if reader.KRaft != nil {
		edit.ReplayControl(reader.KRaft, lastOffset)
	}
	if reader.Voters != nil {
		edit.ReplayControl(reader.Voters, lastOffset)
	}

	for {
		batch, err := reader.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		for _, record := range batch {
			edit.Replay(record, lastOffset)
		}
	}

	edit.Advance(id.EndOffset, id.Epoch, reader.Header.LastContainedLogTimestamp)
	return edit.Image(), nil
}
