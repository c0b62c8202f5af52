package contact

// This file sums up, for health checks and `yakt status`, what the calls between this node and the other members of
// the quorum have shown. That includes the nodes that this one has refused because they may be copies of a member's
// data directory. Package raftlog exports Standing and Stranger, so their names and fields are released.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// refusalLifetime is how long Standing shows a refusal. A node that keeps running is refused every few seconds.
	refusalLifetime = 10 * time.Second
	// maxRefusals limits how many refused server ids a node remembers.
	maxRefusals = 16
)

// Standing is what the calls have shown. Each of its maps gives a reason, as text, by node id.
type Standing struct {
	// Connected is set if this node can call, and be called by, a majority of the voters that includes itself.
	Connected bool
	// Moving is set if this node advertises another address than its log has, and no leader has accepted that yet.
	Moving bool
	// Uncalled has the voters that this node cannot call.
	Uncalled map[int32]string
	// Unheard has the voters that this node can call, but that cannot call it.
	Unheard map[int32]string
	// Differing has the members whose committed log differs from this node's.
	Differing map[int32]string
	// Strangers has the nodes that this one has refused lately.
	Strangers []Stranger
}

// Stranger is a node that has the ids of a member, but is refused at an address.
type Stranger struct {
	Node    int32
	Address string
	Why     string
	// Unlisted is set if it would be admitted if the settings named that address.
	Unlisted bool
}

// A refusal is what this node remembers of a Stranger.
type refusal struct {
	stranger Stranger
	at       time.Time
	// atOtherAddress is set if the stranger has advertised another address than the member's. Otherwise it is a
	// second process that claims the member's own address.
	atOtherAddress bool
}

// Standing returns the present evidence.
func (m *Monitor) Standing() Standing {
	standing := Standing{
		Connected: m.isConnected(),
		Moving:    m.Moving(),
		Uncalled:  map[int32]string{},
		Unheard:   map[int32]string{},
		Differing: map[int32]string{},
	}

	others, _ := m.otherMembers()
	for _, member := range others {
		standing.addMember(member, m.record(member.ID))
	}

	standing.Strangers = m.recentStrangers()
	return standing
}

// addMember adds the problems that the record of a member shows.
func (s *Standing) addMember(member Member, record memberRecord) {
	node := nodeID(member.ID)

	if member.Voter && !record.worksBothWays() {
		switch {
		case record.outboundErr != nil:
			s.Uncalled[node] = record.outboundErr.Error()
		case record.inboundErr != "":
			s.Unheard[node] = record.inboundErr
		}
	}

	// A call that fails compares no logs, so a difference is then only that of an earlier call.
	if record.difference != nil && record.outboundErr == nil {
		s.Differing[node] = record.difference.String()
	}
}

// recentStrangers returns the nodes that were refused lately and have not been admitted since, by server id.
func (m *Monitor) recentStrangers() []Stranger {
	m.mu.Lock()
	defer m.mu.Unlock()

	var strangers []Stranger
	for _, id := range slices.Sorted(maps.Keys(m.refusals)) {
		r := m.refusals[id]
		admittedSince := r.atOtherAddress && sameAddress(r.stranger.Address, m.transport.Address(id))
		if !admittedSince && time.Since(r.at) < refusalLifetime {
			strangers = append(strangers, r.stranger)
		}
	}
	return strangers
}

// refuse remembers that a node with the id of a member is refused at an address, and returns the error for that node.
func (m *Monitor) refuse(id raft.ServerID, address string, why error) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	maps.DeleteFunc(m.refusals, func(_ raft.ServerID, r refusal) bool {
		return time.Since(r.at) > refusalLifetime
	})

	_, refusedBefore := m.refusals[id]
	if refusedBefore || len(m.refusals) < maxRefusals {
		isDuplicate := errors.As(why, new(duplicateError))
		m.refusals[id] = refusal{
			stranger:       Stranger{Node: nodeID(id), Address: address, Why: why.Error(), Unlisted: why == errUnlisted},
			at:             time.Now(),
			atOtherAddress: !isDuplicate,
		}
	}
	return fmt.Errorf("node %d is refused at %s: %w", nodeID(id), address, why)
}
