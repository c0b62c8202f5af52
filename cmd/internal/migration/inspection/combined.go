package inspection

// A combined node is both broker and controller. Such nodes are not replaced in a migration: YAKt's nodes start beside
// them, and take over by an election. This file recognizes them in a search. See docs/migrate/combined-nodes.md.

import (
	"context"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/takeover"
	"yakt/records"
)

// addCombined takes the answer of a node beside combined nodes, and adds the nodes of both kinds that it knows.
func (s *search) addCombined(c *Controller, answer *takeover.Combined) {
	c.takingOver = answer.Step != "" || answer.Retired
	for _, node := range slices.Concat(answer.Peers, answer.Nodes) {
		s.add(node.ID, node.Address)
	}

	// A node without a leader, or without a log, knows the combined nodes only from its file.
	var fromFile []string
	if len(answer.Nodes) == 0 {
		fromFile = answer.Servers
	}
	for _, addr := range fromFile {
		s.add(unknownID, addr)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.yaktNodeResponded = true
	for _, addr := range fromFile {
		s.fileAddrs[addr] = true
	}
	for _, node := range answer.Nodes {
		s.combined[node.ID] = true
	}
	for _, peer := range answer.Peers {
		s.yaktAddrs[peer.Address] = true
	}
	maps.Copy(s.listeners, answer.Listeners)
}

// markCombined recognizes the combined nodes. If there are any, it also drops the addresses that are left from earlier
// take-overs. active is the role of the leader, or empty.
func (s *search) markCombined(ctx context.Context, active takeover.Role) {
	anyCombined := false
	for _, c := range s.found {
		c.Combined = s.isCombined(ctx, c, active)
		if c.Combined {
			anyCombined = true
		}
	}
	if !anyCombined && !s.yaktNodeResponded {
		return
	}

	// All voters of a combined node are combined nodes, also those that do not answer.
	for _, c := range s.found {
		if anyCombined && active == takeover.Apache && c.Votes && c.Runs == agreement.Silent {
			c.Combined = true
		}
	}

	// Without a leader and without a node of YAKt, nobody can tell which of the silent addresses the cluster needs.
	if active == "" && !s.yaktNodeResponded {
		return
	}

	// The log keeps the registrations of nodes from earlier take-overs. The operator should not be told to start those,
	// so a silent address only counts if somebody still names it.
	maps.DeleteFunc(s.found, func(addr string, c *Controller) bool {
		isMember := c.Combined || c.Votes
		isNamed := s.yaktAddrs[addr] || slices.Contains(s.cluster.Servers, addr)
		return c.Runs == agreement.Silent && !isMember && !isNamed
	})
}

// isCombined reports whether a controller is a combined node. It adds the node id of one that has not told it yet.
func (s *search) isCombined(ctx context.Context, c *Controller, active takeover.Role) bool {
	if s.combined[c.NodeID] {
		return true
	}
	isInFile := s.fileAddrs[c.Address] && !s.yaktAddrs[c.Address]
	if c.Runs != takeover.Apache {
		return isInFile && c.Runs == agreement.Silent && active == ""
	}

	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()

	// Under a leader, an address without an id is only the second name of a controller.
	id := c.NodeID
	if id < 0 && active == "" {
		id, _ = s.cluster.NodeIDAt(ctx, c.Address) // It stays negative after a failure.
	}
	if id < 0 {
		return isInFile
	}

	isBroker, err := s.cluster.IsAlsoBroker(ctx, c.Address, id)
	if err != nil {
		return isInFile
	}
	if isBroker {
		c.NodeID = id
	}
	return isBroker
}

// markOtherLeaders finds the combined nodes that lead, although a node of YAKt has a later log than theirs. A take-over
// lets the epoch jump, and a rollback lets it jump again. So such a leader is from before both, or from a new cluster.
func (s *search) markOtherLeaders(ctx context.Context) {
	var yaktEpoch int32
	var running []*Controller
	for _, c := range s.found {
		switch {
		case c.Runs == takeover.RoleYAKt || c.Runs == agreement.HandingBack:
			yaktEpoch = max(yaktEpoch, c.facts.Epoch)
		case c.Runs == takeover.Apache && c.Combined:
			running = append(running, c)
		}
	}
	if yaktEpoch < records.RestoredGap {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()
	leadsAnotherLog := peers.All(running, func(c *Controller) bool {
		quorum := s.cluster.QuorumLedAt(ctx, c.Address)
		return quorum != nil && yaktEpoch-quorum.Epoch >= records.RestoredGap
	})
	for i, c := range running {
		c.leadsAnotherLog = leadsAnotherLog[i]
	}
}

// describeCombined completes a report with what it says about combined nodes.
func (s *search) describeCombined(r *Report) {
	r.yaktNodeResponded = s.yaktNodeResponded
	r.hasCombined = s.yaktNodeResponded
	for _, c := range r.Controllers {
		if !c.Combined {
			continue
		}
		r.hasCombined = true
		if c.Votes && c.facts.Follows { // The leader lists such a node only as a voter, but its broker follows too.
			r.Followed = append(r.Followed, c.NodeID)
		}
	}
	if r.Active == takeover.Apache {
		r.leftRegistered = s.leftRegistered(r)
	}
	if r.Active != takeover.RoleYAKt {
		return
	}

	// A former voter whose broker follows YAKt without a controller is a plain broker by now, and is left out.
	r.Controllers = slices.DeleteFunc(r.Controllers, func(c Controller) bool {
		return c.Combined && c.Runs != takeover.Apache && slices.Contains(r.Followed, c.NodeID)
	})

	var voterAddrs []string
	for _, c := range r.Controllers {
		if c.Votes {
			voterAddrs = append(voterAddrs, c.Address)
		}
	}
	for i, c := range r.Controllers {
		if c.Combined && c.Runs == takeover.Apache && !c.leadsAnotherLog {
			r.Controllers[i].PlainBroker = s.plainBrokerLines(c.NodeID, voterAddrs)
		}
	}
}

// leftRegistered returns the sorted ids of the registered controllers that neither vote, nor run Apache's controller.
func (s *search) leftRegistered(r *Report) []int32 {
	ids := slices.Sorted(maps.Keys(s.registered))
	return slices.DeleteFunc(ids, func(id int32) bool {
		_, isInUse := r.find(func(c Controller) bool { return c.NodeID == id && (c.Votes || c.Runs == takeover.Apache) })
		return isInUse
	})
}

// plainBrokerLines returns the changes of its properties file that make a combined node a plain broker of YAKt's voters.
func (s *search) plainBrokerLines(id int32, voterAddrs []string) []string {
	listeners := s.listeners[id]
	if listeners == nil {
		listeners = []string{"# remove the controller's entry from listeners and advertised.listeners"}
	}

	lines := []string{"process.roles=broker"}
	lines = append(lines, listeners...)
	return append(lines,
		"controller.quorum.bootstrap.servers="+strings.Join(voterAddrs, ","),
		"# remove controller.quorum.voters and controller.quorum.auto.join.enable")
}
