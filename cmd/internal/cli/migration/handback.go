package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/migration/handback"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/records"
)

const (
	// absence is how long a node may not answer before it counts as down. Each node closes its port
	// for a moment when it hands back.
	absence = 5 * time.Second
	// rehearsalTime limits one question to the leader, which waits for its slowest peer.
	rehearsalTime = 15 * time.Second
)

// handBack is Out with --server.
func (c *Out) handBack(ctx context.Context, screen io.Writer) (cli.Result, error) {
	if c.Dir != "" || c.To != "" || c.Controllers != "" || c.Undo || c.AcceptLoss {
		return nil, errors.New("--server hands back a running quorum, whose nodes know their directories; " +
			"remove either it, or the directory, --to, -c, --undo and --accept-loss")
	}
	cluster, err := c.Client()
	if err != nil {
		return nil, err
	}
	if len(cluster.Servers) == 0 {
		return nil, errors.New("--server is empty; set it to the address of a running controller")
	}
	a, err := askLeader(ctx, cluster, handback.Rehearse)
	if errors.Is(err, syscall.ECONNREFUSED) {
		err = fmt.Errorf("%w; set --server to a running controller", err)
	} else if errors.Is(err, os.ErrInvalid) && c.CommandConfig == "" { // the handshake was refused
		err = errors.New("the controllers require authentication; add --command-config")
	}
	if err == nil && a.Entry != nil {
		err = checkNoLaterQuorum(ctx, cluster, a)
	}
	if err == nil && a.Entry == nil && a.Plan.Ready() && c.Yes {
		for _, n := range a.Plan.Nodes { // any of them may know the outcome if the leader fails
			if n.State != handback.Down && !slices.Contains(cluster.Servers, n.Address()) {
				cluster.Servers = append(cluster.Servers, n.Address())
			}
		}
		plan := a.Plan
		if a, err = askLeader(ctx, cluster, handback.Commit); err != nil {
			err = fmt.Errorf("%w\nthe quorum may or may not have handed back; repeat the command", err)
		}
		a.Plan = cmp.Or(a.Plan, plan)
	}
	switch {
	case err != nil:
		return nil, err
	case a.Entry == nil && a.Plan.Ready():
		return rehearsedOut{true, a.Plan}, nil
	case a.Entry == nil:
		return rehearsedOut{false, a.Plan}, errors.New("the quorum cannot hand back yet; nothing has changed")
	}
	fmt.Fprintln(screen, "The quorum has committed its last entry, and accepts no more changes.")
	return awaitNodes(ctx, cluster, records.ParseHandBack(a.Entry), a.Plan)
}

// checkNoLaterQuorum refuses the answer of a node that is left from an earlier hand-back. After the
// last entry, none of its peers can have a leader.
func checkNoLaterQuorum(ctx context.Context, cluster *client.Client, a handback.Answer) error {
	ctx, cancel := context.WithTimeout(ctx, absence)
	defer cancel()
	voters := records.ParseHandBack(a.Entry).Last.KRaftVoters().Voters
	return cmp.Or(peers.All(voters, func(v records.Voter) error {
		if peer, _ := askNode(ctx, cluster, peers.AddrOf(v), handback.Rehearse); peer.Plan == nil {
			return nil
		}
		return fmt.Errorf("node %d is left from an earlier hand-back, and YAKt leads again at %s; "+
			"nothing has changed, so repeat the command with --server %[2]s", a.Self.ID, peers.AddrOf(v))
	})...)
}

func askNode(ctx context.Context, cluster *client.Client, addr string, q handback.Question) (handback.Answer, error) {
	a, err := handback.Ask(ctx, cluster.Caller(), addr, q)
	if err == nil || errors.Is(err, handback.ErrOlder) {
		return a, err
	}
	switch isApache, other := security.FindsApache(ctx, addr, cluster.TLS); {
	case isApache:
		return a, errApache
	case errors.Is(other, security.ErrBroker):
		return a, fmt.Errorf("%w; name a node of YAKt", other)
	}
	return a, err
}

var errApache = errors.New("this is one of Apache's controllers; name a node of YAKt")

// askLeader returns an answer with a plan or the last entry. It waits while there is no leader, and
// after a lost answer to Commit.
func askLeader(ctx context.Context, cluster *client.Client, q handback.Question) (handback.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()
	var waitsFor error // the last failure that may pass
	for {
		var failures []error
		for _, addr := range cluster.Servers {
			a, passes, err := askOne(ctx, cluster, addr, q)
			if err == nil {
				return a, nil
			}
			if passes && (waitsFor == nil || ctx.Err() == nil) {
				waitsFor = err
			}
			failures = append(failures, err)
		}
		if waitsFor == nil {
			return handback.Answer{}, errors.Join(failures...)
		}
		if client.Pause(ctx) != nil {
			return handback.Answer{}, waitsFor
		}
	}
}

// askOne asks a node, and then the leader that it names. passes tells whether a retry may succeed.
func askOne(
	ctx context.Context, cluster *client.Client, addr string, q handback.Question,
) (a handback.Answer, passes bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, rehearsalTime)
	defer cancel()
	if a, err = askNode(ctx, cluster, addr, q); err == nil && a.Leader != "" {
		addr, passes = a.Leader, true
		a, err = askNode(ctx, cluster, addr, q)
	}
	switch {
	case errors.Is(err, handback.ErrOlder) && q == handback.Rehearse:
		return a, false, fmt.Errorf("%s: %w; see `yakt migrate status`, or upgrade all nodes", addr, err)
	case err != nil:
		return a, passes || q == handback.Commit, fmt.Errorf("%s: %w", addr, err)
	case a.Refusal != "":
		return a, a.Retry, fmt.Errorf("%s: %s", addr, a.Refusal)
	case a.Entry == nil && a.Plan == nil:
		return a, false, fmt.Errorf("%s: the answer has no plan; use the command of the nodes' release", addr)
	}
	return a, false, nil
}

// awaitNodes asks the nodes until each one has handed back, has failed, or is down.
func awaitNodes(
	ctx context.Context, cluster *client.Client, last *records.HandBack, plan *handback.Plan,
) (cli.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()
	voters := last.Last.KRaftVoters().Voters
	slices.SortFunc(voters, func(a, b records.Voter) int { return cmp.Compare(a.ID, b.ID) })
	result := handedBackLive{Epoch: last.Epoch, End: last.Last.EndOffset()}
	if plan != nil {
		result.Kafka, result.Notes = plan.Kafka, plan.Notes
	}
	result.Nodes = peers.All(voters, func(v records.Voter) handback.Node {
		patience := cluster.Timeout // it has just answered, and may have a large log to write
		wasDown := func(n handback.Node) bool { return n.ID == v.ID && n.State == handback.Down }
		if plan == nil {
			patience = absence
		} else if slices.ContainsFunc(plan.Nodes, wasDown) {
			patience = 0
		}
		return awaitNode(ctx, cluster, v, patience)
	})
	finished := 0
	for _, n := range result.Nodes {
		switch n.State {
		case handback.HandedBack, handback.Apache:
			finished++
		case handback.Down:
		default:
			return result, fmt.Errorf("node %d has not finished; it keeps trying, so correct the cause and "+
				"repeat the command", n.ID)
		}
	}
	if 2*finished <= len(voters) {
		return result, errors.New("no majority is known to have handed back; start YAKt on the nodes that are down")
	}
	return result, nil
}

func awaitNode(ctx context.Context, cluster *client.Client, v records.Voter, patience time.Duration) handback.Node {
	var n handback.Node
	for start := time.Now(); ; {
		attempt, cancel := context.WithTimeout(ctx, absence)
		a, err := askNode(attempt, cluster, peers.AddrOf(v), handback.State)
		cancel()
		switch {
		case errors.Is(err, errApache):
			n = handback.Node{State: handback.Apache}
		case err == nil && a.Self.ID == v.ID:
			n = a.Self
		case n.State == "" || ctx.Err() == nil:
			n = handback.Node{State: handback.Down, Notes: []string{
				"unless it has handed back already, start YAKt there once more before Apache's controller",
			}}
		}
		n.ID, n.Endpoint = v.ID, handback.Endpoint(v)
		if n.State == handback.HandedBack || n.State == handback.Apache || len(n.Problems) > 0 ||
			n.State == handback.Down && time.Since(start) >= patience || client.Pause(ctx) != nil {
			return n
		}
	}
}

// rehearsedOut is the result of Out with --server, if nothing has changed.
type rehearsedOut struct {
	Ready bool `json:"ready"`
	*handback.Plan
}

func (r rehearsedOut) Text(w io.Writer) {
	fmt.Fprintf(w, "cluster %s; the log needs Kafka %s or newer\n\n", r.Cluster, r.Kafka)
	writeNodes(w, r.Nodes)
	for _, text := range slices.Concat(r.Problems, r.Notes) {
		fmt.Fprintln(w, "cluster:", text)
	}
	if r.Ready {
		fmt.Fprintln(w, "\nREADY. Nothing has changed. With --yes, changes wait until Apache's controllers run.")
	} else {
		fmt.Fprintln(w, "\nNOT READY.")
	}
}

// handedBackLive is the result of Out with --server, once the last entry is committed.
type handedBackLive struct {
	Epoch int32           `json:"epoch"`
	End   int64           `json:"endOffset"`
	Kafka string          `json:"oldestKafka,omitempty"`
	Nodes []handback.Node `json:"nodes"`
	Notes []string        `json:"notes,omitempty"`
}

func (h handedBackLive) Text(w io.Writer) {
	fmt.Fprintln(w)
	writeNodes(w, h.Nodes)
	for _, text := range h.Notes {
		fmt.Fprintln(w, "cluster:", text)
	}
	if !slices.ContainsFunc(h.Nodes, func(n handback.Node) bool { return n.State == handback.HandedBack }) {
		return
	}
	fmt.Fprint(w, "\nOn each node that has handed back, stop and disable YAKt, and start Apache's controller")
	if h.Kafka != "" {
		fmt.Fprintf(w, "\nof Kafka %s or newer", h.Kafka)
	}
	fmt.Fprintln(w, ".")
}

func writeNodes(w io.Writer, nodes []handback.Node) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "ID\tENDPOINT\tSTATE\tAPACHE'S DIRECTORY")
	var remarks []string
	for _, n := range nodes {
		dir := cmp.Or(n.Dir, "-")
		if n.Owner != "" {
			dir += ", for user " + n.Owner
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\n", n.ID, n.Endpoint, n.State, dir)
		for _, text := range slices.Concat(n.Problems, n.Notes) {
			remarks = append(remarks, fmt.Sprintf("node %d: %s\n", n.ID, text))
		}
	}
	table.Flush()
	if len(remarks) > 0 {
		fmt.Fprint(w, "\n", strings.Join(remarks, ""))
	}
}
