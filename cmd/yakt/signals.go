package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"
)

// repeatedSignal is the period in which further signals count as the first one. Some supervisors
// signal the process and then its process group.
const repeatedSignal = 500 * time.Millisecond

// untilSignal returns a context that ends at the first SIGTERM or SIGINT. A later signal ends the
// process at once. That loses no data, because each acknowledged change is on disk.
//
// A server outlives its terminal and the reader of its output, so SIGHUP and SIGPIPE end nothing.
func untilSignal(logger *slog.Logger) (context.Context, context.CancelFunc) {
	surviveClosedOutput()
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			logger.Warn("SIGHUP ignored", "advice", "stop this process with SIGTERM")
		}
	}()
	ctx, cancel := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, syscall.SIGTERM, os.Interrupt)
	go func() {
		s := <-signals
		logger.Info("stopping", "signal", s.String())
		cancel()
		for first := time.Now(); time.Since(first) < repeatedSignal; {
			s = <-signals
		}
		logger.Warn("second signal; exiting at once", "signal", s.String())
		os.Exit(1)
	}()
	return ctx, cancel
}

// surviveClosedOutput makes a write to a closed standard output or error fail. By default it kills
// the process with SIGPIPE.
func surviveClosedOutput() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// temporary makes sure that a command's temporary copy of the log goes, because it has password
// hashes. Until the caller calls done, SIGTERM, SIGINT and SIGHUP call remove and end the process.
// They do not wait for the command, whose steps can take minutes. done calls remove too.
func temporary(remove func() error) (done func() error) {
	surviveClosedOutput()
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

// temporaryDir creates a directory that only the user can read, and removes it as temporary does.
// The name is chosen first, so that no signal comes between the directory and its removal.
func temporaryDir(parent, prefix string) (dir string, done func() error, err error) {
	dir = filepath.Join(parent, prefix+rand.Text())
	done = temporary(func() error {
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
