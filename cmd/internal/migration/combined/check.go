package combined

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/election"
	"yakt/cmd/internal/migration/rehearsal"
	"yakt/cmd/internal/peers"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// Kind is the kind of the questions to a waiting node.
const Kind peers.Question[Question, Plan] = 162

// A Question is what the caller wants.
type Question string

// The questions.
const (
	rehearse Question = "rehearse" // from a peer: is this node ready?
	Check    Question = "check"    // from an operator: could this node take over?
	Commit   Question = "commit"   // the same, and if so, begin
)

const (
	// attemptsPerCommand is how often a node stands for one command. It loses if a record arrives at the wrong moment.
	attemptsPerCommand = 3
	// rehearsalPause follows a rehearsal that has failed.
	rehearsalPause = 5 * time.Second
)

// A Plan is the result of the checks.
type Plan struct {
	Cluster  string   `json:"clusterId"`
	Nodes    []Row    `json:"nodes"`         // YAKt's, beginning with the one that was asked
	Voters   []Row    `json:"combinedNodes"` // empty if they have no leader
	Problems []string `json:"problems,omitempty"`
	Notes    []string `json:"notes,omitempty"`
	Ready    bool     `json:"ready"`
}

// A Row is the state of one node of either kind.
type Row struct {
	ID      int32  `json:"id"`
	Address string `json:"address"`
	Problem string `json:"problem,omitempty"`
}

func (r Row) withProblem(err error) Row {
	if err != nil {
		r.Problem = oneLine(err)
	}
	return r
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

func countReady(rows []Row) int {
	return len(slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return r.Problem != "" }))
}

// rehearseUntilReady lets the node find its problems long before the command does.
func (n *Node) rehearseUntilReady(ctx context.Context) {
	for pause, said := time.Duration(0), ""; peers.Pause(ctx, pause); pause = pollInterval / 5 {
		if f := n.snapshot(); f.fetchErr != nil || f.attemptsLeft > 0 {
			continue
		}
		_, err := n.rehearse(ctx)
		if err == nil {
			n.logger.Info("ready to take over from the combined nodes",
				"step", "run `yakt migrate take-over --server "+n.settings.Advertise+"`")
			return
		}
		if err.Error() != said && ctx.Err() == nil {
			said = err.Error()
			n.logger.Warn("not ready to take over", "why", err)
		}
		peers.Pause(ctx, rehearsalPause)
	}
}

// rehearse does what `yakt migrate check` does, on the disk and with the credentials of this node.
func (n *Node) rehearse(ctx context.Context) (notes []string, err error) {
	n.rehearsing.Lock()
	defer n.rehearsing.Unlock()
	f := n.snapshot()
	if f.fetchErr != nil {
		return nil, f.fetchErr
	}
	r, err := rehearsal.OnNode(ctx, n.apacheClient(), n.settings, filepath.Join(n.mirror.dir, "rehearsal"))
	if err == nil {
		notes, err = r.Notes, problemsError(slices.Concat(r.Problems, r.Unreachable, n.checkOwnSettings(f)))
	}
	n.update(func(f *sharedState) { f.rehearsalErr = err })
	return notes, err
}

func problemsError(problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return errors.New(strings.Join(problems, "; "))
}

// checkOwnSettings compares this node's id and address with the cluster.
func (n *Node) checkOwnSettings(f sharedState) (problems []string) {
	s := n.settings
	if err := datadir.CheckNoBroker(n.mirror.image.Load(), s.NodeID); err != nil {
		problems = append(problems, err.Error())
	}
	if s.ClusterID != "" && s.ClusterID != f.cluster {
		problems = append(problems, fmt.Sprintf("the combined nodes belong to cluster %s, not to %s; "+
			"correct CLUSTER_ID or --cluster-id", f.cluster, s.ClusterID))
	}
	remote := func(v records.Voter) bool { return !config.OnLoopback(peers.AddrOf(v)) }
	if config.OnLoopback(s.Advertise) && slices.ContainsFunc(f.voters, remote) {
		problems = append(problems, fmt.Sprintf("other machines cannot reach %s; correct -a or --advertise", s.Advertise))
	}
	if s.NamedVoters() == 0 && len(f.voters) > 1 {
		problems = append(problems, "this node would be the only controller; list all of YAKt's nodes with -e")
	}
	if err := s.CheckOwnEntry(); err != nil {
		problems = append(problems, err.Error())
	}
	return problems
}

// answer answers the questions of Kind.
func (n *Node) answer(ctx context.Context, q Question, from raftlog.Sender) *Plan {
	f := n.snapshot()
	p := &Plan{Cluster: f.cluster}
	switch {
	case q == rehearse && from.Stranger != nil:
		p.Problems = []string{"it refuses this node: " + from.Stranger.Error()}
	case q == rehearse:
		_, err := n.rehearse(ctx)
		for _, v := range Describe(n.settings, nil).Peers {
			p.Nodes = append(p.Nodes, Row{ID: v.ID, Address: v.Address})
		}
		p.Nodes[0] = p.Nodes[0].withProblem(err)
	case !from.Operator:
		return &Plan{Problems: []string{"this requires the ALTER permission on the cluster"}}
	case q == Check || q == Commit:
		if n.check(ctx, p); p.Ready && q == Commit {
			n.logger.Info("taking over from the combined nodes")
			n.update(func(f *sharedState) { f.attemptsLeft, f.attemptErr = attemptsPerCommand, nil })
		}
	default:
		return nil
	}
	return p
}

// check finds out whether this node may stand.
func (n *Node) check(ctx context.Context, p *Plan) {
	f := n.snapshot()
	q, leaderless := n.apacheClient().DescribeOnce(ctx)
	// Only a later epoch ends an attempt that has stopped halfway, and that must not depend on every node.
	rescue := f.retired || f.step != "" || leaderless != nil && f.fetchErr != nil
	all := Describe(n.settings, nil).Peers
	p.Nodes = peers.All(all, func(v agreement.Voter) Row {
		if v.ID != n.settings.NodeID {
			return Row{ID: v.ID, Address: v.Address}.withProblem(n.checkPeer(ctx, v, all, rescue))
		}
		var err error
		if rescue {
			err = n.checkWithoutLeader(f)
		} else {
			p.Notes, err = n.rehearse(ctx)
		}
		return Row{ID: v.ID, Address: v.Address}.withProblem(err)
	})
	switch {
	case rescue:
		p.Notes = append(p.Notes, "The combined nodes have no leader that works, so only YAKt's nodes were checked. "+
			"This node wins only if its log is as new as that of a majority, which cannot be checked beforehand.")
		p.Ready = p.Nodes[0].Problem == "" && election.Majority(countReady(p.Nodes), len(all))
		return
	case leaderless != nil:
		p.Problems = append(p.Problems, leaderless.Error())
	default:
		p.Voters = n.checkVoters(ctx, f, q)
	}
	if len(all) < len(f.voters) {
		p.Notes = append(p.Notes, fmt.Sprintf("Apache's quorum has %d voters, and YAKt's will have %d, so it survives "+
			"fewer failures. List more nodes with -e.", len(f.voters), len(all)))
	}
	p.Ready = len(p.Problems) == 0 && countReady(p.Nodes) == len(p.Nodes) && countReady(p.Voters) == len(p.Voters)
}

// checkWithoutLeader is the part of a rehearsal that needs only the mirror.
func (n *Node) checkWithoutLeader(f sharedState) error {
	if f.epoch == 0 {
		return fmt.Errorf("it has no copy of the log: %w", f.fetchErr)
	}
	old := &migrate.Apache{Voters: &records.KRaftVoters{Voters: f.voters}}
	r := rehearsal.OfStopped(old, n.mirror.image.Load(), rehearsal.Accepted(n.settings))
	return problemsError(append(r.Problems, n.checkOwnSettings(f)...))
}

// checkPeer lets another node of YAKt rehearse. In a rescue it is enough that it waits.
func (n *Node) checkPeer(ctx context.Context, v agreement.Voter, all []agreement.Voter, rescue bool) error {
	p, err := Kind.Ask(ctx, n.security.Newcomer(), v.Address, rehearse)
	listed := func(v agreement.Voter) bool {
		return slices.ContainsFunc(p.Nodes, func(r Row) bool { return r.ID == v.ID })
	}
	switch own := n.snapshot().cluster; {
	case errors.Is(err, peers.ErrUnknownQuestion):
		return errors.New("it does not wait beside combined nodes; start it with --take-over and such a node's file")
	case errors.Is(err, link.ErrItself):
		return fmt.Errorf("a node with the id %d answers at its address; correct -i or -e", n.settings.NodeID)
	case err != nil:
		return fmt.Errorf("it does not answer; start it: %w", err)
	case len(p.Nodes) == 0:
		return cmp.Or(problemsError(p.Problems), errors.New("its answer is empty"))
	case p.Nodes[0].ID != v.ID:
		return fmt.Errorf("node %d answers at its address; correct -e", p.Nodes[0].ID)
	case own != "" && p.Cluster != "" && p.Cluster != own:
		return fmt.Errorf("it follows the cluster %s; correct its file", p.Cluster)
	case len(p.Nodes) != len(all) || slices.ContainsFunc(all, func(v agreement.Voter) bool { return !listed(v) }):
		return errors.New("its -e lists other nodes; give all nodes the same list")
	case p.Nodes[0].Problem != "" && !rescue:
		return errors.New(p.Nodes[0].Problem)
	}
	return nil
}

// checkVoters looks at each of Apache's voters, also at the address that the way back will need.
func (n *Node) checkVoters(ctx context.Context, f sharedState, q *client.Quorum) []Row {
	c := Caller{f.cluster, voterOf(n.settings, records.ZeroUUID), n.security}
	former := Former(n.mirror.image.Load())
	return peers.All(q.Voters(), func(m client.Member) Row {
		row, hasID := Row{ID: m.ID, Address: m.Address()}, func(v records.Voter) bool { return v.ID == m.ID }
		i, registered := slices.IndexFunc(f.voters, hasID), slices.IndexFunc(former, hasID)
		switch {
		case i < 0 || len(f.voters) != len(q.Voters()):
			return row.withProblem(errors.New("the voters have just changed; repeat the command"))
		case !m.CaughtUp():
			return row.withProblem(errors.New("it has not caught up with its leader; start it, or wait"))
		case registered < 0:
			return row.withProblem(errors.New("it is not registered as broker and controller; that needs metadata.version 3.7"))
		}
		if _, err := c.verify(ctx, f.voters[i]); err != nil {
			return row.withProblem(err)
		}
		if _, err := c.verify(ctx, former[registered]); err != nil {
			return row.withProblem(fmt.Errorf("the way back needs the controller address that it advertises; "+
				"correct advertised.listeners: %w", err))
		}
		return row
	})
}
