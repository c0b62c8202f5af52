package history_test

import (
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/controller/events"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog"
)

// quorum is the nodes of one cluster, with a broker.
type quorum struct {
	t     *testing.T
	nodes []*running
	set   func(*config.Settings)
}

func startQuorum(t *testing.T, set func(*config.Settings)) *quorum {
	q := &quorum{t: t, set: set}
	for range 3 {
		q.add()
	}
	q.leader().register(101)
	return q
}

// add starts another node and waits until it votes.
func (q *quorum) add() *running {
	s := cmdtest.SettingsIn(q.t.TempDir())
	s.NodeID, s.LeaderTimeout = int32(len(q.nodes)+1), 10*time.Second // a stall must not move the leader
	if len(q.nodes) > 0 {
		s.Peers = q.leaderAsPeer()
	}
	q.set(&s)
	n := start(q.t, s)
	q.nodes = append(q.nodes, n)
	harness.Eventually(q.t, time.Minute, "the node has registered", func() error {
		if _, ok := q.leader().Controller().Image().Controller(s.NodeID); !ok {
			return errors.New("not yet")
		}
		return nil
	})
	return n
}

// restart starts a stopped node. It gets a new port, as the others may have, so it lists the leader's present one.
func (q *quorum) restart(n *running) {
	n.settings.Peers = q.leaderAsPeer()
	n.start()
}

func (q *quorum) leaderAsPeer() []raftlog.Peer {
	leader := q.leader()
	return []raftlog.Peer{{NodeID: leader.settings.NodeID, Addr: leader.Addr()}}
}

func (q *quorum) leader() (leader *running) {
	harness.Eventually(q.t, time.Minute, "a node is active", func() error {
		for _, leader = range q.nodes {
			if leader.Node != nil && leader.Controller().Active() {
				return nil
			}
		}
		return errors.New("none is")
	})
	return leader
}

// agree waits until all running nodes have the same events without a gap.
func (q *quorum) agree() {
	q.t.Helper()
	harness.Eventually(q.t, time.Minute, "the nodes agree", func() error {
		want := q.leader().all(events.Query{})
		if want[0].Offset != 0 || slices.ContainsFunc(want, isGap) {
			return fmt.Errorf("the leader has %v", texts(want))
		}
		for _, n := range q.nodes {
			if n.Node != nil && !reflect.DeepEqual(n.all(events.Query{}), want) {
				return fmt.Errorf("node %d has %v", n.settings.NodeID, texts(n.all(events.Query{})))
			}
		}
		return nil
	})
}

func isGap(e events.Event) bool { return e.Type == events.Gap }

// envelope wraps a request of alice, as a broker forwards it.
func envelope(req kmsg.Request) *kmsg.EnvelopeRequest {
	principal := kbin.AppendCompactString(kbin.AppendCompactString([]byte{0, 0}, "User"), "alice")
	return &kmsg.EnvelopeRequest{
		RequestData:      kmsg.NewRequestFormatter(kmsg.FormatterClientID("cleanup")).AppendRequest(nil, req, 1)[4:],
		RequestPrincipal: append(principal, 0, 0), ClientHostAddress: []byte{192, 0, 2, 7},
	}
}

func TestAuthorOutlivesTheLogAndAllNodes(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := startQuorum(t, func(s *config.Settings) { s.HTTP = config.HTTPOff })
	q.leader().create("orders")
	q.leader().do(admin, envelope(&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"orders"}}))
	for _, old := range slices.Clone(q.nodes) {
		q.leader().compact()
		if n := q.add(); n.Log().StartOffset() == 0 {
			t.Fatal("the new node has got the whole log")
		}
		q.agree()
		id, directory := old.settings.NodeID, old.Log().DirectoryID()
		old.stop()
		harness.Eventually(t, time.Minute, "the old node is removed", func() error {
			return q.leader().Log().RemoveVoter(t.Context(), id, directory)
		})
	}
	q.agree()
	for _, n := range q.nodes[3:] {
		all := n.all(events.Query{Topic: "orders"})
		wantTopicEvents(t, all, creationOf("orders"), deletionOf("orders"))
		if e := all[1]; e.Principal != "User:alice" || e.ClientID != "cleanup" || e.Address != "192.0.2.7" {
			t.Errorf("the deletion is %+v", e)
		}
	}
}

func TestNodeThatWasAwayFillsItsGap(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := startQuorum(t, func(*config.Settings) {})
	away := q.nodes[2]
	q.agree()
	before := away.all(events.Query{})
	away.stop()
	q.leader().create("missed")
	q.leader().compact()
	q.restart(away)
	s := mustFollow(t, away.Addr(), "type=topic", "Last-Event-ID", before[len(before)-1].ID)
	s.want(t, creationOf("missed"))
	q.agree()
}

func TestConsumerResumesThroughFailovers(t *testing.T) {
	tier.Soak(t, "load")
	const changes, perRequest = 100_000, 500
	q := startQuorum(t, func(s *config.Settings) { s.SnapshotBytes = 1 << 20 })
	lastID, got, turn := q.leader().all(events.Query{})[0].ID, 0, 0
	// consume reads from the next node, and is killed in the middle of the stream.
	consume := func(until int) {
		var s *stream
		harness.Eventually(t, time.Minute, "a node streams", func() (err error) {
			turn++
			n := q.nodes[turn%3]
			if n.Node == nil {
				return errors.New("it is stopped")
			}
			if s, err = follow(t, n.Addr(), "type=topic", "Last-Event-ID", lastID); err == nil && s.status != 200 {
				text, _ := io.ReadAll(s.lines)
				return errors.New(string(text))
			}
			return err
		})
		defer s.cancel()
		for ; got < until; got++ {
			s.raw = strings.Builder{}
			lastID = s.want(t, creationOf(fmt.Sprint("t", got))).ID
		}
	}
	var stopped *running
	for made := 0; made < changes; made += perRequest {
		switch made % (changes / 4) {
		case 0:
			if made > 0 {
				stopped = q.leader()
				stopped.stop()
			}
		case changes / 8:
			if stopped != nil {
				q.restart(stopped)
			}
		}
		q.leader().create(numbered("t", made, made+perRequest)...)
		if made%(5*perRequest) == 0 {
			consume(made + 123)
		}
	}
	consume(changes)
}
