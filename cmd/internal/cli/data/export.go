package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/datadir"
	"yakt/raftlog/migrate"
	"yakt/raftlog/offline"
)

// Export writes the log and the snapshots of a stopped node as files for Apache Kafka's tools:
//
//	__cluster_metadata-0/00000000000000000245.log                    the log, in segments of 1 GiB
//	__cluster_metadata-0/00000000000000000245-0000000003.checkpoint  a snapshot
//
// Kafka's tools need no index files. A Kafka process that opens the directory creates them.
type Export struct {
	Dir string `arg:"" help:"The data directory of a stopped controller."`
	To  string `required:"" placeholder:"OUT" help:"The directory in which to create __cluster_metadata-0."`
	cli.Format

	// segmentBytes is the size of a segment, for tests. If it is 0, Kafka's default applies.
	segmentBytes int64
}

// Run implements cli.Command.
func (c *Export) Run(context.Context, io.Writer) (_ cli.Result, err error) {
	stopped, err := datadir.OpenStopped(datadir.Inspect(c.Dir).Data)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stopped.Close()) }()

	// The command replaces nothing, so it only goes on if the name is known to be free.
	dir := filepath.Join(c.To, datadir.MetadataDir)
	_, err = os.Lstat(dir)
	if err == nil {
		return nil, fmt.Errorf("%s already exists; choose another directory with --to", dir)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("--to: %w", err)
	}

	segmentBytes := c.segmentBytes
	if segmentBytes == 0 {
		segmentBytes = migrate.SegmentBytes
	}
	names, err := exportTo(dir, stopped, segmentBytes)
	if err != nil {
		return nil, err
	}

	result := exported{storedLog: storedLogOf(stopped)}
	for _, name := range names {
		result.Files = append(result.Files, filepath.Join(dir, name))
	}
	return result, nil
}

// exported is the result of Export: the log, and the paths of the files that now have it.
type exported struct {
	storedLog
	Files []string `json:"files"`
}

func (e exported) Text(w io.Writer) {
	fmt.Fprintf(w, "%v\n%s\n", e.storedLog, e.certainty())
	for _, file := range e.Files {
		fmt.Fprintln(w, file)
	}
}

// exportTo creates dir and returns the names of its files. It writes to a temporary directory
// first, so that dir only appears when it is complete. Only the user can read the files, because
// they contain password hashes.
func exportTo(dir string, stopped *offline.Directory, segmentBytes int64) (names []string, err error) {
	parent := filepath.Dir(dir)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return nil, err
	}
	unfinished, cleanUp, err := cli.TemporaryDir(parent, filepath.Base(dir)+".part-")
	if err != nil {
		return nil, err
	}
	defer cleanUp() // After the rename, there is nothing left to remove.

	names, err = migrate.Export(stopped, unfinished, segmentBytes)
	if err != nil {
		return nil, err
	}
	return names, os.Rename(unfinished, dir)
}
