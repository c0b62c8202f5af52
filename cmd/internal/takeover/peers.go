package takeover

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/security"
	"yakt/cmd/internal/takeover/agreement"
	"yakt/records"
)

const (
	// The pause between two questions to a controller is short after any change, and then grows.
	shortestPause = 10 * time.Millisecond
	longestPause  = 500 * time.Millisecond
	askTimeout    = 10 * time.Second
)

// sighting is the last answer from an address, or why there was none.
type sighting struct {
	Standing
	failure string
}

// snapshot returns a copy of the facts.
func (t *Takeover) snapshot() facts {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.facts
	f.seen = maps.Clone(f.seen)
	return f
}

func (f facts) state() agreement.State {
	s := agreement.State{Log: f.log, Note: f.note.Note}
	s.Fit = f.checked && f.unfit == "" && len(f.problems)+len(f.objection) == 0 && f.unwritten == nil && !f.mayNotBeAlone()
	if s.End == 0 {
		s.Note = agreement.Note{Phase: agreement.Done}
	}
	return s
}

// mayNotBeAlone reports whether the log names a single voter, while Apache may run at another address
// in the settings. The directory may have been formatted with --standalone by mistake.
func (f facts) mayNotBeAlone() bool {
	return len(f.log.Voters) == 1 && slices.ContainsFunc(slices.Collect(maps.Values(f.seen)), func(s sighting) bool {
		return s.Role == Apache || s.Role == "" && s.failure == ""
	})
}

func (f facts) view() agreement.View {
	v := agreement.View{Rehearsed: f.rehearsed, Committed: f.committed}
	for _, addr := range slices.Sorted(maps.Keys(f.seen)) {
		if s := f.seen[addr]; s.Role == Waiting && s.Cluster == f.cluster && s.State.Node != f.log.Node {
			v.Peers = append(v.Peers, s.State)
		}
	}
	return v
}

// continues reports whether a node is in a quorum that continues this node's log. A cluster that was
// started by mistake may have the same id, but not the epoch.
func (f facts) continues(s Standing) bool {
	return s.Role == Running && s.Epoch > 0 && (f.cluster == "" || s.Cluster == f.cluster) &&
		(f.log.End == 0 || s.Epoch-f.log.LastEpoch >= records.RestoredGap)
}

// quorum returns the addresses of such nodes.
func (f facts) quorum() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.seen)), func(addr string) bool {
		return !f.continues(f.seen[addr].Standing)
	})
}

// Addresses returns those of all other controllers that this node has heard of.
func (t *Takeover) Addresses() []string {
	f := t.snapshot()
	all := slices.AppendSeq(t.settings.ControllerAddrs(), maps.Keys(f.seen))
	voters := slices.Clone(f.note.Voters)
	for _, s := range f.seen {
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

// watch starts to ask each new address, until ctx ends.
func (t *Takeover) watch(ctx context.Context) {
	addresses := t.Addresses()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, addr := range addresses {
		if t.polls[addr] == nil {
			now := make(chan struct{}, 1)
			t.polls[addr], t.facts.seen[addr] = now, sighting{}
			t.watching.Go(func() { t.poll(ctx, addr, now) })
		}
	}
}

// pollNow ends the pauses between questions.
func (t *Takeover) pollNow() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, now := range t.polls {
		wake(now)
	}
}

func (t *Takeover) poll(ctx context.Context, addr string, now <-chan struct{}) {
	var told agreement.Note
	for pause := shortestPause; ; pause = min(pause+pause/2, longestPause) {
		before := t.snapshot()
		var s sighting
		standing, err := t.ask(ctx, addr, before.note.Note != told)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			s.failure = err.Error()
		default:
			s.Standing, told = standing, before.note.Note
		}
		if !reflect.DeepEqual(s.Standing, before.seen[addr].Standing) {
			pause = shortestPause
		}
		t.update(func(f *facts) { f.seen[addr] = s })
		select {
		case <-time.After(pause):
		case <-now:
			pause = shortestPause
		case <-ctx.Done():
			return
		}
	}
}

// ask is Ask with the credentials of this node, which also check those of the other end.
func (t *Takeover) ask(ctx context.Context, addr string, news bool) (Standing, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	if isApache, err := security.FindsApache(ctx, addr, t.security.TLS); isApache || err != nil {
		return Standing{Role: Apache, NodeID: -1}, err
	}
	conn, err := t.security.Dial(ctx, addr)
	if err != nil {
		return Standing{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	return ask(conn, t.hello(), news)
}
