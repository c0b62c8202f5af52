// Package inspection finds out how far a migration between Apache's controllers and YAKt has come, in either direction, and
// names the next step. It is the work of `yakt migrate status`, and changes nothing.
//
//	search.go    finds all controllers, starting from a few addresses, and asks what runs there
//	report.go    the result, with what the active controller says about voters and brokers
//	nextstep.go  the words for the next step, which package agreement chooses
//	combined.go  recognizes combined nodes, which are both broker and controller
//	beside.go    the next step for those, and for YAKt's nodes beside them
package inspection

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

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/rollback"
	"yakt/cmd/internal/migration/takeover"
	"yakt/records"
	"yakt/records/text/escape"
)

const (
	// requestTimeout is how long a search waits for one controller, or for a leader.
	requestTimeout = 5 * time.Second
	// unknownID is the node id of a controller that nobody has named yet.
	unknownID = -1
	// notAsked is the role of an address until it has been asked.
	notAsked takeover.Role = ""
)

// A search finds all controllers, starting from a few.
type search struct {
	cluster *client.Client

	// mu guards the maps while askAll asks several addresses at once. Between those rounds, one goroutine has them.
	mu sync.Mutex
	// found has each address that somebody has named, with what is known of it.
	found map[string]*Controller
	// combined says by node id whether a node of YAKt has named that node as a combined one.
	combined map[int32]bool
	// yaktAddrs has the addresses that a node beside combined nodes lists as YAKt's nodes, in its flag -e.
	yaktAddrs map[string]bool
	// fileAddrs has the controllers' addresses in the file of such a node, if it does not know the combined nodes yet.
	fileAddrs map[string]bool
	// yaktNodeResponded says that a node of YAKt that runs beside combined nodes has responded.
	yaktNodeResponded bool
	// registered has the ids of the controllers that are registered, according to Apache's controllers.
	registered map[int32]bool
	// listeners has the lines about listeners that each combined node needs as a plain broker, by node id.
	listeners map[int32][]string
}

// newSearch returns a search that knows the servers of a client, and has not asked them yet.
func newSearch(cluster *client.Client) *search {
	s := &search{
		cluster:    cluster,
		found:      map[string]*Controller{},
		combined:   map[int32]bool{},
		yaktAddrs:  map[string]bool{},
		fileAddrs:  map[string]bool{},
		registered: map[int32]bool{},
		listeners:  map[int32][]string{},
	}
	for _, addr := range cluster.Servers {
		s.add(unknownID, addr)
	}
	return s
}

// Run asks the servers of a client, and all controllers that they name. It waits for a server that
// is starting, and says so once on screen.
func Run(ctx context.Context, cluster *client.Client, screen io.Writer) (*Report, error) {
	var s *search
	start := time.Now()
	announced := false

	err := client.Retry(ctx, func() (again bool, _ error) {
		s = newSearch(cluster)
		s.askAll(ctx)
		anyAnswers := len(s.addresses(agreement.Silent)) < len(s.found)
		if anyAnswers {
			return false, nil
		}

		limit, err := s.explainSilence(ctx)
		waited := time.Since(start)
		again = waited < limit
		if again && !announced && waited >= requestTimeout {
			fmt.Fprintf(screen, "waiting for up to %v: %s\n", limit, escape.Lines(fmt.Sprint(err)))
			announced = true
		}
		return again, err
	})
	if err != nil {
		return nil, err
	}
	return s.report(ctx), nil
}

// explainSilence returns how long to wait for the first server, and why it does not answer. A node whose /readyz shows
// that it is starting gets the whole timeout. Otherwise the wait is short, since a new process opens its port within moments.
func (s *search) explainSilence(ctx context.Context) (limit time.Duration, _ error) {
	first := s.found[s.cluster.Servers[0]]
	why := s.cluster.WhyNotReady(ctx, first.Address)
	if why != "" {
		return s.cluster.Timeout, errors.New(why)
	}

	var failures []error
	for _, addr := range s.cluster.Servers {
		failure := s.cluster.ExplainRequest(addr, s.found[addr].failure)
		if !strings.Contains(failure.Error(), addr) {
			failure = fmt.Errorf("%s: %w", addr, failure)
		}
		failures = append(failures, failure)
	}
	return s.timeout(), client.WithServerAdvice(errors.Join(failures...))
}

// timeout returns the limit of one request. It is requestTimeout, unless --timeout is shorter.
func (s *search) timeout() time.Duration { return min(requestTimeout, s.cluster.Timeout) }

// add records that an address belongs to a node id, which may be unknownID, and returns the entry of that address.
// The entry is not kept if the address is invalid, like the placeholder for a voter without endpoints.
func (s *search) add(id int32, addr string) *Controller {
	s.mu.Lock()
	defer s.mu.Unlock()

	c := s.found[addr]
	if c == nil {
		c = &Controller{NodeID: id, Address: addr}
	}
	c.NodeID = max(c.NodeID, id) // Any real id is above unknownID.

	if _, _, err := config.SplitAddr(addr); err == nil {
		s.found[addr] = c
	}
	return c
}

// addresses returns the sorted addresses at which a role runs.
func (s *search) addresses(role takeover.Role) []string {
	all := slices.Sorted(maps.Keys(s.found))
	return slices.DeleteFunc(all, func(addr string) bool { return s.found[addr].Runs != role })
}

// askAll asks each new address, and those that the answers name.
func (s *search) askAll(ctx context.Context) {
	for {
		next := s.addresses(notAsked)
		if len(next) == 0 {
			return
		}
		peers.All(next, func(addr string) *Controller { return s.ask(ctx, addr) })
	}
}

// ask finds out what runs at an address. It fills and returns the entry of that address, and adds the controllers that
// the answer names.
func (s *search) ask(ctx context.Context, addr string) *Controller {
	ctx, cancel := context.WithTimeout(ctx, s.timeout())
	defer cancel()

	c := s.add(unknownID, addr)
	status, err := takeover.Ask(ctx, s.cluster.Caller(), addr, false)
	if err != nil {
		c.Runs = agreement.Silent
		c.Detail = err.Error()
		c.failure = err
		c.hung = errors.Is(err, client.ErrSkipped)
		c.unreachable = errors.As(err, new(*client.UnreachableError))
		s.askHandedBack(ctx, c)
		return c
	}

	s.add(status.NodeID, addr)
	for _, voter := range status.Voters {
		s.add(voter.ID, voter.Address)
	}

	c.Runs = status.Role
	switch status.Role {
	case takeover.RoleYAKt:
		c.facts.Epoch = status.Epoch
	case takeover.Apache:
		registered, _ := s.cluster.Controllers(ctx, addr) // If this one fails, the others name the rest.
		for id, registeredAddr := range registered {
			s.add(id, registeredAddr)
			s.mu.Lock()
			s.registered[id] = true
			s.mu.Unlock()
		}
	case takeover.Waiting:
		c.facts.Blocks = status.WhyNot != ""
		c.facts.Reason = status.Reason
		c.facts.Epoch = status.State.Epoch
		c.facts.LastEpoch = status.State.LastEpoch
		c.facts.End = status.State.End
		c.facts.VoterInOwnLog = status.State.IsOfVoter()
		c.Detail = cmp.Or(status.WhyNot, "go on")
	}

	if status.Combined != nil {
		c.facts.Epoch = status.Epoch // Beside combined nodes, a waiting node shows its epoch here too.
		s.addCombined(c, status.Combined)
	}
	return c
}

// askHandedBack corrects the entry of a silent address if a node runs there whose quorum has handed back. Such a node
// answers only requests about that.
func (s *search) askHandedBack(ctx context.Context, c *Controller) {
	answer, err := rollback.AskNode(ctx, s.cluster, c.Address, rollback.State)
	if err != nil || answer.Entry == nil {
		return
	}
	s.add(answer.Self.ID, c.Address)

	// The quorum's last entry names Apache's voters. They are combined nodes if the node itself is not among them.
	last := records.ParseRollback(answer.Entry)
	areCombined := !last.Lists(answer.Self.ID)
	for _, voter := range last.Last.KRaftVoters().Voters {
		s.add(voter.ID, peers.AddrOf(voter))
		s.mu.Lock()
		s.combined[voter.ID] = areCombined
		s.yaktNodeResponded = s.yaktNodeResponded || areCombined
		s.mu.Unlock()
	}
	c.facts.Epoch = last.Last.LeaderEpoch()

	if answer.Self.State == rollback.HandedBack {
		c.Runs = agreement.HandedBack
		c.Detail = ""
	} else {
		c.Runs = agreement.HandingBack
		c.Detail = strings.Join(answer.Self.Problems, "; ")
	}
}
