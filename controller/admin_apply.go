package controller

// This file prepares an apply (docs/design/apply.md). Its plan runs twice: here beside the writer, for the diff and the risks, and
// then in the writer, which refuses it if the objects have changed in between.

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// ApplyPreview is what an apply would do.
type ApplyPreview struct {
	Preview
	// Operation makes exactly the previewed change, or is refused.
	Operation plan.Apply
	// Moves is the balancer's preview for the new replication factors. It is nil if there are none, or if the caller of a mere
	// comparison may not set goals.
	Moves *report.Preview
}

// PreviewApply plans an apply, and changes nothing. An error means that ctx ended first.
func (c *Controller) PreviewApply(ctx context.Context, from access.Caller, op plan.Apply) (ApplyPreview, error) {
	const imageOnly = true // A diff of a large cluster must delay no other change.
	preview, err := c.preview(ctx, from, op.OperationName(), op.Plan, imageOnly)
	if err != nil || preview.Refusal != nil {
		return ApplyPreview{Preview: preview}, err
	}

	prepared := ApplyPreview{Preview: preview, Operation: op}
	prepared.Operation.Fingerprint = preview.Diff.Fingerprint
	refusal := c.checkQuorumCanApply(preview.Before, op)
	if refusal == nil {
		refusal = c.proposeFactors(ctx, from, &prepared)
	}
	if refusal != nil {
		return ApplyPreview{Preview: Preview{ManualResponse: plan.ManualResponse{Refusal: refusal}}}, nil
	}
	return prepared, nil
}

// checkQuorumCanApply refuses an apply while a controller that knows no owners can become active. It would not end the ownership of
// a deleted user, and a later prune would delete whoever has that name by then.
func (c *Controller) checkQuorumCanApply(img *image.Image, op plan.Apply) *plan.Refusal {
	if op.ComparesOnly {
		return nil
	}

	// A voter that has never run must not block all applies.
	isUnregistered := func(id int32) bool {
		_, registered := img.Controller(id)
		return !registered
	}
	if outdated := slices.DeleteFunc(c.quorum.VotersBelow(img, goals.Feature, goals.OwnersLevel), isUnregistered); len(outdated) > 0 {
		const format = "An apply needs this release on each controller, but controller %d has an earlier one. Nothing was changed; " +
			"finish the upgrade."
		return &plan.Refusal{Err: kerr.UnsupportedVersion, Message: fmt.Sprintf(format, outdated[0])}
	}
	if op.Owner == "" {
		return nil
	}
	return c.checkReservedID(img, "owners")
}

// proposeFactors turns the new replication factors of existing topics into goals, with the checks of `yakt replicas`.
func (c *Controller) proposeFactors(ctx context.Context, from access.Caller, prepared *ApplyPreview) *plan.Refusal {
	change := report.GoalChange{Store: true}
	// An apply may lower a factor together with the min.insync.replicas that would forbid it.
	var minimums []records.Record
	mayChange := func(op access.Operation, on access.Resource) bool {
		return c.settings.Authorizer.Allowed(prepared.Before, from, op, on)
	}
	maySetGoals := mayChange(access.Alter, access.Cluster) && mayChange(access.AlterConfigs, access.Cluster)

	for _, topic := range prepared.Diff.Changes {
		if topic.Action != plan.Update || topic.Factor == 0 {
			continue
		}
		change.Add = append(change.Add, report.Goal{Kind: report.GoalReplicas, Topic: topic.Name, Replicas: topic.Factor})
		maySetGoals = maySetGoals && mayChange(access.AlterConfigs, access.Topic(topic.Name))
		if value, changes := topic.Topic.Configs[configs.MinISR]; changes {
			minimums = append(minimums, &records.Config{ResourceType: image.ConfigTopic, ResourceName: topic.Name, Name: configs.MinISR, Value: value})
		}
	}
	if len(change.Add) == 0 || prepared.Operation.ComparesOnly && !maySetGoals {
		return nil
	}

	proposal, refusal := c.proposeGoals(ctx, from, change, minimums)
	if refusal != nil {
		return refusal
	}
	prepared.Operation.Goals = &plan.GoalUpdate{Before: proposal.Before, After: proposal.After, Growth: proposal.Growth}
	prepared.Moves = &proposal.Preview
	return nil
}
