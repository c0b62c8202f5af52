package yakttest

// This file reads the log of a controller's process.

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"
)

const (
	// keptLines is how much of a log a failed test prints.
	keptLines = 30
	// dummyRefusal begins the message with which a controller explains that a request needs a real broker.
	dummyRefusal = "a dummy broker has refused"
)

// A processLog receives the output of a controller's processes, one after another. It keeps the last lines, and finds the
// address in them.
type processLog struct {
	mu sync.Mutex
	// address delivers the address on which the latest process listens.
	address chan string
	lines   []string
	// refusals has the explanations of dummies. They are kept apart, because later lines would push them out.
	refusals []string
	// unfinished is the text after the last line break.
	unfinished string
}

// nextAddress prepares for a new process, and returns the channel that delivers its address.
func (l *processLog) nextAddress() <-chan string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unfinished = "" // The last process was killed in the middle of that line.
	l.address = make(chan string, 1)
	return l.address
}

// Write implements io.Writer.
func (l *processLog) Write(output []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.unfinished += string(output)
	for {
		line, rest, isComplete := strings.Cut(l.unfinished, "\n")
		if !isComplete {
			return len(output), nil
		}
		l.unfinished = rest
		l.add(line)
	}
}

func (l *processLog) add(line string) {
	l.lines = append(l.lines, line)
	if len(l.lines) > keptLines {
		l.lines = l.lines[1:]
	}

	var entry struct{ Msg, Address, Request, Advice string }
	if json.Unmarshal([]byte(line), &entry) != nil {
		return
	}
	if strings.HasPrefix(entry.Msg, dummyRefusal) {
		l.refusals = append(l.refusals, entry.Request+": "+entry.Msg+"; "+entry.Advice)
	}
	if entry.Msg == "listening" {
		select {
		case l.address <- entry.Address:
		default: // The first address has not been read yet, and only that one matters.
		}
	}
}

func (l *processLog) dummyRefusals() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.refusals)
}

func (l *processLog) tail() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.TrimSpace(strings.Join(l.lines, "\n") + "\n" + l.unfinished)
}

func (l *processLog) lastLine() string {
	tail := l.tail()
	return tail[strings.LastIndex(tail, "\n")+1:]
}
