package takeover

// This file has what a node knows while it waits to take over from Apache's controller. Goroutines change those facts
// under a lock, and decide on a copy. state and view turn such a copy into the arguments of package agreement.

import (
	"maps"
	"slices"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/agreement"
	"yakt/controller/access"
)

// facts are all that the steps and the readiness depend on.
type facts struct {
	// cluster is the cluster id in Apache's directory. It is empty if that is not formatted.
	cluster string
	// log describes the log in Apache's directory. Until that is read, it has only the node id.
	log agreement.Log
	// stored is what this node has promised to the others.
	stored storedState
	// finished is set once Run returns.
	finished bool

	// peers has the last answer from each address of another controller.
	peers map[string]peer
	// apacheHasLeader says that Apache's leader has answered the last request.
	apacheHasLeader bool
	// apacheLeader is the id of the last leader that has answered.
	apacheLeader int32
	// committed is the highest high watermark that anybody has shown.
	committed agreement.Evidence

	// configuredAddrs are the addresses of other controllers in the settings.
	configuredAddrs []string
	// acceptLoss is the flag --accept-loss, by which the operator overrides the evidence.
	acceptLoss bool
	// mayFetch reports whether a caller has a broker's permission to fetch the log. It is nil until the log is read.
	mayFetch func(access.Caller) bool

	// checked is set once the node has read and checked Apache's directory.
	checked bool
	// problems are the reasons in this node's log and settings against a take-over.
	problems []string
	// misconfigured says that one of the problems is in the settings, so the node cannot even join.
	misconfigured bool

	// rehearsalProblems are the reasons against a take-over that the last rehearsal has found.
	rehearsalProblems []string
	// rehearsalErr is what kept the last rehearsal from an answer.
	rehearsalErr error
	// rehearsed is set once a rehearsal has passed.
	rehearsed bool

	// writeErr is the last failure to write the data directory. It is cleared after retryInterval.
	writeErr error
}

// peer has the last answer from an address, or why there was none. It is zero until the first request has ended.
type peer struct {
	status Status
	// failure is the error of the last request. The status is zero then.
	failure string
	// isSelf says that the address leads to this node.
	isSelf bool
}

// update changes the facts, and wakes Run.
func (t *Takeover) update(change func(*facts)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.facts)
	wake(t.factsChanged)
}

// wake signals a channel with a buffer of one, unless a signal is already waiting there.
func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// snapshot returns a copy of the facts.
func (t *Takeover) snapshot() facts {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.facts
	f.peers = maps.Clone(f.peers)
	return f
}

// hasProblems reports whether the node's own check or a rehearsal has found a reason against a take-over.
func (f facts) hasProblems() bool { return len(f.problems) > 0 || len(f.rehearsalProblems) > 0 }

// state returns what this node shows to the others.
func (f facts) state() agreement.State {
	own := agreement.State{
		Log:       f.log,
		Promise:   f.stored.Promise,
		Fit:       f.checked && !f.hasProblems() && f.writeErr == nil,
		Committed: f.committed,
	}
	return agreement.AsParticipant(own, f.view())
}

// view returns what this node has seen of the others. Nodes of another cluster do not count.
func (f facts) view() agreement.View {
	view := agreement.View{Rehearsed: f.rehearsed, AcceptLoss: f.acceptLoss, OthersNamed: f.settingsNameOthers()}
	for _, addr := range slices.Sorted(maps.Keys(f.peers)) {
		status := f.peers[addr].status
		if status.Role == Waiting && status.Cluster == f.cluster && status.State.Node != f.log.Node {
			view.Peers = append(view.Peers, status.State)
		}
		if status.Role == RoleYAKt && f.mayBelongTo(status.Cluster) {
			view.Quorums = append(view.Quorums, agreement.Quorum{
				Address:   addr,
				Epoch:     status.Epoch,
				Voters:    status.Voters,
				Places:    status.Places,
				Replaying: status.Replaying,
			})
		}

		// Until an address has been asked, Apache may run there. A log with a single voter must not win meanwhile.
		notAskedYet := status.Role == "" && f.peers[addr].failure == ""
		if status.Role == Apache || notAskedYet {
			view.ApacheNearby = true
		}
	}
	return view
}

// mayBelongTo reports whether this node can be of a cluster. With an unformatted directory, it can be of any.
func (f facts) mayBelongTo(cluster string) bool { return f.cluster == "" || f.cluster == cluster }

// settingsNameOthers reports whether the settings have an address that is not just another name of this node.
func (f facts) settingsNameOthers() bool {
	for _, addr := range f.configuredAddrs {
		isOwnVoter := func(v agreement.Voter) bool { return v.ID == f.log.Node && config.SameAddr(v.Address, addr) }
		if !f.peers[addr].isSelf && !slices.ContainsFunc(f.log.Voters, isOwnVoter) {
			return true
		}
	}
	return false
}

// joinAddresses returns the addresses of the nodes whose quorum this one may join.
func (f facts) joinAddresses() []string { return agreement.JoinAddresses(f.state(), f.view()) }
