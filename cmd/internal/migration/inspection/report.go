package inspection

// This file has the result of `yakt migrate status`, and builds it from what the controllers have answered and from how
// their leader describes its quorum. Scripts read it as JSON, so the names in the tags must stay.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/takeover"
	"yakt/controller/report"
)

// Report is the state of all controllers and brokers.
type Report struct {
	Controllers []Controller `json:"controllers"`
	// Active says whether the controller that leads is Apache's or YAKt's. It is empty if none leads.
	Active takeover.Role `json:"active"`
	// Followed has the brokers that fetch the log of the active controller.
	Followed []int32 `json:"brokersThatFollow"`
	// Missing has the registered brokers that do not. It is empty under Apache's leader, which does not list them.
	Missing []int32 `json:"brokersThatDoNot"`
	// Lost has those among Missing that know committed records which the log lacks.
	Lost []int32 `json:"brokersThatKnowLostRecords,omitempty"`
	// Unsupported says which controller runs a release that YAKt does not support. Such a controller cannot describe
	// its quorum, so an empty Active then means that the active controller is unknown.
	Unsupported string `json:"unsupported,omitempty"`
	// Complete says that the migration to YAKt has no step left.
	Complete bool `json:"complete"`
	// Next tells the operator what to do.
	Next string `json:"next"`

	// hasCombined says that some controllers are combined nodes, which migrate in another way.
	hasCombined bool
	// yaktNodeResponded says that a node of YAKt beside them has responded.
	yaktNodeResponded bool
	// leftRegistered has the controllers that are still registered with the combined nodes' leader, but not its voters.
	leftRegistered []int32
}

// Controller is the state of one address.
type Controller struct {
	// NodeID is -1 if it is unknown.
	NodeID  int32         `json:"nodeId"`
	Address string        `json:"address"`
	Runs    takeover.Role `json:"runs"`
	Leads   bool          `json:"leads"`
	// Votes says that the active controller lists this one among its voters.
	Votes bool `json:"votes"`
	// Detail is what the node says about its state, or why it has not answered.
	Detail string `json:"detail"`

	// Combined says that the controller is a broker too.
	Combined bool `json:"combined,omitempty"`
	// PlainBroker has the lines for its properties file that make a combined node a plain broker.
	PlainBroker []string `json:"plainBroker,omitempty"`

	// facts has what else the next step depends on. Votes above only means that the controller is listed as a voter.
	// facts.Votes means that the leader hears from it too.
	facts agreement.Controller
	// failure is the error of the request to a controller that is silent.
	failure error
	// unreachable says that this command cannot dial the address, and that no controller has found it dead.
	unreachable bool
	// hung says that the address is one of several servers, and has not reacted while another one has.
	hung bool
	// takingOver says that the node has begun to take over from combined nodes.
	takingOver bool
	// leadsAnotherLog says that a combined node leads a log that is older than the one of YAKt's nodes.
	leadsAnotherLog bool
}

// report asks the leader, and the voters that only it knows, and returns the result of the search.
func (s *search) report(ctx context.Context) *Report {
	r := &Report{Followed: []int32{}, Missing: []int32{}} // They are [] in JSON, and never null.

	var members []client.Member
	quorum, role := s.findLeader(ctx)
	if quorum != nil {
		r.Active = role
		members = quorum.Members
		s.addMembers(r, members)
		s.askAll(ctx)
	}

	if r.Active != takeover.RoleYAKt {
		r.Unsupported = s.findUnsupported(ctx)
	}

	s.markCombined(ctx, r.Active)
	s.markOtherLeaders(ctx)
	r.Controllers = s.uniqueControllers()
	r.markFollowers(members)
	s.describeCombined(r)

	r.Next, r.Complete = r.withoutHungStrangers().nextStep()
	if unreachable := r.unreachableAddresses(); len(unreachable) > 0 && s.runsOutside() {
		// Any other step would rest on the guess that those controllers are down.
		r.Next = fmt.Sprintf("Run this command where %s can be reached. It cannot reach that from here, so the next step is unknown.",
			strings.Join(unreachable, ", "))
		r.Complete = false
	}
	return r
}

// withoutHungStrangers returns a copy of the report without the hung addresses that only --server names, such as that of
// a broken tunnel. While a controller leads, such an address is no reason to start anything.
func (r Report) withoutHungStrangers() *Report {
	r.Controllers = slices.DeleteFunc(slices.Clone(r.Controllers), func(c Controller) bool {
		return c.hung && c.NodeID == unknownID && r.Active != "" && !r.hasCombined
	})
	return &r
}

// unreachableAddresses returns the addresses of the controllers that this command cannot dial.
func (r *Report) unreachableAddresses() (addrs []string) {
	for _, c := range r.Controllers {
		if c.unreachable && c.Runs == agreement.Silent {
			addrs = append(addrs, c.Address)
		}
	}
	return addrs
}

// runsOutside reports whether a running controller cannot be dialed at its advertised address, as from behind a forwarded
// port. A failure to dial then says nothing about any other controller either.
func (s *search) runsOutside() bool {
	isAdvertisedApache := func(addr string) bool { return s.found[addr].NodeID >= 0 }
	apaches := s.addresses(takeover.Apache)
	if len(s.registered) > 0 && len(apaches) > 0 && !slices.ContainsFunc(apaches, isAdvertisedApache) {
		return true // One of Apache's controllers has listed them all, including itself.
	}

	for _, silent := range s.found {
		for _, other := range s.found {
			isSameNode := silent.NodeID >= 0 && other.NodeID == silent.NodeID
			if silent.unreachable && isSameNode && other.Runs != agreement.Silent && other != silent {
				return true
			}
		}
	}
	return s.cluster.Detoured()
}

// findUnsupported describes one of Apache's controllers whose release YAKt does not support, or returns "".
func (s *search) findUnsupported(ctx context.Context) string {
	controllers := *s.cluster
	controllers.Servers = s.addresses(takeover.Apache)
	if err := controllers.CheckReleases(ctx); err != nil {
		return err.Error()
	}
	return ""
}

// findLeader returns the quorum that has a leader, and the role of its controllers. The quorum is nil if there is none.
//
// Once a node runs YAKt, only its quorum counts: old controllers of Apache may elect a leader that no broker follows.
func (s *search) findLeader(ctx context.Context) (*client.Quorum, takeover.Role) {
	if len(s.addresses(takeover.RoleYAKt)) == 0 {
		return s.describeAt(ctx, takeover.Apache), takeover.Apache
	}
	quorum := s.describeAt(ctx, takeover.RoleYAKt)
	if quorum != nil || !s.yaktNodeResponded {
		return quorum, takeover.RoleYAKt
	}

	// The exception is a node beside combined nodes that has missed the rollback, after which one of them leads.
	quorum = s.describeAt(ctx, takeover.Apache)
	if quorum != nil && slices.Contains(s.addresses(takeover.Apache), quorum.LeaderAddr) {
		return quorum, takeover.Apache
	}
	return nil, ""
}

// describeAt asks the controllers with a role for their quorum. It returns nil if no leader answers.
func (s *search) describeAt(ctx context.Context, role takeover.Role) *client.Quorum {
	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()

	controllers := *s.cluster
	controllers.Servers = s.addresses(role)
	quorum, err := controllers.DescribeOnce(ctx, report.StopRisksTag) // With this tag, YAKt's leader lists all brokers.
	if err != nil {
		return nil
	}
	return quorum
}

// addMembers adds the voters of the active controller to the search, and its brokers to the report.
func (s *search) addMembers(r *Report, members []client.Member) {
	yaktLeads := r.Active == takeover.RoleYAKt
	for _, member := range members {
		switch {
		case member.Votes:
			voter := s.add(member.ID, member.Address())
			voter.Votes = true
			voter.Leads = member.Leads
		case yaktLeads && member.Broker == nil:
			// This observer is no broker. It may be a controller that is joining.
		case isHeard(member):
			r.Followed = append(r.Followed, member.ID)
		case yaktLeads:
			r.Missing = append(r.Missing, member.ID)
			if member.Lost {
				r.Lost = append(r.Lost, member.ID)
			}
		}
	}
}

// isHeard reports whether a member fetches from the leader, which otherwise does not know its lag.
func isHeard(member client.Member) bool { return member.Lag >= 0 }

// markFollowers records which controllers the leader hears from. One id can be a member twice: a controller that has lost
// its directory is a silent voter under the old directory id, and an observer under the new one.
func (r *Report) markFollowers(members []client.Member) {
	for _, member := range members {
		takesPart := member.Leads || isHeard(member)
		i := slices.IndexFunc(r.Controllers, func(c Controller) bool { return c.NodeID == member.ID })
		if i < 0 || !takesPart {
			continue
		}

		facts := &r.Controllers[i].facts
		facts.Follows = true
		if member.Votes {
			facts.Votes = true
		}
	}
}

// uniqueControllers lists each controller once, although it may have answered under two names. They are sorted by id.
func (s *search) uniqueControllers() (all []Controller) {
	// Apache's controllers tell their ids together with their own addresses. Once they have, an address of theirs
	// without an id is only a second name.
	hasID := func(addr string) bool { return s.found[addr].NodeID >= 0 }
	apacheHasToldIDs := slices.ContainsFunc(s.addresses(takeover.Apache), hasID)

	for _, addr := range slices.Sorted(maps.Keys(s.found)) {
		c := *s.found[addr]
		isSecondName := c.NodeID < 0 && c.Runs == takeover.Apache && apacheHasToldIDs
		if isSecondName {
			continue
		}

		i := slices.IndexFunc(all, func(other Controller) bool { return c.NodeID >= 0 && other.NodeID == c.NodeID })
		if i < 0 {
			all = append(all, c)
		} else if c.isBetterEntryThan(all[i]) {
			all[i] = c
		}
	}

	slices.SortStableFunc(all, func(a, b Controller) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return all
}

// isBetterEntryThan chooses between two addresses of one node id. The one that the leader lists is best, and a silent
// one that it does not list is worst.
func (c Controller) isBetterEntryThan(other Controller) bool {
	otherIsStale := other.Runs == agreement.Silent && !other.Votes
	return c.Votes || otherIsStale
}
