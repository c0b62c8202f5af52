package signpost

import (
	"log/slog"
	"strings"
	"testing"

	"yakt/cmd/internal/connect/client"
)

func TestFollowersAreListedByNumber(t *testing.T) {
	var output strings.Builder
	r := &redirector{
		logger:  slog.New(slog.NewTextHandler(&output, nil)),
		brokers: map[int32]bool{9: false, 10: false, 100: false},
	}

	r.reportFollowers(&client.Quorum{Members: []client.Member{{ID: 100}, {ID: 9}, {ID: 10}}})
	if !strings.Contains(output.String(), "brokers=9,10,100") {
		t.Errorf("the log has %q", output.String())
	}
}
