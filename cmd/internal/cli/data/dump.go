package data

// This file has `yakt dump`, the counterpart of Kafka's kafka-dump-log for the metadata log. It reads files and data
// directories, and prints one line of JSON for each record batch. dumpjson.go has the format of that line, and
// dumphex.go has --hex.

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/datadir"
	"yakt/raftlog/offline"
	"yakt/records"
)

// ioBufferBytes is the size of the buffers for input and output.
const ioBufferBytes = 64 << 10

// Dump prints metadata as JSON. It reads log segments, snapshots, the data directory of a
// stopped node, or single record values. Only the last show their secrets, because the user has
// typed them in.
type Dump struct {
	cli.OwnFormat
	Hex       bool     `help:"Read record values as hex from standard input, one per line."`
	Roundtrip bool     `help:"With --hex: decode each value, encode it again and print it as hex."`
	Secrets   bool     `help:"Do not redact password hashes and sensitive configs."`
	Strict    bool     `help:"Reject encodings that Kafka reads but never writes."`
	Files     []string `arg:"" optional:"" name:"file" help:"Log segments, snapshots or a stopped data directory."`
}

// Run implements cli.Command. It has no result, because a log can be larger than the memory.
func (c *Dump) Run(_ context.Context, screen io.Writer) (cli.Result, error) {
	return nil, c.run(os.Stdin, screen, os.Stderr)
}

// run prints JSON to stdout and facts about a data directory to stderr. After an error it goes on with the next file.
func (c *Dump) run(stdin io.Reader, stdout, stderr io.Writer) error {
	if err := c.checkFlags(); err != nil {
		return err
	}

	out := bufio.NewWriterSize(stdout, ioBufferBytes)
	if c.Hex {
		err := c.dumpValues(bufio.NewReaderSize(stdin, ioBufferBytes), out)
		return errors.Join(err, out.Flush())
	}

	var errs []error
	for _, name := range c.Files {
		if isDirectory(name) {
			errs = append(errs, c.dumpDirectory(datadir.Inspect(name).Data, out, stderr))
		} else {
			errs = append(errs, c.dumpFile(name, out))
		}
	}
	errs = append(errs, out.Flush())
	return errors.Join(errs...)
}

// checkFlags refuses flags that contradict each other, and a command without input.
func (c *Dump) checkFlags() error {
	switch {
	case c.Hex && len(c.Files) > 0:
		return errors.New("--hex reads standard input; omit the file arguments")
	case c.Roundtrip && !c.Hex:
		return errors.New("--roundtrip needs --hex")
	case c.Hex && c.Secrets:
		return errors.New("--hex shows all values; remove --secrets")
	case !c.Hex && len(c.Files) == 0:
		return errors.New("no input; name a file or a data directory, or use --hex")
	}
	return nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// dumpFile prints one line for each batch of a log segment or a snapshot. It stops at a corrupt or incomplete batch. For
// an unreadable record it prints the error and continues, and in the end it returns the first such error.
func (c *Dump) dumpFile(name string, out *bufio.Writer) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	if isBackup(file) {
		return fmt.Errorf("%s is a backup, which is a tar archive; unpack it with \"tar -xf\" in an empty "+
			"directory, and run \"yakt dump __cluster_metadata-0/*\" there", name)
	}

	batches := records.NewBatchReader(bufio.NewReaderSize(file, ioBufferBytes))
	var firstErr error
	var lastBatch records.Batch
	var line []byte // All batches use this buffer.
	for {
		position := batches.Position()
		batch, err := batches.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return errors.Join(firstErr, fmt.Errorf("%s: %w", name, err))
		}

		line, err = c.appendBatch(line[:0], batch)
		if err != nil && firstErr == nil {
			firstErr = fmt.Errorf("%s: byte %d: %w", name, position, err)
		}
		if _, err := out.Write(append(line, '\n')); err != nil {
			return err
		}
		lastBatch = batch
	}
	if firstErr != nil {
		return firstErr
	}

	// A snapshot that is cut off between two batches would otherwise look complete.
	isSnapshot := strings.HasSuffix(name, ".checkpoint")
	if isSnapshot && !isSnapshotFooter(lastBatch) {
		return fmt.Errorf("%s: byte %d: the snapshot is incomplete, its footer is missing", name, batches.Position())
	}
	return nil
}

// isBackup reports whether a file begins as those of Backup do. It does not move the position.
func isBackup(file io.ReaderAt) bool {
	const maxHeaderBytes = 4 << 10 // Only the header of the archive's first entry is needed.
	archive := tar.NewReader(io.NewSectionReader(file, 0, maxHeaderBytes))
	first, err := archive.Next()
	return err == nil && first.Name == "backup.json"
}

// isSnapshotFooter reports whether a batch, which may be nil, is the one that ends each snapshot (KIP-630).
func isSnapshotFooter(batch records.Batch) bool {
	if batch == nil || !batch.Control() {
		return false
	}
	controls, err := batch.DecodeControl()
	if err != nil || len(controls) != 1 {
		return false
	}
	return controls[0].ControlType() == records.ControlSnapshotFooter
}

// dumpDirectory prints the log of a stopped node, one line for each batch. It treats errors as dumpFile does.
func (c *Dump) dumpDirectory(dir string, out *bufio.Writer, stderr io.Writer) (err error) {
	stopped, err := datadir.OpenStopped(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopped.Close()) }()
	printDirectoryNotes(stderr, dir, stopped)

	var firstErr error
	var line []byte // All batches use this buffer.
	for batch, err := range stopped.Batches() {
		if err != nil {
			return errors.Join(firstErr, err)
		}

		line, err = c.appendBatch(line[:0], batch)
		if err != nil && firstErr == nil {
			firstErr = fmt.Errorf("%s: %w", dir, err)
		}
		if _, err := out.Write(append(line, '\n')); err != nil {
			return err
		}
	}
	return firstErr
}

// printDirectoryNotes says whose log a data directory has, what the dump leaves out, and how much of it is committed.
func printDirectoryNotes(stderr io.Writer, dir string, stopped *offline.Directory) {
	note := func(format string, args ...any) { fmt.Fprintf(stderr, "yakt dump: "+format+"\n", args...) }
	log := storedLogOf(stopped)
	note("%s: %v", dir, log)

	// A log that does not begin at offset 0 continues the oldest snapshot.
	snapshots := stopped.Snapshots()
	if log.Start > 0 && len(snapshots) > 0 {
		oldest := filepath.Join(dir, datadir.MetadataDir, snapshots[0].FileName())
		note("the snapshot %s has the metadata before offset %d", oldest, log.Start)
	}

	// raft's log can have batches that are no part of the metadata log; see records.Sequence.
	dropped := stopped.Dropped()
	if dropped > 0 {
		note("%d stored batches are not shown: they are out of sequence, so no node applies them and they are not part of the metadata "+
			"log", dropped)
	}
	note("%s", log.certainty())
}
