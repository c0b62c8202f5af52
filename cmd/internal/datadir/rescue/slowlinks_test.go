package rescue

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"

	"yakt/cmd/internal/connect/peers"
	"yakt/integration/harness"
	"yakt/integration/harness/throttle"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/records"
)

func TestLargeCopyMustKeepTheMinimumRate(t *testing.T) {
	own := metadataAt(t, "a", 1, 1)
	edit := own.Image.Edit()
	for i := range 100 {
		key := strings.Repeat("k", i+1)
		edit.Replay(&records.Config{ResourceType: 4, Name: key, Value: new(strings.Repeat("x", 30_000))}, 1)
	}
	own.Image = edit.Image()

	throttle.Run(t, func(t *testing.T, rate int) bool {
		port := harness.NewPipeListener()
		serve := raftlog.ServeRPCs(map[byte]raftlog.Answerer{
			peers.KindRescue: Answerer(func() (Metadata, error) { return own, nil }),
		})
		conns := link.Listen(port, nil, peers.Hello("", 1, records.ZeroUUID.String()), serve, link.Anyone, slog.New(slog.DiscardHandler))
		defer conns.Close()

		dial := func(context.Context, string) (net.Conn, error) { return throttle.Conn(port.Dial(), rate), nil }
		_, _, err := FromNodes(t.Context(), peers.Caller{Connect: peers.Dialing(dial)}, []string{"node"}, peers.Timeout)
		return err == nil
	})
}
