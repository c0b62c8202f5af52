package health

// This file checks the brokers' disks and the policies. A policy is a rule by which the active controller moves
// replicas without being asked: repair.after drains a broker that has died, and relieve.above frees space on a full
// disk. The checks put that controller's report, a report.Watch, into words. See docs/operate/policies.md.

import (
	"cmp"
	"fmt"
	"slices"

	"yakt/controller/report"
	"yakt/records/text/printed"
)

// listDisks returns the log directories of the brokers, as far as the active controller knows them.
func (c *cluster) listDisks() []report.Disk {
	disks := []report.Disk{}
	if c.active.Watch != nil {
		disks = append(disks, c.active.Watch.Disks...)
	}
	return disks
}

// checkDisksAndPolicies runs the checks of this file, if the active controller has reported what it watches.
func (c *cluster) checkDisksAndPolicies(checks *checkList) {
	watch := c.active.Watch
	if watch == nil {
		return
	}

	c.checkAbandonedCopies(checks)
	c.checkDisksFilling(checks, watch)
	checkDisksUnchecked(checks, watch)
	checkPoliciesUnknown(checks, watch)
	c.checkShutdownsDelayed(checks)
	checkRepairPending(checks, watch)
	checkReliefPending(checks, watch)
	checkPolicyHeldBack(checks, watch)
	checkDemotions(checks, watch)
	c.checkPoliciesPaused(checks)
}

var brokerDiskFillingCheck = definition{
	code: "BROKER_DISK_FILLING", severity: Warning,
	meaning: `A broker's disk has reached [the warning threshold](reference/policy-rules.md#disks), by default 85%.
		A full log directory fails, and a broker stops when it has none left.`,
	action: `Grow the disk, shorten the retention of large topics, or move replicas away with {yakt rebalance --yes} or the
		policy {relieve.above}. On a broker with several disks, see [A disk is full](operate/disks.md#a-disk-is-full).
		To accept the usage, raise the policy {warn.above}.`,
}

// checkDisksFilling warns of the brokers' disks that are above the threshold, the fullest first.
func (c *cluster) checkDisksFilling(checks *checkList, watch *report.Watch) {
	disks := slices.Clone(watch.Disks)
	slices.SortStableFunc(disks, func(a, b report.Disk) int { return b.Percent - a.Percent })

	disks = slices.DeleteFunc(disks, func(disk report.Disk) bool { return !disk.Filling })

	var found finding
	for _, disk := range disks {
		found.addNode(kindBroker, disk.Broker, describeDisk(disk))
	}

	summary := fmt.Sprintf("%s a disk that is at least %d %% full.", found.subjectWith("has", "have"), watch.Threshold)
	fix := found.remedyForAll(MakeRoom)
	fix.ownSentences = c.howToMakeRoom(disks)
	if slices.ContainsFunc(watch.Intents, isPendingRelief) {
		fix.hint = "Disk balancing is already waiting for space to be freed on the brokers listed under RELIEF_PENDING."
	}
	checks.add(brokerDiskFillingCheck, found, summary, fix)
}

// describeDisk says how full a disk is and, if it grows, when it will be full.
func describeDisk(disk report.Disk) string {
	text := fmt.Sprintf("%.255s is %d %% full, with %s free", disk.Path, disk.Percent, printed.Bytes(disk.FreeBytes))
	if disk.FullInSeconds == 0 {
		return text
	}
	return text + "; at its current growth rate it will be full in about " + printed.Roughly(disk.FullInSeconds)
}

var brokerDisksUncheckedCheck = definition{
	code: "BROKER_DISKS_UNCHECKED", severity: Note,
	meaning: `The controller cannot get the disk usage of some brokers, so it cannot warn of full disks there, and no policy
		moves replicas.`,
	action: `[Connect the controllers to the brokers](operate/security.md#connect-the-controllers-to-the-brokers). If
		[the wrong broker responds](reference/access-control.md#who-answers-at-a-brokers-address), give each broker its own address in
		{advertised.listeners}, or select such a listener with {yakt.broker.client.listener.name}.`,
}

func checkDisksUnchecked(checks *checkList, watch *report.Watch) {
	var found finding
	for id, reason := range byNode(watch.Unchecked) {
		found.addNode(kindBroker, id, fmt.Sprintf("%.500s", reason))
	}

	summary := "The controller cannot fetch the disk usage of " + printed.Amount(found.total, "broker") + "."
	checks.add(brokerDisksUncheckedCheck, found, summary, newRemedy(AllowSizes, noNode))
}

var policiesUnknownCheck = definition{
	code: "POLICIES_UNKNOWN", severity: Warning,
	meaning: `A voter has not registered with a release that supports the stored policies. As the active controller, it would
		ignore the policies that it does not know, such as topic protection or {max.shutdown.delay}.`,
	action: `Upgrade the voter, or turn off those policies.`,
}

func checkPoliciesUnknown(checks *checkList, watch *report.Watch) {
	var found finding
	for _, id := range watch.Outdated {
		found.addNode(kindController, id, "if it becomes active, it will ignore the policies that it does not know")
	}

	summary := found.subjectWith("runs", "run") + " a release that does not support all stored policies."
	checks.add(policiesUnknownCheck, found, summary, found.remedyForAll(Upgrade))
}

// repairPolicy is the name of the policy that drains dead brokers.
const repairPolicy = "repair.after"

var repairPendingCheck = definition{
	code: "REPAIR_PENDING", severity: Note,
	meaning: `A broker is down, and the policy {repair.after} will drain it after [a countdown](reference/policy-rules.md#repairs).`,
	action:  `For planned work, open a maintenance window with {yakt policy hold 2h}.`,
}

// checkRepairPending reports the dead brokers that will be drained at the end of a countdown. An intent has a reason while
// its countdown pauses.
func checkRepairPending(checks *checkList, watch *report.Watch) {
	var found finding
	for _, intent := range watch.Intents {
		if !intent.Held && intent.Policy == repairPolicy {
			found.addNode(kindBroker, intent.Broker, cmp.Or(intent.Reason, "its replicas begin to move in "+printed.Roughly(intent.Seconds)))
		}
	}

	summary := "Automatic repair (repair.after) will move all replicas off " + nameAll(kindBroker, found.ids) + " unless it returns."
	checks.add(repairPendingCheck, found, summary, newRemedy(HoldPolicies, noNode))
}

// isPendingRelief reports whether an intent is that of a relief which waits for space that is about to be freed.
func isPendingRelief(intent report.Intent) bool { return !intent.Held && intent.Policy != repairPolicy }

var reliefPendingCheck = definition{
	code: "RELIEF_PENDING", severity: Note,
	meaning: `A disk is above {relieve.above}, but pending deletions or moves should free enough space.`,
	action:  `No action is needed. Disk balancing waits [for a limited time](reference/policy-rules.md#temporary-delays).`,
}

// checkReliefPending reports the full brokers for which the policy counts on deletions, or on moves that are running. Such
// a wait ends by itself, or becomes a warning.
func checkReliefPending(checks *checkList, watch *report.Watch) {
	var found finding
	for _, intent := range watch.Intents {
		if isPendingRelief(intent) {
			found.addNode(kindBroker, intent.Broker, intent.Reason)
		}
	}

	summary := "Disk balancing (relieve.above) is waiting for space to be freed on " +
		nameAll(kindBroker, found.ids) + "."
	checks.add(reliefPendingCheck, found, summary, remedy{})
}

var policyHeldBackCheck = definition{
	code: "POLICY_HELD_BACK", severity: Warning,
	meaning: `A broker is down or its disk is full, but the policy is blocked or has waited too long. Typical causes are a second
		broker that is down, too little free space, or a stuck move.`,
	action: `Fix the reported cause, and the policy resumes automatically.`,
}

// checkPolicyHeldBack warns of brokers that are dead or full, while the policy for that may not act, cannot
// finish, or has waited for too long. The remedy has no steps, and only repeats the first reason.
func checkPolicyHeldBack(checks *checkList, watch *report.Watch) {
	var found finding
	var fix remedy
	for _, intent := range watch.Intents {
		if !intent.Held {
			continue
		}
		found.addNode(kindBroker, intent.Broker, intent.Policy+": "+intent.Reason)
		if fix.hint == "" {
			fix.hint = intent.Reason
		}
	}

	summary := "Automatic repair or disk balancing needs to move replicas off " + nameAll(kindBroker, found.ids) + ", but is blocked."
	checks.add(policyHeldBackCheck, found, summary, fix)
}

var policiesPausedCheck = definition{
	code: "POLICIES_PAUSED", severity: Note,
	meaning: `The policies start no moves, because of a maintenance window, {yakt goals --pause}, or a restore, recovery or migration.`,
	action:  `End a maintenance window early with {yakt policy hold off}. End a pause with {yakt goals --resume}.`,
}

func (c *cluster) checkPoliciesPaused(checks *checkList) {
	policies := report.PoliciesOf(c.img, c.facts.Time, c.sight.Topic)

	var found finding
	switch {
	case policies.Paused:
		found.add("goal", "automatic moves", "paused until `yakt goals --resume`")
	case !policies.HeldUntil.IsZero():
		detail := "paused for a maintenance window until " + timeText(policies.HeldUntil) + "; `yakt policy hold off` ends it early"
		found.add("goal", "automatic moves", detail)
	}

	checks.add(policiesPausedCheck, found, "Automatic repairs, disk balancing and demotions are paused.", remedy{})
}
