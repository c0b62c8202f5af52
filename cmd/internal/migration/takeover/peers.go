package takeover

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/peers"
	"yakt/raftlog/link"
)

const (
	// The pause between two questions to a controller is short after any change, and then grows.
	minPollInterval = 10 * time.Millisecond
	maxPollInterval = 500 * time.Millisecond
)

// peer has the last answer from an address, or why there was none.
type peer struct {
	Status
	failure string
	isSelf  bool // the address leads to this node
}

// snapshot returns a copy of the facts.
func (t *Takeover) snapshot() facts {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.facts
	f.peers = maps.Clone(f.peers)
	return f
}

func (f facts) state() agreement.State {
	s := agreement.State{Log: f.log, Note: f.note.Note, Committed: f.committed}
	s.Fit = f.checked && len(f.problems)+len(f.rehearsalProblems) == 0 && f.writeErr == nil
	return agreement.AsParticipant(s, f.view())
}

func (f facts) view() agreement.View {
	v := agreement.View{Rehearsed: f.rehearsed, AcceptLoss: f.acceptLoss}
	for _, addr := range slices.Sorted(maps.Keys(f.peers)) {
		s := f.peers[addr]
		if s.Role == Waiting && s.Cluster == f.cluster && s.State.Node != f.log.Node {
			v.Peers = append(v.Peers, s.State)
		}
		if s.Role == Running && (f.cluster == "" || s.Cluster == f.cluster) {
			v.Quorums = append(v.Quorums, agreement.Quorum{
				Address: addr, Epoch: s.Epoch, Voters: s.Voters, Places: s.Places, Replaying: s.Replaying,
			})
		}
		v.ApacheNearby = v.ApacheNearby || s.Role == Apache || s.Role == "" && s.failure == ""
	}
	v.OthersNamed = slices.ContainsFunc(f.configuredAddrs, func(addr string) bool {
		isOwn := func(v agreement.Voter) bool { return v.ID == f.log.Node && config.SameAddr(v.Address, addr) }
		return !f.peers[addr].isSelf && !slices.ContainsFunc(f.log.Voters, isOwn)
	})
	return v
}

// joinAddresses returns the addresses of the nodes whose quorum this one may join.
func (f facts) joinAddresses() []string { return agreement.JoinAddresses(f.state(), f.view()) }

// Addresses returns those of all other controllers that this node has heard of.
func (t *Takeover) Addresses() []string {
	f := t.snapshot()
	all := slices.AppendSeq(t.settings.ControllerAddrs(), maps.Keys(f.peers))
	voters := slices.Clone(f.note.Voters)
	for _, s := range f.peers {
		if s.Cluster == f.cluster || f.cluster == "" {
			voters = append(voters, s.Voters...)
		}
	}
	for _, v := range voters {
		if v.ID != t.settings.NodeID && v.Address != "" {
			all = append(all, v.Address)
		}
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(addr string) bool {
		return config.SameAddr(addr, t.settings.Advertise)
	})
}

// startPolling starts to ask each new address, until ctx ends.
func (t *Takeover) startPolling(ctx context.Context) {
	addresses := t.Addresses()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, addr := range addresses {
		if t.pollWakeups[addr] == nil {
			now := make(chan struct{}, 1)
			t.pollWakeups[addr], t.facts.peers[addr] = now, peer{}
			t.background.Go(func() { t.poll(ctx, addr, now) })
		}
	}
}

// pollNow ends the pauses between questions.
func (t *Takeover) pollNow() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, now := range t.pollWakeups {
		wake(now)
	}
}

func (t *Takeover) poll(ctx context.Context, addr string, now <-chan struct{}) {
	var told agreement.Note
	for pause := minPollInterval; ; pause = min(pause+pause/2, maxPollInterval) {
		before := t.snapshot()
		var s peer
		asking, cancel := context.WithTimeout(ctx, peers.Timeout)
		status, err := Ask(asking, t.security.Newcomer(), addr, before.note.Note != told)
		cancel()
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			s.failure, s.isSelf = err.Error(), errors.Is(err, link.ErrItself)
		default:
			s.Status, told = status, before.note.Note
		}
		last := before.peers[addr].Status
		last.State.Committed = s.State.Committed // it rises all the time
		if !reflect.DeepEqual(s.Status, last) {
			pause = minPollInterval
		}
		t.update(func(f *facts) {
			f.peers[addr] = s
			f.committed = agreement.KnownEvidence(f.state(), f.view())
		})
		select {
		case <-time.After(pause):
		case <-now:
			pause = minPollInterval
		case <-ctx.Done():
			return
		}
	}
}
