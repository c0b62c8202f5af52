package data

// This file has `yakt dump --hex`. It reads the values of single metadata records as hex from standard input, and answers
// each line with exactly one line. So another program can pass it values one by one, and read each answer in turn.

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"fmt"
	"io"

	"yakt/records"
)

// maxHexLine is the length of the longest record value in hex, with two more characters for the end of the line.
// A batch cannot hold a longer value.
const maxHexLine = 2*records.MaxBatchBytes + 2

// dumpValues prints one line for each line of input. For invalid input it prints the error, and goes on.
func (c *Dump) dumpValues(in *bufio.Reader, out *bufio.Writer) error {
	var line, answer []byte // All lines use these buffers.
	for {
		var tooLong bool
		var err error
		line, tooLong, err = readLine(in, line[:0])
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}

		if tooLong {
			err = fmt.Errorf("the line is too long; a record value has at most %d characters", maxHexLine)
		} else {
			answer, err = c.appendValue(answer[:0], line)
		}
		if err != nil {
			answer = appendError(answer[:0], err)
		}
		if _, err := out.Write(append(answer, '\n')); err != nil {
			return err
		}

		// The program that writes the input may wait for the answers before it writes more.
		if in.Buffered() == 0 {
			if err := out.Flush(); err != nil {
				return err
			}
		}
	}
}

// readLine appends the next line to a buffer. If the line exceeds maxHexLine, it skips the rest and returns tooLong, so
// that no input can use up the memory. At the end of the input it returns io.EOF. The last line needs no line break.
func readLine(in *bufio.Reader, line []byte) (_ []byte, tooLong bool, err error) {
	readAnything := false
	for {
		part, err := in.ReadSlice('\n')
		if len(part) > 0 {
			readAnything = true
		}
		if len(line)+len(part) > maxHexLine {
			tooLong = true
		}
		if !tooLong {
			line = append(line, part...)
		}

		if err == bufio.ErrBufferFull {
			continue // The line goes on.
		}
		isLastLine := err == io.EOF && readAnything
		if err == nil || isLastLine {
			return line, tooLong, nil
		}
		return nil, false, err
	}
}

// appendValue decodes the record value in a line. It appends the record as JSON, or with --roundtrip as hex again.
func (c *Dump) appendValue(dst, line []byte) ([]byte, error) {
	line = bytes.TrimSpace(line)
	value := make([]byte, hex.DecodedLen(len(line)))
	if _, err := hex.Decode(value, line); err != nil {
		return nil, err
	}
	record, version, err := c.readRecord(value)
	if err != nil {
		return nil, err
	}

	if c.Roundtrip {
		encoded, err := records.AppendRecord(nil, record, version)
		if err != nil {
			return nil, err
		}
		return hex.AppendEncode(dst, encoded), nil
	}

	dst = fmt.Appendf(dst, `{"type":"%s","version":%d,"data":`, record.APIKey(), version)
	dst, err = records.AppendJSON(dst, record, version)
	if err != nil {
		return nil, err
	}
	dst = appendUnknownTags(dst, record)
	return append(dst, '}'), nil
}
