package link

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLogger passes raft's log lines to slog, one level lower. raft logs a silent peer as an error;
// here it is a warning. raftlog itself logs changes of leaders and snapshots.
type raftLogger struct {
	to      *slog.Logger
	name    string
	implied []any
}

var _ hclog.Logger = (*raftLogger)(nil)

// NewRaftLogger returns a logger for raft that writes to slog.
func NewRaftLogger(to *slog.Logger) *raftLogger { return &raftLogger{to: to} }

// readable replaces raft's structs by text.
func readable(value any) any {
	switch v := value.(type) {
	case raft.Server:
		return fmt.Sprintf("%s at %s", v.ID, v.Address)
	case []raft.Server:
		names := make([]string, len(v))
		for i, server := range v {
			names[i] = fmt.Sprint(readable(server))
		}
		return strings.Join(names, ", ")
	case hclog.Format:
		if len(v) == 0 {
			break
		}
		var args []any
		for _, arg := range v[1:] {
			args = append(args, readable(arg))
		}
		return fmt.Sprintf(fmt.Sprint(v[0]), args...)
	}
	return value
}

func (l *raftLogger) log(level slog.Level, msg string, args []any) {
	if msg == "failed to get log" && slices.Contains(args, any(raft.ErrLogNotFound)) {
		level = slog.LevelDebug // the follower gets a snapshot instead
	}
	if !l.to.Enabled(context.Background(), level) {
		return
	}
	attrs := make([]any, 0, len(args))
	for i, a := range args {
		a = readable(a)
		if i%2 == 0 {
			a = fmt.Sprint(a)
			if a == "error" {
				a = "err"
			}
		}
		attrs = append(attrs, a)
	}
	l.to.Log(context.Background(), level, "raft: "+msg, attrs...)
}

func (l *raftLogger) Trace(msg string, args ...any) { l.log(slog.LevelDebug-4, msg, args) }
func (l *raftLogger) Debug(msg string, args ...any) { l.log(slog.LevelDebug-4, msg, args) }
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

func (l *raftLogger) enabled(level slog.Level) bool { return l.to.Enabled(context.Background(), level) }

func (l *raftLogger) IsTrace() bool { return l.enabled(slog.LevelDebug - 4) }
func (l *raftLogger) IsDebug() bool { return l.enabled(slog.LevelDebug - 4) }
func (l *raftLogger) IsInfo() bool  { return l.enabled(slog.LevelDebug) }
func (l *raftLogger) IsWarn() bool  { return l.enabled(slog.LevelDebug) }
func (l *raftLogger) IsError() bool { return l.enabled(slog.LevelWarn) }

func (l *raftLogger) ImpliedArgs() []any { return l.implied }
func (l *raftLogger) Name() string       { return l.name }

func (l *raftLogger) With(args ...any) hclog.Logger {
	implied := append(l.implied[:len(l.implied):len(l.implied)], args...)
	return &raftLogger{to: l.to.With(args...), name: l.name, implied: implied}
}

func (l *raftLogger) Named(name string) hclog.Logger {
	return &raftLogger{to: l.to, name: l.name + name, implied: l.implied}
}

func (l *raftLogger) ResetNamed(name string) hclog.Logger {
	return &raftLogger{to: l.to, name: name, implied: l.implied}
}

func (l *raftLogger) SetLevel(hclog.Level)                                  {}
func (l *raftLogger) GetLevel() hclog.Level                                 { return hclog.Debug }
func (l *raftLogger) StandardWriter(*hclog.StandardLoggerOptions) io.Writer { return io.Discard }
func (l *raftLogger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return log.New(io.Discard, "", 0)
}
