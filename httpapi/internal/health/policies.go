package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"yakt/controller/query"
)

// checkWatch reports on the brokers' disks and on the policies. It returns the disks.
func (c *cluster) checkWatch(all *checkList) []query.Disk {
	w := c.active.Watch
	if w == nil {
		return []query.Disk{}
	}
	var filling, unchecked, outdated finding
	for _, d := range slices.SortedStableFunc(slices.Values(w.Disks), func(a, b query.Disk) int { return b.Percent - a.Percent }) {
		if d.Filling {
			filling.addNode("broker", d.Broker, describeDisk(d))
		}
	}
	all.add("BROKER_DISK_FILLING", Warning, filling,
		fmt.Sprintf("%s a disk that is at least %d %% full.", filling.subjectWith("has", "have"), w.Threshold), filling.remedyForAll(MakeRoom))
	for _, id := range slices.Sorted(maps.Keys(w.Unchecked)) {
		unchecked.addNode("broker", id, fmt.Sprintf("%.500s", w.Unchecked[id]))
	}
	all.add("BROKER_DISKS_UNCHECKED", Note, unchecked,
		"The disks of "+counted(unchecked.total, "broker")+" are unchecked.", newRemedy(AllowSizes, ""))
	for _, id := range w.Outdated {
		outdated.addNode("controller", id, "as the active controller, it would delete protected topics and ignore limits")
	}
	all.add("POLICIES_UNKNOWN", Warning, outdated, outdated.subjectWith("runs", "run")+" a release without policies.",
		outdated.remedyForAll(Upgrade))
	c.checkIntents(all, w.Intents)
	return append([]query.Disk{}, w.Disks...)
}

func describeDisk(d query.Disk) string {
	text := fmt.Sprintf("%.255s is %d %% full, with %s free", d.Path, d.Percent, query.BytesText(d.FreeBytes))
	if d.FullInSeconds == 0 {
		return text
	}
	return text + "; at its recent growth it is full in about " + query.Roughly(d.FullInSeconds)
}

// checkIntents says what the policies are about to do, and why they hold back.
func (c *cluster) checkIntents(all *checkList, intents []query.Intent) {
	var counting, waiting, held finding
	var reason string
	for _, i := range intents {
		switch {
		case i.Held:
			held.addNode("broker", i.Broker, i.Policy+": "+i.Reason)
			reason = cmp.Or(reason, i.Reason)
		case i.Reason != "":
			waiting.addNode("broker", i.Broker, i.Reason)
		default:
			counting.addNode("broker", i.Broker, "its replicas begin to move in "+query.Roughly(i.Seconds))
		}
	}
	all.add("REPAIR_PENDING", Note, counting,
		"The policy repair.after will drain "+named("broker", counting.ids, "and")+" unless it returns.", newRemedy(HoldPolicies, ""))
	all.add("RELIEF_PENDING", Note, waiting,
		"The policy relieve.above waits for space that is about to be freed, before it looks at "+
			named("broker", waiting.ids, "and")+" again.", remedy{})
	all.add("POLICY_HELD_BACK", Warning, held,
		"A policy would move replicas off "+named("broker", held.ids, "and")+", but holds back.", remedy{hint: reason})

	var off finding
	if p := query.PoliciesOf(c.img, c.Time, c.sight.Topic); p.Paused {
		off.add("goal", "automatic moves", "paused until `yakt goals --resume`")
	} else if !p.HeldUntil.IsZero() {
		off.add("goal", "automatic moves", "held off until "+timeText(p.HeldUntil)+", or `yakt policy hold off`")
	}
	all.add("POLICIES_PAUSED", Note, off, "No policy repairs or relieves a broker at present.", remedy{})
}
