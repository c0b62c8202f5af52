package node_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog"
)

// answers returns an error unless a request gets a status, and a body with a text.
func answers(method, url string, status int, text string) error {
	req, err := http.NewRequest(method, url, nil)
	if err != nil {
		return err
	}
	resp, err := (&http.Client{Timeout: time.Minute}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != status || !strings.Contains(string(body), text)) {
		err = fmt.Errorf("%s %s: %d %s, want %d with %q", method, url, resp.StatusCode, body, status, text)
	}
	return err
}

// beginNode starts a node that may wait for its quorum, and stops it at the end of the test.
func beginNode(t *testing.T, s config.Settings) {
	l, err := net.Listen("tcp", s.Addr)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	started := make(chan *node.Node)
	go func() {
		n, err := node.Start(ctx, s, node.Options{Port: l})
		if err != nil && ctx.Err() == nil {
			t.Error(err)
		}
		started <- n
	}()
	t.Cleanup(func() {
		cancel()
		if n := <-started; n != nil {
			cmdtest.StopNode(t, n)
		}
	})
}

func TestNodeThatWaitsForItsQuorumAnswersHTTP(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	voters := []raftlog.Peer{{NodeID: 1, Addr: harness.FreeAddr(t)}, {NodeID: 2, Addr: harness.FreeAddr(t)},
		{NodeID: 3, Addr: harness.FreeAddr(t)}}
	voter := func(p raftlog.Peer) config.Settings {
		s := cmdtest.SettingsIn(t.TempDir())
		s.NodeID, s.Addr, s.Voters = p.NodeID, p.Addr, voters
		return s
	}
	first := voter(voters[0])
	first.Health = harness.FreeAddr(t)
	beginNode(t, first)
	beginNode(t, voter(voters[1]))

	port, reason := "http://"+first.Addr, "waits for the voters 3/"+voters[2].Addr+";"
	for _, base := range []string{port, "http://" + first.Health} {
		harness.Eventually(t, time.Minute, "the node lives", func() error {
			return answers("GET", base+"/livez", 200, "ok")
		})
		harness.Eventually(t, time.Minute, "/readyz names only the missing voter", func() error {
			return answers("GET", base+"/readyz", 503, reason)
		})
		if err := answers("GET", base+"/metrics", 200, "\nyakt_ready 0\n"); err != nil {
			t.Error(err)
		}
	}
	for path, method := range map[string]string{"/get_metadata": "GET", "/create_topic": "POST"} {
		if err := answers(method, port+path, 503, "waits for the voters"); err != nil {
			t.Error(err)
		}
	}

	beginNode(t, voter(voters[2]))
	harness.Eventually(t, time.Minute, "the node is ready", func() error {
		return answers("GET", port+"/metrics", 200, "\nyakt_ready 1\n")
	})
	id := scrapeNode(t, first.Addr).series["kafka_server_controllerserver_clusterid_info"][0].labels["clusterid"]
	if err := answers("GET", port+"/get_metadata", 200, `"`+id+`"`); err != nil {
		t.Error(err)
	}
}

func TestJoiningNodeNamesItsPeers(t *testing.T) {
	t.Parallel()
	s := cmdtest.SettingsIn(t.TempDir())
	s.NodeID, s.Addr, s.Peers = 2, harness.FreeAddr(t), []raftlog.Peer{{NodeID: 1, Addr: harness.FreeAddr(t)}}
	beginNode(t, s)
	harness.Eventually(t, time.Minute, "/readyz names the peer", func() error {
		return answers("GET", "http://"+s.Addr+"/readyz", 503, "waits to join the quorum of 1/"+s.Peers[0].Addr)
	})
}
