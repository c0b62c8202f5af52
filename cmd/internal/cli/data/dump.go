package data

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/datadir"
	"yakt/controller/query"
	"yakt/records"
)

// Dump prints metadata as JSON. It reads log segments, snapshots, the data directory of a
// stopped node, or single record values. Only the last show their secrets, because the user has
// typed them in.
type Dump struct {
	Hex       bool     `help:"Read record values as hex from standard input, one per line."`
	Roundtrip bool     `help:"With --hex: decode each value, encode it again and print it as hex."`
	Secrets   bool     `help:"Show password hashes and sensitive configs of files."`
	Strict    bool     `help:"Reject values that Kafka accepts but never writes."`
	Files     []string `arg:"" optional:"" name:"file" help:"Log segments, snapshots or a stopped data directory."`
}

// Run implements cli.Command. It has no result, because a log can be larger than the memory.
func (c *Dump) Run(_ context.Context, screen io.Writer) (cli.Result, error) {
	return nil, c.run(os.Stdin, screen, os.Stderr)
}

// run prints JSON to stdout and facts about a data directory to stderr.
func (c *Dump) run(stdin io.Reader, stdout, stderr io.Writer) error {
	switch {
	case c.Hex && len(c.Files) > 0:
		return errors.New("--hex reads standard input; remove the files")
	case c.Roundtrip && !c.Hex:
		return errors.New("--roundtrip needs --hex")
	case c.Hex && c.Secrets:
		return errors.New("--hex shows all values; remove --secrets")
	case !c.Hex && len(c.Files) == 0:
		return errors.New("no input; name a file or a data directory, or use --hex")
	}
	out := bufio.NewWriterSize(stdout, 64<<10)
	if c.Hex {
		return errors.Join(c.dumpValues(bufio.NewReaderSize(stdin, 64<<10), out), out.Flush())
	}
	var errs []error
	for _, name := range c.Files {
		if info, err := os.Stat(name); err == nil && info.IsDir() {
			errs = append(errs, c.dumpDirectory(name, out, stderr))
			continue
		}
		errs = append(errs, c.dumpFile(name, out))
	}
	return errors.Join(append(errs, out.Flush())...)
}

func (c *Dump) readRecord(value []byte) (records.Record, int16, error) {
	if c.Strict {
		return records.ReadRecordStrict(value)
	}
	return records.ReadRecord(value)
}

// appendUnknownTags appends the tagged fields that the schema does not know, if there are any.
func appendUnknownTags(dst []byte, r records.Record) []byte {
	tags := records.UnknownTags(r)
	if len(tags) == 0 {
		return dst
	}
	dst = append(dst, `,"unknownTaggedFields":[`...)
	for i, t := range tags {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = fmt.Appendf(dst, `{"tag":%d,"hex":"%x"}`, t.Tag, t.Data)
	}
	return append(dst, ']')
}

func appendError(dst []byte, err error) []byte {
	text, _ := json.Marshal(strings.TrimPrefix(err.Error(), "records: ")) // a string cannot fail
	return fmt.Appendf(dst, `{"error":%s}`, text)
}

// dumpFile prints one line for each batch of a file. It stops at a corrupt or incomplete batch. For
// an unreadable record it prints the error and continues.
func (c *Dump) dumpFile(name string, out *bufio.Writer) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if isBackup(f) {
		return fmt.Errorf("%s is a backup, which is a tar archive; unpack it with \"tar -xf\" in an empty "+
			"directory, and run \"yakt dump __cluster_metadata-0/*\" there", name)
	}
	batches := records.NewBatchReader(bufio.NewReaderSize(f, 64<<10))
	var firstErr error
	var last records.Batch
	var line []byte
	for {
		pos := batches.Position()
		b, err := batches.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return errors.Join(firstErr, fmt.Errorf("%s: %w", name, err))
		}
		line, err = c.appendBatch(line[:0], b)
		if err != nil && firstErr == nil {
			firstErr = fmt.Errorf("%s: byte %d: %w", name, pos, err)
		}
		if _, err := out.Write(append(line, '\n')); err != nil {
			return err
		}
		last = b
	}
	if firstErr == nil && strings.HasSuffix(name, ".checkpoint") && !endsCheckpoint(last) {
		return fmt.Errorf("%s: byte %d: the snapshot is incomplete, its footer is missing", name, batches.Position())
	}
	return firstErr
}

// isBackup reports whether a file begins as those of Backup do. It does not move the position.
func isBackup(f io.ReaderAt) bool {
	first, err := tar.NewReader(io.NewSectionReader(f, 0, 4<<10)).Next()
	return err == nil && first.Name == "backup.json"
}

func endsCheckpoint(last records.Batch) bool {
	if last == nil || !last.Control() {
		return false
	}
	controls, err := last.DecodeControl()
	return err == nil && len(controls) == 1 && controls[0].ControlType() == records.ControlSnapshotFooter
}

// appendBatch appends a batch as JSON. It returns the error of the first unreadable record, which
// is also part of the JSON.
func (c *Dump) appendBatch(dst []byte, b records.Batch) ([]byte, error) {
	dst = fmt.Appendf(dst, `{"baseOffset":%d,"batchLength":%d,"partitionLeaderEpoch":%d,"magic":%d,"crc":%d,`,
		b.BaseOffset(), b.LengthField(), b.LeaderEpoch(), b.Magic(), b.CRC())
	dst = fmt.Appendf(dst, `"attributes":%d,"lastOffsetDelta":%d,"baseTimestamp":%d,"maxTimestamp":%d,`,
		b.Attributes(), b.LastOffsetDelta(), b.Timestamp(), b.MaxTimestamp())
	dst = fmt.Appendf(dst, `"producerId":%d,"producerEpoch":%d,"baseSequence":%d,"recordCount":%d,"control":%t,"records":[`,
		b.ProducerID(), b.ProducerEpoch(), b.BaseSequence(), b.Count(), b.Control())

	var firstErr error
	if c.Strict {
		firstErr = b.Check()
	}
	comma := false
	for raw, err := range b.Records() {
		if comma {
			dst = append(dst, ',')
		}
		comma = true
		start := len(dst)
		if err == nil {
			if b.Control() {
				dst, err = c.appendControl(dst, raw)
			} else {
				dst, err = c.appendRecord(dst, raw)
			}
		}
		if err != nil {
			dst = appendError(dst[:start], err)
			if firstErr == nil {
				firstErr = fmt.Errorf("offset %d: %w", raw.Offset, err)
			}
		}
	}
	return append(dst, "]}"...), firstErr
}

func (c *Dump) appendRecord(dst []byte, raw records.RawRecord) ([]byte, error) {
	r, version, err := c.readRecord(raw.Value)
	if err != nil {
		return dst, err
	}
	if !c.Secrets {
		r = query.WithoutSecrets(r)
	}
	dst = fmt.Appendf(dst, `{"offset":%d,"type":"%s","apiKey":%[2]d,"version":%d,"json":`, raw.Offset, r.APIKey(), version)
	if dst, err = records.AppendJSON(dst, r, version); err != nil {
		return dst, err
	}
	dst = appendUnknownTags(dst, r)
	return append(dst, '}'), nil
}

func (c *Dump) appendControl(dst []byte, raw records.RawRecord) ([]byte, error) {
	r, err := records.ReadControl(raw.Key, raw.Value)
	if err != nil {
		return dst, err
	}
	dst = fmt.Appendf(dst, `{"offset":%d,"controlType":%d,"type":"%[2]s","json":`, raw.Offset, r.ControlType())
	if dst, err = records.AppendControlJSON(dst, r); err != nil {
		return dst, err
	}
	return append(dst, '}'), nil
}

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

// maxHexLine is the length of the longest record value in hex. A batch cannot hold a longer one.
const maxHexLine = 2*records.MaxBatchBytes + 2

// dumpValues prints one line for each line of input. For invalid input it prints the error.
func (c *Dump) dumpValues(in *bufio.Reader, out *bufio.Writer) error {
	var line, answer []byte
	for {
		var err error
		var long bool
		line, long, err = readLine(in, line[:0])
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if long {
			err = fmt.Errorf("the line is too long; a record value has at most %d characters", maxHexLine)
		} else {
			answer, err = c.dumpValue(answer[:0], line)
		}
		if err != nil {
			answer = appendError(answer[:0], err)
		}
		if _, err := out.Write(append(answer, '\n')); err != nil {
			return err
		}
		if in.Buffered() == 0 { // the writer may wait for the output
			if err := out.Flush(); err != nil {
				return err
			}
		}
	}
}

// readLine appends the next line to a buffer. If the line is too long, it skips the rest and
// returns long. At the end of the input it returns io.EOF. The last line needs no line break.
func readLine(in *bufio.Reader, line []byte) (_ []byte, long bool, err error) {
	for n := 0; ; n++ {
		part, err := in.ReadSlice('\n')
		if long = long || len(line)+len(part) > maxHexLine; !long {
			line = append(line, part...)
		}
		switch {
		case err == nil:
			return line, long, nil
		case err == io.EOF && (n > 0 || len(part) > 0):
			return line, long, nil
		case err != bufio.ErrBufferFull:
			return nil, false, err
		}
	}
}

func (c *Dump) dumpValue(dst, line []byte) ([]byte, error) {
	line = bytes.TrimSpace(line)
	value := make([]byte, hex.DecodedLen(len(line)))
	if _, err := hex.Decode(value, line); err != nil {
		return nil, err
	}
	r, version, err := c.readRecord(value)
	if err != nil {
		return nil, err
	}
	if c.Roundtrip {
		again, err := records.AppendRecord(nil, r, version)
		if err != nil {
			return nil, err
		}
		return hex.AppendEncode(dst, again), nil
	}
	dst = fmt.Appendf(dst, `{"type":"%s","version":%d,"data":`, r.APIKey(), version)
	if dst, err = records.AppendJSON(dst, r, version); err != nil {
		return nil, err
	}
	dst = appendUnknownTags(dst, r)
	return append(dst, '}'), nil
}
