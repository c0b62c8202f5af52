package raftlog

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/records"
)

// FuzzRequests checks that no input causes a panic. An accepted message must encode to the same
// bytes.
func FuzzRequests(f *testing.F) {
	leader := records.ReplicaKey{ID: 1, DirectoryID: records.UUID{1}}
	f.Add(appendRequest(nil, quorum.Request{Kind: quorum.Join, Address: "node2:9093"}))
	f.Add(appendRequest(nil, quorum.Request{
		Kind: quorum.Bootstrap, Address: "node2:9093", Voters: []string{"1@node1:9093", "2@node2:9093"},
	}))
	f.Add(appendReply(nil, quorum.Reply{Outcome: quorum.AskLeader, Why: "why", Leader: leader, Address: "node1:9093"}))
	f.Add(appendReply(nil, quorum.Reply{Outcome: quorum.Waiting, Cluster: "c"}))
	f.Fuzz(func(t *testing.T, data []byte) {
		in := bytes.NewReader(data)
		kind, _ := readHead(in) // 0 after an error, which is no request
		if r, err := readRequest(in, kind); err == nil && !bytes.HasPrefix(data, appendRequest(nil, r)) {
			t.Fatalf("%+v from %q", r, data)
		}
		r, err := readReply(bytes.NewReader(data))
		if err != nil {
			return
		}
		if again, err := readReply(bytes.NewReader(appendReply(nil, r))); err != nil || again != r {
			t.Fatalf("%+v became %+v: %v", r, again, err)
		}
	})
}

// TestSilentConnectionsDelayNoMember opens many connections that stop in the middle of a request.
// Members and joining nodes must still get through.
func TestSilentConnectionsDelayNoMember(t *testing.T) {
	for name, hello := range map[string]string{
		"the first bytes":        "YAKtraft",
		"a joining node's hello": "YAKtraft\x01\x00\x00\x00",
		"half of a request":      "YAKtraft\x01\x00\x00\x00\x01",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				l := c.leader(0, 1, 2)
				member := c.nodes[c.others(l)[0]]
				for range 3 * 128 {
					conn, err := c.net.dialer("client")(t.Context(), address(c.index(l)))
					if err != nil {
						t.Fatal(err)
					}
					defer conn.Close()
					go func() { // reads only one byte of the answer
						conn.Write([]byte(hello[:len(hello)-1]))
						conn.Write([]byte(hello[len(hello)-1:]))
						conn.Read(make([]byte, 1))
					}()
				}
				synctest.Wait()
				start := time.Now()
				conn, err := member.conns.Connect(t.Context(), serverID(l.self), address(c.index(l)))
				if err != nil {
					t.Fatal("a member cannot connect:", err)
				}
				conn.Close()
				conn, err = c.net.dialer("client")(t.Context(), address(c.index(l)))
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				if a := askMember(t, conn, member.self); a.Outcome != quorum.Done {
					t.Fatal("a joining node gets the answer", a)
				}
				if waited := time.Since(start); waited > 0 {
					t.Fatal("the requests waited for", waited)
				}
			})
		})
	}
}

// askMember asks whether a node is a member.
func askMember(t *testing.T, conn net.Conn, node records.ReplicaKey) quorum.Reply {
	t.Helper()
	if _, err := link.Greet(conn, link.Hello{Cluster: records.UUID{9}.String(), From: serverID(node)}); err != nil {
		t.Fatal(err)
	}
	a, err := exchange(conn, quorum.Request{Kind: quorum.AmIMember, Address: "node9:9093"})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// TestSilentNodeHoldsNoCallerForEver asks a node that accepts a request, and never answers it.
func TestSilentNodeHoldsNoCallerForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		staySilent := func(_ context.Context, conn net.Conn, _ Sender) {
			asked.Add(1)
			must(conn.SetDeadline(time.Time{}))
			io.Copy(io.Discard, conn)
		}
		c := oneNodeCluster(t)
		caller := c.nodes[0]
		_, err := c.open(1, func(config *Config) {
			config.ClusterID = caller.ClusterID()
			config.RPCHandlers = map[byte]Answerer{byte(quorum.Readmit): staySilent}
		})
		must(err)

		conn, err := c.net.dialer("client")(t.Context(), address(1))
		must(err)
		defer conn.Close()
		if err := AskReadmit(conn, 2); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a tool's request ends with %v", err)
		}

		self := quorum.Self{Cluster: caller.ClusterID(), ReplicaKey: caller.self}
		request := func(quorum.Self) (quorum.Request, error) { return quorum.Request{Kind: quorum.Readmit}, nil }
		_, _, err = localNode{caller.Log}.Ask(t.Context(), address(1), self, request)
		if err == nil || errors.Is(err, quorum.ErrAbsent) || asked.Load() != 2 {
			t.Errorf("a node's request ends with %v, and %d requests have arrived", err, asked.Load())
		}
	})
}
