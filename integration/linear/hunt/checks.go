//go:build linux

package hunt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"yakt/integration/harness"
)

// check is the name of a promise. docs/simulation.md lists them.
type check string

const (
	nothingIsLost     check = "nothing-is-lost"
	votersAgree       check = "voters-agree"
	copiesStayApart   check = "copies-stay-apart"
	processesStayUp   check = "processes-stay-up"
	changesSucceed    check = "changes-succeed"
	soundNodesFollow  check = "sound-nodes-follow"
	liveBrokersServe  check = "live-brokers-serve"
	deadBrokersFenced check = "dead-brokers-are-fenced"
	stallsFenceNobody check = "stalls-fence-nobody"
	okMeansItWorks    check = "ok-means-it-works"
	yesMeansNoHarm    check = "yes-means-no-harm"
	recovers          check = "recovers"
	calmLogsNoError   check = "calm-logs-no-error"
)

// violation is a broken promise.
type violation struct {
	check  check
	detail string
}

func (v violation) Error() string { return string(v.check) + ": " + v.detail }

func (c check) broken(format string, args ...any) error {
	return violation{c, fmt.Sprintf(format, args...)}
}

// The limits are far above what a correct cluster needs. A round waits for them only if it fails.
const (
	// timeToShow is how long a fault may go unnoticed. It also exceeds a broker's session.
	timeToShow = 15 * time.Second
	// patience is the further time in which a sound majority has to work.
	patience = 30 * time.Second
	// recoveryLimit is the time after the end of a fault. It allows for TCP's backoff and a JVM's start.
	recoveryLimit = 90 * time.Second
	// longStall of this machine is a fault of its own, which may fence brokers and cause errors.
	longStall = time.Second
)

// demand is a state that a promise requires sooner or later. met returns the reason if it is not
// there yet.
type demand struct {
	check check
	met   func() error
}

// await waits until each demand has been met once. It returns the violations after the limit, or a
// finding of the clients. The last attempt begins after the limit.
func (c *cluster) await(limit time.Duration, demands ...demand) error {
	for end := c.now() + limit; ; {
		last := c.now() > end
		var unmet []error
		demands = slices.DeleteFunc(demands, func(d demand) bool {
			err := d.met()
			if err != nil {
				unmet = append(unmet, d.check.broken("after %v, %v", limit, err))
			}
			return err == nil
		})
		if err := context.Cause(c.ctx); err != nil {
			return err
		}
		if len(unmet) == 0 || last {
			return errors.Join(unmet...)
		}
		harness.Pause(c.ctx, 100*time.Millisecond)
	}
}

// changeSucceeds demands that a controller acknowledges a change that was sent after a time.
func (c *cluster) changeSucceeds(since time.Duration) demand {
	return demand{changesSucceed, func() error {
		if latest := c.ledger.latest(c.controllers); latest.sent < since {
			return fmt.Errorf("no controller has acknowledged a change since %.2f", latest.acked.Seconds())
		}
		return nil
	}}
}

// follows returns an error unless a server shows all changes that were acknowledged until a time.
func (c *cluster) follows(m *machine, until time.Duration) error {
	if upTo := c.ledger.upTo(m); upTo < until {
		return fmt.Errorf("%v shows the changes only until %.2f", m, upTo.Seconds())
	}
	return nil
}

// works returns the demands on a cluster with a sound majority, from now on.
func (c *cluster) works(sound, live []*machine) []demand {
	now := c.now()
	demands := []demand{c.changeSucceeds(now)}
	for _, m := range sound {
		demands = append(demands, demand{soundNodesFollow, func() error {
			if latest := c.ledger.latest(c.controllers); latest.sent > now && !slices.Contains(sound, latest.by) {
				return nil // a half-dead leader may stay while it commits, even if it cannot reach this node
			}
			return c.follows(m, now)
		}})
	}
	for _, m := range c.brokers {
		if !slices.Contains(live, m) {
			demands = append(demands, demand{deadBrokersFenced, func() error { return c.isFenced(m, live[0], true) }})
			continue
		}
		demands = append(demands,
			demand{liveBrokersServe, func() error { return c.follows(m, now) }},
			demand{liveBrokersServe, func() error { return c.isFenced(m, m, false) }},
			demand{liveBrokersServe, func() error {
				if latest := c.ledger.latest([]*machine{m}); latest.sent < now {
					return fmt.Errorf("no change through %v has succeeded since %.2f", m, latest.acked.Seconds())
				}
				return nil
			}})
	}
	return append(demands,
		demand{liveBrokersServe, func() error { return c.records.flowSince(now) }},
		demand{nothingIsLost, func() error { return c.records.verify(c.ctx, live) }})
}

// isFenced returns an error unless a witness knows a broker to be fenced, or unfenced, as wanted.
func (c *cluster) isFenced(broker, witness *machine, wanted bool) error {
	p, err := witness.partitions(c.ctx, ownTopic(broker))
	if err != nil {
		return fmt.Errorf("ask %v: %w", witness, err)
	}
	if fenced := p[0].Leader != broker.id; fenced != wanted {
		return fmt.Errorf("%v is fenced: %t", broker, fenced)
	}
	return nil
}

// fencings returns a number for each broker that changes whenever the broker is fenced.
func (c *cluster) fencings() (map[*machine]int32, error) {
	epochs := map[*machine]int32{}
	return epochs, c.await(patience, demand{liveBrokersServe, func() error {
		for _, m := range c.brokers {
			p, err := m.partitions(c.ctx, ownTopic(m))
			if err != nil {
				return fmt.Errorf("ask %v: %w", m, err)
			}
			epochs[m] = p[0].LeaderEpoch
		}
		return nil
	}})
}

// settle waits until a cluster without faults is whole, and each server has shown the whole ledger.
func (c *cluster) settle(limit time.Duration) error {
	c.ledger.reread()
	demands := append(c.works(c.controllers, c.brokers), demand{recovers, c.replicasInSync})
	if !c.Apache {
		for _, m := range c.controllers {
			demands = append(demands, demand{recovers, func() error { return c.allServe(m) }})
		}
	}
	if err := c.await(limit, demands...); err != nil || c.Apache {
		return err
	}
	return c.compareImages()
}

func (c *cluster) replicasInSync() error {
	partitions, err := c.brokers[0].partitions(c.ctx, recordsTopic)
	for _, p := range partitions {
		if len(p.ISR) < len(p.Replicas) {
			return fmt.Errorf("partition %d has the ISR %v", p.Partition, p.ISR)
		}
	}
	return err
}

// health is what the hunt reads of `yakt status`.
type health struct {
	Verdict, Summary string
	Controllers      []struct {
		ID            int32
		State, Detail string
	}
}

func (m *machine) health(ctx context.Context) (h health, err error) {
	body, err := m.get(ctx, "/v1/health")
	if err != nil {
		return h, err
	}
	return h, json.Unmarshal(body, &h)
}

// allServe returns an error unless a node is ready, and says that all three serve.
func (c *cluster) allServe(m *machine) error {
	if _, err := m.get(c.ctx, "/readyz"); err != nil {
		return fmt.Errorf("%v is not ready: %w", m, err)
	}
	h, err := m.health(c.ctx)
	if err != nil || len(h.Controllers) != len(c.controllers) {
		return fmt.Errorf("%v knows the controllers %v (%v)", m, h.Controllers, err)
	}
	for _, other := range h.Controllers {
		if other.State != "serves" {
			return fmt.Errorf("%v says of controller %d: %s", m, other.ID, other.Detail)
		}
	}
	return nil
}

// compareImages holds the writers back until YAKt's nodes show their whole images at one offset.
func (c *cluster) compareImages() error {
	c.ledger.hold.Store(true)
	defer c.ledger.hold.Store(false)
	texts := map[*machine]string{}
	err := c.await(patience, demand{votersAgree, func() error {
		var offsets []int64
		for _, m := range c.controllers {
			offset, _, text, err := (&harness.Yakt{Addr: m.address().String(), Login: m.login()}).ImageText()
			if err != nil {
				return fmt.Errorf("read the image of %v: %w", m, err)
			}
			offsets, texts[m] = append(offsets, offset), text
		}
		if slices.Min(offsets) != slices.Max(offsets) {
			return fmt.Errorf("the images of an idle cluster end at %v", offsets)
		}
		return nil
	}})
	first := c.controllers[0]
	for _, m := range c.controllers[1:] {
		if err == nil && texts[m] != texts[first] {
			err = votersAgree.broken("at the same offset %v shows %s, and %v shows %s",
				m, harness.SurplusLine(texts[m], texts[first]), first, harness.SurplusLine(texts[first], texts[m]))
		}
	}
	return err
}

// askAll asks nodes at the same time, and returns what they say.
func askAll[T comparable](nodes []*machine, ask func(*machine) []T) []T {
	answers := make([][]T, len(nodes))
	var asking sync.WaitGroup
	for i, m := range nodes {
		asking.Go(func() { answers[i] = ask(m) })
	}
	asking.Wait()
	return slices.Concat(answers...)
}

// claims returns the ways in which nodes say that all is well.
func (c *cluster) claims(nodes []*machine) []string {
	return askAll(nodes, func(m *machine) (claims []string) {
		if _, err := m.get(c.ctx, "/readyz"); err == nil {
			claims = append(claims, "/readyz of "+m.name)
		}
		if h, err := m.health(c.ctx); err == nil && h.Verdict == "ok" {
			claims = append(claims, "status of "+m.name)
		}
		return claims
	})
}

// checkClaims demands that a change succeeds, or that each node takes back its claim that all is well.
func (c *cluster) checkClaims(nodes []*machine) error {
	change := c.changeSucceeds(c.now())
	if c.await(time.Second, change) == nil {
		return nil // without a question, which may take seconds
	}
	var standing []string // in each answer so far
	return c.await(patience, demand{okMeansItWorks, func() error {
		claims := c.claims(nodes)
		if standing != nil {
			claims = slices.DeleteFunc(claims, func(claim string) bool { return !slices.Contains(standing, claim) })
		}
		err := change.met()
		if standing = claims; len(standing) == 0 || err == nil {
			return nil
		}
		return fmt.Errorf("%q still say that all is well, but %w", standing, err)
	}})
}

// permission is a yes of can-stop.
type permission struct{ by, to *machine }

// permissions asks some nodes whether each controller can stop.
func (c *cluster) permissions(nodes []*machine) []permission {
	return askAll(nodes, func(by *machine) []permission {
		return askAll(c.controllers, func(to *machine) []permission {
			var stop struct{ Answer string }
			body, err := by.get(c.ctx, fmt.Sprint("/v1/can-stop?ids=", to.id))
			if err != nil || json.Unmarshal(body, &stop) != nil || stop.Answer != "yes" {
				return nil
			}
			return []permission{{by, to}}
		})
	})
}

// checkCalm returns the first error that a controller has logged since the last fault.
func (c *cluster) checkCalm() error {
	if c.Apache || c.stalls()-c.calmSince.stalls > longStall {
		return nil // Apache's controllers make no such promise
	}
	for _, m := range c.controllers {
		if line := m.journal.errorSince(c.calmSince.at); line != "" {
			return calmLogsNoError.broken("%v logs %s", m, line)
		}
	}
	return nil
}
