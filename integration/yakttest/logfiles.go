package yakttest

// This file prints what the nodes have logged during a failed test, and keeps their full logs for Options.LogDir.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	// printedLines is how much of each log a failed test prints.
	printedLines = 10
	// dummyRefusal begins the message with which a controller explains that a request needs a real broker.
	dummyRefusal = "a dummy broker has refused"
)

var (
	// stackFrame matches the lines of Java's stack traces, which would push out their causes.
	stackFrame = regexp.MustCompile(`^\t(at|\.\.\.) `)
	// unsafeInName matches what a folder's name does not take from a test's name.
	unsafeInName = regexp.MustCompile(`[^\pL\pN_-]+`)
)

// A logFile is the log of one node, through all its restarts.
type logFile struct {
	// node is a name such as "broker 101".
	node, path string
}

// A logPosition divides the earlier lines of all logs from the later ones. The zero value is their beginning.
type logPosition struct {
	// offsets has the size of each file, by its path.
	offsets map[string]int64
	// progress counts the lines that the program which runs the real brokers has reported.
	progress int
}

// logFiles returns the logs in the order of the nodes' ids.
func (n *nodes) logFiles() (files []logFile) {
	for _, controller := range n.controllers {
		files = append(files, logFile{fmt.Sprint("controller ", controller.id), controller.logPath})
	}
	if n.real != nil {
		paths := n.real.status.LogFiles
		for _, id := range slices.Sorted(maps.Keys(paths)) {
			files = append(files, logFile{fmt.Sprint("broker ", id), paths[id]})
		}
	}
	return files
}

// logEnd returns the position at which the next lines will begin.
func (n *nodes) logEnd() logPosition {
	n.mu.Lock()
	defer n.mu.Unlock()
	end := logPosition{offsets: map[string]int64{}}
	if n.real != nil {
		end.progress = len(n.real.fetchStatus().Progress)
	}
	for _, file := range n.logFiles() {
		if info, err := os.Stat(file.path); err == nil { // A log that does not exist yet begins at 0.
			end.offsets[file.path] = info.Size()
		}
	}
	return end
}

// linesFrom returns the lines from an offset on, without the frames of stack traces.
func (f logFile) linesFrom(offset int64) ([]string, error) {
	file, err := os.Open(f.path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if _, err := file.Seek(offset, io.SeekStart); err != nil {
		return nil, err
	}
	text, err := io.ReadAll(file)
	lines := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' })
	return slices.DeleteFunc(lines, stackFrame.MatchString), err
}

// printLogs prints the last lines that each node has logged since a position. The refusals of dummies come last, because a
// client shows only "Policy violation" for them.
func (n *nodes) printLogs(since logPosition, logf logFunc) {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.real != nil {
		if progress := n.real.fetchStatus().Progress[since.progress:]; len(progress) > 0 {
			logf("yakttest: yakt has reported:\n%s", strings.Join(progress, "\n"))
		}
	}
	var refusals []string
	for _, file := range n.logFiles() {
		lines, err := file.linesFrom(since.offsets[file.path])
		if err != nil {
			logf("yakttest: cannot read the log of %s: %v", file.node, err)
		}
		if len(lines) > 0 {
			logf("yakttest: the log of %s ends with:\n%s", file.node, strings.Join(lines[max(0, len(lines)-printedLines):], "\n"))
		}
		refusals = append(refusals, refusalsIn(lines)...)
	}

	if n.keptLogs == "" {
		logf("yakttest: to keep the full logs, set YAKTTEST_LOG_DIR or Options.LogDir")
	} else {
		logf("yakttest: the full logs are in %s", n.keptLogs)
	}
	for _, refusal := range refusals {
		logf("yakttest: %s", refusal)
	}
}

// refusalsIn returns the explanations of dummies in the lines of a log.
func refusalsIn(lines []string) (refusals []string) {
	for _, line := range lines {
		var entry struct{ Msg, Request, Advice string }
		if json.Unmarshal([]byte(line), &entry) == nil && strings.HasPrefix(entry.Msg, dummyRefusal) {
			refusals = append(refusals, entry.Request+": "+entry.Msg+"; "+entry.Advice)
		}
	}
	return refusals
}

// prepareLogDir creates the folder for a cluster's full logs, if the options ask for those. Its name begins with that of the
// cluster's owner, and is new, so that parallel and repeated tests overwrite nothing.
func (n *nodes) prepareLogDir(options Options, owner string) error {
	parent := cmp.Or(options.LogDir, os.Getenv("YAKTTEST_LOG_DIR"))
	if parent == "" {
		return nil
	}
	parent, err := filepath.Abs(parent) // A test may change its directory.
	if err == nil {
		err = os.MkdirAll(parent, 0o755)
	}
	if err == nil {
		n.keptLogs, err = os.MkdirTemp(parent, fmt.Sprintf("%.50s-", unsafeInName.ReplaceAllString(owner, "_")))
	}
	if err != nil {
		return fmt.Errorf("cannot use Options.LogDir or YAKTTEST_LOG_DIR: %w", err)
	}
	return nil
}

// keepLogs copies the logs to that folder, if there is one. It replaces the copies of an earlier call.
func (n *nodes) keepLogs(logf logFunc) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.keptLogs == "" {
		return
	}
	for _, file := range n.logFiles() {
		copyPath := filepath.Join(n.keptLogs, strings.ReplaceAll(file.node, " ", "-")+".log")
		// A log is missing if its node has never started, or if the cluster has been deleted already.
		if err := copyFile(file.path, copyPath); err != nil && !errors.Is(err, os.ErrNotExist) {
			logf("yakttest: cannot keep the log of %s: %v", file.node, err)
		}
	}
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}
