package controller

// This file sets up the collector of the brokers' answers, and passes what is known about the brokers to plans and rounds.

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/plan"
	"yakt/records"
)

// configureCollector prepares the collector of a new controller. Its queries run on the goroutine that causes them,
// until one of the next two methods changes that.
func (c *Controller) configureCollector(cfg *Config) {
	gate := c.gate
	c.collector.Client = gate.Routine()
	c.collector.RecoveryClient = gate.Recovery()
	c.collector.Dirs = gate
	c.collector.Configs = c.brokerConfigs.cache
	c.collector.Reachability = gate.Reachability
	c.collector.Scheduler = cfg.Scheduler
	c.collector.Runner = inlineRunner{}
}

// runInSimulation leaves the rounds and queries to Config.Scheduler.
func (c *Controller) runInSimulation() {
	c.collector.Clock = c.clock
	c.tasks.rounds = c.collector.Scheduler
	c.collector.Runner = simulatedRunner(c.collector.Scheduler.Go)
}

// runInBackground gives the rounds and queries goroutines of their own, whose questions to brokers end with ctx. The rounds
// join running, for which Close waits. Questions do not, since a request may start one while Close is already waiting.
func (c *Controller) runInBackground(ctx context.Context) {
	c.collector.Clock = c.clock
	c.tasks.rounds = &c.running
	c.collector.Runner = backgroundRunner{ctx: ctx}
}

// inlineRunner is the brokerinfo.Runner that runs each function before it returns.
type inlineRunner struct{}

func (inlineRunner) Context() context.Context { return context.Background() }
func (inlineRunner) Go(work func())           { work() }

// simulatedRunner is the brokerinfo.Runner that leaves each function to a simulator.
type simulatedRunner func(func())

func (simulatedRunner) Context() context.Context { return context.Background() }
func (start simulatedRunner) Go(work func())     { start(work) }

// backgroundRunner is the brokerinfo.Runner that starts a goroutine for each function.
type backgroundRunner struct{ ctx context.Context }

func (r backgroundRunner) Context() context.Context { return r.ctx }
func (backgroundRunner) Go(work func())             { go work() }

// clusterView returns what this node knows about the metadata and the brokers. Its Statuses are nil unless it is the active controller.
func (c *Controller) clusterView() brokerinfo.Cluster {
	statuses := c.BrokerStatuses()
	return brokerinfo.Cluster{Statuses: statuses, Image: c.Image(), Now: c.clock(), MinISR: int(c.settings.MinISR), Configs: c.collector.Configs}
}

// viewForWriter is viewOfBrokers for the writer's plans. These can follow a lost batch before the next tick. If a session
// that the batch has ended stayed so, another process could take the id and end the ISR memberships of a broker that may run.
func (c *Controller) viewForWriter(head *image.Image, now time.Time) plan.View {
	c.brokers.ResumeEndedSessions(head)
	return c.viewOfBrokers(head, now)
}

// viewOfBrokers returns what plans may know about the brokers: whether each lives and can be asked for its logs, and
// whose disks are filling up.
func (c *Controller) viewOfBrokers(head *image.Image, now time.Time) plan.View {
	v := c.brokers.View(head, now)
	v.Inquiry = c.inquiry(now)
	v.Continuity = c.continuity(head, now)
	v.StaticMinISR = c.brokerConfigs.staticMinISRs(head)
	v.RevisesCordons = true
	if balancer := c.balancer.Load(); balancer != nil {
		v.Filling = balancer.Filling()
		v.FreePercent = balancer.FreePercent()
	}
	if policy := c.demotions.Load(); policy != nil {
		v.LeaderUnreachable = func(head *image.Image, leader int32, followers []int32) bool {
			return policy.LeaderUnreachable(head, now, leader, followers)
		}
	}
	return v
}

// recordChanges shows the ISR history the records that the writer has planned for a request, so that it knows which ISRs have
// changed lately. before is the head before those records. They count once the result is called. The tracker of brokers
// learns of dropped followers here too, and the automatic elections of brokers that rejoin.
func (c *Controller) recordChanges(req kmsg.Request, recs []records.Record, before *image.Image) (accepted func()) {
	if c.isrHistory == nil {
		return func() {}
	}
	_, fromLeader := req.(*kmsg.AlterPartitionRequest)
	if fromLeader {
		c.brokers.RecordISRChanges(recs, before)
	}
	if returner := c.returner.Load(); returner != nil {
		returner.Observe(recs, before.EndOffset())
	}
	cluster := brokerinfo.Cluster{Image: before, Now: c.clock(), MinISR: int(c.settings.MinISR), Configs: c.collector.Configs}
	return c.isrHistory.PrepareObservation(cluster, recs, fromLeader)
}
