package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/balance"
	"yakt/controller/internal/goals"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/query"
	"yakt/records"
)

const defaultLagTime = 30 * time.Second

// balancing connects the balancer to the writer. A round of the balancer reads the published image
// beside the writer, because it may plan for seconds. The writer then checks and writes its step.
type balancing struct {
	beside   func(round func())
	sizes    balance.Collector
	balancer atomic.Pointer[balance.Balancer] // of the present term; nil on a standby
	busy     bool                             // a round or its step is under way; only the run loop uses it
	watched  time.Time                        // when the last watch began; only the run loop uses it
	preview  chan struct{}                    // full while one is under way
}

// cluster returns what the balancer may know.
func (c *Controller) cluster() balance.Cluster {
	accounts, img := c.BrokerAccounts(), c.Image()
	return balance.Cluster{
		Accounts: accounts, Image: img, Now: c.clock(), MinISR: int(c.settings.MinISR),
		Outdated: c.votersBelow(img, goals.Level), AbsentVoters: c.absentVoters(),
	}
}

// absentVoters counts the voters that have not had the whole log for some seconds.
func (c *Controller) absentVoters() (n int) {
	c.log.Progress(func(_ int32, _ records.UUID, voter bool, _ int64, _, caughtUp time.Time) {
		if voter && time.Since(caughtUp) > 5*time.Second {
			n++
		}
	})
	return n
}

// viewOfBrokers returns what plans may know about the brokers.
func (c *Controller) viewOfBrokers(head *image.Image, now time.Time) plan.View {
	v := c.brokers.View(head, now)
	if balancer := c.balancing.balancer.Load(); balancer != nil {
		v.Filling = balancer.Filling()
	}
	return v
}

// noteChanges shows the balancer what the writer has planned.
func (c *Controller) noteChanges(req kmsg.Request, recs []records.Record, before *image.Image) {
	if balancer := c.balancing.balancer.Load(); balancer != nil {
		_, reported := req.(*kmsg.AlterPartitionRequest)
		balancer.Note(balance.Cluster{Image: before, Now: c.clock(), MinISR: int(c.settings.MinISR)}, recs, reported)
	}
}

// votersBelow returns the other voters that have not registered with a level of the balancer's feature.
func (c *Controller) votersBelow(img *image.Image, level int16) (ids []int32) {
	knows := func(f records.FeatureRange) bool { return f.Name == goals.Feature && f.Max >= level }
	for _, v := range c.raftVoters(img) {
		if r, registered := img.Controller(v.ID); v.ID != c.nodeID && !(registered && slices.ContainsFunc(r.Features, knows)) {
			ids = append(ids, v.ID)
		}
	}
	return ids
}

// balance begins the next round of the balancer or the next watch, once the last step is committed.
func (c *Controller) balance(now time.Time) {
	b := &c.balancing
	balancer, img := b.balancer.Load(), c.Image()
	watches := due(b.watched, balance.WatchInterval, now) && (b.sizes.AskDisks != nil || goals.Stored(img))
	if b.busy || !watches && !goals.HasWork(img) {
		return
	}
	if b.busy = true; watches {
		b.watched = now
	}
	b.beside(func() {
		var step *goals.Step
		if watches {
			step = balancer.Watch(c.cluster(), &b.sizes)
		}
		if step == nil && goals.HasWork(img) {
			step = balancer.Round(c.cluster, &b.sizes)
		}
		c.writer.Post(func() {
			if step == nil || b.balancer.Load() != balancer {
				b.busy = false
				return
			}
			decide := func(v *plan.View) plan.Result { return plan.Balance(v, *step) }
			c.writer.Schedule(&writer.Operation{Name: "Balancer", Plan: decide, Done: func(writer.Outcome) { b.busy = false }})
		})
	})
}

// ChangeGoals returns the preview of a change of the balancer's goals, and stores the change if it
// says so. It checks the caller's permissions. An error means that ctx ended first.
func (c *Controller) ChangeGoals(
	ctx context.Context, from access.Caller, change query.GoalChange,
) (query.Preview, *plan.Refusal, error) {
	var preview query.Preview
	done := make(chan *plan.Refusal, 1)
	c.SubmitGoals(ctx, from, change, func(p query.Preview, refusal *plan.Refusal) {
		preview = p
		done <- refusal
	})
	select {
	case refusal := <-done:
		return preview, refusal, nil
	case <-ctx.Done():
		return query.Preview{}, nil, fmt.Errorf("controller: ChangeGoals: %w", ctx.Err())
	}
}

// SubmitGoals is ChangeGoals without the wait for the commit. It calls respond exactly once, on this
// goroutine or on the one that runs Step.
func (c *Controller) SubmitGoals(
	ctx context.Context, from access.Caller, change query.GoalChange, respond func(query.Preview, *plan.Refusal),
) {
	proposal, refusal := c.propose(ctx, from, change)
	if refusal != nil || !change.Store {
		respond(proposal.Preview, refusal)
		return
	}
	decide := func(v *plan.View) plan.Result { return plan.StoreGoals(v, proposal.Before, proposal.After) }
	c.store(ctx, from, "ChangeGoals", decide, func(refusal *plan.Refusal, end int64) {
		proposal.Preview.Stored, proposal.Preview.Offset = refusal == nil, end
		respond(proposal.Preview, refusal)
	})
}

// propose checks a change of the goals, and plans the work that it means.
func (c *Controller) propose(
	ctx context.Context, from access.Caller, change query.GoalChange,
) (p balance.Proposal, refusal *plan.Refusal) {
	cluster := c.cluster()
	if cluster.Accounts == nil {
		return p, errNotController
	}
	needs := func(op access.Operation, on access.Resource) *plan.Refusal {
		if c.settings.Authorizer.Allowed(cluster.Image, from, op, on) {
			return nil
		}
		denial := access.Denial{Operation: op, Resource: on}
		writer.LogDenial(c.logger, from, "ChangeGoals", denial)
		return plan.Denied(denial)
	}
	for _, op := range []access.Operation{access.Alter, access.AlterConfigs} {
		if refusal := needs(op, access.Cluster); refusal != nil {
			return p, refusal
		}
	}
	if resumes := change.Pause != nil && !*change.Pause; change.Store && (len(change.Add) > 0 || resumes) {
		if refusal := c.checkVotersKnow(cluster.Image, "goals", 1); refusal != nil {
			return p, refusal
		}
	}
	select {
	case c.balancing.preview <- struct{}{}: // a plan of a large cluster takes much memory
		defer func() { <-c.balancing.preview }()
	case <-ctx.Done():
		return p, &plan.Refusal{Err: kerr.ConcurrentTransactions, Message: "Another preview is under way; try again."}
	}
	if cluster = c.cluster(); cluster.Accounts == nil {
		return p, errNotController
	}
	if p, refusal = balance.Propose(cluster, &c.balancing.sizes, change); refusal != nil {
		return p, refusal
	}
	for _, topic := range p.Throttled {
		if refusal := needs(access.AlterConfigs, access.Topic(topic)); refusal != nil {
			return balance.Proposal{}, refusal
		}
	}
	return p, nil
}

// checkVotersKnow refuses goals or policies while a voter might become the active controller and ignore
// them. It would leave throttles for ever, or delete a protected topic.
func (c *Controller) checkVotersKnow(img *image.Image, what string, level int16) *plan.Refusal {
	refuse := func(format string, id int32) *plan.Refusal {
		return &plan.Refusal{Err: kerr.PolicyViolation, Message: fmt.Sprintf(format, id, what)}
	}
	if _, taken := img.Broker(goals.BrokerID); taken || c.isController(goals.BrokerID) {
		return refuse("A node has the id %d, under which %s are stored; give it another node.id.", goals.BrokerID)
	}
	switch older := c.votersBelow(img, level); {
	case older == nil:
		return nil
	case !img.MetadataVersion().HasControllerRegistration():
		return refuse("Below metadata.version 3.7, controller %d cannot show that its release knows %s; "+
			"raise it with kafka-features.sh.", older[0])
	default:
		return refuse("Controller %d has not registered with a release that knows %s; "+
			"start it with this release and try again, or run `yakt quorum remove %[1]d` if it is gone.", older[0])
	}
}

// ChangePolicies changes the cluster's policies, and checks the caller's permissions. It calls respond exactly
// once: with nil when the change is committed.
func (c *Controller) ChangePolicies(
	ctx context.Context, from access.Caller, change plan.PolicyChange, respond func(*plan.Refusal),
) {
	unknown := c.checkVotersKnow(c.Image(), "policies", goals.Level)
	decide := func(v *plan.View) plan.Result { return plan.ChangePolicies(v, change, unknown) }
	c.store(ctx, from, "ChangePolicies", decide, func(refusal *plan.Refusal, _ int64) { respond(refusal) })
}

// store runs an operator's change of the goals or the policies. respond gets the end offset of a success.
func (c *Controller) store(
	ctx context.Context, from access.Caller, name string, decide func(*plan.View) plan.Result,
	respond func(_ *plan.Refusal, end int64),
) {
	var refusal *plan.Refusal
	op := writer.Operation{Ctx: ctx, Caller: from, Name: name, Arrived: c.clock()}
	op.Plan = func(v *plan.View) plan.Result {
		result := decide(v)
		refusal = result.Refusal
		return result
	}
	op.Done = func(o writer.Outcome) { respond(cmp.Or(o.Refusal(), refusal), o.End) }
	c.submit(op, writer.ShareClients)
}

// Watched returns what this node sees of the brokers' disks, and what the policies are about to do. It is
// quick, and returns nil unless this node is the active controller.
func (c *Controller) Watched() *query.Watch {
	balancer, img := c.balancing.balancer.Load(), c.Image()
	if balancer == nil {
		return nil
	}
	return balancer.Watched(img, c.votersBelow(img, goals.Level))
}

// Elections is the result of HoldElections.
type Elections struct {
	Response *kmsg.ElectLeadersResponse
	Records  []records.Record // one for each success
	Findings map[image.Place]query.Finding
}

// HoldElections answers a request that names its partitions, but first asks the brokers about their logs. A
// preferred leader must have the records of the present one. An unclean election takes the log that keeps
// most, or that of a broker if one is given. It checks no permission.
func (c *Controller) HoldElections(
	ctx context.Context, from access.Caller, req *kmsg.ElectLeadersRequest, broker *int32, dryRun bool,
) (Elections, error) {
	balancer := c.balancing.balancer.Load()
	if balancer == nil {
		return Elections{Response: plan.ElectLeadersRefusal(req, errNotController)}, nil
	}
	choices := balancer.Choose(ctx, c.cluster, &c.balancing.sizes, req, broker)
	return c.elect(ctx, from, "ElectLeaders", req, choices, dryRun)
}

// elect runs the elections of a request that names its partitions. Without choices they are Kafka's.
func (c *Controller) elect(
	ctx context.Context, from access.Caller, name string, req *kmsg.ElectLeadersRequest,
	choices balance.Choices, dryRun bool,
) (Elections, error) {
	var planned plan.Result
	done, err := c.runManual(ctx, from, name, func(v *plan.View) (plan.ManualResponse, plan.Result) {
		if planned = plan.ElectChosen(v, req, choices.Leaders); dryRun {
			return plan.ManualResponse{}, plan.Result{}
		}
		return plan.ManualResponse{}, plan.Result{Records: planned.Records}
	})
	switch {
	case err != nil:
		return Elections{}, err
	case done.Refusal != nil:
		return Elections{Response: plan.ElectLeadersRefusal(req, done.Refusal)}, nil
	}
	resp, _ := planned.Response.(*kmsg.ElectLeadersResponse)
	return Elections{resp, planned.Records, choices.Findings}, nil
}

// GoalProgress says how far the goals are. It is quick, and returns nil unless this node is the
// active controller.
func (c *Controller) GoalProgress() *query.Progress {
	balancer := c.balancing.balancer.Load()
	if balancer == nil {
		return nil
	}
	return balancer.Progress(c.Image())
}

// BrokerLoads returns what each broker holds now and once the goals are reached, or nil unless this
// node is the active controller. It reads all partitions. It does not wait for the brokers' sizes,
// so bytes may appear only in a later call.
func (c *Controller) BrokerLoads() []query.BrokerLoad {
	balancer, cluster := c.balancing.balancer.Load(), c.cluster()
	if balancer == nil || cluster.Accounts == nil {
		return nil
	}
	return balancer.Loads(cluster, &c.balancing.sizes)
}
