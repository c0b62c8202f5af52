package shadow

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/observe/survey"
	"yakt/httpapi/health"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
	"yakt/wire"
)

func (q *fakeQuorum) addr(node int32) string { return peers.Addr(loopback, q.ports[node]) }

func await(t *testing.T, url, want string) {
	t.Helper()
	harness.WaitForAnswer(t, http.DefaultClient, "GET", url, want)
}

func get[Answer any](t *testing.T, url string) (answer Answer) {
	t.Helper()
	resp, err := http.Get(url)
	must(t, err)
	defer resp.Body.Close()
	must(t, json.NewDecoder(resp.Body).Decode(&answer))
	return answer
}

func TestQuorumLossNeedsEvidence(t *testing.T) {
	naming := func(leader int32) *survey.Reply {
		reply := &survey.Reply{Leader: leader}
		reply.Member.Reachable = true
		return reply
	}
	closed, silent := &survey.Reply{Err: syscall.ECONNREFUSED}, &survey.Reply{Err: os.ErrDeadlineExceeded}
	rejecting := &survey.Reply{Err: lastingError{os.ErrPermission}}

	for name, c := range map[string]struct {
		voters [3]*survey.Reply
		lost   bool
	}{
		"no voter answers":                    {[3]*survey.Reply{closed, closed, closed}, false},
		"a survivor has no leader":            {[3]*survey.Reply{silent, silent, naming(noNode)}, true},
		"a survivor names a dead leader":      {[3]*survey.Reply{closed, closed, naming(1)}, true},
		"a survivor names a silent leader":    {[3]*survey.Reply{silent, silent, naming(1)}, false},
		"a majority names a hidden leader":    {[3]*survey.Reply{closed, naming(1), naming(1)}, false},
		"a voter names an unknown leader":     {[3]*survey.Reply{closed, closed, naming(4)}, false},
		"all voters answer without a leader":  {[3]*survey.Reply{naming(noNode), naming(noNode), naming(noNode)}, true},
		"a voter rejects the shadow's access": {[3]*survey.Reply{rejecting, closed, naming(noNode)}, false},
	} {
		if got := provesQuorumLoss(map[int32]*survey.Reply{1: c.voters[0], 2: c.voters[1], 3: c.voters[2]}); got != c.lost {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestWhatTheShadowCannotReachIsUnknown(t *testing.T) {
	tier.Gate(t)
	q := startFakeQuorum(t, 101, 1, 2, 3)
	q.locked(func() { q.commit(bootstrap) })
	url, _ := runShadow(t, q.addr(1))
	await(t, url+"/v1/can-stop?ids=2", `"yes"`)

	for _, c := range []struct {
		hidden map[int32]bool
		code   string
	}{
		{map[int32]bool{2: true, 3: true}, "CONTROLLER_UNKNOWN"},
		{map[int32]bool{1: true}, "QUORUM_UNKNOWN"},
		{map[int32]bool{1: true, 2: true, 3: true}, "QUORUM_UNKNOWN"},
	} {
		q.locked(func() { q.hidden = c.hidden })
		await(t, url+"/v1/health", c.code)
		report := get[health.Report](t, url+"/v1/health")
		if report.Verdict != "warning" || len(report.Overview.DownControllers) > 0 {
			t.Errorf("without %v: %+v", c.hidden, report)
		}
		if stop := get[health.Stop](t, url+"/v1/can-stop?ids=2"); stop.Answer != "unknown" {
			t.Errorf("without %v: %+v", c.hidden, stop)
		}
	}

	q.locked(func() {
		q.hidden = map[int32]bool{1: true, 2: true}
		q.leader = noNode
	})
	await(t, url+"/v1/health", `"verdict":"failure"`)
	await(t, url+"/v1/health", "NO_QUORUM")
}

func TestRestartedShadowFindsTheOtherControllers(t *testing.T) {
	tier.Gate(t)
	q := startFakeQuorum(t, 101, 1, 2, 3)
	q.locked(func() {
		q.voters = []int32{1, 2}
		q.commit(bootstrap)
	})
	config := Config{DataDir: t.TempDir(), ClusterID: "one"}
	url, stop := runShadowWith(t, q.addr(1), config)
	await(t, url+"/readyz", "200 OK")
	q.locked(func() { q.voters = []int32{1, 2, 3} })
	await(t, url+"/v1/health", q.addr(3))
	stop()

	// All controllers are down at first. Then only the one that joined last returns.
	q.locked(func() { q.hidden = map[int32]bool{1: true, 2: true, 3: true} })
	config.ClusterID = ""
	url, _ = runShadowWith(t, q.addr(1), config)
	await(t, url+"/readyz", "cannot follow")
	q.locked(func() {
		delete(q.hidden, 3)
		q.leader = 3
		q.epoch++
		q.commit(&records.NoOp{})
	})
	await(t, url+"/readyz", "200 OK")

	q.locked(func() {
		if slices.ContainsFunc(q.requests, func(r kmsg.Request) bool { return r.Key() == kmsg.DescribeCluster.Int16() }) {
			t.Error("a shadow that knows the cluster's id has asked for it, which needs ALTER")
		}
	})
}

func TestReformattedClusterIsNamedAsTheCause(t *testing.T) {
	f := startFollower(t, t.TempDir())
	f.askLeader = func(q wire.Quorum) (leader, error) { return leader{Quorum: q}, nil }
	f.send(2, bootstrap)
	f.commitAll()

	if err := f.Leader(wire.Quorum{Leader: 1, Epoch: 1}); !isLasting(err) || !strings.Contains(err.Error(), "--data-dir") {
		t.Errorf("a leader of an earlier epoch gives %v", err)
	}
	must(t, f.Leader(wire.Quorum{Leader: 2, Epoch: 2})) // The first one may only have been deposed.
}

func TestUnreachableAdvertisedAddressIsNamedAsTheCause(t *testing.T) {
	given, advertised := harness.FreeAddr(t), harness.FreeAddr(t)
	s := newShadow(Config{Cluster: &client.Client{Servers: []string{given}}})
	for addr, want := range map[string]bool{given: false, advertised: true} {
		if _, err := s.dial(t.Context(), addr); err == nil || strings.Contains(err.Error(), "advertises") != want {
			t.Errorf("%s: %v", addr, err)
		}
	}
}

func TestReplacedControllerIsToldFromOneThatHangsUp(t *testing.T) {
	q := startFakeQuorum(t, 101, 1, 2, 3)
	q.locked(func() {
		q.replaced = 2
		q.hidden[3] = true
	})
	s := newShadow(Config{Cluster: &client.Client{}})

	for node, isReplaced := range map[int32]bool{2: true, 3: false} {
		var reply survey.Reply
		reply.Member.Address = q.addr(node)
		err := s.askVoter(t.Context(), &reply)
		if err == nil || errors.Is(err, errReplaced) != isReplaced || reply.Member.Reachable {
			t.Errorf("node %d: %v, %+v", node, err, reply.Member)
		}
	}
}

func TestFailuresOfSeveralControllersAreOneLine(t *testing.T) {
	first, second := harness.FreeAddr(t), harness.FreeAddr(t)
	s := newShadow(Config{Cluster: &client.Client{Servers: []string{first, second}}})
	observer := wire.Observer{Servers: s.servers(), Dial: s.dial}
	s.problem = observer.Follow(t.Context(), nil)

	reason := s.ready().Error()
	if !strings.Contains(reason, first) || !strings.Contains(reason, second) || strings.Contains(reason, "\n") {
		t.Errorf("the reason is %q", reason)
	}
	if !errors.Is(s.problem, syscall.ECONNREFUSED) {
		t.Errorf("the cause is lost: %v", s.problem)
	}
}
