package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/httpapi/health"
	"yakt/integration/sim/invariant"
)

// The operator repairs a cluster only by the steps of remedies, one finding at a time.

// followRemedies goes on until the verdict is ok.
func (w *world) followRemedies() {
	for range 30 {
		w.runFor(max(w.hiddenUntil-w.now, 0))
		h := w.status()
		checks := slices.DeleteFunc(h.Checks, func(c health.Check) bool { return c.Severity == "note" })
		switch {
		case h.Verdict == "ok":
			w.trustVerdict()
			return
		case h.LeaderID < 0: // nothing else can be repaired
			w.followCheck(checks[0])
			w.recordNewController()
		case len(h.Partitions) > 0 && w.plot.IntN(4) > 0:
			w.followWhy(h.Partitions[0].Topic, h.Partitions[0].Partition)
		default:
			w.followCheck(checks[w.plot.IntN(len(checks))])
		}
	}
	violate(invariant.RemediesEndTheirChecks, "after thirty remedies, the status is still: %s", w.status().Summary)
}

// followCheck follows the remedy of a check. The check must then let go of all that it has named.
func (w *world) followCheck(c health.Check) {
	w.count("remedies of " + c.Code)
	w.follow(c, func() (health.Check, bool) {
		for _, now := range w.status().Checks {
			if now.Code == c.Code && now.Severity != "note" && (len(c.Objects) == 0 || overlap(c, now)) {
				return now, true
			}
		}
		return health.Check{}, false
	})
}

// overlap reports whether two checks name the same node or partition.
func overlap(a, b health.Check) bool {
	for _, x := range a.Objects {
		for _, y := range b.Objects {
			if x.Kind == y.Kind && x.Name == y.Name {
				return true
			}
		}
	}
	return false
}

// followWhy follows the remedy for a partition, which must then leave its state.
func (w *world) followWhy(topic string, partition int32) {
	why := func() health.Check {
		facts, img := w.survey()
		t, _ := img.TopicByName(topic)
		answer := facts.Why(img, t, partition)
		p := answer.Partitions[0]
		summary := answer.Summary + " " + p.Reason
		return health.Check{Code: string(p.State), Summary: summary, Remedy: p.Remedy, Steps: p.Steps}
	}
	before := why()
	w.count("remedies of partitions " + before.Code)
	w.follow(before, func() (health.Check, bool) {
		now := why()
		return now, now.Code == before.Code
	})
}

// follow does the steps of a finding, and waits for its end. One that says to wait may also turn into
// another remedy, since the controller learns more meanwhile. So may one whose broker turns out to have crashed: only
// its registration shows that, and the election may then require another replica.
func (w *world) follow(c health.Check, remains func() (health.Check, bool)) {
	w.tell("%s %s", c.Summary, c.Remedy)
	required := w.requiredBrokers()
	waits := false
	var named []int32
	for _, s := range c.Steps {
		w.do(string(s.Action), s.IDs)
		named = append(named, s.IDs...)
		waits = waits || s.Action == "wait"
	}
	w.do("start", namedForACrash(c.Remedy, required))

	limit := lagTime + 2*w.pace.session
	if w.missingLeader() != "" { // An election may still wait for replicas that the remedy does not need.
		limit += w.recoveryTimeout
	}
	still := w.within(limit, func() string {
		mayChange := waits || len(without(w.requiredBrokers(), slices.Concat(required, named))) > 0
		if now, found := remains(); found && (!mayChange || now.Remedy == c.Remedy) {
			return now.Summary + " " + now.Remedy
		}
		return ""
	})
	if still != "" {
		violate(invariant.RemediesEndTheirChecks, "the operator has followed %q, but: %s", c.Remedy, still)
	}
}

// namedForACrash returns those of some brokers that a remedy says to start "after a crash". That advice has no step, because the
// controller does not know yet whether it applies. The operator follows it for the brokers that another partition waits for already.
func namedForACrash(remedy string, brokers []int32) []int32 {
	_, advice, _ := strings.Cut(remedy, "After a crash, start ")
	names, _, _ := strings.Cut(advice, " too")
	return slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return !strings.Contains(names, fmt.Sprint(id)) })
}

// requiredBrokers returns the brokers without which some unclean recovery does not go on.
func (w *world) requiredBrokers() []int32 {
	if n := w.leader(); n != nil {
		if report := n.ctl.Recoveries(); report != nil {
			return slices.Sorted(maps.Keys(report.Required))
		}
	}
	return nil
}

// do carries out one step, and nothing more.
func (w *world) do(action string, ids []int32) {
	switch action {
	case "wait":
	case "demote", "restart-leader": // This operator repairs the cause at once, which the same remedy asks for.
	case "stop-broker":
		w.stopNodes(ids)
	case "return-disk": // This operator has no old disk to bring back.
	case "start", "reconnect", "check-leader":
		for _, id := range ids {
			if id >= firstBroker {
				b := w.broker(id)
				b.frozen, b.starved = false, false
			}
			w.startNode(id)
		}
	case "elect-unclean":
		elect := kmsg.NewElectLeadersRequest()
		elect.Version, elect.ElectionType = 2, 1
		w.operatorSends(newConn(w, fmt.Sprint("operator-", w.step, uncleanClient)), func() kmsg.Request { return &elect })
	default:
		violate(invariant.RemediesEndTheirChecks, "the step %s %v is for a fault that this cluster does not have", action, ids)
	}
}
