package cli

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

// SurviveClosedOutput makes a write to a closed standard output or error fail. By default it kills
// the process with SIGPIPE.
func SurviveClosedOutput() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// RemoveOnExit makes sure that a command's temporary copy of the log goes, because it has password
// hashes. Until the caller calls done, SIGTERM, SIGINT and SIGHUP call remove and end the process.
// They do not wait for the command, whose steps can take minutes. done calls remove too.
func RemoveOnExit(remove func() error) (done func() error) {
	SurviveClosedOutput()
	signals := make(chan os.Signal, 1)
	for _, s := range []os.Signal{syscall.SIGTERM, os.Interrupt, syscall.SIGHUP} {
		if !signal.Ignored(s) { // as by nohup
			signal.Notify(signals, s)
		}
	}
	harmless := make(chan struct{})
	go func() {
		s, ok := <-signals
		if !ok {
			close(harmless)
			return
		}
		fmt.Fprintf(os.Stderr, "yakt: stopped by a signal (%v)\n", s)
		_ = remove() // the command still runs, and may add a file meanwhile
		if err := remove(); err != nil {
			fmt.Fprintf(os.Stderr, "yakt: cannot remove the temporary copy: %v\n", err)
		}
		os.Exit(1)
	}()
	return func() error {
		err := remove()
		signal.Stop(signals)
		close(signals)
		<-harmless
		return err
	}
}

// TemporaryDir creates a directory that only the user can read, and removes it as Temporary does.
// The name is chosen first, so that no signal comes between the directory and its removal.
func TemporaryDir(parent, prefix string) (dir string, done func() error, err error) {
	dir = filepath.Join(parent, prefix+rand.Text())
	done = RemoveOnExit(func() error {
		gone := dir + ".removed" // the command must not give a half-removed directory its final name
		_ = os.Rename(dir, gone)
		return errors.Join(os.RemoveAll(gone), os.RemoveAll(dir))
	})
	if err := os.Mkdir(dir, 0o700); err != nil {
		_ = done() // there is nothing to remove
		return "", nil, err
	}
	return dir, done, nil
}
