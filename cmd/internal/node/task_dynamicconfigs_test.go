package node_test

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/access"
	"yakt/integration/harness"
	"yakt/wire"
)

func TestNodeAppliesDynamicLimitsOfConnections(t *testing.T) {
	t.Parallel()
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	const timeout = time.Minute
	set := func(resource, key string, value *string) {
		t.Helper()
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: resource,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: value}},
		}}
		harness.Eventually(t, timeout, "the config is stored", func() error {
			resp, err := n.Controller().Handle(t.Context(), access.Caller{}, req)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
		})
	}
	// served opens five connections, and returns how many of them work together.
	served := func() (working int) {
		var conns []net.Conn
		for range 5 {
			conn, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := wire.Ask(t.Context(), conn, "test", kmsg.NewPtrApiVersionsRequest()); err == nil {
				conns = append(conns, conn)
			}
		}
		for _, conn := range conns {
			if _, err := wire.Ask(t.Context(), conn, "test", kmsg.NewPtrApiVersionsRequest()); err == nil {
				working++
			}
		}
		return working
	}
	for _, step := range []struct {
		resource, key string
		value         *string
		want          int
	}{
		{"", "max.connections.per.ip", new("2"), 2},
		{"1", "max.connections.per.ip.overrides", new("127.0.0.1:4"), 4},
		{"1", "max.connections", new("3"), 3},
		{"1", "max.connections", nil, 4},
	} {
		set(step.resource, step.key, step.value)
		harness.Eventually(t, timeout, step.key+" applies", func() error {
			if got := served(); got != step.want {
				return fmt.Errorf("%d connections work, want %d", got, step.want)
			}
			return nil
		})
	}
}
