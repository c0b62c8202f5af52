package image

import (
	"errors"
	"fmt"
	"io"
	"runtime"

	"yakt/records"
)

// checkpointStep is the number of records after which WriteCheckpoint yields the processor. That is
// about every half millisecond. Go's scheduler would wait ten milliseconds. A change passes through
// a dozen goroutines on its way to the disk and back, and each of them could have to wait that
// long.
const checkpointStep = 1024

// WriteCheckpoint writes the image as a checkpoint file with the creation time nowMs, in
// milliseconds since the Unix epoch. It fails during a metadata transaction. Other goroutines can
// edit later images in the meantime.
func (i *Image) WriteCheckpoint(w io.Writer, nowMs int64) error {
	if i.InTransaction() {
		return fmt.Errorf("image: no checkpoint at offset %d: a metadata transaction is open since %d",
			i.endOffset, i.stable.endOffset)
	}
	id := records.SnapshotID{EndOffset: i.endOffset, Epoch: i.epoch}
	kraft, voters := i.controlRecords()
	header := records.SnapshotHeader{LastContainedLogTimestamp: i.timestamp, Continues: i.quorum.continues}
	out := header.NewWriter(w, id, nowMs, kraft, voters)
	var one [1]records.Record
	n := 0
	i.walk(true, func(r records.Record) bool {
		n++
		if n%checkpointStep == 0 {
			runtime.Gosched()
		}
		one[0] = r
		return out.Append(one[:], i.MetadataVersion()) == nil
	})
	if err := out.Close(); err != nil { // Close also returns the error of Append
		return fmt.Errorf("image: checkpoint at offset %d: %w", i.endOffset, err)
	}
	return nil
}

// ReadCheckpoint returns the image in a checkpoint file. It fails if the file is damaged, is not
// the one that id names, or has records that contradict each other. All records count as records at
// the checkpoint's last offset.
func ReadCheckpoint(id records.SnapshotID, r io.Reader) (img *Image, err error) {
	defer func() {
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
	in, err := records.ReadCheckpoint(r)
	if err != nil {
		return nil, err
	}
	if in.Epoch != id.Epoch {
		return nil, fmt.Errorf("its batches are of epoch %d", in.Epoch)
	}
	e := new(Image).Edit()
	last := id.EndOffset - 1
	e.ReplayControl(&in.Header, last)
	if in.KRaft != nil {
		e.ReplayControl(in.KRaft, last)
	}
	if in.Voters != nil {
		e.ReplayControl(in.Voters, last)
	}
	for {
		step, err := in.Next()
		if errors.Is(err, io.EOF) {
			e.Advance(id.EndOffset, id.Epoch, in.Header.LastContainedLogTimestamp)
			return e.Image(), nil
		}
		if err != nil {
			return nil, err
		}
		for _, r := range step {
			e.Replay(r, last)
		}
	}
}
