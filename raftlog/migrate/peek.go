package migrate

import (
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

// PeekApache opens a directory of Apache Kafka to read as much of its past as it has. It takes no lock and writes nothing,
// so the process may run. Of the fields it sets only the identity, Sealed and Checkpoint, which is the oldest one that the segments
// continue. The log is not checked, and must not be migrated.
func PeekApache(dir string) (*Apache, error) {
	fs := vfs.Default
	if belongsToYakt(fs, dir) {
		return nil, fmt.Errorf("%s belongs to YAKt; specify an Apache Kafka directory", dir)
	}
	if err := checkLayout(fs, dir); err != nil {
		return nil, err
	}
	id, isSealed, err := readIdentity(fs, dir)
	if err != nil {
		return nil, err
	}

	a := &Apache{Identity: id, Sealed: isSealed, fs: fs, root: dir, logDir: fs.PathJoin(dir, store.MetadataDir)}
	names, err := fs.List(a.logDir)
	if err != nil {
		return nil, err
	}
	segments := segmentsOf(names)
	if len(segments) == 0 {
		return nil, fmt.Errorf("%s has no segment of the log", a.logDir)
	}
	if segments[0].base == 0 {
		return a, nil
	}

	slices.Sort(names)
	for _, name := range names {
		if checkpoint, ok := records.ParseSnapshotFileName(name); ok && checkpoint.EndOffset >= segments[0].base {
			a.Checkpoint = &checkpoint
			return a, nil
		}
	}
	return nil, fmt.Errorf("the log in %s begins at offset %d, and no snapshot (.checkpoint file) has "+
		"the records before", a.logDir, segments[0].base)
}
