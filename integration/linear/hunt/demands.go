//go:build linux

package hunt

import (
	"fmt"
	"slices"
	"time"

	"yakt/integration/harness"
)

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

// catchesUp returns an error unless a server shows a change that was sent after a time, and all before
// it. Showing all changes until that time would prove nothing if the quorum took none for a while.
func (c *cluster) catchesUp(m *machine, since time.Duration) error {
	first, found := c.ledger.firstSentAfter(since)
	if !found {
		return fmt.Errorf("%v shows no change since %.2f, because none has succeeded", m, since.Seconds())
	}
	return c.follows(m, first.acked)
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
			return c.catchesUp(m, now)
		}})
	}
	return append(demands, c.brokersWork(live, now)...)
}

// brokersWork returns the demands that the live brokers serve from a time on, and that the others are fenced.
func (c *cluster) brokersWork(live []*machine, since time.Duration) []demand {
	if len(live) == 0 {
		c.tally.skip(noBrokers, liveBrokersServe, deadBrokersFenced)
		return nil
	}

	var demands []demand
	for _, m := range without(c.brokers, live...) {
		demands = append(demands, demand{deadBrokersFenced, func() error { return c.isFenced(m, live[0], true) }})
	}
	for _, m := range live {
		demands = append(demands,
			demand{liveBrokersServe, func() error { return c.catchesUp(m, since) }},
			demand{liveBrokersServe, func() error { return c.isFenced(m, m, false) }},
			demand{liveBrokersServe, func() error { return c.forwards(m, since) }})
	}
	return append(demands,
		demand{liveBrokersServe, func() error { return c.records.flowSince(since) }},
		demand{nothingIsLost, func() error { return c.records.verify(c.ctx, live) }})
}

// forwards returns an error unless a change that was sent to a broker after a time has succeeded.
func (c *cluster) forwards(broker *machine, since time.Duration) error {
	if latest := c.ledger.latest([]*machine{broker}); latest.sent < since {
		return fmt.Errorf("no change through %v has succeeded since %.2f", broker, latest.acked.Seconds())
	}
	return nil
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
	if len(c.brokers) == 0 {
		return epochs, nil
	}
	return epochs, c.await(waitTimeout, demand{liveBrokersServe, func() error {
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

// settle waits until the cluster is whole, and each server has shown the whole ledger. The operator
// may do some work meanwhile.
func (c *cluster) settle(limit time.Duration, work func() error) error {
	c.ledger.reread()
	demands := c.works(c.controllers, c.brokers)
	if len(c.brokers) > 0 {
		demands = append(demands, demand{recovers, c.replicasInSync})
	}
	if c.Apache {
		return c.awaitWhile(limit, work, demands...)
	}

	for _, m := range c.controllers {
		demands = append(demands, demand{recovers, func() error { return c.allServe(m) }})
	}
	if err := c.awaitWhile(limit, work, demands...); err != nil {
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

// compareImages holds the writers back until YAKt's nodes show their whole images at one offset.
func (c *cluster) compareImages() error {
	resume := c.ledger.pauseWriters()
	defer resume()

	texts := map[*machine]string{}
	err := c.await(waitTimeout, demand{votersAgree, func() error {
		var offsets []int64
		for _, m := range c.controllers {
			offset, _, text, err := (&harness.Yakt{Addr: m.address().String(), Login: m.login}).ImageText()
			if err != nil {
				return fmt.Errorf("read the image of %v: %w", m, err)
			}
			offsets = append(offsets, offset)
			texts[m] = text
		}
		if slices.Min(offsets) != slices.Max(offsets) {
			return fmt.Errorf("the images of an idle cluster end at %v", offsets)
		}
		return nil
	}})
	if err != nil {
		return err
	}

	first := c.controllers[0]
	for _, m := range c.controllers[1:] {
		if texts[m] != texts[first] {
			return votersAgree.broken("at the same offset %v shows %s, and %v shows %s",
				m, harness.SurplusLine(texts[m], texts[first]), first, harness.SurplusLine(texts[first], texts[m]))
		}
	}
	return nil
}

// checkClaims demands that a change succeeds, or that each node takes back its claim that all is well.
func (c *cluster) checkClaims(nodes []*machine) error {
	change := c.changeSucceeds(c.now())
	if c.await(time.Second, change) == nil {
		return nil // without a question, which may take seconds
	}
	var standing []string // in each answer so far
	return c.await(waitTimeout, demand{okMeansItWorks, func() error {
		claims := c.claims(nodes)
		if standing != nil {
			claims = slices.DeleteFunc(claims, func(claim string) bool { return !slices.Contains(standing, claim) })
		}
		err := change.met()
		standing = claims
		if len(standing) == 0 || err == nil {
			return nil
		}
		return fmt.Errorf("%q still say that all is well, but %w", standing, err)
	}})
}
