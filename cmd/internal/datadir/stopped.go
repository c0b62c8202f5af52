package datadir

// This file opens the directory of a stopped node for a command, be it a node of YAKt or of Apache Kafka. Opening takes
// the directory's lock. So it fails while the node runs, and the node cannot start until the directory is closed.

import (
	"errors"
	"fmt"

	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/migrate"
	"yakt/raftlog/offline"
)

// MetadataDir is Kafka's name for the directory of the metadata log.
const MetadataDir = image.MetadataTopic + "-0"

// OpenStopped opens the data directory of a stopped node.
func OpenStopped(dir string) (*offline.Directory, error) {
	stopped, err := offline.Open(dir)
	if err == nil || errors.Is(err, raftlog.ErrInUse) {
		return stopped, WithStopAdvice(err)
	}

	// Package offline knows only YAKt's own files, so it would misname a directory of another kind.
	switch found := InspectLayout(dir); {
	case found.Kind == Apache:
		return nil, fmt.Errorf("%s belongs to Apache Kafka; specify a YAKt data directory. `yakt dump` and Kafka's tools read the files "+
			"in its folder %s", dir, MetadataDir)
	case found.Kind == Damaged, found.Kind == Unfinished:
		return nil, found.Problem
	}
	return nil, err
}

// OpenApache opens the log directory of a stopped Apache process, or a copy in that layout.
func OpenApache(dir string, steps *progress.Reporter) (*migrate.Apache, error) {
	done := steps.During("reading " + dir)
	defer done()

	log, err := migrate.OpenApache(dir)
	return log, WithStopAdvice(err)
}

// WithStopAdvice adds the remedy to the error of a directory that is in use. It returns any other error, or nil, as it is.
func WithStopAdvice(err error) error {
	if errors.Is(err, raftlog.ErrInUse) {
		return fmt.Errorf("stop the node first: %w", err)
	}
	return err
}

// CheckNoBroker refuses the id of a broker for a new controller. Brokers and controllers share one range of node ids.
func CheckNoBroker(img *image.Image, id int32) error {
	if _, isBroker := img.Broker(id); isBroker {
		return fmt.Errorf("a broker has the id %d; choose another controller id with -i, or if that broker is permanently gone, "+
			"unregister it "+
			"while the old controllers run", id)
	}
	return nil
}
