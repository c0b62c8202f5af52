package datadir

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"yakt/cmd/internal/progress"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/raftlog/offline"
	"yakt/records"
)

// MetadataDir is Kafka's name for the directory of the metadata log.
const MetadataDir = image.MetadataTopic + "-0"

// OpenStopped opens the data directory of a stopped node.
func OpenStopped(dir string) (*offline.Directory, error) {
	s, err := offline.Open(dir)
	return s, WithStopAdvice(err)
}

// WithStopAdvice adds the remedy to the error of a directory that is in use.
func WithStopAdvice(err error) error {
	if errors.Is(err, raftlog.ErrInUse) {
		return fmt.Errorf("stop the node first: %w", err)
	}
	return err
}

// ReplayLog returns the image at the end of a stopped node's log. With a nil progress it prints
// nothing.
func ReplayLog(s *offline.Directory, steps *progress.Reporter) (*image.Image, error) {
	base, err := NewestSnapshot(s)
	if err != nil {
		return nil, err
	}
	return Replay(base, func(yield func(records.Batch, error) bool) {
		for b, err := range s.Batches() {
			if steps != nil && err == nil {
				steps.Offset("checked", b.EndOffset(), s.EndOffset())
			}
			if !yield(b, err) {
				return
			}
		}
	})
}

// NewestSnapshot returns an empty image if there is no snapshot.
func NewestSnapshot(s *offline.Directory) (*image.Image, error) {
	snapshots := s.Snapshots()
	if len(snapshots) == 0 {
		return new(image.Image), nil
	}
	return readSnapshot(s, snapshots[len(snapshots)-1])
}

func readSnapshot(s *offline.Directory, id records.SnapshotID) (*image.Image, error) {
	file, err := s.OpenSnapshot(id)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return image.ReadCheckpoint(id, bufio.NewReaderSize(file, 64<<10))
}

// OpenApache opens the log directory of a stopped Apache process, or a copy in that layout.
func OpenApache(dir string, steps *progress.Reporter) (*migrate.Apache, error) {
	defer steps.During("reading " + dir)()
	a, err := migrate.OpenApache(dir)
	return a, WithStopAdvice(err)
}

// CheckNoBroker refuses the id of a broker for a new controller.
func CheckNoBroker(img *image.Image, id int32) error {
	if _, isBroker := img.Broker(id); isBroker {
		return fmt.Errorf("a broker has the id %d; choose another one with -i", id)
	}
	return nil
}

// EachRecord calls see with each record of a checkpoint.
func EachRecord(checkpoint io.Reader, see func(records.Record)) error {
	c, err := records.ReadCheckpoint(bufio.NewReaderSize(checkpoint, 64<<10))
	for err == nil {
		var batch []records.Record
		batch, err = c.Next()
		for _, r := range batch {
			see(r)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}
