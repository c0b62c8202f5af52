//go:build linux

package hunt

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"yakt/integration/apache"
)

// journal reads the output of a machine's processes from a pipe, as a container runtime does. It
// writes each line to a file, with the time of the hunt.
type journal struct {
	pipe    *os.File   // the end that processes write to
	reading sync.Mutex // locked during a stall
	resume  func()     // ends the latest stall
	done    chan error

	mu     sync.Mutex
	errors []entry
	faults []entry // lines after which a server is of no use
}

type entry struct {
	at   time.Duration
	text string
}

func (e entry) String() string { return fmt.Sprintf("%8.2f %s", e.at.Seconds(), e.text) }

func openJournal(path string, now func() time.Duration) (*journal, error) {
	file, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	out, in, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	j := &journal{pipe: in, resume: func() {}, done: make(chan error, 1)}
	go func() {
		lines := bufio.NewScanner(out)
		lines.Buffer(nil, 16<<20)
		for lines.Scan() {
			j.reading.Lock()
			if e := (entry{now(), lines.Text()}); e.text != "" {
				fmt.Fprintln(file, e)
				j.classify(e)
			}
			j.reading.Unlock()
		}
		j.done <- errors.Join(lines.Err(), out.Close(), file.Close())
	}()
	return j, nil
}

func (j *journal) classify(e entry) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if strings.Contains(e.text, " level=ERROR ") || strings.Contains(e.text, " ERROR ") {
		j.errors = append(j.errors, e)
	}
	if len(apache.Faults(e.text)) > 0 {
		j.faults = append(j.faults, e)
	}
}

// stall stops reading. It also fills the pipe, which stands for the next 64 KiB of the log.
func (j *journal) stall() (resume func()) {
	j.reading.Lock()
	go j.pipe.Write(bytes.Repeat([]byte("\n"), 256<<10))
	j.resume = sync.OnceFunc(j.reading.Unlock)
	return j.resume
}

// errorSince returns the first error with a text that was logged after a time, or "".
func (j *journal) errorSince(at time.Duration, text string) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range j.errors {
		if e.at > at && strings.Contains(e.text, text) {
			return e.text
		}
	}
	return ""
}

// fault returns the first line in which one of Apache's servers reports a fault, or "".
func (j *journal) fault() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.faults) == 0 {
		return ""
	}
	return j.faults[0].text
}

// close completes the file. The processes must have ended.
func (j *journal) close() error {
	j.resume()
	return errors.Join(j.pipe.Close(), <-j.done)
}

// diary is the hunt's own log: what it did and saw. Any goroutine may use it.
type diary struct {
	file *os.File
	mu   sync.Mutex
	page strings.Builder
}

func (d *diary) add(e entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintln(io.MultiWriter(d.file, &d.page), e)
}

// turn returns the lines since its last call.
func (d *diary) turn() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.page.Reset()
	return d.page.String()
}
