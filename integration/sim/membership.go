package sim

import (
	"fmt"
	"slices"
	"time"

	"yakt/records"
)

// This file changes the quorum while it works. It adds and removes voters, also the leader, and
// replaces nodes with an erased directory. As in hashicorp/raft, a change is an entry of the log. A
// node obeys it as soon as the entry is in its log, and there is one change at a time.

// member is a node together with its directory, like the server ids of raftlog. A node with an
// erased directory is another member, because it has forgotten its log and its vote.
type member struct{ node, directory int32 }

// String returns the node's id, followed by the number of directories that it has lost.
func (m member) String() string {
	if m.directory == 0 {
		return fmt.Sprint(m.node)
	}
	return fmt.Sprintf("%d'%d", m.node, m.directory)
}

// member returns the node with its present directory.
func (n *node) member() member { return member{n.id, n.directory} }

// membership lists the members of a quorum. Learners follow the log and do not vote yet. Values are
// immutable.
type membership struct{ voters, learners []member }

func (m *membership) votes(n *node) bool { return slices.Contains(m.voters, n.member()) }

func (m *membership) contains(n *node) bool {
	return m.votes(n) || slices.Contains(m.learners, n.member())
}

// membersOf returns the members with the node's id and any directory.
func (m *membership) membersOf(n *node) []member {
	return slices.DeleteFunc(slices.Concat(m.voters, m.learners), func(m member) bool { return m.node != n.id })
}

func (m *membership) quorumSize() int { return len(m.voters)/2 + 1 }

// founders are the voters of a new cluster.
var founders = &membership{voters: []member{{1, 0}, {2, 0}, {3, 0}}}

// members returns the membership that the node obeys, which is the last one in its log.
func (d *disk) members() *membership {
	if k := len(d.memberEntries); k > 0 {
		return d.log[d.memberEntries[k-1]].members
	}
	return d.initialMembers
}

// appliedMembers returns the last membership that the node has applied.
func (n *node) appliedMembers() *membership {
	for i := len(n.memberEntries) - 1; i >= 0; i-- {
		if n.memberEntries[i] < n.applied {
			return n.log[n.memberEntries[i]].members
		}
	}
	return n.initialMembers
}

// extend adds entries to the node's log.
func (n *node) extend(entries ...*entry) {
	for i, e := range entries {
		if e.kind == entryMembers {
			n.memberEntries = append(n.memberEntries, len(n.log)+i)
		}
	}
	n.log = append(n.log, entries...)
}

// truncate shortens the node's log.
func (n *node) truncate(length int) {
	n.log = n.log[:length:length]
	for len(n.memberEntries) > 0 && n.memberEntries[len(n.memberEntries)-1] >= length {
		n.memberEntries = n.memberEntries[:len(n.memberEntries)-1]
	}
}

// peers returns the other members that the node knows.
func (n *node) peers() []*node {
	m := n.members()
	var out []*node
	for _, other := range n.w.nodes {
		if other != n && m.contains(other) {
			out = append(out, other)
		}
	}
	return out
}

// majority reports whether the condition holds for a majority of the voters. It always holds for
// the node itself.
func (n *node) majority(condition func(m *node) bool) bool {
	members, count := n.members(), 0
	for _, m := range n.w.nodes {
		if members.votes(m) && (m == n || condition(m)) {
			count++
		}
	}
	return count >= members.quorumSize()
}

// randomVoter draws another voter. It returns nil if there is none.
func (n *node) randomVoter() *node {
	peers := slices.DeleteFunc(n.peers(), func(m *node) bool { return !n.members().votes(m) })
	if len(peers) == 0 {
		return nil
	}
	return peers[n.w.rand.IntN(len(peers))]
}

// canChangeMembers reports whether a leader may change the quorum. As in raft, it must have
// committed the previous change and an entry of its own.
//
// Unlike raft, the model also demands that every available voter has the previous change. A voter
// of the model refuses candidates that it does not know. If the other voters were lost for good,
// the only node that could lead would never get its vote.
func (n *node) canChangeMembers() bool {
	last := n.firstOwnEntry
	if k := len(n.memberEntries); k > 0 {
		last = max(last, n.memberEntries[k-1])
	}
	return n.committed > last && !slices.ContainsFunc(n.peers(), func(m *node) bool {
		return !m.removed && n.members().votes(m) && n.match[m.id] <= last
	})
}

// proposeMembers appends a new membership. It returns false if the quorum may not change now.
func (n *node) proposeMembers(m *membership) bool {
	if !n.canChangeMembers() {
		return false
	}
	n.w.tracef("node %d: proposes voters %v and learners %v", n.id, m.voters, m.learners)
	n.appendEntry(&entry{kind: entryMembers, members: m})
	return true
}

// membersCommitted makes a leader step down when it has committed its own removal.
func (n *node) membersCommitted(m *membership) {
	n.signal()
	if n.leading && !m.votes(n) {
		n.w.count("leaders removed")
		n.stepDown()
	}
}

// erasedVotes is a defect that a test switches on: a voter with an erased directory still votes, so
// that committed entries can be lost.
const erasedVotes = false

var quorumFaults = []fault{
	{"the quorum changes", 700 * time.Millisecond, changeQuorum},
	{"a directory is erased", 5 * time.Second, func(w *world) {
		n := w.randomNode()
		if n.removed || !n.up || !erasedVotes && !w.canLoseNode() {
			return
		}
		n.crash()
		term, voted, members := n.term, n.voted, n.members()
		n.eraseDirectory()
		w.count("directories erased")
		if erasedVotes { // only the log is lost
			n.term, n.voted, n.initialMembers = term, voted, members
			n.boot()
		} else if w.chance(0.8) {
			w.count("wiped nodes started alone")
			n.startSecondCluster()
		}
	}},
}

// eraseDirectory removes all data on disk. The node stays out of the quorum until the others have
// removed it and added it again.
//
// The node may have told brokers about a term that no other node knows. Those brokers would wait
// until the quorum reaches that term. The simulation leaves this out, so the leader learns the term
// first.
func (n *node) eraseDirectory() {
	n.w.tracef("node %d: loses its directory", n.id)
	if l := n.w.leader(); l != nil {
		l.adoptTerm(n.term)
	}
	n.term, n.voted, n.lastLedTerm = 0, 0, 0
	n.log, n.memberEntries, n.snapshots, n.startOffset = nil, nil, nil, 0
	n.initialMembers, n.removed = &membership{}, !erasedVotes
	if !erasedVotes {
		n.directory++
	}
	n.announce()
}

// announce draws the description of the node for the voter set, with a new directory id.
func (n *node) announce() {
	n.w.voters[n.member()] = records.Voter{
		ID: n.id, DirectoryID: n.w.uuid(), MaxKRaft: 1,
		Endpoints: []records.VoterEndpoint{{Name: "CONTROLLER", Host: fmt.Sprintf("node%d", n.id), Port: 9093}},
	}
}

// canLoseNode reports whether the quorum survives the loss of one directory. All other nodes must
// work and know the members.
func (w *world) canLoseNode() bool {
	l := w.leader()
	return l != nil && l.canChangeMembers() && w.unavailable() == 0 && w.removedVoters() == 0 && !w.smallQuorum()
}

// smallQuorum reports whether a running node knows fewer than three voters.
func (w *world) smallQuorum() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return !n.removed && len(n.members().voters) < 3 && n.up })
}

// removedVoters counts the removed nodes that another node still counts as voters.
func (w *world) removedVoters() int {
	count := 0
	for _, n := range w.nodes {
		if n.removed && slices.ContainsFunc(w.nodes, func(m *node) bool {
			return !m.removed && slices.ContainsFunc(m.members().voters, func(v member) bool { return v.node == n.id })
		}) {
			count++
		}
	}
	return count
}

// changeQuorum takes the next step of a membership change. Removed nodes lose their membership
// first. Then a learner that has caught up becomes a voter. Only then a node joins or leaves.
func changeQuorum(w *world) {
	n := w.leader()
	if n == nil {
		return
	}
	m := n.members()
	for _, other := range w.nodes {
		if gone := m.membersOf(other); other.removed && len(gone) > 0 {
			n.proposeMembers(&membership{without(m.voters, gone), without(m.learners, gone)})
			return
		}
	}
	if len(m.learners) > 0 {
		next := m.learners[0]
		caughtUp := n.match[next.node] >= n.committed
		if caughtUp && n.proposeMembers(&membership{append(slices.Clone(m.voters), next), m.learners[1:]}) {
			w.count("voters added")
		}
		return
	}
	grow := len(m.voters) < 3 || len(m.voters) < 5 && w.chance(0.5)
	switch {
	case grow:
		w.addNode(n, m)
	case len(m.voters) > 3:
		gone := m.voters[w.rand.IntN(len(m.voters))]
		if w.chance(0.4) {
			gone = n.member()
		}
		if n.proposeMembers(&membership{without(m.voters, []member{gone}), m.learners}) {
			w.count("voters removed")
			w.nodes[gone.node-1].retire()
		}
	}
}

// addNode makes a node with an empty directory a learner: a removed one, or a new one.
func (w *world) addNode(leader *node, m *membership) {
	i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.removed && len(m.membersOf(n)) == 0 })
	if i < 0 {
		if len(w.nodes) == 5 {
			return
		}
		n := newNode(w, int32(len(w.nodes)+1))
		n.initialMembers, n.removed = &membership{}, true
		i = len(w.nodes)
		w.nodes = append(w.nodes, n)
	}
	n := w.nodes[i]
	if leader.proposeMembers(&membership{m.voters, append(slices.Clone(m.learners), n.member())}) {
		delete(leader.match, n.id)
		n.removed = false
		n.boot()
		n.retire()
	}
}

// retire stops the node and erases its directory if it is not a member after some time. Either the
// quorum has removed it, or the change that added it was lost with its leader.
func (n *node) retire() {
	n.w.after(n.w.between(time.Second, 4*time.Second), func() {
		l := n.w.leader()
		switch {
		case l == nil || !l.canChangeMembers():
			n.retire() // the membership is uncertain
		case l.members().contains(n) || n.removed:
		default:
			if n.up {
				n.crash()
			}
			n.eraseDirectory()
			n.removed = true
		}
	})
}
