package data

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"fmt"
	"io"

	"yakt/records"
)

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
