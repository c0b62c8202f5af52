package main

// This file answers SIGQUIT as a JVM does: it prints all stacks, and the process goes on. Go's own handler would end
// the process. Runbooks for Kafka send that signal, and so do jstack and jcmd, often to all controllers at once.

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/version"
)

// wholeStacks is the level of detail at which pprof prints each goroutine with its state, as a panic does.
const wholeStacks = 2

// threadDumpLog gets the dumps instead of standard output, once it is known that a collector expects nothing but JSON.
var threadDumpLog atomic.Pointer[slog.Logger]

// dumpThreadsOnSignal handles SIGQUIT for the rest of the process. Call it before the settings are loaded, which can
// wait for DNS, a Secret or other controllers. It leaves SIGHUP alone, because the real Java may still replace this
// process, and must then inherit the effect of nohup.
func dumpThreadsOnSignal() {
	cli.SurviveClosedOutput()

	signals := make(chan os.Signal, 1) // Further signals during a dump count as one.
	signal.Notify(signals, syscall.SIGQUIT)
	go func() {
		for range signals {
			dumpThreads()
		}
	}()
}

// dumpThreads prints the stacks of all goroutines.
func dumpThreads() {
	now := time.Now()
	var stacks strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&stacks, wholeStacks) // A Builder never fails.

	// The record goes straight to the handler, because the operator has asked for it whatever the level of the log is.
	if logger := threadDumpLog.Load(); logger != nil {
		record := slog.NewRecord(now, slog.LevelInfo, "thread dump", 0)
		record.AddAttrs(slog.String("stacks", stacks.String()))
		_ = logger.Handler().Handle(context.Background(), record) // The queue behind it never fails.
		return
	}

	// A dump can have megabytes, and would crowd log lines out of their queue. A stalled reader only blocks this goroutine.
	fmt.Printf("%s\nFull thread dump of %s:\n\n%s\n", now.Format(time.DateTime), version.Current(), &stacks)
}
