package data

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"yakt/cmd/internal/datadir"
)

// dumpDirectory prints the log of a stopped node, one line for each batch.
func (c *Dump) dumpDirectory(dir string, out *bufio.Writer, stderr io.Writer) (err error) {
	s, err := datadir.OpenStopped(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	note := func(format string, args ...any) { fmt.Fprintf(stderr, "yakt dump: "+format+"\n", args...) }
	note("%s: %v", dir, storedLogOf(s))
	if snapshots := s.Snapshots(); s.StartOffset() > 0 && len(snapshots) > 0 {
		note("%s has the metadata before offset %d",
			filepath.Join(dir, datadir.MetadataDir, snapshots[0].FileName()), s.StartOffset())
	}
	if n := s.Dropped(); n > 0 {
		note("%d batches are left out, because all nodes ignore them", n)
	}
	note("%s", storedLogOf(s).certainty())
	var firstErr error
	var line []byte
	for b, err := range s.Batches() {
		if err != nil {
			return errors.Join(firstErr, err)
		}
		line, err = c.appendBatch(line[:0], b)
		if err != nil && firstErr == nil {
			firstErr = fmt.Errorf("%s: %w", dir, err)
		}
		if _, err := out.Write(append(line, '\n')); err != nil {
			return err
		}
	}
	return firstErr
}
