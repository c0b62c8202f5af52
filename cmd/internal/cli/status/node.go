package status

// This file has --node, with which a rolling restart waits for the node that it has restarted. The warnings of the cluster do not
// count then. Whether the next node may stop is for `yakt can-stop` to say.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/controller/report"
	"yakt/httpapi/health"
	"yakt/records/text/printed"
)

// judgeNodes replaces the verdict and the summary with those on some nodes. The checks stay.
func (r *outcome) judgeNodes(ids []int32) {
	var waits, healthy []string
	for _, id := range ids {
		if reason := r.whyNodeIsAwaited(id); reason != "" {
			waits = append(waits, reason)
		}
		healthy = append(healthy, fmt.Sprintf("Node %d is healthy, and has caught up.", id))
	}

	// As with --ignore, a restart must not go on while requests fail.
	if r.Verdict == health.Failure {
		r.Summary = strings.Join(append([]string{r.Summary}, waits...), " ")
		r.Overview.Headline = append(r.Overview.Headline, waits...)
		return
	}

	caution := r.caution()
	r.Verdict, r.Summary = health.OK, strings.Join(healthy, " ")
	if len(waits) > 0 {
		r.Verdict, r.Summary = health.Warning, strings.Join(slices.Compact(waits), " ")
	}
	r.Overview.Headline = slices.Insert(r.Overview.Headline, 0, r.Summary)
	r.Summary += caution
}

// caution returns the sentences about lost records that follow the summary of the worst check, after a space, or else "".
func (r *outcome) caution() string {
	if r.Verdict == health.OK {
		return ""
	}
	return strings.TrimPrefix(r.Summary, r.Checks[0].Summary)
}

// whyNodeIsAwaited says what a node lacks, or returns "". A broker and a controller may share an id, and both count then.
func (r *outcome) whyNodeIsAwaited(id int32) string {
	// Old metadata may still show the node as it was before its stop.
	if r.Stale {
		return "No controller with current metadata answers."
	}

	broker := slices.IndexFunc(r.Brokers, func(b health.Broker) bool { return b.ID == id })
	controller := slices.IndexFunc(r.Controllers, func(c health.Controller) bool { return c.ID == id })
	if broker < 0 && controller < 0 {
		return fmt.Sprintf("Node %d is neither a registered broker nor a controller.", id)
	}
	if controller >= 0 {
		if reason := r.whyControllerIsAwaited(r.Controllers[controller]); reason != "" {
			return reason
		}
	}
	if broker >= 0 {
		return whyBrokerIsAwaited(r.Brokers[broker])
	}
	return ""
}

func (r *outcome) whyControllerIsAwaited(c health.Controller) string {
	if c.State != health.Serves {
		return describeNode("Controller", c.ID, c.Account)
	}

	// The restart of the active controller ends only when the brokers have followed the failover.
	for _, b := range r.Brokers {
		if b.Reason == report.Unheard {
			return describeNode("Broker", b.ID, b.Account)
		}
	}
	return ""
}

func whyBrokerIsAwaited(b health.Broker) string {
	switch {
	case b.State != health.Serves:
		return describeNode("Broker", b.ID, b.Account)
	case b.OutOfSync == nil:
		return fmt.Sprintf("The controller does not report whether broker %d is in sync; upgrade it, or leave out --node.", b.ID)
	case *b.OutOfSync > 0:
		return fmt.Sprintf("Broker %d is out of sync in %s.", b.ID, printed.Amount(*b.OutOfSync, "partition"))
	}
	return ""
}

// describeNode puts the name of a node into the sentence about it, such as "It is fenced."
func describeNode(kind string, id int32, account health.Account) string {
	return fmt.Sprintf("%s %d %s", kind, id, strings.TrimPrefix(account.Detail, "It "))
}
