package controller

// This file has what operators do with the balancer over HTTP: they preview and change its goals, such as "broker 104 is
// empty", change the policies, and read the progress. Only the goals are stored here. task_balancer.go carries them out.

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/balance"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// ChangeGoals returns the preview of a change of the balancer's goals, and stores the change if it
// says so. It checks the caller's permissions. An error means that ctx ended first.
func (c *Controller) ChangeGoals(
	ctx context.Context, from access.Caller, change report.GoalChange,
) (report.Preview, *plan.Refusal, error) {
	var preview report.Preview
	done := make(chan *plan.Refusal, 1)
	c.SubmitGoals(ctx, from, change, func(p report.Preview, refusal *plan.Refusal) {
		preview = p
		done <- refusal
	})

	select {
	case refusal := <-done:
		return preview, refusal, nil
	case <-ctx.Done():
		return report.Preview{}, nil, fmt.Errorf("controller: ChangeGoals: %w", ctx.Err())
	}
}

// SubmitGoals is ChangeGoals without the wait for the commit. It calls respond exactly once, on this
// goroutine or on the one that runs Step.
func (c *Controller) SubmitGoals(
	ctx context.Context, from access.Caller, change report.GoalChange, respond func(report.Preview, *plan.Refusal),
) {
	proposal, refusal := c.proposeGoals(ctx, from, change, nil)
	if refusal != nil || !change.Store {
		respond(proposal.Preview, refusal)
		return
	}

	decide := func(v *plan.View) plan.Result {
		return plan.StoreGoals(v, proposal.Before, proposal.After, proposal.Growth)
	}
	c.storeOperatorChange(ctx, from, "ChangeGoals", decide, func(refusal *plan.Refusal, end int64) {
		proposal.Preview.Stored = refusal == nil
		proposal.Preview.Offset = end
		respond(proposal.Preview, refusal)
	})
}

// proposeGoals checks a change of the goals and the caller's permissions, and plans the work that the change means.
// alongside has the records that are to be committed together with the goals.
func (c *Controller) proposeGoals(
	ctx context.Context, from access.Caller, change report.GoalChange, alongside []records.Record,
) (balance.Proposal, *plan.Refusal) {
	if refusal := c.checkMayChangeGoals(from, change); refusal != nil {
		return balance.Proposal{}, refusal
	}

	if refusal := c.beginPreview(ctx); refusal != nil {
		return balance.Proposal{}, refusal
	}
	defer c.endPreview()

	// The wait for the slot may have been long, so the preview takes a new look at the cluster.
	balancer := c.balancer.Load()
	cluster := c.cluster()
	if balancer == nil || cluster.Statuses == nil {
		return balance.Proposal{}, errNotController
	}
	cluster.Image = cluster.Image.With(alongside)
	may := func(op access.Operation, on access.Resource) bool {
		return c.settings.Authorizer.Allowed(cluster.Image, from, op, on)
	}
	proposal, refusal := balancer.Propose(cluster, &c.collector, change, may)
	if refusal != nil {
		return balance.Proposal{}, refusal
	}

	// The balancer will set the throttles of these topics on the caller's behalf.
	for _, topic := range proposal.Throttled {
		refusal := c.authorizeGoals(cluster.Image, from, access.AlterConfigs, access.Topic(topic))
		if refusal == nil {
			continue
		}
		if !may(access.Describe, access.Topic(topic)) {
			refusal.Message = "You need the permission ALTER_CONFIGS on all topics that move, including one that you may not " +
				"describe; ask an administrator for an ACL. The controller's log names the topic."
		}
		return balance.Proposal{}, refusal
	}
	return proposal, nil
}

// beginPreview waits until no other preview is under way. Unless it returns a refusal, endPreview must follow.
func (c *Controller) beginPreview(ctx context.Context) *plan.Refusal {
	select {
	case c.previewSlot <- struct{}{}:
		return nil
	case <-ctx.Done():
		return &plan.Refusal{Err: kerr.ConcurrentTransactions, Message: "The balancer is planning another request; try again."}
	}
}

func (c *Controller) endPreview() { <-c.previewSlot }

// checkMayChangeGoals makes the checks of a change that need no plan.
func (c *Controller) checkMayChangeGoals(from access.Caller, change report.GoalChange) *plan.Refusal {
	cluster := c.cluster()
	if cluster.Statuses == nil {
		return errNotController
	}

	// Goals reassign partitions and set the brokers' throttle.
	for _, op := range []access.Operation{access.Alter, access.AlterConfigs} {
		if refusal := c.authorizeGoals(cluster.Image, from, op, access.Cluster); refusal != nil {
			return refusal
		}
	}

	// This comes before the topic is looked up, or else the refusals would show that it exists, and its min.insync.replicas.
	for _, goal := range change.Add {
		if goal.Topic == "" {
			continue
		}
		if refusal := c.authorizeGoals(cluster.Image, from, access.AlterConfigs, access.Topic(goal.Topic)); refusal != nil {
			return refusal
		}
	}

	// A pause and an undo always work.
	resumes := change.Pause != nil && !*change.Pause
	startsWork := change.Adds() || resumes
	if change.Store && startsWork {
		return c.checkReservedID(cluster.Image, "goals")
	}
	return nil
}

// authorizeGoals refuses a change of the goals, and logs that, if the caller lacks one permission for it.
func (c *Controller) authorizeGoals(img *image.Image, from access.Caller, op access.Operation, on access.Resource) *plan.Refusal {
	if c.settings.Authorizer.Allowed(img, from, op, on) {
		return nil
	}
	denial := access.Denial{Operation: op, Resource: on}
	writer.LogDenial(c.logger, from, "ChangeGoals", denial)
	return plan.Denied(denial)
}

// checkReservedID refuses goals or policies while a real node has the id under which they are stored. what is their name in the message.
func (c *Controller) checkReservedID(img *image.Image, what string) *plan.Refusal {
	_, brokerHasID := img.Broker(stored.BrokerID)
	if !brokerHasID && !c.quorum.IsController(stored.BrokerID) {
		return nil
	}
	const format = "A node has the id %d, which YAKt reserves to store %s; give that node another node.id."
	return &plan.Refusal{Err: kerr.PolicyViolation, Message: fmt.Sprintf(format, stored.BrokerID, what)}
}

// ChangePolicies changes the cluster's policies, and checks the caller's permissions. It calls respond exactly
// once: with nil when the change is committed.
func (c *Controller) ChangePolicies(
	ctx context.Context, from access.Caller, change plan.PolicyChange, respond func(*plan.Refusal),
) {
	// The plan returns this refusal only if the change sets a policy, so that one can always be turned off.
	idIsTaken := c.checkReservedID(c.Image(), "policies")
	decide := func(v *plan.View) plan.Result { return plan.ChangePolicies(v, change, idIsTaken) }
	c.storeOperatorChange(ctx, from, "ChangePolicies", decide, func(refusal *plan.Refusal, _ int64) { respond(refusal) })
}

// TryPolicies returns what the policies would do under some assumptions, and changes nothing. It costs as much as the
// preview of a goal, so the caller needs the same permissions on the cluster.
func (c *Controller) TryPolicies(
	ctx context.Context, from access.Caller, assumed report.TrialAssumptions,
) (report.PolicyTrial, *plan.Refusal) {
	if refusal := c.checkMayChangeGoals(from, report.GoalChange{}); refusal != nil {
		return report.PolicyTrial{}, refusal
	}
	if refusal := c.beginPreview(ctx); refusal != nil {
		return report.PolicyTrial{}, refusal
	}
	defer c.endPreview()

	balancer := c.balancer.Load()
	cluster := c.cluster()
	if balancer == nil || cluster.Statuses == nil {
		return report.PolicyTrial{}, errNotController
	}
	trial, refusal := balancer.Try(cluster, *c.settings, &c.collector, assumed)
	if refusal != nil {
		return report.PolicyTrial{}, refusal
	}
	if policy := c.demotions.Load(); policy != nil {
		policy.Try(cluster.Image, c.clock(), assumed, &trial)
	}
	trial.Notes = append(trial.Notes, c.brokers.TryShutdownDelay(cluster.Image, c.clock(), assumed)...)
	return trial, nil
}

// storeOperatorChange runs an operator's change of the goals or the policies on the writer. respond gets the refusal, or
// the end offset of a success.
func (c *Controller) storeOperatorChange(
	ctx context.Context, from access.Caller, name string, decide func(*plan.View) plan.Result,
	respond func(_ *plan.Refusal, end int64),
) {
	var planRefusal *plan.Refusal
	op := writer.Operation{Ctx: ctx, Caller: from, Name: name, Arrived: c.clock()}
	op.Plan = func(v *plan.View) plan.Result {
		result := decide(v)
		planRefusal = result.Refusal
		return result
	}
	op.Done = func(o writer.Outcome) {
		// A refusal of the writer, as after the loss of the leadership, counts before that of the plan.
		refusal := o.Refusal()
		if refusal == nil {
			refusal = planRefusal
		}
		respond(refusal, o.End)
	}
	c.submit(op, writer.ShareClients)
}

// Watched returns what this node sees of the brokers' disks, and what the policies are about to do. It is
// quick, and returns nil unless this node is the active controller.
func (c *Controller) Watched() *report.Watch {
	balancer := c.balancer.Load()
	if balancer == nil {
		return nil
	}
	img := c.Image()
	watch := balancer.Watched(img)
	watch.AbandonedCopies = c.gate.AbandonedCopies(img)
	if policy := c.demotions.Load(); policy != nil {
		watch.Sick = policy.SickBrokers(img)
	}
	if goals.HasPolicies(img) && img.MetadataVersion().HasControllerRegistration() {
		watch.Outdated = c.quorum.VotersBelow(img, goals.Feature, goals.PoliciesLevel)
	}
	return watch
}

// GoalProgress says how far the goals are. It is quick, and returns nil unless this node is the
// active controller.
func (c *Controller) GoalProgress() *report.Progress {
	balancer := c.balancer.Load()
	if balancer == nil {
		return nil
	}
	return balancer.Progress(c.Image())
}

// BrokerLoads returns what each broker holds now and once the goals are reached, or nil unless this
// node is the active controller. It reads all partitions. It does not wait for the brokers' sizes,
// so bytes may appear only in a later call.
func (c *Controller) BrokerLoads() []report.BrokerLoad {
	balancer := c.balancer.Load()
	cluster := c.cluster()
	if balancer == nil || cluster.Statuses == nil {
		return nil
	}
	return balancer.Loads(cluster, &c.collector)
}
