package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/access"
	"yakt/integration/harness"
)

// Behind a port that Docker publishes, the client seems to be on another machine, although the loopback address works for it.
func TestClientBehindAPublishedPortSeesOnlyTheDummies(t *testing.T) {
	s := cmdtest.SettingsIn(t.TempDir())
	s.DummyBrokers = 3
	n, _ := cmdtest.RunNode(t, s)

	harness.Eventually(t, time.Minute, "the dummies are the only brokers", func() error {
		req := &kmsg.MetadataRequest{Version: 12}
		resp, err := n.Controller().Handle(t.Context(), access.Caller{Host: "192.0.2.2"}, req)
		if err != nil {
			return err
		}
		decoded := kmsg.MetadataResponse{Version: req.Version}
		if err := decoded.ReadFrom(resp.AppendTo(nil)); err != nil {
			return err
		}

		var ids []int32
		for _, b := range decoded.Brokers {
			ids = append(ids, b.NodeID)
		}
		if !slices.Equal(ids, []int32{101, 102, 103}) {
			return fmt.Errorf("got %v", ids)
		}
		return nil
	})
}
