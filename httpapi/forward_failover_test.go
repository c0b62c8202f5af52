package httpapi

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/plan"
)

// electedController is the controller of a node whose leader a test can change at any time.
type electedController struct {
	fakeController
	id      int32
	elected atomic.Int32
	// blocks counts the requests for producer ids that have reached it.
	blocks atomic.Int32
}

func (c *electedController) Active() bool           { return c.elected.Load() == c.id }
func (c *electedController) Leader() (int32, int32) { return c.elected.Load(), 1 }

func (c *electedController) Run(ctx context.Context, from access.Caller, op plan.Operation) (plan.ManualResponse, error) {
	if _, allocates := op.(plan.ProducerIDAllocation); allocates {
		c.blocks.Add(1)
	}
	return c.fakeController.Run(ctx, from, op)
}

// failoverTest has three nodes in a synctest bubble. The client talks to node 2, which takes node 1 for the leader.
// Node 3 is the next leader.
type failoverTest struct {
	nodes   [4]*electedController // by id
	standby *Server
	// dialOld replaces the connection to node 1, unless it is nil.
	dialOld func() (net.Conn, error)
}

func newFailoverTest(t *testing.T) *failoverTest {
	f := new(failoverTest)
	ports := map[string]pipes{}
	dial := func(_ context.Context, addr string) (net.Conn, error) {
		if addr == "a:1" && f.dialOld != nil {
			return f.dialOld()
		}
		return ports[addr].Dial(), nil
	}

	addrs := []string{"a:1", "b:1", "c:1"}
	for i, addr := range addrs {
		c := &electedController{id: int32(i + 1), fakeController: fakeController{image: votersAt(t, addrs...)}}
		c.elected.Store(1)
		s := testServer(func(config *Config) { config.NodeID, config.Controller, config.Dial = c.id, c, dial })
		f.nodes[c.id], ports[addr] = c, serveInBubble(t, s)
		if c.id == 2 {
			f.standby = s
		}
	}
	return f
}

// electAfter tells all nodes of a new leader after some time.
func (f *failoverTest) electAfter(d time.Duration, leader int32) {
	time.AfterFunc(d, func() {
		for _, c := range f.nodes[1:] {
			c.elected.Store(leader)
		}
	})
}

// oldLeaderRuns lets a function serve each connection to node 1.
func (f *failoverTest) oldLeaderRuns(serve func(net.Conn)) {
	f.dialOld = func() (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			serve(far)
		}()
		return near, nil
	}
}

func (f *failoverTest) allocate() *httptest.ResponseRecorder {
	return send(f.standby, "POST", "/register_producer/101", "")
}

func (f *failoverTest) blocks() [3]int32 {
	return [3]int32{f.nodes[1].blocks.Load(), f.nodes[2].blocks.Load(), f.nodes[3].blocks.Load()}
}

// faultsBeforeDelivery has the states in which node 1 cannot have got a change. message is a part of the response if
// the state lasts.
var faultsBeforeDelivery = map[string]struct {
	cause   func(*testing.T, *failoverTest)
	message string
}{
	"no leader":           {func(_ *testing.T, f *failoverTest) { f.nodes[2].elected.Store(-1) }, "no active controller"},
	"leader is no voter":  {func(_ *testing.T, f *failoverTest) { f.nodes[2].elected.Store(9) }, "is not known"},
	"leader is a standby": {func(_ *testing.T, f *failoverTest) { f.nodes[1].elected.Store(2) }, "has just changed"},
	"leader is down": {func(_ *testing.T, f *failoverTest) {
		f.dialOld = func() (net.Conn, error) { return nil, &net.OpError{Op: "dial", Err: errors.New("refused")} }
	}, "cannot be reached"},
	"leader closes connections": {func(_ *testing.T, f *failoverTest) {
		f.oldLeaderRuns(func(conn net.Conn) { io.ReadFull(conn, make([]byte, 8)) })
	}, "--http=off"},
	"leader hangs": {func(_ *testing.T, f *failoverTest) {
		f.oldLeaderRuns(func(conn net.Conn) { io.Copy(io.Discard, conn) })
	}, "does not answer"},
	"leader has restarted": {func(t *testing.T, f *failoverTest) {
		port := serveInBubble(t, testServer(func(c *Config) { c.Starting = func() error { return errors.New("it opens its log") } }))
		f.dialOld = func() (net.Conn, error) { return port.Dial(), nil }
	}, "it opens its log"},
}

func TestChangeRidesOutAnElection(t *testing.T) {
	for name, fault := range faultsBeforeDelivery {
		for winner, want := range map[int32][3]int32{2: {0, 1, 0}, 3: {0, 0, 1}} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFailoverTest(t)
					fault.cause(t, f)
					f.electAfter(3*time.Second, winner)
					if w := f.allocate(); w.Code != 200 || f.blocks() != want {
						t.Errorf("node %d wins: %d %s with blocks %v, want %v", winner, w.Code, w.Body, f.blocks(), want)
					}
				})
			})
		}
	}
}

func TestChangesFailWithoutALeader(t *testing.T) {
	for name, fault := range faultsBeforeDelivery {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFailoverTest(t)
				fault.cause(t, f)
				for _, route := range changing {
					w := send(f.standby, route.method, route.path, route.body)
					if detail := checkProblem(t, w, 503); !strings.Contains(detail, fault.message) || w.Header().Get("Retry-After") == "" {
						t.Errorf("%s: %q, %v", route.path, detail, w.Header())
					}
				}
				for _, c := range f.nodes[1:] {
					if c.asked != nil {
						t.Errorf("node %d got %+v", c.id, c.asked)
					}
				}
			})
		})
	}
}

func TestChangeFailsIfThisNodeDoesNotBecomeActive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := send(serverOf(&fakeController{standby: true, leader: 1}), "POST", "/register_producer/101", "")
		if detail := checkProblem(t, w, 503); !strings.Contains(detail, "is not active yet") {
			t.Errorf("detail %q", detail)
		}
	})
}

func TestDeliveredChangeIsNeverRepeated(t *testing.T) {
	deposed := plan.ManualResponse{Refusal: &plan.Refusal{Err: kerr.NotController}}
	for name, test := range map[string]struct {
		cause  func(*failoverTest)
		status int
		blocks [3]int32
	}{
		"leader crashes": {func(f *failoverTest) {
			f.oldLeaderRuns(func(conn net.Conn) {
				if r, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
					io.WriteString(conn, "HTTP/1.1 100 Continue\r\n\r\n")
					io.ReadAll(r.Body)
					f.nodes[1].blocks.Add(1)
				}
			})
		}, 504, [3]int32{1, 0, 0}},
		"leader hangs":      {func(f *failoverTest) { f.nodes[1].block = true }, 504, [3]int32{1, 0, 0}},
		"leader is deposed": {func(f *failoverTest) { f.nodes[1].response = deposed }, 504, [3]int32{1, 0, 0}},
		"this node is deposed": {func(f *failoverTest) {
			f.nodes[2].elected.Store(2)
			f.nodes[2].response = deposed
		}, 504, [3]int32{0, 1, 0}},
		"leader is overloaded": {func(f *failoverTest) {
			f.nodes[1].response.Refusal = &plan.Refusal{Err: kerr.RequestTimedOut}
		}, 503, [3]int32{1, 0, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFailoverTest(t)
				test.cause(f)
				f.electAfter(time.Second, 3)
				detail := checkProblem(t, f.allocate(), test.status)
				if f.blocks() != test.blocks || strings.Contains(detail, "--http=off") {
					t.Errorf("blocks %v, want %v: %s", f.blocks(), test.blocks, detail)
				}
			})
		})
	}
}

// The old leader wakes up and asks for the body after the standby has turned to the new one.
func TestWithdrawnChangeNeverReachesTheOldLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailoverTest(t)
		oldErr := make(chan error, 1)
		f.oldLeaderRuns(func(conn net.Conn) {
			r, err := http.ReadRequest(bufio.NewReader(conn))
			if err != nil {
				t.Error(err)
				return
			}
			time.Sleep(2 * time.Second)
			io.WriteString(conn, "HTTP/1.1 100 Continue\r\n\r\n")
			_, err = io.ReadAll(r.Body)
			oldErr <- err
		})
		f.electAfter(time.Second, 3)

		if w := f.allocate(); w.Code != 200 || f.blocks() != [3]int32{0, 0, 1} {
			t.Errorf("%d %s with blocks %v", w.Code, w.Body, f.blocks())
		}
		if err := <-oldErr; err == nil {
			t.Error("the old leader got the whole request too")
		}
	})
}

func TestHeldChangeEndsWithItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailoverTest(t)
		f.nodes[2].elected.Store(-1)
		f.electAfter(2*time.Second, 3)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		w := httptest.NewRecorder()
		f.standby.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "POST", "/register_producer/101", nil))
		time.Sleep(time.Minute)
		if checkProblem(t, w, 503); f.blocks() != [3]int32{} {
			t.Errorf("blocks %v, want none", f.blocks())
		}
	})
}
