package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"yakt/raftlog/migrate"
	"yakt/raftlog/offline"
)

// exportCmd writes the log and the snapshots of a stopped node as files for Apache Kafka's tools:
//
//	__cluster_metadata-0/00000000000000000245.log                    the log, in segments of 1 GiB
//	__cluster_metadata-0/00000000000000000245-0000000003.checkpoint  a snapshot
//
// Kafka's tools need no index files. A Kafka process that opens the directory creates them.
type exportCmd struct {
	Dir string `arg:"" help:"The data directory of a stopped controller."`
	To  string `required:"" placeholder:"OUT" help:"The directory in which to create __cluster_metadata-0."`
}

// Run implements the command for kong.
func (c *exportCmd) Run() error { return c.run(os.Stdout, migrate.SegmentBytes) }

func (c *exportCmd) run(stdout io.Writer, segmentBytes int64) (err error) {
	s, err := openStopped(c.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	dir := filepath.Join(c.To, metadataDir)
	if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s already exists; choose another directory with --to", dir)
	}
	names, err := exportTo(dir, s, segmentBytes)
	if err != nil {
		return err
	}
	fmt.Fprintf(stdout, "%s\n%s\n", describeLog(s), describeCommitted(s))
	for _, name := range names {
		fmt.Fprintln(stdout, filepath.Join(dir, name))
	}
	return nil
}

// exportTo creates dir and returns the names of its files. It writes to a temporary directory
// first, so that dir only appears when it is complete. Only the user can read the files, because
// they contain password hashes.
func exportTo(dir string, s *offline.Directory, segmentBytes int64) (names []string, err error) {
	parent := filepath.Dir(dir)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return nil, err
	}
	part, remove, err := temporaryDir(parent, filepath.Base(dir)+".part-")
	if err != nil {
		return nil, err
	}
	defer remove() // after the rename it does not exist
	names, err = migrate.Export(s, part, segmentBytes)
	if err != nil {
		return nil, err
	}
	return names, os.Rename(part, dir)
}
