package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Quorum is a group of controllers. Node id 1 comes first.
type Quorum struct {
	Nodes []*Yakt
}

// SteadyLeader is a property for tests that count on the leader staying. With the default, a stall
// of the leader for one second, or of the machine for two, causes an election.
const SteadyLeader = "controller.quorum.fetch.timeout.ms=30000"

// StartSteadyQuorum is StartQuorum with SteadyLeader.
func StartSteadyQuorum(t testing.TB) *Quorum {
	t.Helper()
	file := filepath.Join(TempDir(t), "controller.properties")
	if err := os.WriteFile(file, []byte(SteadyLeader), 0o644); err != nil {
		t.Fatal(err)
	}
	return StartQuorum(t, "--config", file)
}

// StartQuorum starts three controllers as the README does, with further arguments for all nodes. It
// returns when all three vote.
func StartQuorum(t testing.TB, args ...string) *Quorum {
	t.Helper()
	return startQuorum(t, func(int) *Yakt { return &Yakt{Addr: FreeAddr(t), Args: args} })
}

// StartSecureQuorum is StartQuorum with TLS between all nodes and clients. All nodes use the
// certificate controller.pem of the CA's directory. The test itself is "admin".
func StartSecureQuorum(t testing.TB, ca *CA, properties ...string) *Quorum {
	t.Helper()
	return startQuorum(t, func(int) *Yakt { return ca.Yakt(t, "controller", properties...) })
}

// StartSASLQuorum starts three nodes on which clients log in with SASL_SSL. The nodes recognize
// each other by the certificate controller.pem. The test itself has that certificate too, so that
// it needs no login.
func StartSASLQuorum(t testing.TB, ca *CA, properties ...string) *Quorum {
	t.Helper()
	properties = append([]string{
		"listener.security.protocol.map=CONTROLLER:SASL_SSL", "yakt.controller.principals=User:controller",
	}, properties...)
	return startQuorum(t, func(int) *Yakt {
		y := ca.Yakt(t, "controller", properties...)
		y.TLS = ca.Client(t, "controller")
		return y
	})
}

// Yakt returns a controller that has not been started, with a certificate for a name. Only clients
// with a certificate can connect to it.
func (ca *CA) Yakt(t testing.TB, name string, properties ...string) *Yakt {
	t.Helper()
	file := propertiesFile(t, append(ca.mutualTLS(t, name), properties...))
	return &Yakt{
		Addr: FreeAddr(t), Dir: filepath.Join(TempDir(t), "yakt"), Args: []string{"--config", file},
		Login: Login{TLS: ca.Client(t, "admin")}, life: t,
	}
}

// mutualTLS returns the properties of a controller, YAKt's or Apache's, that demands a certificate from each client.
func (ca *CA) mutualTLS(t testing.TB, name string) []string {
	t.Helper()
	return append([]string{
		"listener.security.protocol.map=CONTROLLER:SSL",
		"ssl.client.auth=required",
		"ssl.principal.mapping.rules=RULE:^CN=([^,]+),.*$/$1/,DEFAULT",
	}, ca.Stores(t, name)...)
}

// propertiesFile writes a new file and returns its path.
func propertiesFile(t testing.TB, properties []string) string {
	t.Helper()
	file := filepath.Join(TempDir(t), "controller.properties")
	write(t, file, []byte(strings.Join(properties, "\n")))
	return file
}

// startQuorum starts three nodes, whose addresses come from place.
func startQuorum(t testing.TB, place func(i int) *Yakt) *Quorum {
	t.Helper()
	return startQuorumOf(t, 3, place)
}

func startQuorumOf(t testing.TB, size int, place func(i int) *Yakt) *Quorum {
	t.Helper()
	q := &Quorum{}
	var peers []string
	for i := range size {
		y := place(i)
		y.Dir, y.life = filepath.Join(TempDir(t), "yakt"), t
		y.Args = append(slices.Clone(y.Args), "-i", strconv.Itoa(i+1))
		if i > 0 {
			y.Args = append(y.Args, "-e", strings.Join(peers, ","))
		}
		peers = append(peers, fmt.Sprintf("%d/%s", i+1, y.Addr))
		y.Start(t)
		q.Nodes = append(q.Nodes, y)
	}
	q.waitFormed(t)
	return q
}

// waitFormed waits until all nodes vote in one cluster.
func (q *Quorum) waitFormed(t testing.TB) {
	t.Helper()
	for _, y := range q.Nodes {
		if y.ClusterID != q.Nodes[0].ClusterID {
			t.Fatalf("%s is in cluster %s, the first node in %s", y.Addr, y.ClusterID, q.Nodes[0].ClusterID)
		}
	}
	q.WaitVoters(t, len(q.Nodes))
}

// ListedQuorum prepares three controllers whose properties files list all of them as voters. It
// starts none.
func ListedQuorum(t testing.TB) *Quorum {
	t.Helper()
	q := &Quorum{Nodes: make([]*Yakt, 3)}
	var voters []string
	for i := range q.Nodes {
		q.Nodes[i] = &Yakt{Addr: FreeAddr(t), Dir: filepath.Join(TempDir(t), "yakt"), life: t}
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, q.Nodes[i].Addr))
	}
	for i, y := range q.Nodes {
		file := filepath.Join(TempDir(t), "controller.properties")
		text := strings.Join([]string{
			"process.roles=controller",
			"node.id=" + strconv.Itoa(i+1),
			"listeners=CONTROLLER://" + y.Addr,
			"controller.listener.names=CONTROLLER",
			"controller.quorum.voters=" + strings.Join(voters, ","),
		}, "\n")
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		y.Args = []string{"--config", file}
	}
	return q
}

// Configure replaces the further properties of a node from ListedQuorum or Sites. They count from its
// next start.
func (y *Yakt) Configure(t testing.TB, properties ...string) {
	t.Helper()
	const further = "\n# further properties\n"
	file := y.Args[1]
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	own, _, _ := strings.Cut(string(text), further)
	if err := os.WriteFile(file, []byte(own+further+strings.Join(properties, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
}

// StartAll starts all nodes at once and waits until they vote.
func (q *Quorum) StartAll(t testing.TB) {
	t.Helper()
	for _, y := range q.Nodes {
		y.Launch()
	}
	for _, y := range q.Nodes {
		y.WaitReady(t)
	}
	q.waitFormed(t)
}

// WaitVoters waits until the quorum has n voters and all of them have the whole log.
func (q *Quorum) WaitVoters(t testing.TB, n int) {
	t.Helper()
	Eventually(t, startTimeout, fmt.Sprintf("%d voters, all caught up", n), func() error {
		p, err := q.Describe(t.Context())
		if err != nil {
			return err
		}
		if len(p.CurrentVoters) != n {
			return fmt.Errorf("voters %+v", p.CurrentVoters)
		}
		for _, v := range p.CurrentVoters {
			caughtUpAgo := time.Since(time.UnixMilli(v.LastCaughtUpTimestamp))
			if v.LogEndOffset != p.HighWatermark || caughtUpAgo > 5*time.Second {
				return fmt.Errorf("the log ends at %d, voter %d has %+v", p.HighWatermark, v.ReplicaID, v)
			}
		}
		return nil
	})
}

// Describe returns the leader's response to DescribeQuorum for the metadata log.
func (q *Quorum) Describe(ctx context.Context) (kmsg.DescribeQuorumResponseTopicPartition, error) {
	resp, err := q.describe(ctx)
	if err != nil {
		return kmsg.DescribeQuorumResponseTopicPartition{}, err
	}
	return resp.Topics[0].Partitions[0], nil
}

// Voters returns the address of each voter, as DescribeQuorum reports it.
func (q *Quorum) Voters(ctx context.Context) (map[int32]string, error) {
	resp, err := q.describe(ctx)
	if err != nil {
		return nil, err
	}
	addrs := map[int32]string{}
	for _, n := range resp.Nodes {
		addrs[n.NodeID] = net.JoinHostPort(n.Listeners[0].Host, strconv.Itoa(int(n.Listeners[0].Port)))
	}
	return addrs, nil
}

// Endpoints returns the address of each voter on a listener. It fails if one has none yet.
func (q *Quorum) Endpoints(ctx context.Context, listener string) (addrs []string, err error) {
	resp, err := q.describe(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range resp.Nodes {
		for _, l := range n.Listeners {
			if l.Name == listener {
				addrs = append(addrs, net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))))
			}
		}
	}
	if len(addrs) < len(q.Nodes) {
		return nil, fmt.Errorf("%s only has the endpoints %v", listener, addrs)
	}
	return addrs, nil
}

func (q *Quorum) describe(ctx context.Context) (*kmsg.DescribeQuorumResponse, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.SetVersion(2)
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic = "__cluster_metadata"
	topic.Partitions = append(topic.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = []kmsg.DescribeQuorumRequestTopic{topic}
	var errs []error
	for i := range q.Nodes {
		resp, err := q.Ask(ctx, i, req)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		described := resp.(*kmsg.DescribeQuorumResponse)
		code := described.ErrorCode // A refusal of the whole request has no topics.
		if code == 0 {
			code = described.Topics[0].Partitions[0].ErrorCode
		}
		if err := kerr.ErrorForCode(code); err != nil {
			errs = append(errs, err)
			continue
		}
		return described, nil
	}
	return nil, errors.Join(errs...)
}

// Ask sends a request to Nodes[i].
func (q *Quorum) Ask(ctx context.Context, i int, req kmsg.Request) (kmsg.Response, error) {
	conn, err := q.Nodes[i].Dial(ctx, "quorum-test")
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return conn.Request(req)
}

// Leader waits until a node leads and returns its index in Nodes.
func (q *Quorum) Leader(t testing.TB) int {
	t.Helper()
	leader := -1
	Eventually(t, startTimeout, "a leader", func() error {
		p, err := q.Describe(t.Context())
		leader = int(p.LeaderID) - 1
		return err
	})
	return leader
}

// OneLeaderPerEpoch returns an error if two nodes led the same epoch. It reads their logs, one
// output for each node.
func OneLeaderPerEpoch(outputs ...string) error {
	led := map[string]int{}
	var errs []error
	for i, output := range outputs {
		for line := range strings.Lines(output) {
			_, rest, ok := strings.Cut(line, `msg="now the active controller" epoch=`)
			if !ok {
				continue
			}
			epoch, _, _ := strings.Cut(rest, " ")
			if before, ok := led[epoch]; ok && before != i {
				errs = append(errs, fmt.Errorf("nodes %d and %d both led epoch %s", before+1, i+1, epoch))
			}
			led[epoch] = i
		}
	}
	if len(led) == 0 {
		errs = append(errs, errors.New("no log mentions an active controller"))
	}
	return errors.Join(errs...)
}
