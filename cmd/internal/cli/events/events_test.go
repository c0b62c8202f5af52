package events

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/node"
	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/controller/plan"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func register(t *testing.T, n *node.Node, id int32) {
	t.Helper()
	from := access.Caller{Principal: "User:al\u009bice", ClientID: "\x1b[2J\n", Host: "192.0.2.7"}
	broker := plan.ManualBroker{BrokerID: id, Host: "h", Port: 1, Rack: new("a\rb")}
	if resp, err := n.Controller().Run(t.Context(), from, broker); err != nil || resp.Refusal != nil {
		t.Fatal(resp.Refusal, err)
	}
}

func TestFlagsSelectEventsAndTextStaysText(t *testing.T) {
	t.Parallel()
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	for id := range int32(3) {
		register(t, n, 101+id)
	}
	for _, c := range []struct {
		Command
		lines int
		want  string
	}{
		{Command{Broker: new(int32(102))}, 1, `Broker 102 registered: listeners = PLAINTEXT://h:1, rack = "a\rb".  ` +
			`(by User:al\u009bice from 192.0.2.7 with client "\x1b[2J\n")` + "\n"},
		{Command{Principal: "al\u009bice", Since: "1h"}, 3, "Broker 103"},
		{Command{Type: "broker.registered", Limit: new(1)}, 2, "Broker 103"},
		{Command{Type: "broker.registered", Limit: new(1), Since: "7d"}, 2, "continue with --after "},
		{Command{Broker: new(int32(101)), JSON: true}, 1, `"principal":"User:al\u009bice"`},
		{Command{Topic: "none"}, 1, "No event matches."},
		{Command{Since: "2999-01-01"}, 1, "No event matches."},
		{Command{Since: "yesterday"}, 0, "--since: "},
		{Command{After: "7"}, 0, "--after: "},
		{Command{Type: "deleted"}, 0, "such as topic.deleted"},
	} {
		var out strings.Builder
		c.Flags, c.notes = client.Flags{Server: addr, Timeout: time.Minute}, &out
		if err := cli.Execute(t.Context(), &c.Command, &out, &out, cli.Verbatim); err != nil {
			out.WriteString(err.Error())
		}
		if got := out.String(); strings.Count(got, "\n") != c.lines || !strings.Contains(got, c.want) {
			t.Errorf("got\n%s\nwant %d lines with %s", got, c.lines, c.want)
		}
	}
}

func TestFollowMovesToAnotherNode(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	nodes, _ := cmdtest.RunQuorum(t, cmdtest.SettingsIn(t.TempDir()))
	var first *node.Node
	var servers []string
	for _, n := range nodes {
		if first == nil && !n.Controller().Active() {
			first, servers = n, append([]string{n.Addr()}, servers...)
		} else {
			servers = append(servers, n.Addr())
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	from, to := io.Pipe()
	defer from.Close()
	c := &Command{Type: "broker.registered", Follow: true, JSON: true}
	c.Flags = client.Flags{Server: strings.Join(servers, ","), Timeout: time.Minute}
	go func() { to.CloseWithError(cli.Execute(ctx, c, to, io.Discard, cli.Verbatim)) }()
	lines := bufio.NewScanner(from)
	for id := int32(101); id < 105; id++ {
		if id == 103 {
			cmdtest.StopNode(t, first)
		}
		harness.Eventually(t, time.Minute, "a node is active", func() error {
			for _, n := range nodes {
				if n.Controller().Active() {
					register(t, n, id)
					return nil
				}
			}
			return io.ErrNoProgress
		})
		var e events.Event
		if !lines.Scan() || json.Unmarshal(lines.Bytes(), &e) != nil || *e.Broker != id {
			t.Fatalf("got %s, %v; want broker %d", lines.Text(), lines.Err(), id)
		}
	}
}
