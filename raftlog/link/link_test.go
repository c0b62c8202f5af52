package link

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"yakt/integration/harness"
)

// FuzzHandshake checks that no bytes cause a panic, and that an accepted Hello is the one that was
// sent.
func FuzzHandshake(f *testing.F) {
	f.Add([]byte("YAKtraft\x01\x01c\x032:b\x031:a"))
	f.Add([]byte("YAKtraft\x02\x01c\x032:b\x031:a\x03h:1\x01p"))
	f.Add([]byte("YAKtraft\x03"))
	f.Fuzz(func(t *testing.T, data []byte) {
		h, third, err := readHello(bytes.NewReader(data))
		if err != nil {
			return
		}
		if again := appendHello(nil, h, third); !bytes.HasPrefix(data, again) {
			t.Fatalf("%q from %q", again, data)
		}
	})
}

func TestOnlyAcceptedTermsProveALeader(t *testing.T) {
	header := raft.RPCHeader{ID: []byte("2:x")}
	for _, c := range []struct {
		request, response any
		ok                bool
	}{
		{&raft.AppendEntriesRequest{RPCHeader: header, Term: 4}, &raft.AppendEntriesResponse{Term: 4}, true},
		{&raft.AppendEntriesRequest{RPCHeader: header, Term: 4}, &raft.AppendEntriesResponse{Term: 5}, false},
		{&raft.InstallSnapshotRequest{RPCHeader: header, Term: 4}, &raft.InstallSnapshotResponse{Term: 4}, true},
		{&raft.InstallSnapshotRequest{RPCHeader: header, Term: 4}, &raft.InstallSnapshotResponse{Term: 5}, false},
		{&raft.RequestVoteRequest{RPCHeader: header, Term: 4}, &raft.RequestVoteResponse{Term: 4}, false},
		{&raft.AppendEntriesRequest{RPCHeader: header, Term: 4}, nil, false},
	} {
		leader, term, ok := leaderOf(c.request, c.response)
		if ok != c.ok || ok && (string(leader.ID) != "2:x" || term != 4) {
			t.Errorf("%T %+v: %v %v %v", c.request, c.response, leader, term, ok)
		}
	}
}

func TestSuccessorGetsTheVotesOfAMajority(t *testing.T) {
	var servers []raft.Server
	for _, id := range []raft.ServerID{"1:a", "2:b", "3:c", "4:d", "5:e", "6:f", "7:g"} {
		servers = append(servers, raft.Server{ID: id})
	}
	enough := func(a *announcement) bool {
		select {
		case <-a.enough:
			return true
		default:
			return false
		}
	}
	if !enough(newAnnouncement("2:b", 4, "1:a", servers[:3])) {
		t.Error("two of three voters are no majority")
	}
	if !isClosed(newAnnouncement("2:b", 4, "1:a", servers[:2]).all) {
		t.Error("a transfer between two voters waits for a third")
	}
	servers = append(servers, raft.Server{ID: "8:h", Suffrage: raft.Nonvoter})
	a := newAnnouncement("2:b", 4, "1:a", servers)
	for _, id := range []raft.ServerID{"1:a", "2:b", "8:h", "5:e", "5:e"} {
		if a.recordAnswer(id); enough(a) {
			t.Errorf("after the answer of %s, three of seven voters are a majority", id)
		}
	}
	a.recordAnswer("3:c")
	a.recordAnswer("4:d")
	if !enough(a) {
		t.Error("four of seven voters are no majority")
	}
}

func TestHandshakeRefusesAMismatch(t *testing.T) {
	self := Hello{Cluster: "c", From: "1:a"}
	for _, c := range []struct {
		name     string
		dial     Hello
		sender   Sender
		dialer   string // the dialer's error
		receiver string // the receiver's error
	}{
		{"good", Hello{Cluster: "c", From: "2:b", to: "1:a"}, Sender{}, "", ""},
		{"another cluster", Hello{Cluster: "d", From: "2:b", to: "1:a"}, Sender{},
			"refused: this node belongs to cluster c", "not d"},
		{"an erased directory", Hello{Cluster: "c", From: "2:b", to: "1:z"}, Sender{},
			"refused: this is node 1:a, not 1:z", "not 1:z"},
		{"itself", Hello{Cluster: "c", From: "1:a", to: "1:a"}, Sender{}, "yourself", "yourself"},
		{"a stranger", Hello{Cluster: "c", From: "2:b", to: "1:a"}, Sender{Stranger: errors.New("User:broker is none")},
			"refused: User:broker is none", "User:broker"},
	} {
		a, b := net.Pipe()
		accepted := make(chan error, 1)
		go func() {
			_, err := acceptHandshake(t.Context(), b, self, c.sender, nil)
			accepted <- err
		}()
		_, dialed := dialHandshake(a, c.dial)
		for err, want := range map[error]string{dialed: c.dialer, <-accepted: c.receiver} {
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %q is not in: %v", c.name, want, err)
			}
		}
		a.Close()
		b.Close()
	}
}

// TestClientsWithoutLoginLearnNothing asks which node answers, as tools do after their login.
func TestClientsWithoutLoginLearnNothing(t *testing.T) {
	a, b := net.Pipe()
	defer a.Close()
	accepted := make(chan error, 1)
	go func() {
		sender := Sender{Stranger: errors.New("no login"), Unknown: true}
		_, err := acceptHandshake(t.Context(), b, Hello{Cluster: "c", From: "1:a", Address: "h:1", Process: "p"}, sender, nil)
		accepted <- err
	}()
	if _, err := a.Write(appendHello(nil, Hello{}, "")); err != nil {
		t.Fatal(err)
	}
	h, reason, err := readHello(a)
	if h != (Hello{}) || reason != "no login" || err != nil {
		t.Errorf("%+v, %q, %v", h, reason, err)
	}
	if err := <-accepted; err == nil {
		t.Error("the client may send a request")
	}
}

// TestRequestAboutTheQuorumNeedsNeitherAControllerNorACluster keeps tools and new nodes from being refused like raft connections.
func TestRequestAboutTheQuorumNeedsNeitherAControllerNorACluster(t *testing.T) {
	for name, test := range map[string]struct{ self, caller Hello }{
		"a tool with a login":          {Hello{Cluster: "c", From: "1:a"}, Hello{Sender: Sender{Stranger: errors.New("no controller")}}},
		"a call to an empty directory": {Hello{From: "1:a"}, Hello{Cluster: "c", From: "2:b"}},
	} {
		if reason := reasonToRefuse(test.self, test.caller); reason != "" {
			t.Errorf("%s is refused: %s", name, reason)
		}
	}
}

func TestCallerOfVersion1IsAnsweredInIt(t *testing.T) {
	self := Hello{Cluster: "c", From: "1:a", Process: "p"}
	answer := appendHello(nil, helloFor(Hello{Cluster: "c", From: "2:b"}, self), "")
	if version := answer[len(handshakeMagic)]; version != version1 {
		t.Errorf("the answer has version %d", version)
	}
}

func TestHandshakeRefusesOtherProtocols(t *testing.T) {
	version7 := appendHello(nil, Hello{Cluster: "c", From: "2:b"}, "1:a")
	version7[len(handshakeMagic)] = 7
	for first, want := range map[string]string{
		"GET / HTTP/1.1\r\n": "not a raft connection",
		string(version7):     "version 7",
	} {
		a, b := net.Pipe()
		go a.Write([]byte(first))
		_, err := acceptHandshake(t.Context(), b, Hello{Cluster: "c", From: "1:a"}, Sender{}, nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in: %v", want, err)
		}
		a.Close()
		b.Close()
	}
}

func TestDialerRefusesAnotherServer(t *testing.T) {
	a, b := net.Pipe()
	defer a.Close()
	go func() {
		readHello(b)
		b.Write(appendHello(nil, Hello{Cluster: "c", From: "9:x"}, ""))
		b.Close()
	}()
	_, err := dialHandshake(a, Hello{Cluster: "c", From: "2:b", to: "1:a"})
	if err == nil || !strings.Contains(err.Error(), "node 9:x answers there") {
		t.Fatal(err)
	}
}

func listen(t *testing.T, logger *slog.Logger) (*Connections, *harness.PipeListener) {
	l := harness.NewPipeListener()
	c := Listen(l, nil, Hello{Cluster: "c", From: "1:a"}, nil, Anyone, logger)
	t.Cleanup(func() { c.Close() })
	return c, l
}

func TestSilentConnectionBlocksNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conns, l := listen(t, slog.New(slog.DiscardHandler))
		silent, good := l.Dial(), l.Dial()
		defer good.Close()
		start := time.Now()
		if _, err := dialHandshake(good, Hello{Cluster: "c", From: "2:b", to: "1:a"}); err != nil {
			t.Fatal(err)
		}
		if _, err := conns.Accept(); err != nil || time.Since(start) > 0 {
			t.Fatal(err, time.Since(start))
		}
		if _, err := silent.Read(make([]byte, 1)); err == nil {
			t.Fatal("the silent connection got an answer")
		}
		if waited := time.Since(start); waited != handshakeTimeout {
			t.Fatal("closed after", waited)
		}
	})
}

func TestFullLimitEvictsTheOldest(t *testing.T) {
	l := connLimit{capacity: 2}
	var evicted []int
	enter := func(i int) (leave func()) { return l.enter(func() { evicted = append(evicted, i) }) }
	first := enter(1)
	enter(2)()
	second := enter(3)
	enter(4) // evicts 1
	first()
	second()
	second()
	enter(5)
	enter(6) // evicts 4
	enter(7) // evicts 5, although 4 has not left yet
	if !slices.Equal(evicted, []int{1, 4, 5}) {
		t.Fatal(evicted)
	}
}

func TestOnlyAnotherAddressIsAMove(t *testing.T) {
	a := addressTable{known: map[raft.ServerID]string{}}
	if !a.learn("1:a", "configured:1", "moved:1") || a.learn("1:a", "configured:1", "moved:1") {
		t.Error("only the first report is news")
	}
	if a.learn("2:b", "", "new:1") {
		t.Error("a new member counts as moved")
	}
	if at := a.lookup("1:a", "configured:1"); at != "moved:1" {
		t.Errorf("the member is at %s", at)
	}
}

// TestFailedResponseShowsNoEntries covers a follower that lacks everything. Its progress must not
// look like some.
func TestFailedResponseShowsNoEntries(t *testing.T) {
	p := progressTracker{lastIndex: func() uint64 { return 9 }, known: map[raft.ServerID]Progress{}}
	request := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 9}
	p.recordResponse("2:b", time.Now(), request, &raft.AppendEntriesResponse{})
	if got := p.known["2:b"]; got.Match != 0 || got.Answered.IsZero() || !got.CaughtUp.IsZero() {
		t.Errorf("after a failure: %+v", got)
	}
	p.recordResponse("2:b", time.Now(), request, &raft.AppendEntriesResponse{Success: true})
	if got := p.known["2:b"]; got.Match != 9 || got.CaughtUp.IsZero() {
		t.Errorf("after a success: %+v", got)
	}
	p.enterTerm(4)
	if len(p.known) != 0 {
		t.Error("a new term keeps the old progress")
	}
}
