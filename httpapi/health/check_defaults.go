package health

// This file says why a default that follows the cluster has yet to change. Nobody has asked for that change, and a small cluster
// may be intended, so these checks are notes.

import (
	"fmt"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/configs"
	"yakt/records/text/printed"
)

// checkReplicasPending reports the topics that were created while brokers were missing, and cannot get their other replicas now.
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
	checks.add("REPLICAS_PENDING", Note, found, summary, fix)
}

// whyGrowthWaits returns the reason for a topic, which may reveal its min.insync.replicas, if the caller may see that.
func (c *cluster) whyGrowthWaits(topic, reason string) string {
	if !c.sight.seesGuarantee(topic) {
		return "you may not describe its configs, so the reason is hidden"
	}
	return reason
}

// checkMinISRPending reports that the min.insync.replicas which nobody has chosen may not yet fall to that of the brokers' files.
func (c *cluster) checkMinISRPending(checks *checkList) {
	var found finding
	if lower := c.active.PendingDefaults.LowerMinISR; lower > 0 {
		found.add(kindSetting, configs.MinISR, c.ifValuesVisible(fmt.Sprintf("all brokers' static configs have %d", lower)))
	}

	summary := "The cluster-wide min.insync.replicas will fall to the value in the brokers' static configs, " +
		"but only once no partition is offline or below its minimum."
	checks.add("MIN_ISR_PENDING", Note, found, summary, remedy{}.withHint("Bring the missing replicas back, or drain their brokers."))
}
