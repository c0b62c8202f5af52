package rollback

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/controller"
	"yakt/integration/harness"
	"yakt/integration/harness/brokerstub"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/wire"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newMember returns the only voter of a new cluster. It does not hear of its log's last entry.
func newMember(t *testing.T, change func(*config.Settings)) (m *Member, stop func()) {
	t.Helper()
	s := config.Default()
	s.DataDir, s.ApacheDir = t.TempDir(), t.TempDir()
	s.Properties["log.dirs"] = s.ApacheDir
	change(&s)
	logger := slog.New(slog.DiscardHandler)
	secure, err := security.Load(s)
	must(t, err)
	c := controller.New(controller.Config{NodeID: s.NodeID, Brokers: new(brokerstub.Brokers), ListenerName: s.ListenerName, Settings: s.Settings})
	log, err := raftlog.Open(raftlog.Config{NodeID: s.NodeID, Dir: s.DataDir, Advertise: s.Addr, Machine: c})
	must(t, err)
	c.Start(log)
	stop = func() {
		c.Close()
		must(t, log.Close())
	}
	t.Cleanup(stop)
	harness.Eventually(t, time.Minute, "the node leads", func() error {
		if !c.Active() {
			return errors.New("not yet")
		}
		return nil
	})
	m = NewMember(s, secure, c, logger)
	m.log.Store(log)
	return m, stop
}

func unchanged(*config.Settings) {}

// commit ends the log of a member.
func commit(t *testing.T, m *Member) *records.Rollback {
	t.Helper()
	log := m.log.Load()
	must(t, log.RollBack(apacheVoters(log.Voters(), m.controller.Image())))
	return log.PendingRollback()
}

// apache answers like one of Apache's controllers.
type apache struct {
	epoch     int32
	leads     bool
	committed int64
	voter     records.UUID // the directory of node 1
	directory records.UUID // its own
}

func (apache) Versions() []wire.APIVersions {
	return []wire.APIVersions{
		{Key: kmsg.ApiVersions.Int16(), Max: 4}, {Key: kmsg.Fetch.Int16(), Max: 17},
		{Key: kmsg.DescribeQuorum.Int16(), Max: 2}, {Key: kmsg.Vote.Int16(), Max: 2},
	}
}

func (a apache) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		r.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Vote.Int16()}}
	case *kmsg.FetchResponse:
		p := kmsg.NewFetchResponseTopicPartition()
		p.ErrorCode, p.CurrentLeader.LeaderEpoch = kerr.FencedLeaderEpoch.Code, a.epoch
		r.Topics = []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}
	case *kmsg.VoteResponse:
		var p kmsg.VoteResponseTopicPartition
		if asked := req.(*kmsg.VoteRequest).Topics[0].Partitions[0]; asked.VoterDirectoryID != a.directory {
			p.ErrorCode = kerr.InvalidVoterKey.Code
		}
		r.Topics = []kmsg.VoteResponseTopic{{Partitions: []kmsg.VoteResponseTopicPartition{p}}}
	case *kmsg.DescribeQuorumResponse:
		p := kmsg.DescribeQuorumResponseTopicPartition{LeaderID: 2, LeaderEpoch: a.epoch, HighWatermark: a.committed}
		p.CurrentVoters = []kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
			{ReplicaID: 1, ReplicaDirectoryID: a.voter}, {ReplicaID: 2},
		}
		if !a.leads {
			p = kmsg.DescribeQuorumResponseTopicPartition{ErrorCode: kerr.NotLeaderForPartition.Code}
		}
		r.Topics = []kmsg.DescribeQuorumResponseTopic{{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{p}}}
	}
	return func() (kmsg.Response, error) { return resp, nil }, true
}

// serve returns the address of this controller.
func (a apache) serve(t *testing.T) string {
	t.Helper()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	server := wire.NewServer(wire.Config{Handler: a, Logger: slog.New(slog.DiscardHandler)})
	go server.Serve(port)
	t.Cleanup(func() { server.Shutdown(t.Context()) })
	return port.Addr().String()
}

// tells reports what a member learns from this controller.
func (a apache) tells(t *testing.T, m *Member) *records.Rollback {
	t.Helper()
	asking := NewMember(m.settings, m.security, m.controller, m.logger)
	asking.log.Store(m.log.Load())
	asking.askPeer(t.Context(), a.serve(t))
	return asking.lastEntry.Load()
}

func TestOnlyAQuorumThatContinuesThisOneProvesAHandBack(t *testing.T) {
	m, _ := newMember(t, unchanged)
	own := migrate.ApacheDirectoryID(m.log.Load().DirectoryID())
	other := records.UUID{1}
	for name, a := range map[string]apache{
		"from before the migration": {1, true, 5, own, own},
		"of another hand-back":      {50_000_000, true, 5, other, other},
		"on YAKt's files":           {50_000_000, true, 5, m.log.Load().DirectoryID(), other},
		"without a leader":          {50_000_000, false, 5, own, other},
		"without a commit":          {50_000_000, true, -1, own, other},
	} {
		if last := a.tells(t, m); last != nil {
			t.Errorf("a controller %s proves %+v", name, last)
		}
	}
	if last := (apache{50_000_000, true, 5, own, other}).tells(t, m); last == nil || last.Epoch != 50_000_000 {
		t.Errorf("the leader proves %+v", last)
	}
	if last := (apache{epoch: 50_000_000, directory: own}).tells(t, m); last == nil || last.Epoch != 50_000_000 {
		t.Errorf("a controller on a directory that was handed back, and without a leader, proves %+v", last)
	}
	pending := commit(t, m)
	if last := (apache{epoch: pending.Epoch + 1}).tells(t, m); last != nil {
		t.Errorf("a controller of another attempt proves %+v", last)
	}
	if last := (apache{epoch: pending.Epoch}).tells(t, m); last == nil || !slices.Equal(last.Entry(), pending.Entry()) {
		t.Errorf("a controller in the epoch of the entry proves %+v", last)
	}
}

func TestRehearsalFindsControllersThatWereNeverReplaced(t *testing.T) {
	m, _ := newMember(t, unchanged)
	for _, want := range []string{"add-controller", "could elect a leader"} {
		m.settings.Peers = append(m.settings.Peers, raftlog.Peer{NodeID: raftlog.AnyNode, Addr: apache{}.serve(t)})
		p := m.answer(t.Context(), Rehearse, raftlog.Sender{Operator: true}).Plan
		said := strings.Join(append(p.Notes, p.Problems...), "\n")
		if p.Ready() != (want == "add-controller") || !strings.Contains(said, want) {
			t.Errorf("with %d of them: %+v", len(m.settings.Peers), p)
		}
	}
}

func TestNodeTakesOverAgainOnlyAfterApacheHasRun(t *testing.T) {
	for _, inPlace := range []bool{false, true} {
		m, stop := newMember(t, func(s *config.Settings) {
			if inPlace {
				s.DataDir = s.ApacheDir
			}
		})
		s := m.settings
		retire := func(when, dataDir string, want bool) {
			t.Helper()
			must(t, Retire(dataDir, s.ApacheDir))
			if begun, err := migrate.ReadRollback(dataDir, s.ApacheDir); (begun == nil) != want || err != nil {
				t.Fatalf("%s, in place %t: %+v, %v", when, inPlace, begun, err)
			}
		}
		retire("before the hand-back", s.DataDir, true)
		must(t, m.diskSteps().Begin(commit(t, m)))
		stop()
		retire("after its beginning", s.DataDir, false)
		steps, err := Begun(s)
		must(t, err, steps.Finish())
		if inPlace {
			s.DataDir = filepath.Join(s.ApacheDir, "yakt")
		}
		retire("after its end", s.DataDir, false)
		must(t, os.WriteFile(filepath.Join(s.ApacheDir, "__cluster_metadata-0", "partition.metadata"), nil, 0o600))
		running, err := migrate.OpenApache(s.ApacheDir)
		must(t, err)
		if err := Retire(s.DataDir, s.ApacheDir); !errors.Is(err, raftlog.ErrInUse) {
			t.Errorf("while Apache runs: %v", err)
		}
		must(t, running.Close())
		retire("after Apache has run", s.DataDir, true)
		if left, err := os.ReadDir(s.DataDir); len(left) > 0 || err != nil {
			t.Errorf("%v are left: %v", left, err)
		}
	}
}

func TestRehearsalNamesTheOldestKafka(t *testing.T) {
	for level, want := range map[records.MetadataVersion]string{7: "3.9", 21: "3.9", 25: "4.0", 30: "4.3", 33: "4.4"} {
		m, _ := newMember(t, func(s *config.Settings) { s.MetadataVersion = level })
		for range 2 {
			a := m.answer(t.Context(), Rehearse, raftlog.Sender{Operator: true})
			if a.Plan == nil || !a.Plan.Ready() || a.Plan.Kafka != want {
				t.Errorf("%v: %+v of %+v, want %s", level, a.Plan, a, want)
			}
			must(t, m.log.Load().Snapshot())
		}
	}
	if v := introducedBy(&records.FeatureLevel{Name: records.FeatureShareVersion, Level: 2}); v.String() != "4.4-IV0" {
		t.Errorf("share.version 2 needs %v", v)
	}
}

func TestOnlyOperatorsHandBackAndOnlyControllersCheck(t *testing.T) {
	m, _ := newMember(t, unchanged)
	stranger := raftlog.Sender{Stranger: io.EOF}
	for q, from := range map[Operation]raftlog.Sender{
		Commit: stranger, Rehearse: stranger, checkNode: {Stranger: io.EOF, Operator: true}, "later": {Operator: true},
	} {
		if a := m.answer(t.Context(), q, from); a.Refusal == "" || a.Plan != nil || a.Self.Dir != "" {
			t.Errorf("%s: %+v", q, a)
		}
	}
}

func TestPropertiesMustDescribeTheSameController(t *testing.T) {
	for line, differs := range map[string]bool{
		"node.id=1": false, "node.id=2": true,
		"process.roles=controller": false, "process.roles=broker,controller": true,
		"controller.listener.names=controller,OTHER": false, "controller.listener.names=OTHER": true,
		"listeners=A://:1, controller://:5010": false, "listeners=CONTROLLER://:9093,A://:5010": true,
	} {
		m, _ := newMember(t, func(s *config.Settings) {
			key, value, _ := strings.Cut(line, "=")
			s.Properties[key] = value
		})
		q := map[bool]Operation{false: Rehearse, true: Commit}[differs]
		a := m.answer(t.Context(), q, raftlog.Sender{Operator: true})
		if a.Plan.Ready() == differs || m.log.Load().PendingRollback() != nil ||
			differs && !strings.Contains(a.Plan.Nodes[0].Problems[0], line) {
			t.Errorf("%s: %+v", line, a.Plan)
		}
	}
}

func TestCommandDoesNotBlameANodeWhoseLeaderIsGone(t *testing.T) {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	gone := harness.FreeAddr(t)
	ctx, giveUp := context.WithCancel(t.Context())
	var asked atomic.Int32
	follower := raftlog.ServeRPCs(map[byte]raftlog.Answerer{
		byte(Kind): Kind.Handler(func(context.Context, Operation, raftlog.Sender) *Answer {
			if asked.Add(1) == 2 {
				giveUp()
			}
			return &Answer{Refusal: "not the leader", Retry: true, Leader: gone}
		}),
	})
	anybody := func(net.Conn) raftlog.Sender { return raftlog.Sender{} }
	self := peers.Hello("c", 2, records.ZeroUUID.String())
	defer link.Listen(port, nil, self, follower, anybody, slog.New(slog.DiscardHandler)).Close()
	for addr, want := range map[string]string{port.Addr().String(): "majority", gone: "set --server"} {
		within := map[bool]context.Context{true: t.Context(), false: ctx}[addr == gone]
		_, err := Start(within, &client.Client{Servers: []string{addr}, Timeout: time.Minute}, false)
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "--server") != (addr == gone) {
			t.Errorf("want %q: %v", want, err)
		}
	}
}
