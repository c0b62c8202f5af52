package snapshot

// This file has the form in which raft handles a snapshot, and sends it to another node. raft knows only the index and
// term of a snapshot's last entry, but Kafka names the file by its offset and epoch. So the stream is the file after a
// preamble with that id. The numbers are big endian.
//
//	0        4              12       16
//	├ "YKS1" ┼ end offset   ┼ epoch  ┼ the file…
//	           int64          int32

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"yakt/records"
)

// preambleMagic begins each stream.
const preambleMagic = "YKS1"

// These are the positions of the fields in the preamble, and its length in bytes.
const (
	preambleAtEndOffset = 4
	preambleAtEpoch     = 12
	preambleLen         = 16
)

// preamble returns the beginning of a snapshot's stream.
func preamble(id records.SnapshotID) string {
	b := []byte(preambleMagic)
	b = binary.BigEndian.AppendUint64(b, uint64(id.EndOffset))
	b = binary.BigEndian.AppendUint32(b, uint32(id.Epoch))
	return string(b)
}

// parsePreamble returns the id in the first preambleLen bytes of a stream.
func parsePreamble(b []byte) (records.SnapshotID, error) {
	if string(b[:len(preambleMagic)]) != preambleMagic {
		return records.SnapshotID{}, fmt.Errorf("raftlog: not a snapshot stream: it begins with %x", b)
	}
	return records.SnapshotID{
		EndOffset: int64(binary.BigEndian.Uint64(b[preambleAtEndOffset:])),
		Epoch:     int32(binary.BigEndian.Uint32(b[preambleAtEpoch:])),
	}, nil
}

// ReadID reads the preamble of a snapshot stream and returns the id in it. The checkpoint follows.
func ReadID(stream io.Reader) (records.SnapshotID, error) {
	b := make([]byte, preambleLen)
	if _, err := io.ReadFull(stream, b); err != nil {
		return records.SnapshotID{}, err
	}
	return parsePreamble(b)
}

// A State is a captured state of the metadata, which raft stores as a snapshot.
type State struct {
	// ID is the position in the metadata log at which the state was captured.
	ID records.SnapshotID
	// Write writes the state as a Kafka checkpoint.
	Write func(io.Writer) error
}

var _ raft.FSMSnapshot = (*State)(nil)

// Persist implements raft.FSMSnapshot. It writes the stream. raft calls it on its snapshot goroutine, and closes the
// sink.
func (s *State) Persist(to raft.SnapshotSink) error {
	if _, err := io.WriteString(to, preamble(s.ID)); err != nil {
		return err
	}

	// If the store has a file with this state already, the sink would discard the checkpoint.
	if own, ok := to.(*sink); ok && own.reuse {
		return nil
	}
	return s.Write(to)
}

// Release implements raft.FSMSnapshot. A State holds nothing that needs it.
func (s *State) Release() {}
