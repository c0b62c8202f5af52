package httpapi

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

// votersAt returns the image of a quorum. Its nodes 1, 2, … have these addresses.
func votersAt(t *testing.T, addrs ...string) *image.Image {
	t.Helper()
	set := new(records.KRaftVoters)
	for i, addr := range addrs {
		host, port, err := net.SplitHostPort(addr)
		if err != nil {
			t.Fatal(err)
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			t.Fatal(err)
		}
		set.Voters = append(set.Voters, records.Voter{
			ID: int32(i + 1), DirectoryID: id(byte(i + 1)), MaxKRaft: 1,
			Endpoints: []records.VoterEndpoint{{Name: "CONTROLLER", Host: host, Port: uint16(n)}},
		})
	}
	e := new(image.Image).Edit()
	e.ReplayControl(&records.KRaftVersion{Version: 1}, 0)
	e.ReplayControl(set, 1)
	return e.Image()
}

// startNode runs a node of a quorum and returns its address. The controller may change until the
// first request.
func startNode(t *testing.T, nodeID int32, c *fakeController) (addr string) {
	t.Helper()
	return serving(t, testServer(func(config *Config) {
		config.NodeID = nodeID
		config.Controller = c
	}))
}

// followerOf returns node 2, which takes node 1 for the leader.
func followerOf(t *testing.T, leaderAddr string) *Server {
	s := testServer(func(c *Config) {
		c.NodeID = 2
		c.Controller = &fakeController{standby: true, leader: 1, image: votersAt(t, leaderAddr)}
	})
	// A request that times out during the dial leaves an unused connection. The leader's Shutdown
	// would wait five seconds for it.
	t.Cleanup(s.leaderTransport.CloseIdleConnections)
	return s
}

// request sends one request over its own connection.
func request(t *testing.T, method, url, body string, header ...string) (*http.Response, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Close = true
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	response, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response, string(text)
}

func TestFollowerForwardsChangesToTheLeader(t *testing.T) {
	leader := &fakeController{response: plan.ManualResponse{BrokerEpoch: 7, Offset: 12}}
	leaderAddr := startNode(t, 1, leader)
	follower := &fakeController{standby: true, leader: 1, image: votersAt(t, leaderAddr, "127.0.0.1:1")}
	url := "http://" + startNode(t, 2, follower)

	response, body := request(t, "POST", url+"/register_broker",
		`{"brokerId":101,"brokerHost":"h","brokerPort":9092}`, "User-Agent", "script", "Origin", url)
	if want := `{"brokerId":101,"brokerEpoch":7,"offset":12}` + "\n"; response.StatusCode != 200 || body != want {
		t.Errorf("response %d %s", response.StatusCode, body)
	}
	if want := (plan.ManualBroker{BrokerID: 101, Host: "h", Port: 9092}); leader.asked != want {
		t.Errorf("the leader got %+v", leader.asked)
	}
	if leader.from.ClientID != "script" {
		t.Errorf("the caller is %+v", leader.from)
	}
	if follower.waited != 12 {
		t.Errorf("the follower waited for offset %d", follower.waited)
	}
	response, body = request(t, "PUT", url+"/delete_broker/%31%30%31", "")
	if response.StatusCode != 200 || leader.asked != plan.Unregistration(101) {
		t.Errorf("response %d %s, the leader got %v", response.StatusCode, body, leader.asked)
	}
	if follower.asked != nil {
		t.Errorf("the follower's controller got %+v", follower.asked)
	}
	response, body = request(t, "POST", url+"/create_topic", `{"nam":"t"}`)
	if response.StatusCode != 400 || !strings.Contains(body, `\"nam\"`) {
		t.Errorf("response %d %s", response.StatusCode, body)
	}
	if got := response.Header.Get("Content-Type"); got != "application/problem+json" {
		t.Errorf("content type %q", got)
	}
	response, _ = request(t, "GET", url+"/broker_mgmt/0", "") // reads need no leader
	if response.StatusCode != 200 || follower.asked == nil {
		t.Errorf("response %d, the follower's controller got %v", response.StatusCode, follower.asked)
	}
}

func TestReadOnlyLeaderIsNamed(t *testing.T) {
	leaderAddr := serving(t, testServer(func(c *Config) { c.ReadOnly = true }))
	w := send(followerOf(t, leaderAddr), "POST", "/register_producer/101", "")
	if detail := checkProblem(t, w, 403); !strings.Contains(detail, "Node 1") || !strings.Contains(detail, "--http=read") {
		t.Errorf("detail %q", detail)
	}
}

// The change is committed, although this follower does not get it in time.
func TestSlowFollowerReportsTheChange(t *testing.T) {
	leaderAddr := startNode(t, 1, &fakeController{response: plan.ManualResponse{Offset: 12}})
	follower := &fakeController{standby: true, leader: 1, behind: true, image: votersAt(t, leaderAddr)}
	s := testServer(func(c *Config) {
		c.NodeID = 2
		c.Controller = follower
	})
	w := send(s, "POST", "/register_producer/101", "")
	checkJSON(t, w, 200, `{"brokerId":101,"producerIdStart":0,"producerIdLen":0,"offset":12}`)
	if follower.waited != 12 {
		t.Errorf("waited for offset %d", follower.waited)
	}
}

func TestLongBodiesAreNotForwarded(t *testing.T) {
	leader := new(fakeController)
	addr := serving(t, followerOf(t, startNode(t, 1, leader)))
	response, body := request(t, "POST", "http://"+addr+"/create_topic", longTopic)
	var p rest.Problem
	err := json.Unmarshal([]byte(body), &p)
	if err != nil || response.StatusCode != 413 || p.Status != 413 || leader.asked != nil {
		t.Errorf("response %d %s %v, the leader got %v", response.StatusCode, body, err, leader.asked)
	}
}

// deletingController answers a deletion with more ACLs than a forwarding node inspects.
type deletingController struct{ fakeController }

func (*deletingController) Handle(context.Context, access.Caller, kmsg.Request) (kmsg.Response, error) {
	deleted := make([]kmsg.DeleteACLsResponseResultMatchingACL, 10_000)
	return &kmsg.DeleteACLsResponse{Results: []kmsg.DeleteACLsResponseResult{{MatchingACLs: deleted}}}, nil
}

func TestFollowerWaitsForAChangeWithALongResponse(t *testing.T) {
	leader := &deletingController{fakeController{image: fullImage()}}
	follower := followerOf(t, serving(t, serverOf(leader)))

	w := send(follower, "DELETE", "/v1/acls?principal=User:bob", "")
	if w.Code != 200 || w.Body.Len() <= maxForwardedResponse || !json.Valid(w.Body.Bytes()) {
		t.Fatalf("status %d with %d bytes: %.100s", w.Code, w.Body.Len(), w.Body)
	}
	if waited := follower.config.Controller.(*fakeController).waited; waited != leader.image.EndOffset() {
		t.Errorf("the follower waited for offset %d, want %d", waited, leader.image.EndOffset())
	}
}

func TestReadIsForwardedOnlyOnRequest(t *testing.T) {
	// Each node's image has another offset, which tells who has answered.
	imageAt := func(offset int64, leaderAddr string) *image.Image {
		e := votersAt(t, leaderAddr).Edit()
		e.Replay(&records.Topic{Name: "t", TopicID: id(9)}, offset-1)
		return e.Image()
	}
	standbyOf := func(leader *fakeController) (url string) {
		leaderAddr := startNode(t, 1, leader)
		return "http://" + startNode(t, 2, &fakeController{standby: true, leader: 1, image: imageAt(10, leaderAddr)}) + "/v1/cluster/configs"
	}

	url := standbyOf(&fakeController{image: imageAt(20, "127.0.0.1:1")})
	if _, body := request(t, "GET", url, ""); !strings.Contains(body, `"offset":10`) {
		t.Errorf("want the standby's answer, got %s", body)
	}
	if _, body := request(t, "GET", url, "", readFromHeader, readFromLeader); !strings.Contains(body, `"offset":20`) {
		t.Errorf("want the leader's answer, got %s", body)
	}

	// This node is no longer the leader, although the standby has forwarded the read to it.
	deposed := "http://" + startNode(t, 1, &fakeController{standby: true, leader: 3, image: imageAt(20, "127.0.0.1:1")})
	response, body := request(t, "GET", deposed+"/v1/cluster/configs", "", readFromHeader, readFromLeader, forwardedByHeader, "2")
	if response.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("a former leader has answered with %d %s", response.StatusCode, body)
	}
}

func TestOutdatedNodeForwardsNoReadOfALogin(t *testing.T) {
	r := httptest.NewRequest("GET", "/v1/users", nil)
	s := testServer(func(*Config) {})
	const loggedIn = true
	if s.needsCurrentACLs(r, loggedIn) {
		t.Error("a local read that needs no ACL is refused")
	}
	r.Header.Set(readFromHeader, readFromLeader)
	if !s.needsCurrentACLs(r, loggedIn) {
		t.Error("a user that may have been deleted can read from the leader")
	}
}
