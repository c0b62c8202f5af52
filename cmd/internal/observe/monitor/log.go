package monitor

// This file writes one line when a check begins to find something, and one when it no longer does.

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"yakt/httpapi/health"
)

// BeganMessage is the message of the line with which a check begins, or changes its severity.
const BeganMessage = "health check began"

// maxLoggedObjects limits the brokers, partitions or other objects that one line names.
const maxLoggedObjects = 10

// checkLog remembers what the log has said, so that it says nothing twice.
type checkLog struct {
	logger *slog.Logger
	// open has the checks that have begun and not ended, by code.
	open map[string]openCheck
	// failing says that the last attempt has given no report.
	failing bool
}

// openCheck is a check whose beginning is in the log.
type openCheck struct {
	severity string
	// level is that of its latest line.
	level slog.Level
	since time.Time
}

func newCheckLog(logger *slog.Logger) checkLog {
	return checkLog{logger: logger, open: map[string]openCheck{}}
}

// failed logs the first of a series of attempts that have given no report.
func (l *checkLog) failed(err error) {
	if !l.failing {
		l.logger.Warn("cannot run the health checks", "err", err)
	}
	l.failing = true
}

// update logs how the checks of a report differ from the open ones.
func (l *checkLog) update(checks []health.Check, stale bool) {
	l.failing = false
	ended := maps.Clone(l.open)
	for _, check := range checks {
		delete(ended, check.Code)
		open := l.open[check.Code]
		if open.severity != string(check.Severity) || open.level < levelOf(check) {
			l.begin(check)
		}
	}

	// Many checks cannot run without the leader's facts. Their absence must not read as a recovery.
	if stale {
		return
	}
	for _, code := range slices.Sorted(maps.Keys(ended)) {
		lasted := time.Since(ended[code].since).Round(time.Second)
		l.logger.Info("health check ended", "code", code, "severity", ended[code].severity, "lasted", lasted)
		delete(l.open, code)
	}
}

// begin logs a check that is new, or has another severity or a higher level than before.
func (l *checkLog) begin(check health.Check) {
	open, wasOpen := l.open[check.Code]
	if !wasOpen {
		open.since = time.Now()
	}
	open.severity = string(check.Severity)
	open.level = levelOf(check)
	l.open[check.Code] = open

	var objects []string
	for _, object := range check.Objects[:min(len(check.Objects), maxLoggedObjects)] {
		objects = append(objects, object.Kind+" "+object.Name)
	}

	l.logger.Log(context.Background(), open.level, BeganMessage, "code", check.Code, "severity", open.severity,
		"summary", check.Summary, "total", check.Total, "first", strings.Join(objects, ", "))
}

// levelOf returns the log level of a check. Even a failure is only a warning here. ERROR stands for a fault of this process,
// and has an alert of its own.
func levelOf(check health.Check) slog.Level {
	if check.Severity == "note" || isBrokerStart(check) {
		return slog.LevelInfo
	}
	return slog.LevelWarn
}

// isBrokerStart reports whether a check has found only brokers that are starting. Each broker is fenced during its start.
// The check is a warning all the same, because `yakt status --wait` has to wait for its end.
func isBrokerStart(check health.Check) bool {
	onlyWait := len(check.Steps) == 1 && check.Steps[0].Action == "wait"
	return check.Code == "BROKER_FENCED" && onlyWait
}
