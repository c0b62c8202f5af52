// Package survey finds out how far a migration has come, in either direction, and names the next step.
package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/handback"
	"yakt/cmd/internal/migration/takeover"
	"yakt/cmd/internal/peers"
	"yakt/controller/query"
	"yakt/records"
)

// requestTimeout is how long a survey waits for one controller, or for a leader.
const requestTimeout = 5 * time.Second

// Report is the state of all controllers and brokers.
type Report struct {
	Controllers []Controller `json:"controllers"`
	// Active is the kind of the controller that leads, or empty.
	Active   takeover.Role `json:"active"`
	Followed []int32       `json:"brokersThatFollow"`                    // its log
	Missing  []int32       `json:"brokersThatDoNot"`                     // only YAKt tells
	Lost     []int32       `json:"brokersThatKnowLostRecords,omitempty"` // among those
	Complete bool          `json:"complete"`
	Next     string        `json:"next"`

	hasCombined bool // some controllers are combined nodes
}

// Controller is the state of one address.
type Controller struct {
	NodeID  int32         `json:"nodeId"` // -1: unknown
	Address string        `json:"address"`
	Runs    takeover.Role `json:"runs"`
	Leads   bool          `json:"leads"`
	Votes   bool          `json:"votes"` // in the quorum that has a leader
	Detail  string        `json:"detail"`

	Combined    bool     `json:"combined,omitempty"`    // it is a broker too
	PlainBroker []string `json:"plainBroker,omitempty"` // the lines of its file that end that

	// What else the next step depends on.
	facts      agreement.Controller
	takingOver bool // it has begun to take over from combined nodes
}

// Take asks the servers of a client, and all controllers that they name. It waits for a server that
// is starting, and says so once on screen.
func Take(ctx context.Context, cluster *client.Client, screen io.Writer) (*Report, error) {
	var s *survey
	began, said := time.Now(), false
	err := client.Retry(ctx, func() (again bool, _ error) {
		s = &survey{cluster: cluster, found: map[string]*Controller{}, yaktAddrs: map[string]bool{}, combined: map[int32]bool{}, listeners: map[int32][]string{}}
		for _, addr := range cluster.Servers {
			s.add(-1, addr)
		}
		s.askAll(ctx)
		if len(s.addresses(agreement.Silent)) < len(s.found) {
			return false, nil
		}
		first := s.found[cluster.Servers[0]]
		limit := min(requestTimeout, cluster.Timeout) // a new process opens its port within moments
		err := fmt.Errorf("%s: %s; set --server to a running controller", first.Address, first.Detail)
		if why := cluster.WhyNotReady(ctx, first.Address); why != "" {
			limit, err = cluster.Timeout, errors.New(why)
		}
		waited := time.Since(began)
		if !said && waited >= requestTimeout && waited < limit {
			fmt.Fprintf(screen, "waiting for up to %v: %v\n", limit, err)
			said = true
		}
		return waited < limit, err
	})
	if err != nil {
		return nil, err
	}
	return s.report(ctx), nil
}

func (s *survey) report(ctx context.Context) *Report {
	r := &Report{Followed: []int32{}, Missing: []int32{}}
	var members []client.Member
	if q, role := s.describe(ctx); q != nil {
		r.Active, members = role, q.Members
		for _, m := range q.Members {
			switch {
			case m.Votes:
				voter := s.add(m.ID, m.Address())
				voter.Votes, voter.Leads = true, m.Leads
			case m.Broker == nil && role == takeover.Running:
			case m.Lag >= 0:
				r.Followed = append(r.Followed, m.ID)
			case role == takeover.Running:
				r.Missing = append(r.Missing, m.ID)
				if m.Lost {
					r.Lost = append(r.Lost, m.ID)
				}
			}
		}
		s.askAll(ctx)
	}
	s.markCombined(ctx)
	r.Controllers = s.uniqueControllers()
	for _, m := range members {
		i := slices.IndexFunc(r.Controllers, func(c Controller) bool { return c.NodeID == m.ID })
		if i >= 0 && (m.Leads || m.Lag >= 0) {
			seen := &r.Controllers[i].facts
			seen.Follows, seen.Votes = true, seen.Votes || m.Votes
		}
	}
	s.describeCombined(r)
	r.Next, r.Complete = r.NextStep()
	return r
}

// A survey finds all controllers, starting from a few.
type survey struct {
	cluster *client.Client
	mu      sync.Mutex
	found   map[string]*Controller // by address

	combined  map[int32]bool
	yaktAddrs map[string]bool    // the addresses that a node beside them has in -e
	listeners map[int32][]string // see takeover.Combined
}

func (s *survey) add(id int32, addr string) *Controller {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := cmp.Or(s.found[addr], &Controller{NodeID: id, Address: addr})
	c.NodeID = max(c.NodeID, id)
	if _, _, err := config.SplitAddr(addr); err == nil {
		s.found[addr] = c
	}
	return c
}

func (s *survey) addresses(role takeover.Role) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.found)), func(addr string) bool {
		return s.found[addr].Runs != role
	})
}

// askAll asks each new address, and those that the answers name.
func (s *survey) askAll(ctx context.Context) {
	for next := s.addresses(""); len(next) > 0; next = s.addresses("") {
		peers.All(next, func(addr string) *Controller { return s.ask(ctx, addr) })
	}
}

func (s *survey) ask(ctx context.Context, addr string) *Controller {
	ctx, cancel := context.WithTimeout(ctx, min(requestTimeout, s.cluster.Timeout))
	defer cancel()
	c := s.add(-1, addr)
	status, err := takeover.Ask(ctx, s.cluster.Caller(), addr, false)
	if err != nil {
		c.Runs, c.Detail = agreement.Silent, err.Error()
		s.askHandedBack(ctx, c)
		return c
	}
	s.add(status.NodeID, addr)
	for _, v := range status.Voters {
		s.add(v.ID, v.Address)
	}
	switch c.Runs = status.Role; {
	case c.Runs == takeover.Running:
		c.facts.Epoch = status.Epoch
	case c.Runs == takeover.Apache:
		registered, _ := s.cluster.Controllers(ctx, addr) // the others name the rest
		for id, addr := range registered {
			s.add(id, addr)
		}
	case c.Runs == takeover.Waiting:
		c.facts.Blocks, c.facts.Reason = status.WhyNot != "", status.Reason
		c.facts.Epoch, c.facts.LastEpoch = status.State.Epoch, status.State.LastEpoch
		c.Detail = cmp.Or(status.WhyNot, "go on")
	}
	if status.Combined != nil {
		c.facts.Epoch = status.Epoch
		s.addCombined(c, status.Combined)
	}
	return c
}

// askHandedBack asks a node that serves nothing else any more.
func (s *survey) askHandedBack(ctx context.Context, c *Controller) {
	a, err := handback.AskNode(ctx, s.cluster, c.Address, handback.State)
	if err != nil || a.Entry == nil {
		return
	}
	s.add(a.Self.ID, c.Address)
	last := records.ParseHandBack(a.Entry)
	for _, v := range last.Last.KRaftVoters().Voters {
		s.add(v.ID, peers.AddrOf(v))
		s.mu.Lock()
		s.combined[v.ID] = !last.Lists(a.Self.ID)
		s.mu.Unlock()
	}
	if c.Runs, c.Detail = agreement.HandedBack, ""; a.Self.State != handback.HandedBack {
		c.Runs, c.Detail = agreement.HandingBack, strings.Join(a.Self.Problems, "; ")
	}
}

// describe returns the quorum that has a leader, or nil. YAKt's comes first.
func (s *survey) describe(ctx context.Context) (*client.Quorum, takeover.Role) {
	if len(s.addresses(takeover.Running)) == 0 {
		return s.describeAt(ctx, takeover.Apache), takeover.Apache
	}
	if q := s.describeAt(ctx, takeover.Running); q != nil || len(s.combined) == 0 {
		return q, takeover.Running
	}
	if q := s.describeAt(ctx, takeover.Apache); q != nil && s.combined[q.Leader] { // a node has missed the hand-back
		return q, takeover.Apache
	}
	return nil, ""
}

func (s *survey) describeAt(ctx context.Context, role takeover.Role) *client.Quorum {
	ctx, cancel := context.WithTimeout(ctx, min(requestTimeout, s.cluster.Timeout))
	defer cancel()
	c := *s.cluster
	c.Servers = s.addresses(role)
	q, err := c.DescribeOnce(ctx, query.StopRisksTag)
	if err != nil {
		return nil
	}
	return q
}

// uniqueControllers lists each controller once, although it may have answered under two names.
func (s *survey) uniqueControllers() (all []Controller) {
	named := slices.ContainsFunc(s.addresses(takeover.Apache), func(addr string) bool { return s.found[addr].NodeID >= 0 })
	for _, addr := range slices.Sorted(maps.Keys(s.found)) {
		c := *s.found[addr]
		i := slices.IndexFunc(all, func(other Controller) bool { return other.NodeID == c.NodeID && c.NodeID >= 0 })
		switch {
		case c.NodeID < 0 && c.Runs == takeover.Apache && named: // it is listed under its own name too
		case i < 0:
			all = append(all, c)
		case c.Votes, all[i].Runs == agreement.Silent && !all[i].Votes:
			all[i] = c
		}
	}
	slices.SortStableFunc(all, func(a, b Controller) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return all
}
