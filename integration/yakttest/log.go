package yakttest

// This file finds the address and the last words of a controller in the output of its process.

import (
	"cmp"
	"encoding/json"
	"strings"
	"sync"
)

// A processLog receives the output of a controller's processes, one after another.
type processLog struct {
	mu sync.Mutex
	// address delivers the address on which the latest process listens.
	address chan string
	// last is the last complete line that is not empty.
	last string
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
	l.last = cmp.Or(strings.TrimSpace(line), l.last)

	var entry struct{ Msg, Address string }
	if json.Unmarshal([]byte(line), &entry) == nil && entry.Msg == "listening" {
		select {
		case l.address <- entry.Address:
		default: // The first address has not been read yet, and only that one matters.
		}
	}
}

func (l *processLog) lastLine() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return cmp.Or(strings.TrimSpace(l.unfinished), l.last)
}
