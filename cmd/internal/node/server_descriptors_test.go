package node

import (
	"log/slog"
	"strings"
	"testing"

	"yakt/cmd/internal/config"
)

func TestConnectionsLeaveDescriptorsForTheStore(t *testing.T) {
	t.Parallel()
	const wanted = 4096
	for _, files := range []uint64{400, 1024, 4096, 13_000, 14_000, 1 << 20, 1 << 63} {
		limits := limitsFor(files, wanted)
		used := uint64(reservedDescriptors + 3*limits.served + limits.unidentified)
		if used > files {
			t.Errorf("%d files may be open, but %+v can use %d", files, limits, used)
		}
		reduced := limits != connectionLimits{wanted, maxUnidentified}
		if reduced != (files < 13_568) {
			t.Errorf("with %d open files: %+v", files, limits)
		}
	}
	for files, want := range map[uint64]connectionLimits{
		0:    {wanted, maxUnidentified}, // unknown
		64:   {minConnections, minConnections},
		4096: {1120, 480},
	} {
		if got := limitsFor(files, wanted); got != want {
			t.Errorf("with %d open files: %+v, want %+v", files, got, want)
		}
	}
}

func TestLowFileLimitReducesConnections(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	s := config.Default()
	unidentified := limitConnections(&s, 4096, logger)
	if s.MaxConnections != 1120 || unidentified != 480 {
		t.Errorf("the limits are %d and %d, want 1120 and 480", s.MaxConnections, unidentified)
	}
	if !strings.Contains(log.String(), "files=4096 configured=4096 allowed=1120") {
		t.Errorf("the warning is %q", log.String())
	}
	log.Reset()
	limitConnections(&s, 4096, logger)
	if s.MaxConnections != 1120 || log.Len() > 0 {
		t.Errorf("the second call sets %d and logs %q", s.MaxConnections, log.String())
	}
}
