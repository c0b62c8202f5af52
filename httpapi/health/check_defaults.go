package health

// This file says why a default that follows the cluster has yet to change. Nobody has asked for that change, and a small cluster
// may be intended, so these checks are notes.

import (
	"fmt"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/configs"
	"yakt/records/text/printed"
)

var replicasPendingCheck = definition{
	code: "REPLICAS_PENDING", severity: Note,
	meaning: `The listed topics named no replication factor, and got fewer than three replicas because brokers were missing. They
		[get the others automatically](reference/configuration.md#topics-grow-to-three-replicas), but cannot now. Each has its reason.`,
	action: `Remove the cause, or ignore the note in a cluster that is meant to stay small. To keep a topic at its present N replicas,
		run {yakt replicas TOPIC N --yes}. With {default.replication.factor} on the controllers, new topics do not grow.`,
}

func (c *cluster) checkReplicasPending(checks *checkList) {
	waiting := c.active.PendingDefaults.Growth
	found := finding{total: waiting.Count}
	for _, t := range waiting.First {
		if len(found.objects) < MaxListed && c.sight.Topic(t.Topic) {
			found.objects = append(found.objects, Object{Kind: "topic", Name: t.Topic, Detail: c.whyGrowthWaits(t.Topic, t.Reason)})
		}
	}

	summary := fmt.Sprintf("%s %s created while brokers were missing, and will get %d replicas automatically.",
		printed.Amount(found.total, "topic"), english.PluralWord(found.total, "was", "were"), restartProofReplicas)
	fix := remedy{}.withHint("To keep a topic at its present N replicas instead, run `yakt replicas TOPIC N --yes`.")
	checks.add(replicasPendingCheck, found, summary, fix)
}

// whyGrowthWaits returns the reason for a topic, which may reveal its min.insync.replicas, if the caller may see that.
func (c *cluster) whyGrowthWaits(topic, reason string) string {
	if !c.sight.seesGuarantee(topic) {
		return "you may not describe its configs, so the reason is hidden"
	}
	return reason
}

var minISRPendingCheck = definition{
	code: "MIN_ISR_PENDING", severity: Note,
	meaning: `The static configs of all brokers set a lower {min.insync.replicas} than the
		[automatic one](reference/configuration.md#defaults-of-a-new-cluster). The controller does not store it while a partition is
		offline or below its minimum, because the change clears the eligible leader replicas.`,
	action: `Bring the missing replicas back, or drain their brokers. If writes cannot wait,
		[set the value yourself](reference/configuration.md#change-mininsyncreplicas).`,
}

func (c *cluster) checkMinISRPending(checks *checkList) {
	var found finding
	if lower := c.active.PendingDefaults.LowerMinISR; lower > 0 {
		found.add(kindSetting, configs.MinISR, c.ifValuesVisible(fmt.Sprintf("all brokers' static configs have %d", lower)))
	}

	summary := "The cluster-wide min.insync.replicas will fall to the value in the brokers' static configs, " +
		"but only once no partition is offline or below its minimum."
	checks.add(minISRPendingCheck, found, summary, remedy{}.withHint("Bring the missing replicas back, or drain their brokers."))
}
