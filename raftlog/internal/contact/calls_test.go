package contact

import "testing"

// changingNode has another list of members at each reading, until it reaches the last one.
type changingNode struct {
	Node
	lists [][]Member
}

func (n *changingNode) Members() []Member {
	members := n.lists[0]
	if len(n.lists) > 1 {
		n.lists = n.lists[1:]
	}
	return members
}

func (*changingNode) Removed() bool { return false }

// TestNewVoterIsNoFullDisk prevents that a leader refuses changes for lack of room, because a voter has joined at that moment.
func TestNewVoterIsNoFullDisk(t *testing.T) {
	self := Member{ID: "1:a", Address: "one:9093", Voter: true}
	joiner := Member{ID: "2:b", Address: "two:9093", Voter: true}

	node := new(changingNode)
	m := New(Config{Node: node})
	m.self = self.ID
	for readingsBefore := range 4 {
		node.lists = nil
		for range readingsBefore {
			node.lists = append(node.lists, []Member{self})
		}
		node.lists = append(node.lists, []Member{self, joiner})
		if m.needsVoterWithoutRoom() {
			t.Errorf("a voter that joins after %d readings of the members counts as a full disk", readingsBefore)
		}
	}

	node.lists = [][]Member{{self, joiner}}
	m.records[joiner.ID] = memberRecord{state: &NodeState{DiskFull: true}}
	if !m.needsVoterWithoutRoom() {
		t.Error("the full disk of one of two voters does not count")
	}
}
