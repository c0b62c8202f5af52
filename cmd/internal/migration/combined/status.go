package combined

// This file has what a node that waits beside combined nodes tells others: its peers, commands and the probe of readiness.

import (
	"cmp"
	"errors"
	"strings"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/takeover"
	"yakt/records"
)

// sharedState is the part of a node's state that all its goroutines use.
type sharedState struct {
	// cluster is the id of the cluster whose log the node has copied, or empty before that is known.
	cluster string
	// voters has the voters of Apache's quorum.
	voters []records.Voter
	// epoch is the last epoch of the node's copy of the log. Once the node has won, it is the first one of YAKt's log.
	epoch int32
	// retired says that the copy ends with a retirement of Apache's voters, which is not finished yet.
	retired bool
	// finished says that Run has returned.
	finished bool

	// fetchErr says why the copy is not up to date or cannot be continued. It is nil if all is well.
	fetchErr error
	// rehearsalErr says why the last rehearsal has failed, or that none has ended yet. It is nil after a good one.
	rehearsalErr error

	// attemptsLeft is how often the node may still try to take over for the operator's last command.
	attemptsLeft int
	// step says what the running attempt does, as the rest of a sentence about the node. It is empty if none runs.
	step string
	// attemptErr says why the last attempt has failed, or is nil.
	attemptErr error
}

// snapshot returns a copy of the shared state.
func (n *Node) snapshot() sharedState {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.shared
}

// update changes the shared state.
func (n *Node) update(change func(*sharedState)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&n.shared)
}

// setStep tells others what the running attempt does now.
func (n *Node) setStep(text string) {
	n.update(func(s *sharedState) { s.step = text })
}

// publish shows the state of the node's copy of the log to other goroutines. Callers then also log in with the
// credentials in that copy.
func (n *Node) publish() {
	local := n.localLog
	n.security.Users.SetFallbackImage(local.image.Load())
	n.update(func(s *sharedState) {
		s.cluster = local.cluster
		s.voters = local.electorate.Voters
		s.epoch = local.tail.last().Epoch
		s.retired = local.electorate.Successor != nil
	})
}

// Ready reports whether Run is still waiting. If so, the error is nil while the node could take over.
func (n *Node) Ready() (waits bool, err error) {
	state := n.snapshot()
	waits = !state.finished
	if state.step != "" {
		return waits, errors.New("this node takes over, and " + state.step)
	}
	return waits, cmp.Or(state.fetchErr, state.rehearsalErr)
}

// Status returns the answer of this node to takeover.StatusRPC, until its log is open.
func (n *Node) Status() takeover.Status {
	state := n.snapshot()
	status := takeover.Status{
		Role:     takeover.RoleYAKt,
		NodeID:   n.settings.NodeID,
		Cluster:  state.cluster,
		Epoch:    state.epoch,
		Combined: Describe(n.settings, n.brokersAmong(state.voters)),
	}
	waits, whyNot := n.Ready()
	if !waits {
		return status
	}

	status.Role = takeover.Waiting
	if whyNot != nil {
		status.WhyNot = oneLine(whyNot)
	}

	status.Combined.Retired = state.retired
	status.Combined.Step = state.step
	if state.step == "" && state.attemptsLeft > 0 {
		status.Combined.Step = "waits for its next attempt"
	}
	if state.attemptErr != nil {
		status.Combined.Failure = oneLine(state.attemptErr)
	}
	return status
}

// brokersAmong returns the voters that are also registered as brokers, and so are combined nodes.
func (n *Node) brokersAmong(voters []records.Voter) []records.Voter {
	img := n.localLog.image.Load()
	var brokers []records.Voter
	for _, v := range voters {
		if _, isBroker := img.Broker(v.ID); isBroker {
			brokers = append(brokers, v)
		}
	}
	return brokers
}

// Describe returns what a node with these settings knows of the nodes of a take-over. former has the combined nodes.
func Describe(s config.Settings, former []records.Voter) *takeover.Combined {
	c := &takeover.Combined{
		Peers:     yaktNodes(s),
		Servers:   s.Beside.Servers,
		Listeners: map[int32][]string{s.Beside.NodeID: s.Beside.Listeners},
	}
	for _, v := range former {
		e, _ := v.Endpoint(s.ListenerName, false)
		c.Nodes = append(c.Nodes, agreement.Voter{ID: v.ID, Address: peers.Addr(e.Host, e.Port)})
	}
	return c
}

// yaktNodes returns the nodes of YAKt's future quorum, beginning with the one that has these settings.
func yaktNodes(s config.Settings) []agreement.Voter {
	nodes := []agreement.Voter{{ID: s.NodeID, Address: s.Advertise}}
	for _, p := range s.Peers {
		nodes = append(nodes, agreement.Voter{ID: p.NodeID, Address: p.Addr})
	}
	return nodes
}

// oneLine returns the text of an error with all its lines joined.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// firstFailure returns the text of the first failure in an error that may list one for each controller.
func firstFailure(err error) string {
	first, _, _ := strings.Cut(oneLine(err), "; ")
	return first
}
