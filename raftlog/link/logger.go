package link

// hashicorp/raft logs through the interface hclog.Logger. This file passes its lines to slog, each at a lower level,
// so that a healthy node shows none of them:
//
//	raft's level    slog's level
//	Error           Warn           but Debug for a failed call to another member, or a connection that this node has closed
//	Warn, Info      Debug          package raftlog itself logs changes of leaders, and snapshots
//	Debug, Trace    below Debug

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// levelTrace is one step below slog's lowest named level.
const levelTrace = slog.LevelDebug - 4

// raftLogger is an hclog.Logger that writes to slog.
type raftLogger struct {
	to *slog.Logger
	// name is only kept for the method Name. No line shows it.
	name string
	// implied has the arguments of With, for the method ImpliedArgs. The slog.Logger already adds them to each line.
	implied []any
}

var _ hclog.Logger = (*raftLogger)(nil)

// NewRaftLogger returns a logger for raft that writes to slog.
func NewRaftLogger(to *slog.Logger) *raftLogger { return &raftLogger{to: to} }

// log writes one line of raft. Its arguments are keys and values in turn.
func (l *raftLogger) log(level slog.Level, msg string, args []any) {
	// A leader that has compacted an entry sends the follower a snapshot instead, so this is no failure.
	isCompactedEntry := msg == "failed to get log" && slices.Contains(args, any(raft.ErrLogNotFound))
	if isCompactedEntry || isFailedCall(args) || slices.ContainsFunc(args, isClosedByThisNode) {
		level = slog.LevelDebug
	}
	if !l.enabled(level) {
		return
	}

	attrs := make([]any, 0, len(args))
	for i, arg := range args {
		isKey := i%2 == 0
		if isKey {
			attrs = append(attrs, attributeKey(arg))
		} else {
			attrs = append(attrs, readable(arg))
		}
	}
	l.to.Log(context.Background(), level, "raft: "+msg, attrs...)
}

// isFailedCall reports whether the arguments of a line name another member and an error. raft repeats such a line with
// each attempt. Package contact logs the first failure, and a health check says how long the member is missing.
func isFailedCall(args []any) bool {
	namesMember := slices.Contains(args, "peer") || slices.Contains(args, "target")
	return namesMember && slices.Contains(args, "error")
}

// isClosedByThisNode reports whether an argument is the error of a connection that this node has closed, as at each shutdown.
func isClosedByThisNode(arg any) bool {
	err, isError := arg.(error)
	return isError && (errors.Is(err, net.ErrClosed) || errors.Is(err, raft.ErrTransportShutdown))
}

// attributeKey returns one of raft's keys as text. An error gets the key that it has in YAKt's own lines.
func attributeKey(arg any) string {
	key := fmt.Sprint(readable(arg))
	if key == "error" {
		return "err"
	}
	return key
}

// readable replaces raft's structs by text, and returns any other value as it is.
func readable(value any) any {
	switch v := value.(type) {
	case raft.Server:
		return describeServer(v)

	case []raft.Server:
		names := make([]string, len(v))
		for i, server := range v {
			names[i] = describeServer(server)
		}
		return strings.Join(names, ", ")

	case hclog.Format: // This is a format string, followed by its arguments.
		if len(v) == 0 {
			return value
		}
		format := fmt.Sprint(v[0])
		var args []any
		for _, arg := range v[1:] {
			args = append(args, readable(arg))
		}
		return fmt.Sprintf(format, args...)
	}
	return value
}

// describeServer names a server and its address. It leaves out whether the server votes, because raft's copy of that
// may be out of date.
func describeServer(server raft.Server) string {
	return fmt.Sprintf("%s at %s", server.ID, server.Address)
}

func (l *raftLogger) Trace(msg string, args ...any) { l.log(levelTrace, msg, args) }
func (l *raftLogger) Debug(msg string, args ...any) { l.log(levelTrace, msg, args) }
func (l *raftLogger) Info(msg string, args ...any)  { l.log(slog.LevelDebug, msg, args) }
func (l *raftLogger) Warn(msg string, args ...any)  { l.log(slog.LevelDebug, msg, args) }
func (l *raftLogger) Error(msg string, args ...any) { l.log(slog.LevelWarn, msg, args) }

func (l *raftLogger) Log(level hclog.Level, msg string, args ...any) {
	switch {
	case level >= hclog.Error:
		l.Error(msg, args...)
	case level == hclog.Info, level == hclog.Warn:
		l.Info(msg, args...)
	default:
		l.Debug(msg, args...)
	}
}

// enabled reports whether slog writes the lines of one of its levels.
func (l *raftLogger) enabled(level slog.Level) bool { return l.to.Enabled(context.Background(), level) }

func (l *raftLogger) IsTrace() bool { return l.enabled(levelTrace) }
func (l *raftLogger) IsDebug() bool { return l.enabled(levelTrace) }
func (l *raftLogger) IsInfo() bool  { return l.enabled(slog.LevelDebug) }
func (l *raftLogger) IsWarn() bool  { return l.enabled(slog.LevelDebug) }
func (l *raftLogger) IsError() bool { return l.enabled(slog.LevelWarn) }

func (l *raftLogger) ImpliedArgs() []any { return l.implied }
func (l *raftLogger) Name() string       { return l.name }

func (l *raftLogger) With(args ...any) hclog.Logger {
	// Clip makes append copy the slice, so two loggers never write to the same array.
	implied := append(slices.Clip(l.implied), args...)
	return &raftLogger{to: l.to.With(args...), name: l.name, implied: implied}
}

func (l *raftLogger) Named(name string) hclog.Logger {
	return &raftLogger{to: l.to, name: l.name + name, implied: l.implied}
}

func (l *raftLogger) ResetNamed(name string) hclog.Logger {
	return &raftLogger{to: l.to, name: name, implied: l.implied}
}

// The methods below only complete the interface. slog decides the level, and the standard writers discard their input.

func (l *raftLogger) SetLevel(hclog.Level)                                  {}
func (l *raftLogger) GetLevel() hclog.Level                                 { return hclog.Debug }
func (l *raftLogger) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return io.Discard }
func (l *raftLogger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return log.New(io.Discard, "", 0)
}
