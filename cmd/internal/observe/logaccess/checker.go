// Package logaccess tests whether this controller could read the brokers' logs in an unclean recovery. Each controller runs it,
// because the outage that needs the logs may also cause a failover. The verdict on a topic follows from the results of all voters.
// Nothing else answers that question: the health checks and the elections both read these results.
//
//	checker.go  when a broker is checked, and what a failure means
//	check.go    one check: the login, the principal and the permissions
//	probes.go   the topics about which a check asks
package logaccess

import (
	"cmp"
	"context"
	"maps"
	"strings"
	"sync"
	"time"

	"yakt/cmd/internal/connect/brokerclient"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/controller/transport"
)

const (
	// checkInterval is the longest time between two checks of a broker. Each refusal is a line in the broker's log.
	checkInterval = time.Minute
	// firstBackoff is the pause after a check that has failed or left something open. It doubles up to checkInterval.
	firstBackoff = time.Second
	// reportAfter is how long connections must keep failing before that counts. A broker opens its listeners only after it is
	// unfenced, and a dead one stays unfenced for a session.
	reportAfter = 15 * time.Second
	// settleTime is the time that a broker gets to apply a change of the metadata.
	settleTime = 3 * time.Second
	// maxRunning limits the checks that run at the same time.
	maxRunning = 50
)

// Checker has this controller's access to each broker. Any goroutine may call Results and AccessTo, and one may call Poll.
type Checker struct {
	Client *brokerclient.Client
	// Authorizer is this controller's own, or nil. Where no topic can show a broker's settings, they are assumed to be the same.
	Authorizer *access.Authorizer
	// Periodic repeats the successful checks too. Otherwise only a change of the broker, its ACLs or the password does.
	Periodic bool

	// settled is an image that is at least settleTime old, or the first one. settling replaces it settleTime after settlingSince.
	settled, settling *image.Image
	settlingSince     time.Time
	probes            probeCache
	checks            sync.WaitGroup

	mu      sync.Mutex
	brokers map[int32]*brokerState
	// running counts the checks that are under way.
	running int
}

// brokerState has the results of the checks of one broker. They outlast its processes, since a log matters most while it is down.
type brokerState struct {
	// access is nil while nothing is confirmed.
	access *report.LogAccess
	// failure is the error in access, or nil.
	failure error
	// failingSince is the start of the first failed check since the last success or fencing, or zero.
	failingSince time.Time
	// client is the last known identity at the broker.
	client report.BrokerClient
	// cursor is the name of the topic with which the next sample begins.
	cursor string

	// checkedFor is what the latest check was based on.
	checkedFor inputs
	isRunning  bool
	// backoff is the pause after the latest check. It is 0 if that has left nothing open.
	backoff   time.Duration
	checkedAt time.Time
}

// inputs has all that can change the result of a check and shows in the metadata.
type inputs struct {
	brokerEpoch int64
	probes      probes
	// credentials has the salts of the user's SCRAM credentials.
	credentials string
	// leaderEpoch is set only while the client's identity is unknown, because another active controller may tell it.
	leaderEpoch int32
	// acls is set only while single topics are denied.
	acls image.ACLState
}

// Results returns the access to each broker about which something is confirmed.
func (c *Checker) Results() map[int32]report.LogAccess {
	c.mu.Lock()
	defer c.mu.Unlock()

	results := map[int32]report.LogAccess{}
	for id, state := range c.brokers {
		if state.access != nil {
			results[id] = *state.access
		}
	}
	return results
}

// AccessTo implements transport.Brokers.
func (c *Checker) AccessTo(broker int32) transport.Access {
	result := transport.Access{Principal: c.Client.Principal()}

	c.mu.Lock()
	defer c.mu.Unlock()
	if state := c.brokers[broker]; state != nil && state.access != nil {
		result.IsConfirmed, result.Err = state.failure == nil, state.failure
		result.Principal = cmp.Or(state.access.Client.Principal, result.Principal)
	}
	return result
}

// Poll starts the checks that are due, and does not wait for them. They end with ctx.
func (c *Checker) Poll(ctx context.Context, img *image.Image, now time.Time) {
	if c.settled == nil {
		c.settled, c.settling, c.settlingSince = img, img, now
	}
	if now.Sub(c.settlingSince) >= settleTime {
		c.settled, c.settling, c.settlingSince = c.settling, img, now
	}

	c.forgetUnregistered(img)
	if img.NumBrokers() < 2 {
		return // No logs will ever be compared.
	}
	for b := range img.Brokers() {
		if !b.Manual() {
			c.pollBroker(ctx, img, b, now)
		}
	}
}

// Wait returns when the checks that Poll has started have ended.
func (c *Checker) Wait() { c.checks.Wait() }

func (c *Checker) forgetUnregistered(img *image.Image) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.brokers == nil {
		c.brokers = map[int32]*brokerState{}
	}
	maps.DeleteFunc(c.brokers, func(id int32, _ *brokerState) bool {
		b, registered := img.Broker(id)
		return !registered || b.Manual()
	})
}

// pollBroker starts a check of a broker if one is due.
func (c *Checker) pollBroker(ctx context.Context, img *image.Image, b *image.Broker, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	state := c.brokers[b.ID]
	if state == nil {
		state = new(brokerState)
		c.brokers[b.ID] = state
	}
	if err := c.Client.CanAsk(b); err != nil {
		state.access, state.failure = &report.LogAccess{Error: err.Error()}, err
		return
	}
	if b.Fenced {
		state.recordFenced()
		return
	}
	if state.isRunning || c.running == maxRunning || !c.isDue(state, c.inputsOf(img, c.settled, b, state), now) {
		return
	}

	check := check{checker: c, img: img, settled: c.settled, broker: b, before: *state}
	state.isRunning = true
	c.running++
	c.checks.Go(func() {
		result := check.run(ctx)

		c.mu.Lock()
		defer c.mu.Unlock()
		c.running--
		state.isRunning = false
		state.recordResult(result, now)
		state.recordInputs(c.inputsOf(img, check.settled, b, state))
	})
}

// inputsOf returns what a check of a broker depends on.
func (c *Checker) inputsOf(img, settled *image.Image, b *image.Broker, state *brokerState) inputs {
	in := inputs{brokerEpoch: b.Epoch, probes: c.probes.of(img, state.client)}
	if c.needsIdentity(img) && state.client.Principal == "" {
		in.leaderEpoch = img.Epoch()
	}
	if state.access != nil && len(state.access.DeniedTopics) > 0 {
		in.acls = settled.ACLState()
	}
	user := strings.TrimPrefix(c.Client.Principal(), "User:")
	for _, mechanism := range []int8{image.ScramSHA256, image.ScramSHA512} {
		if credential, exists := settled.ScramCredential(user, mechanism); exists {
			in.credentials += string(credential.Salt)
		}
	}
	return in
}

// needsIdentity reports whether the cluster has ACLs, or can get some.
func (c *Checker) needsIdentity(img *image.Image) bool { return c.Authorizer != nil || img.HasACLs() }

func (c *Checker) isDue(state *brokerState, current inputs, now time.Time) bool {
	switch elapsed := now.Sub(state.checkedAt); {
	case state.checkedAt.IsZero(), current != state.checkedFor:
		return elapsed >= firstBackoff
	case state.backoff > 0:
		return elapsed >= state.backoff
	default:
		return c.Periodic && elapsed >= checkInterval
	}
}

// recordInputs records what a check was based on. After a change, what it has left open is soon tried again.
func (s *brokerState) recordInputs(checkedFor inputs) {
	if checkedFor != s.checkedFor {
		s.backoff = min(s.backoff, firstBackoff)
	}
	s.checkedFor = checkedFor
}

// recordResult takes the result of a check that has begun at some time into account.
func (s *brokerState) recordResult(r result, began time.Time) {
	s.checkedAt = began
	if r.err == nil && !r.isIncomplete {
		s.backoff = 0
	} else {
		s.backoff = min(max(2*s.backoff, firstBackoff), checkInterval)
	}

	if r.err == nil {
		s.access, s.failure, s.failingSince = &r.access, nil, time.Time{}
		s.client, s.cursor = r.access.Client, r.cursor
		return
	}

	if s.failingSince.IsZero() {
		s.failingSince = began
	}
	switch {
	case !transport.IsRefusal(r.err) && began.Sub(s.failingSince) < reportAfter:
	case transport.IsSilence(r.err):
		s.access, s.failure = nil, nil // The broker may hang, which says nothing about the access.
	default:
		s.access, s.failure = &report.LogAccess{Error: r.err.Error()}, r.err
	}
}

// recordFenced withdraws a failure that the broker's death may explain. The success before it does not count again, because a
// firewall may be the cause too.
func (s *brokerState) recordFenced() {
	s.failingSince = time.Time{}
	s.checkedAt = time.Time{}
	s.backoff = 0
	if s.failure != nil && !transport.IsRefusal(s.failure) {
		s.access, s.failure = nil, nil
	}
}
