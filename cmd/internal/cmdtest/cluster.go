package cmdtest

// This file has the cluster against which the tests of commands run.

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/node"
	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/harness"
)

// clusterTimeout guards against hangs.
const clusterTimeout = 2 * time.Minute

// Cluster is one or more nodes with dummy brokers. Those have no process, so an ISR changes only when a test changes it.
type Cluster struct {
	T *testing.T
	// Nodes are the running nodes. The methods use the first, so a test removes a node from here before it stops it.
	Nodes []*node.Node
	// Flags point a command to the first node.
	Flags client.Flags
}

// NewCluster registers some brokers, with the ids from 101 on, at running nodes. Without nodes, it starts one.
func NewCluster(t *testing.T, brokers int, nodes ...*node.Node) *Cluster {
	t.Helper()
	if len(nodes) == 0 {
		n, _ := RunNode(t, SettingsIn(t.TempDir()))
		nodes = append(nodes, n)
	}

	c := &Cluster{T: t, Nodes: nodes, Flags: client.Flags{Server: nodes[0].Addr(), Timeout: clusterTimeout}}
	for i := range int32(brokers) {
		harness.Eventually(t, clusterTimeout, "a broker is registered", func() error { return c.register(101 + i) })
	}
	return c
}

// register offers a broker to each node, because only the active controller accepts it. That needs no credentials.
func (c *Cluster) register(id int32) error {
	var refusals []string
	for _, n := range c.Nodes {
		if _, isKnown := n.Controller().Image().Broker(id); !isKnown {
			broker := plan.ManualBroker{BrokerID: id, Host: "h", Port: uint16(id)}
			answer, err := n.Controller().Run(c.T.Context(), access.Caller{Internal: true}, broker)
			refusals = append(refusals, fmt.Sprint(answer.Refusal, err))
		}
	}
	if _, isKnown := c.Image().Broker(id); !isKnown {
		return fmt.Errorf("the nodes have answered %q", refusals)
	}
	return nil
}

// Controller returns the controller of the first node.
func (c *Cluster) Controller() *controller.Controller { return c.Nodes[0].Controller() }

// Image returns the metadata of the first node.
func (c *Cluster) Image() *image.Image { return c.Controller().Image() }

// Send sends an HTTP request that must succeed, and returns the body of the response. It repeats the request while the
// nodes elect a leader, and then accepts a conflict with an earlier attempt.
func (c *Cluster) Send(method, path, format string, args ...any) (body string) {
	c.T.Helper()
	attempts := 0
	harness.Eventually(c.T, clusterTimeout, path, func() error {
		attempts++
		resp, err := (&harness.Yakt{Addr: c.Nodes[0].Addr()}).Do(method, path, strings.NewReader(fmt.Sprintf(format, args...)))
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		body = string(text)

		wasApplied := resp.StatusCode == http.StatusConflict && attempts > 1
		switch {
		case resp.StatusCode < http.StatusMultipleChoices || wasApplied:
			return err
		case resp.StatusCode < http.StatusInternalServerError:
			c.T.Fatalf("%s %s: %s: %s", method, path, resp.Status, body)
		}
		return fmt.Errorf("%s: %s", resp.Status, body)
	})
	return body
}
