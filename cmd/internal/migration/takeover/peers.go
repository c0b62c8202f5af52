package takeover

// A node that waits to take over polls each other controller for its Status, with one goroutine for each address. The
// answers go into the node's facts, and may name further controllers.

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/migration/agreement"
	"yakt/raftlog/link"
)

const (
	// minPollInterval is the pause between two requests to a controller after any change. It is short because the
	// cluster has no active controller while the nodes agree.
	minPollInterval = 10 * time.Millisecond
	// maxPollInterval is the pause to which it grows while nothing changes.
	maxPollInterval = 500 * time.Millisecond
)

// Addresses returns those of all other controllers that this node has heard of: from its settings, from Apache's
// log or leader, and from its peers. They are sorted.
func (t *Takeover) Addresses() []string {
	f := t.snapshot()
	addresses := slices.AppendSeq(t.settings.ControllerAddrs(), maps.Keys(f.peers))

	voters := slices.Clone(f.stored.Voters)
	for _, p := range f.peers {
		if f.mayBelongTo(p.status.Cluster) {
			voters = append(voters, p.status.Voters...)
		}
	}
	for _, voter := range voters {
		if voter.ID != t.settings.NodeID && voter.Address != "" {
			addresses = append(addresses, voter.Address)
		}
	}

	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	isOwn := func(addr string) bool { return config.SameAddr(addr, t.settings.Advertise) }
	return slices.DeleteFunc(addresses, isOwn)
}

// startPolling starts a goroutine for each address that has none yet. They run until ctx ends.
func (t *Takeover) startPolling(ctx context.Context) {
	addresses := t.Addresses()

	t.mu.Lock()
	defer t.mu.Unlock()
	for _, addr := range addresses {
		if t.pollWakeups[addr] != nil {
			continue
		}
		wakeup := make(chan struct{}, 1)
		t.pollWakeups[addr] = wakeup
		t.facts.peers[addr] = peer{}
		t.background.Go(func() { t.poll(ctx, addr, wakeup) })
	}
}

// pollNow lets each goroutine ask its address at once.
func (t *Takeover) pollNow() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, wakeup := range t.pollWakeups {
		wake(wakeup)
	}
}

// poll asks one address for its status until ctx ends, and backs off while the answers stay the same.
func (t *Takeover) poll(ctx context.Context, addr string, wakeup <-chan struct{}) {
	// announced is this node's promise at the last request that was answered. If the promise has changed since, the next
	// request says so, and the peer asks back at once.
	var announced agreement.Promise
	interval := minPollInterval

	for {
		before := t.snapshot()
		hasNews := before.stored.Promise != announced
		status, err := t.askPeer(ctx, addr, hasNews)
		if ctx.Err() != nil {
			return
		}

		var answer peer
		if err != nil {
			answer.failure = err.Error()
			answer.isSelf = errors.Is(err, link.ErrItself)
		} else {
			answer.status = status
			announced = before.stored.Promise
		}

		if statusChanged(before.peers[addr].status, answer.status) {
			interval = minPollInterval
		}
		t.update(func(f *facts) {
			f.peers[addr] = answer
			f.committed = agreement.KnownEvidence(f.state(), f.view()) // The evidence stays if the peer goes away.
		})

		select {
		case <-time.After(interval):
		case <-wakeup:
			interval = minPollInterval
		case <-ctx.Done():
			return
		}
		interval = min(interval+interval/2, maxPollInterval)
	}
}

// askPeer is Ask as this node, with a timeout.
func (t *Takeover) askPeer(ctx context.Context, addr string, hasNews bool) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, peers.Timeout)
	defer cancel()
	return Ask(ctx, t.security.Newcomer(), addr, hasNews)
}

// statusChanged reports whether two answers differ in more than the high watermark, which rises all the time.
func statusChanged(before, after Status) bool {
	before.State.Committed = after.State.Committed
	return !reflect.DeepEqual(after, before)
}
