package controller

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/integration/harness/brokerstub"
	"yakt/records"
	"yakt/wire/reply"
)

// outsideLog is the log of a node that is no voter. It knows the others.
type outsideLog struct{ *fakeLog }

func (l outsideLog) Voters() []records.Voter { return l.fakeLog.Voters()[1:] }

// electsBeforeWaiting is a log that has a leader just before a request begins to wait for one.
type electsBeforeWaiting struct{ *fakeLog }

func (l electsBeforeWaiting) Wait(ctx context.Context, offset int64, leader, epoch int32) error {
	l.elect(2)
	return l.fakeLog.Wait(ctx, offset, leader, epoch)
}

// controllersRequest asks for the active controller, as Java's AdminClient does (KIP-919).
func controllersRequest() *kmsg.DescribeClusterRequest {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.Version, req.EndpointType = 1, 2
	return req
}

// leaderless returns a controller without a log, and its log, which has another voter and no
// leader.
func leaderless() (*Controller, *fakeLog) {
	c := New(Config{NodeID: 1, Brokers: new(brokerstub.Brokers), ListenerName: "CONTROLLER"})
	l := newFakeLog(c)
	l.others = []fakeMember{{voter: fakeVoter(2, "other.example"), votes: true}}
	l.elect(-1)
	return c, l
}

// TestControllersRequestWaitsForALeader covers clients that look for the active controller.
// Clients of brokers never wait.
func TestControllersRequestWaitsForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := leaderless()
		defer l.close()
		c.Attach(l)
		asked := time.Now()
		resp, err := respond(t, c, controllersRequest())
		r := resp.(*kmsg.DescribeClusterResponse)
		if r.ErrorCode != kerr.NotController.Code || r.ControllerID != -1 {
			t.Errorf("without a leader: error %d, controller %d", r.ErrorCode, r.ControllerID)
		}
		if took := time.Since(asked); took != maxLeaderWait || err == nil {
			t.Errorf("without a leader: response after %v, error %v; the connection must end", took, err)
		}
		ask := func(req kmsg.Request) time.Duration {
			t.Helper()
			asked := time.Now()
			if _, err := respond(t, c, req); err != nil {
				t.Fatal("the connection must not end:", err)
			}
			return time.Since(asked)
		}
		for _, req := range []kmsg.Request{kmsg.NewPtrMetadataRequest(), kmsg.NewPtrDescribeClusterRequest()} {
			if took := ask(req); took != 0 {
				t.Errorf("a client of brokers waited for %v", took)
			}
		}
		time.AfterFunc(time.Second, func() { l.elect(2) })
		if took := ask(controllersRequest()); took != time.Second {
			t.Errorf("election after 1 s, response after %v", took)
		}
		l.elect(-1)
		c.Attach(electsBeforeWaiting{l})
		if took := ask(controllersRequest()); took != 0 {
			t.Errorf("election just before the wait, response after %v", took)
		}
		if took := ask(controllersRequest()); took != 0 {
			t.Errorf("with a leader the response took %v", took)
		}
	})
}

// TestNonMemberRedirectsClients asks a node outside the quorum. It lists the voters that it knows
// and ends the connection, so that the client asks one of them.
func TestNonMemberRedirectsClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := leaderless()
		defer l.close()
		c.Attach(outsideLog{l})
		for _, req := range []kmsg.Request{controllersRequest(), kmsg.NewPtrMetadataRequest()} {
			resp, err := respond(t, c, req)
			if resp == nil || err == nil {
				t.Errorf("%T: response %v, %v", req, resp, err)
			}
			if resp, err := c.Handle(t.Context(), access.Caller{}, req); resp == nil || err != nil {
				t.Errorf("%T without a connection: response %v, %v", req, resp, err)
			}
		}
		l.elect(2)
		if _, err := respond(t, c, controllersRequest()); err != nil {
			t.Error("with a leader the connection must not end:", err)
		}
	})
}

// TestLeaderWithoutMajorityRedirectsBrokers has a leader that has lost its majority and knows no
// other leader of its epoch. It ends the connections of brokers that fetch, and no longer names
// itself.
func TestLeaderWithoutMajorityRedirectsBrokers(t *testing.T) {
	c, l := start(t)
	req := fetchRequest(18, 1, l.EndOffset(), 1)
	if _, err := respond(t, c, req); err != nil {
		t.Fatal("with a majority:", err)
	}
	l.depose()
	resp, err := respond(t, c, req)
	p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if p.ErrorCode != kerr.NotLeaderForPartition.Code || len(p.RecordBatches) > 0 || err == nil {
		t.Errorf("Fetch: error %d, %d bytes, %v; the connection must end", p.ErrorCode, len(p.RecordBatches), err)
	}
	if p.CurrentLeader.LeaderID != 1 || p.CurrentLeader.LeaderEpoch != 1 {
		t.Errorf("Fetch: leader %+v", p.CurrentLeader)
	}
	quorum := handle[*kmsg.DescribeQuorumResponse](t, c, describeQuorumRequest())
	if p := quorum.Topics[0].Partitions[0]; p.ErrorCode != kerr.NotLeaderForPartition.Code {
		t.Errorf("DescribeQuorum: %+v", p)
	}
	if id, epoch := c.Leader(); id != -1 || epoch != 1 {
		t.Errorf("leader %d in epoch %d", id, epoch)
	}
}

// TestNodeThatLearnsOfNoLeaderRedirectsBrokers has a former leader that has restarted, and that the other controllers
// cannot reach. A broker that still takes it for the leader must get to ask another node.
func TestNodeThatLearnsOfNoLeaderRedirectsBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := leaderless()
		defer l.close()
		c.Attach(l)
		keepsConnection := func(from access.Caller, epochsAhead int32) bool {
			_, epoch := l.Leader()
			finish, _ := c.Begin(t.Context(), from, fetchRequest(18, epoch+epochsAhead, 0, 0))
			_, err := finish()
			return err == nil
		}
		broker := access.Caller{ClientID: "raft-client-101"}

		if !keepsConnection(broker, 0) {
			t.Error("a broker loses its connection during an ordinary election")
		}
		time.Sleep(10 * time.Second)
		if keepsConnection(broker, 0) || keepsConnection(broker, 1) {
			t.Error("a broker stays with a node that learns of no leader")
		}
		if !keepsConnection(access.Caller{ClientID: "a-tool"}, 0) {
			t.Error("a tool loses its connection")
		}

		l.elect(2)
		for range 2 {
			if !keepsConnection(broker, 0) {
				t.Error("a broker loses its connection although the response names the leader")
			}
			time.Sleep(10 * time.Second)
		}
		l.mu.Lock()
		l.epoch++
		l.mu.Unlock()
		l.elect(-1)
		if !keepsConnection(broker, 0) {
			t.Error("a broker loses its connection during the next election")
		}
	})
}

func respond(t *testing.T, c *Controller, req kmsg.Request) (kmsg.Response, error) {
	finish, _ := c.Begin(t.Context(), access.Caller{}, req)
	return finish()
}

// TestFormerLeaderSendsOnlyClientsAway has the refusals that a node gives after a transfer. A broker looks for the
// active controller by itself, so it keeps its connection.
func TestFormerLeaderSendsOnlyClientsAway(t *testing.T) {
	c, l := start(t)
	register(t, c, 101)
	if _, err := respond(t, c, createTopics("before")); err != nil {
		t.Fatal("the leader ends the connection:", err)
	}
	l.depose()
	onLoop(c, c.leadershipChanged)

	resp, err := respond(t, c, createTopics("after"))
	if code := resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; code != kerr.NotController.Code {
		t.Errorf("the client gets the error %d", code)
	}
	if _, waits := err.(reply.CloseWhenIdle); !waits {
		t.Errorf("the client's connection must end once it is idle, but the error is %v", err)
	}

	for _, req := range []kmsg.Request{createTopics("internal"), forward(createTopics("forwarded"))} {
		finish, _ := c.Begin(t.Context(), access.Caller{ClientID: "101"}, req)
		if resp, err := finish(); resp == nil || err != nil {
			t.Errorf("%T of a broker: response %v, error %v", req, resp, err)
		}
	}
}
