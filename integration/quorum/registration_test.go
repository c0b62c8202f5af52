package quorum

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// controllers returns the controllers that node i reports (KIP-919), as "1@host:port …", and their
// leader.
func controllers(t *testing.T, q *harness.Quorum, i int) (nodes string, leader int32, err error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.SetVersion(2)
	req.EndpointType = 2
	resp, err := q.Ask(t.Context(), i, req)
	if err != nil {
		return "", -1, err
	}
	r := resp.(*kmsg.DescribeClusterResponse)
	for _, b := range r.Brokers {
		nodes += fmt.Sprintf("%d@%s:%d ", b.NodeID, b.Host, b.Port)
	}
	return nodes, r.ControllerID, kerr.ErrorForCode(r.ErrorCode)
}

// waitRegistered waits until each node reports all controllers with their addresses, and a leader.
func waitRegistered(t *testing.T, q *harness.Quorum) {
	t.Helper()
	var want string
	for i, y := range q.Nodes {
		want += fmt.Sprintf("%d@%s ", i+1, y.Addr)
	}
	harness.Eventually(t, stepTimeout, "three registered controllers", func() error {
		for i := range q.Nodes {
			nodes, leader, err := controllers(t, q, i)
			if err != nil || nodes != want || leader < 1 {
				return fmt.Errorf("node %d reports %s and leader %d, want %s: %v", i+1, nodes, leader, want, err)
			}
		}
		return nil
	})
}

// registrations returns the incarnation ids that each controller has registered, from the log of
// node i.
func registrations(t *testing.T, q *harness.Quorum, i int) map[int32][]string {
	t.Helper()
	body, err := q.Nodes[i].Get("/broker_mgmt/1") // all changes since 1970
	if err != nil {
		t.Fatal(err)
	}
	var answer struct {
		Changes []struct {
			Type string
			Data struct {
				ControllerID  int32
				IncarnationID string
			}
		}
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		t.Fatal(err)
	}
	all := map[int32][]string{}
	for _, c := range answer.Changes {
		if c.Type == "RegisterControllerRecord" {
			all[c.Data.ControllerID] = append(all[c.Data.ControllerID], c.Data.IncarnationID)
		}
	}
	return all
}

// TestEachControllerRegistersOnce checks that each process registers once, also after the leader or
// all nodes were killed.
func TestEachControllerRegistersOnce(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := harness.StartQuorum(t)
	waitRegistered(t, q)
	for id, r := range registrations(t, q, 0) {
		if len(r) != 1 {
			t.Errorf("controller %d registered %v", id, r)
		}
	}

	leader := q.Leader(t)
	first := registrations(t, q, leader)
	follower := (leader + 1) % 3
	q.Nodes[follower].Kill()
	q.Nodes[leader].Kill() // now there is no leader
	q.Nodes[follower].Launch()
	q.Nodes[leader].Launch()
	q.Nodes[follower].WaitReady(t)
	q.Nodes[leader].WaitReady(t)
	harness.Eventually(t, stepTimeout, "new registrations of the two", func() error {
		now := registrations(t, q, q.Leader(t))
		for i := range q.Nodes {
			id := int32(i + 1)
			was, is := first[id][len(first[id])-1], now[id][len(now[id])-1]
			if restarted := i == leader || i == follower; restarted != (was != is) {
				return fmt.Errorf("controller %d had incarnation %s and has %s", id, was, is)
			}
		}
		return nil
	})
	waitRegistered(t, q)
	for _, y := range q.Nodes {
		if out := y.Process().Output().String(); strings.Count(out, "controller registration failed") > 3 {
			t.Errorf("%s logs too many failed registrations:\n%s", y.Addr, out)
		}
	}
}

// TestNonMemberCannotRegister matters because no request removes a registration.
func TestNonMemberCannotRegister(t *testing.T) {
	t.Parallel()
	q := &harness.Quorum{Nodes: []*harness.Yakt{harness.StartYakt(t, "-i", "1")}}
	req := kmsg.NewPtrControllerRegistrationRequest()
	req.ControllerID, req.IncarnationID = 7, [16]byte{7}
	req.Listeners = []kmsg.ControllerRegistrationRequestListener{{Name: "CONTROLLER", Host: "nowhere", Port: 1}}
	resp, err := q.Ask(t.Context(), 0, req)
	if err != nil {
		t.Fatal(err)
	}
	if got := resp.(*kmsg.ControllerRegistrationResponse).ErrorCode; got != kerr.UnknownControllerID.Code {
		t.Errorf("got %v, want UNKNOWN_CONTROLLER_ID", kerr.ErrorForCode(got))
	}
	if r := registrations(t, q, 0); len(r) != 1 || len(r[1]) != 1 {
		t.Errorf("registrations: %v", r)
	}
}
