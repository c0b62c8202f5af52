package link

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestRaftLinesAreReadable(t *testing.T) {
	var out strings.Builder
	l := NewRaftLogger(slog.New(slog.NewTextHandler(&out, nil)))
	l.Error("failed to get log", "index", 1, "error", raft.ErrLogNotFound)
	if out.Len() > 0 {
		t.Errorf("a follower that needs a snapshot is reported: %s", &out)
	}
	l.Error("failed to get log", "index", 1, "error", io.ErrUnexpectedEOF)
	peer := raft.Server{ID: "2:d", Address: "h:1"}
	joining := raft.Server{ID: "3:e", Address: "h:2", Suffrage: raft.Nonvoter}
	l.Error("failed", "peer", peer, "servers", hclog.Fmt("%+v", []raft.Server{peer, joining}))
	for _, want := range []string{"unexpected EOF", `peer="2:d at h:1" servers="2:d at h:1, 3:e at h:2"`} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%s is missing: %s", want, &out)
		}
	}
}

func TestRetriedCallsAreNoWarnings(t *testing.T) {
	var out strings.Builder
	l := NewRaftLogger(slog.New(slog.NewTextHandler(&out, nil)))
	l.Error("failed to heartbeat to", "peer", raft.ServerAddress("h:1"), "error", io.EOF)
	l.Error("failed to make requestVote RPC", "target", raft.Server{ID: "2:d"}, "error", io.EOF)
	if out.Len() > 0 {
		t.Errorf("each call to a dead member is reported: %s", &out)
	}
}

func TestClosingAConnectionIsNoWarning(t *testing.T) {
	for cause, isWarning := range map[error]bool{net.ErrClosed: false, raft.ErrTransportShutdown: false, io.ErrUnexpectedEOF: true} {
		var out strings.Builder
		l := NewRaftLogger(slog.New(slog.NewTextHandler(&out, nil)))
		l.Error("failed to decode incoming command", "error", &net.OpError{Op: "read", Err: cause})
		if isLogged := out.Len() > 0; isLogged != isWarning {
			t.Errorf("for the cause %v, the log has %q", cause, &out)
		}
	}
}
