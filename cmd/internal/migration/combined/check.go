package combined

// This file answers the operator's command to take over from combined nodes. The node that is asked checks itself,
// YAKt's other nodes and Apache's voters, and becomes a candidate only if all of them are ready.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/combined/election"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/records"
)

// Kind identifies the requests to a waiting node, on a connection between controllers.
const Kind peers.RPC[Operation, Plan] = peers.KindCombined

// A Operation is what the caller wants.
type Operation string

const (
	// rehearse comes from another node of YAKt, which asks whether this one is ready.
	rehearse Operation = "rehearse"
	// Check comes from an operator, who asks whether this node could take over.
	Check Operation = "check"
	// Commit is like Check, and if all is ready, the node begins to take over.
	Commit Operation = "commit"
)

// attemptsPerCommand is how often a node is a candidate for one command. It loses an election if the voters get a
// record just before they vote.
const attemptsPerCommand = 3

// A Plan is the result of the checks.
type Plan struct {
	// Cluster is the id of the cluster whose log the node follows.
	Cluster string `json:"clusterId"`
	// Nodes has YAKt's nodes, beginning with the one that was asked.
	Nodes []Row `json:"nodes"`
	// Voters has Apache's voters. It is empty if they have no leader.
	Voters []Row `json:"combinedNodes"`
	// Problems has what prevents a take-over and belongs to no single node.
	Problems []string `json:"problems,omitempty"`
	// Notes has remarks for the operator, which do not prevent a take-over.
	Notes []string `json:"notes,omitempty"`
	// Ready says that the take-over may begin.
	Ready bool `json:"ready"`
}

// A Row is the state of one node of either kind.
type Row struct {
	// ID is the node id.
	ID int32 `json:"id"`
	// Address is HOST:PORT of its controller listener.
	Address string `json:"address"`
	// Problem says why the node is not ready. It is empty if it is.
	Problem string `json:"problem,omitempty"`
}

// withProblem returns the row with an error as its problem, if there is one.
func (r Row) withProblem(err error) Row {
	if err != nil {
		r.Problem = oneLine(err)
	}
	return r
}

// countReady returns the number of the rows without a problem.
func countReady(rows []Row) (n int) {
	for _, r := range rows {
		if r.Problem == "" {
			n++
		}
	}
	return n
}

// allReady reports whether no row has a problem.
func allReady(rows []Row) bool { return countReady(rows) == len(rows) }

// answer answers the requests of Kind. It returns nil for one that it does not know.
func (n *Node) answer(ctx context.Context, q Operation, from raftlog.Sender) *Plan {
	if q == rehearse {
		return n.answerPeer(ctx, from)
	}
	if !from.Operator {
		return &Plan{Problems: []string{"this requires the ALTER permission on the cluster"}}
	}
	if q != Check && q != Commit {
		return nil
	}

	plan := n.check(ctx)
	if plan.Ready && q == Commit {
		n.logger.Info("taking over from the combined nodes")
		n.update(func(s *sharedState) {
			s.attemptsLeft = attemptsPerCommand
			s.attemptErr = nil
		})
	}
	return plan
}

// answerPeer rehearses for another node of YAKt. The plan lists the nodes that this one knows, so that the peer can
// compare them with its own. Only the first row, which is this node, is checked.
func (n *Node) answerPeer(ctx context.Context, from raftlog.Sender) *Plan {
	plan := &Plan{Cluster: n.snapshot().cluster}
	if from.Stranger != nil {
		plan.Problems = []string{"it refuses this node: " + from.Stranger.Error()}
		return plan
	}

	for _, node := range yaktNodes(n.settings) {
		plan.Nodes = append(plan.Nodes, Row{ID: node.ID, Address: node.Address})
	}
	_, err := n.rehearse(ctx)
	plan.Nodes[0] = plan.Nodes[0].withProblem(err)
	return plan
}

// check finds out whether this node may be a candidate.
func (n *Node) check(ctx context.Context) *Plan {
	state := n.snapshot()
	quorum, quorumErr := n.apacheClient().DescribeOnce(ctx)

	attemptBegun := state.retired || state.step != ""
	leaderless := quorumErr != nil && state.fetchErr != nil
	if attemptBegun || leaderless {
		return n.checkRescue(ctx, state)
	}

	plan := &Plan{Cluster: state.cluster}
	const rescue = false
	plan.Nodes = n.checkNodes(ctx, rescue, func() (err error) {
		plan.Notes, err = n.rehearse(ctx)
		return err
	})
	if quorumErr != nil {
		plan.Problems = append(plan.Problems, quorumErr.Error())
	} else {
		plan.Voters = n.checkVoters(ctx, state, quorum)
	}

	if len(plan.Nodes) < len(state.voters) {
		plan.Notes = append(plan.Notes, fmt.Sprintf("Apache's quorum has %d voters, and YAKt's will have %d, "+
			"so it survives fewer failures. List more nodes with --peers.", len(state.voters), len(plan.Nodes)))
	}

	// The cluster works now, so nothing is gained by beginning while any node is unwell.
	plan.Ready = len(plan.Problems) == 0 && allReady(plan.Nodes) && allReady(plan.Voters)
	return plan
}

// checkRescue takes the place of check when the combined nodes have no leader that works, as after an attempt that has
// stopped halfway. Only another election ends that state, so it must not depend on every node. It is enough that this
// node is ready, and that a majority of YAKt's nodes waits, without which the winner could not serve.
func (n *Node) checkRescue(ctx context.Context, state sharedState) *Plan {
	const rescue = true
	nodes := n.checkNodes(ctx, rescue, func() error { return n.checkWithoutLeader(state) })
	return &Plan{
		Cluster: state.cluster,
		Nodes:   nodes,
		Notes: []string{"The combined nodes have no working leader, so only YAKt's nodes were checked. " +
			"The take-over succeeds only if this node's log is as new as that of a majority of the combined nodes, " +
			"which cannot be checked beforehand."},
		Ready: nodes[0].Problem == "" && election.Majority(countReady(nodes), len(nodes)),
	}
}

// checkNodes checks all of YAKt's nodes at the same time: this one with checkSelf, and the others by asking them.
func (n *Node) checkNodes(ctx context.Context, rescue bool, checkSelf func() error) []Row {
	nodes := yaktNodes(n.settings)
	return peers.All(nodes, func(node agreement.Voter) Row {
		row := Row{ID: node.ID, Address: node.Address}
		if node.ID == n.settings.NodeID {
			return row.withProblem(checkSelf())
		}
		return row.withProblem(n.checkPeer(ctx, node, nodes, rescue))
	})
}

// checkPeer lets another node of YAKt rehearse, and compares its settings with this node's. In a rescue its rehearsal
// may fail, since that needs a leader of Apache.
func (n *Node) checkPeer(ctx context.Context, peer agreement.Voter, all []agreement.Voter, rescue bool) error {
	answer, err := Kind.Call(ctx, n.security.Newcomer(), peer.Address, rehearse)
	switch {
	case errors.Is(err, peers.ErrUnknownRPC):
		return errors.New("it was not started for a take-over from combined nodes; " +
			"start it with --take-over and a combined node's properties file")
	case errors.Is(err, link.ErrItself):
		return fmt.Errorf("its address leads to a node with this node's own id, %d; correct --node-id or --peers", n.settings.NodeID)
	case err != nil:
		return fmt.Errorf("it does not answer; start it: %w", err)
	case len(answer.Nodes) == 0:
		return cmp.Or(problemsError(answer.Problems), errors.New("its answer is empty"))
	}

	itself := answer.Nodes[0]
	ownCluster := n.snapshot().cluster
	bothKnowCluster := ownCluster != "" && answer.Cluster != ""
	switch {
	case itself.ID != peer.ID:
		return fmt.Errorf("a different node, %d, answers at its address; correct --peers", itself.ID)
	case bothKnowCluster && answer.Cluster != ownCluster:
		return fmt.Errorf("it follows the cluster %s; correct its properties file", answer.Cluster)
	case !listsExactly(answer.Nodes, all):
		return errors.New("its --peers differs from this node's; give all nodes the same list")
	case itself.Problem != "" && !rescue:
		return errors.New(itself.Problem)
	}
	return nil
}

// listsExactly reports whether some rows have the ids of all nodes, in any order, and no others.
func listsExactly(rows []Row, nodes []agreement.Voter) bool {
	for _, node := range nodes {
		if !slices.ContainsFunc(rows, func(r Row) bool { return r.ID == node.ID }) {
			return false
		}
	}
	return len(rows) == len(nodes)
}

// checkVoters checks all voters of Apache's quorum at the same time.
func (n *Node) checkVoters(ctx context.Context, state sharedState, quorum *client.Quorum) []Row {
	caller := Caller{Cluster: state.cluster, Self: voterOf(n.settings, records.ZeroUUID), Security: n.security}
	registered := Former(n.localLog.image.Load())
	members := quorum.Voters()

	return peers.All(members, func(m client.Member) Row {
		row := Row{ID: m.ID, Address: m.Address()}
		voter, known := findVoter(state.voters, m.ID)
		votersDiffer := !known || len(state.voters) != len(members)
		if votersDiffer && state.fetchErr != nil { // The voters come from the copy of the log, which is incomplete.
			return row.withProblem(fmt.Errorf("it cannot be checked yet: %w", state.fetchErr))
		}
		if votersDiffer {
			return row.withProblem(errors.New("the voters have just changed; repeat the command"))
		}
		if !m.CaughtUp() {
			return row.withProblem(errors.New("it has not caught up with its leader; start it, or wait"))
		}
		return row.withProblem(caller.verifyBothWays(ctx, voter, registered))
	})
}

// verifyBothWays checks a voter at the address that the take-over uses, and at the one that it has registered.
// Giving the log back to Apache needs the latter, so a wrong one would make the take-over irreversible.
func (c Caller) verifyBothWays(ctx context.Context, voter records.Voter, registered []records.Voter) error {
	asRegistered, isRegistered := findVoter(registered, voter.ID)
	if !isRegistered {
		return errors.New("it is not registered as both broker and controller; " +
			"controllers register only with metadata.version 3.7 or later")
	}

	if _, err := c.verify(ctx, voter); err != nil {
		return err
	}
	if _, err := c.verify(ctx, asRegistered); err != nil {
		return fmt.Errorf("the controller address that it advertises does not work, so a later rollback would fail; "+
			"correct advertised.listeners: %w", err)
	}
	return nil
}

// findVoter returns the voter with an id.
func findVoter(voters []records.Voter, id int32) (voter records.Voter, found bool) {
	for _, v := range voters {
		if v.ID == id {
			return v, true
		}
	}
	return records.Voter{}, false
}
