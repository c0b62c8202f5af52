package controller

// This file connects the balancer, which moves replicas and leaders towards stored goals, to the rest of the
// controller (docs/design/goals-and-balancer.md#the-balancer-stores-goals-not-plans). A round of the balancer may plan
// for seconds, so it runs beside the writer, on the published image. The writer then checks the round's step against
// its head, and writes it. admin_goals.go has the operators' side, and admin_elections.go their elections.

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/balance"
	"yakt/controller/internal/brokers/brokergate"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
)

// defaultLagTime is Kafka's default for replica.lag.time.max.ms.
const defaultLagTime = 30 * time.Second

// balancing has the controller's state for the balancer.
type balancing struct {
	// balancer is that of the present term. It is nil on a standby.
	balancer atomic.Pointer[balance.Balancer]
	// collector asks the brokers for their sizes and offsets. It outlasts terms.
	collector brokerinfo.Collector
	// principalAt is Config.PrincipalAt.
	principalAt func(broker int32) string
	// rounds runs the rounds of the balancer, and those of unclean recovery.
	rounds interface{ Go(func()) }
	// previewSlot is full while an operator's preview is under way. The plan of a large cluster takes much memory, so
	// only one preview runs at a time.
	previewSlot chan struct{}

	// busy says that a round or its step is under way. Only the run loop uses it.
	busy bool
	// lastWatch is when the last watch of the disks and the policies began. Only the run loop uses it.
	lastWatch time.Time
}

// configure prepares the state of a new controller. One of the next three methods must follow.
func (b *balancing) configure(cfg *Config, gate *brokergate.Gate, configs *brokerinfo.ConfigCache) {
	b.collector.Client = gate.Routine()
	b.collector.RecoveryClient = gate.Recovery()
	b.collector.Dirs = gate
	b.principalAt = cfg.PrincipalAt
	if cfg.Brokers != nil {
		b.collector.Configs = configs
	}
	b.collector.Reachability = gate.Reachability
	b.collector.Scheduler = cfg.Scheduler
	b.previewSlot = make(chan struct{}, 1)
}

// runInline lets the balancer's work run on the goroutine that causes it.
func (b *balancing) runInline() {
	b.rounds = inlineRunner{}
	b.collector.Runner = inlineRunner{}
}

// runInSimulation leaves the balancer's work to Config.Scheduler.
func (b *balancing) runInSimulation(clock func() time.Time) {
	b.collector.Clock = clock
	b.rounds = b.collector.Scheduler
	b.collector.Runner = simulatedRunner(b.collector.Scheduler.Go)
}

// runInBackground gives the balancer's work goroutines of its own, whose questions to brokers end with ctx. The rounds
// join running, for which Close waits. Questions do not, since a request may start one while Close is already waiting.
func (b *balancing) runInBackground(ctx context.Context, running *sync.WaitGroup, clock func() time.Time) {
	b.collector.Clock = clock
	b.rounds = running
	b.collector.Runner = backgroundRunner{ctx: ctx}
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

// balance begins the next round of the balancer. If it is due, a watch comes first, which polls the disks and runs the
// policies. balance does nothing before the step of the last round is committed. The run loop of the active controller
// calls it at each tick.
func (c *Controller) balance(now time.Time) {
	b := &c.balancing
	if b.busy {
		return
	}
	balancer := b.balancer.Load()
	img := c.Image()

	watches := b.watchIsDue(img, now)
	if !watches && !goals.HasWork(img) {
		return
	}
	b.busy = true
	if watches {
		b.lastWatch = now
	}

	b.rounds.Go(func() {
		// A step of a policy changes the goals, so the round is left to the next tick.
		var step *goals.Step
		if watches {
			step = balancer.Watch(c.cluster(), &b.collector)
		}
		if step == nil && goals.HasWork(img) {
			step = balancer.Round(c.cluster, &b.collector)
		}
		c.writer.Post(func() { b.writeStep(c.writer, balancer, step) })
	})
}

// watchIsDue reports whether it is time to look at the disks and the policies. If this node can ask for no disks and
// nothing is stored, there is nothing to look at.
func (b *balancing) watchIsDue(img *image.Image, now time.Time) bool {
	if !due(b.lastWatch, balance.WatchInterval, now) {
		return false
	}
	return b.collector.Client.CanDescribeDisks() || goals.Stored(img) || goals.GrowthStored(img)
}

// writeStep queues the step of a round, which may be nil. The next round may begin once the step has ended. It runs
// on the run loop.
func (b *balancing) writeStep(w *writer.Writer, decidedBy *balance.Balancer, step *goals.Step) {
	// If the term has ended during the round, the step rests on what an earlier active controller has seen.
	if step == nil || b.balancer.Load() != decidedBy {
		b.busy = false
		return
	}
	w.Schedule(&writer.Operation{
		Name: "Balancer",
		Plan: func(v *plan.View) plan.Result { return plan.Balance(v, *step) },
		Done: func(writer.Outcome) { b.busy = false },
	})
}

// cluster returns what the balancer may know. Its Statuses are nil unless this node is the active controller.
func (c *Controller) cluster() balance.Cluster {
	statuses := c.BrokerStatuses()
	img := c.Image()
	return balance.Cluster{
		Statuses:         statuses,
		Image:            img,
		Now:              c.clock(),
		MinISR:           int(c.settings.MinISR),
		Configs:          c.balancing.collector.Configs,
		WithoutDiskGoals: c.quorum.VotersBelow(img, goals.Feature, goals.DisksLevel),
		AbsentVoters:     c.quorum.AbsentVoters(),
		DummiesCatchUp:   c.dummyHost.catchUp != nil,
		PrincipalAt:      c.balancing.principalAt,
	}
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
	v.Inquiry = c.recovering.inquiry(now)
	v.Continuity = c.continuity(head, now)
	v.StaticMinISR = c.brokerConfigs.staticMinISRs(head)
	v.RevisesCordons = true
	if balancer := c.balancing.balancer.Load(); balancer != nil {
		v.Filling = balancer.Filling()
		v.FreePercent = balancer.FreePercent()
	}
	if policy := c.demoting.term.Load(); policy != nil {
		v.LeaderUnreachable = func(head *image.Image, leader int32, followers []int32) bool {
			return policy.LeaderUnreachable(head, now, leader, followers)
		}
	}
	return v
}

// recordChanges shows the balancer the records that the writer has planned for a request, so that it knows which ISRs have
// changed lately. before is the head before those records. They count once the result is called. The tracker of brokers
// learns of dropped followers here too, and the automatic elections of brokers that rejoin.
func (c *Controller) recordChanges(req kmsg.Request, recs []records.Record, before *image.Image) (accepted func()) {
	balancer := c.balancing.balancer.Load()
	if balancer == nil {
		return func() {}
	}
	_, fromLeader := req.(*kmsg.AlterPartitionRequest)
	if fromLeader {
		c.brokers.RecordISRChanges(recs, before)
	}
	if returner := c.returning.term.Load(); returner != nil {
		returner.Observe(recs, before.EndOffset())
	}
	cluster := balance.Cluster{Image: before, Now: c.clock(), MinISR: int(c.settings.MinISR), Configs: c.balancing.collector.Configs}
	return balancer.PrepareObservation(cluster, recs, fromLeader)
}
