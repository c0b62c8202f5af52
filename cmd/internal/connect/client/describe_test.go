package client_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/wire"
)

// startingController refuses its first request, like Apache's controller before it has read its
// log.
type startingController struct {
	wire.Handler
	started atomic.Bool
}

func (c *startingController) Begin(
	ctx context.Context, from wire.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	if c.started.Swap(true) {
		return c.Handler.Begin(ctx, from, req)
	}
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	return func() (kmsg.Response, error) { return resp, nil }, true
}

func TestDescribeWaitsForAStartingController(t *testing.T) {
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := wire.NewServer(wire.Config{Handler: &startingController{Handler: node.Handler(n.Controller())}})
	go server.Serve(l)
	defer server.Shutdown(t.Context())

	q, err := (&client.Client{Servers: []string{l.Addr().String()}}).Describe(t.Context())
	if err != nil || q.LeaderAddr != addr {
		t.Fatalf("got %+v, %v; want the leader at %s", q, err, addr)
	}
}

// lines passes on each write.
type lines chan string

func (l lines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

func TestDescribeExplainsAMissingMajority(t *testing.T) {
	tier.Gate(t)
	nodes, addr := cmdtest.RunQuorum(t, cmdtest.SettingsIn(t.TempDir()))
	gone := []string{nodes[1].Addr(), nodes[2].Addr()}
	cmdtest.StopNode(t, nodes[1])
	cmdtest.StopNode(t, nodes[2])
	harness.Eventually(t, time.Minute, "the error names the stopped controllers", func() error {
		_, err := (&client.Client{Servers: []string{addr}}).DescribeOnce(t.Context())
		for _, want := range append([]string{"no leader is known", "majority"}, gone...) {
			if !strings.Contains(fmt.Sprint(err), want) {
				return fmt.Errorf("%q is missing: %v", want, err)
			}
		}
		return nil
	})
}

func TestDescribeExplainsASilentController(t *testing.T) {
	tier.Gate(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	said := make(lines, 1)
	c := &client.Client{Servers: []string{l.Addr().String()}, Waiting: said}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	go func(stop func()) {
		if strings.Contains(<-said, "waiting") {
			stop()
		}
	}(cancel)
	if _, err := c.Describe(ctx); ctx.Err() != context.Canceled {
		t.Errorf("no line about the wait: %v", err)
	}

	ctx, cancel = context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err = c.Describe(ctx)
	cmdtest.CheckRefused(t, err, "no leader is known; check that a majority",
		c.Servers[0]+" did not name a leader in time")
}

// electedController has won an election, but needs a voter that is receiving a snapshot.
type electedController struct {
	wire.Handler
	// leader is the id that it names: its own, or -1.
	leader int32
	port   int32
}

func (c *electedController) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.DescribeClusterResponse:
		resp.ControllerID = c.leader
		resp.Brokers = []kmsg.DescribeClusterResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: c.port}}
	case *kmsg.DescribeQuorumResponse:
		partition := kmsg.DescribeQuorumResponseTopicPartition{ErrorCode: kerr.NotLeaderForPartition.Code}
		resp.Topics = []kmsg.DescribeQuorumResponseTopic{{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{partition}}}
		resp.UnknownTags.Set(client.SnapshotsTag, []byte(`{"3": {"sentBytes": 1048576, "sizeBytes": 4194304}}`))
	}
	return func() (kmsg.Response, error) { return resp, nil }, true
}

func TestDescribeShowsTheSnapshotForWhichAnElectedControllerWaits(t *testing.T) {
	n, _ := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	for _, leader := range []int32{-1, 1} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		elected := &electedController{Handler: node.Handler(n.Controller()), leader: leader, port: int32(l.Addr().(*net.TCPAddr).Port)}
		server := wire.NewServer(wire.Config{Handler: elected})
		go server.Serve(l)
		defer server.Shutdown(t.Context())

		_, err = (&client.Client{Servers: []string{l.Addr().String()}}).DescribeOnce(t.Context(), client.SnapshotsTag)
		if want := "node 3 is receiving a snapshot: 25% of 4.0 MiB"; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with the leader %d, the error is %v, expected %q", leader, err, want)
		}
	}
}

// fakeBroker answers ApiVersions and DescribeCluster as a broker does.
type fakeBroker struct{ wire.Handler }

func (fakeBroker) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Produce.Int16()}}
	case *kmsg.DescribeClusterResponse:
		resp.ErrorCode = kerr.MismatchedEndpointType.Code
	}
	return func() (kmsg.Response, error) { return resp, nil }, true
}

func TestBrokerIsNamedAsOne(t *testing.T) {
	n, controller := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := wire.NewServer(wire.Config{Handler: fakeBroker{node.Handler(n.Controller())}})
	go server.Serve(l)
	defer server.Shutdown(t.Context())

	c := &client.Client{Servers: []string{l.Addr().String()}}
	_, err = c.Describe(t.Context())
	cmdtest.CheckRefused(t, err, "is a broker; set --server to a controller")
	harness.Eventually(t, time.Minute, "the broker is refused", func() error {
		if err := c.RefuseBrokers(t.Context()); !strings.Contains(fmt.Sprint(err), "is a broker") {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})

	c.AddServers(controller)
	if err := c.RefuseBrokers(t.Context()); err != nil {
		t.Errorf("a list with a controller: %v", err)
	}
}
