package controller

// This file connects unclean recovery, the elections that go by the replicas' logs, to the rest of the controller
// (docs/design/elections.md#unclean-recovery-elects-the-best-log). Like those of the balancer, its rounds run beside
// the writer, which then holds the elections.

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/elections"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/report"
)

const (
	// idleRecoveryInterval is the time between two rounds while all partitions have a leader, and the longest one otherwise.
	idleRecoveryInterval = time.Second
	// recoveryRestFactor is how many times its own duration passes after a round. Each looks at all partitions without a
	// leader, and must leave the processors to the quorum if those are many.
	recoveryRestFactor = 4
)

// recovering has the controller's state for unclean recovery.
type recovering struct {
	// cfg is nil if elections go by the metadata alone.
	cfg *elections.RecoveryConfig
	// term has the waits of the present term. It is nil on a standby, and without cfg.
	term atomic.Pointer[elections.Recovery]

	// Only the run loop uses the fields below.

	// busy says that a round or its operation is under way.
	busy bool
	// lastEnded is when the last round ended, and lastTook is its duration.
	lastEnded time.Time
	lastTook  time.Duration
}

// configure turns unclean recovery on, if the config allows it.
func (r *recovering) configure(
	cfg *Config, collector *brokerinfo.Collector, status func(*image.Broker, time.Time) report.BrokerStatus,
) {
	if cfg.Brokers == nil || cfg.RecoveryTimeout <= 0 {
		return
	}

	r.cfg = &elections.RecoveryConfig{
		Timeout:    cfg.RecoveryTimeout,
		Limit:      cfg.RecoveryStartupTimeout,
		ChecksOnce: cfg.NoPeriodicQueries,
		Collector:  collector,
		Describe:   status,
		CanAsk:     cfg.Brokers.CanAsk,
		MayRead:    cfg.MayReadLogs,
	}
}

// beginTerm creates the state of a term.
func (r *recovering) beginTerm(now time.Time) {
	if r.cfg != nil {
		r.term.Store(elections.NewRecovery(*r.cfg, now))
	}
}

// endTerm drops the state of a term.
func (r *recovering) endTerm() {
	if term := r.term.Swap(nil); term != nil {
		term.Close()
	}
}

// recoverPartitions begins the next round if it is due. The run loop of the active controller calls it at each tick.
func (c *Controller) recoverPartitions(now time.Time) {
	r := &c.recovering
	term := r.term.Load()
	if term == nil || r.busy {
		return
	}

	pause := idleRecoveryInterval
	if c.Image().NumLeaderless() > 0 {
		pause = min(recoveryRestFactor*r.lastTook, idleRecoveryInterval)
	}
	if now.Sub(r.lastEnded).Abs() < pause {
		return
	}

	r.busy = true
	c.rounds.Go(func() {
		v := c.publishedView()
		decide := term.Round(v)
		ended := c.clock()

		c.writer.Post(func() {
			r.lastEnded = ended
			r.lastTook = ended.Sub(v.Now)
			if decide == nil || r.term.Load() != term {
				r.busy = false
				return
			}
			c.writer.Schedule(&writer.Operation{
				Name: "UncleanRecovery",
				Plan: decide,
				Done: func(writer.Outcome) { r.busy = false },
			})
		})
	})
}

// publishedView returns a view of the published image, which shows what an election would do. Any goroutine may call it.
func (c *Controller) publishedView() *plan.View {
	img := c.Image()
	now := c.clock()
	v := c.viewOfBrokers(img, now)
	v.Image = img
	v.Now = now
	v.Settings = c.settings
	return &v
}

// inquiry tells the plans of one view which brokers are worth waiting for. It judges each broker only once, since a plan
// may hold thousands of elections. It returns nil if elections go by the metadata alone.
func (r *recovering) inquiry(now time.Time) *bestlog.Inquiry {
	if r.cfg == nil {
		return nil
	}

	cache := map[*image.Broker]bestlog.BrokerStatus{}
	return &bestlog.Inquiry{Status: func(b *image.Broker) bestlog.BrokerStatus {
		status, cached := cache[b]
		if !cached {
			status = r.status(b, now)
			cache[b] = status
		}
		return status
	}}
}

// status says what an election may expect of a broker.
func (r *recovering) status(b *image.Broker, now time.Time) bestlog.BrokerStatus {
	if term := r.term.Load(); term != nil {
		return term.Status(b, now)
	}
	return r.cfg.Status(b, now)
}

// admitElections is admitClient for ElectLeaders. An unclean election first waits for the logs of the running replicas.
func admitElections(c *Controller, op writer.Operation) {
	release := func(decide func(*plan.View) plan.Result) {
		op.Plan = decide
		op.Arrived = c.clock()
		admitClient(c, op)
	}

	term := c.recovering.term.Load()
	req := op.Request.(*kmsg.ElectLeadersRequest)
	if term == nil || !c.Active() || !term.Hold(c.publishedView(), req, release) {
		admitClient(c, op)
	}
}

// Recoveries returns what the elections that go by the replicas' logs wait for. It returns nil on a standby, and if
// elections go by the metadata alone.
func (c *Controller) Recoveries() *report.Recoveries {
	term := c.recovering.term.Load()
	if term == nil {
		return nil
	}
	return term.Report(c.Image())
}
