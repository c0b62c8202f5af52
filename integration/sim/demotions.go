package sim

// This file checks the demotions of the policy demote.after. It knows what is really wrong with each broker, and nothing of
// the evidence that the controller has.

import (
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

const (
	// demotionAPI is the name of the policy's operation.
	demotionAPI = "Demotion"
	// noticeTime is the most that a controller may need to notice that a broker has fallen sick, or has recovered.
	noticeTime = 15 * time.Second
)

// demotions has the facts by which demotions are judged.
type demotions struct {
	// broker is the one that is demoted, or nil.
	broker *broker
	// api is the operation that has demoted it.
	api string
	// ended counts the earlier demotions of each broker.
	ended map[int32]int
	// sidelined has the brokers from which the present operation has taken leadership or a place in an ISR.
	sidelined []int32
	// heldUntil is the end of the latest maintenance window.
	heldUntil time.Duration

	// lastSick is the latest round in which each broker had a fault that justifies its demotion.
	lastSick map[int32]time.Duration
	// lastUnsuspicious is the latest round in which each broker showed no symptom of one.
	lastUnsuspicious map[int32]time.Duration
	// lastPlainlySick is the latest round in which it had shown one for noticeTime.
	lastPlainlySick map[int32]time.Duration
}

func newDemotions() demotions {
	return demotions{
		ended:            map[int32]int{},
		lastSick:         map[int32]time.Duration{},
		lastUnsuspicious: map[int32]time.Duration{},
		lastPlainlySick:  map[int32]time.Duration{},
	}
}

// watchSickness records the truth about each broker in each round.
func (w *world) watchSickness() {
	d := &w.sick.demotions
	for _, b := range w.brokers {
		if b.sickness.diskHung || b.isUnreachable() {
			d.lastSick[b.id] = w.now
		}
		if !b.showsSymptoms() {
			d.lastUnsuspicious[b.id] = w.now
		}
		if w.now-d.lastUnsuspicious[b.id] > noticeTime {
			d.lastPlainlySick[b.id] = w.now
		}
	}
	w.after(round, w.watchSickness)
}

// isUnreachable reports whether the network lets no running broker fetch from this one, although two can fetch from others.
func (b *broker) isUnreachable() bool {
	witnesses := 0
	for _, follower := range b.w.brokersExcept(b) {
		if !follower.serves() {
			continue
		}
		if follower.reaches(b) {
			return false
		}
		if slices.ContainsFunc(b.w.brokersExcept(b, follower), follower.reaches) {
			witnesses++
		}
	}
	return witnesses >= 2
}

func (b *broker) reaches(leader *broker) bool { return !slices.Contains(b.cannotFetchFrom, leader.id) }

// showsSymptoms reports whether the sickness of an active broker can be seen from outside: metadata waits for it, or its
// records wait for two followers that cannot reach it.
func (b *broker) showsSymptoms() bool {
	img := b.w.oracle.head.Stable()
	if !b.isBack(img) || !b.serves() {
		return false
	}
	if b.sickness.stuck || b.sickness.metadataHung {
		return b.appliedOffset() < img.EndOffset()-1
	}
	return b.listens() && b.isUnreachable() && slices.ContainsFunc(b.storage.replicas, func(r *replica) bool {
		return r.state.Leader == b.id && b.waitingFollowers(r, img) >= 2
	})
}

// waitingFollowers counts the working followers that lack records of a leader. Those that have left the ISR do not count,
// since a new active controller does not watch them.
func (b *broker) waitingFollowers(r *replica, img *image.Image) (count int) {
	for _, id := range r.state.ISR {
		follower := b.w.broker(id)
		own := follower.storage.replica(r.key)
		works := follower.isBack(img) && follower.listens() && own != nil && own.state.LeaderEpoch == r.state.LeaderEpoch
		if works && len(own.log) < len(r.log) {
			count++
		}
	}
	return count
}

// checkSidelining checks a change of a partition by the policy. The scenario has no reassignments, so an AlterPartition
// elects for no other reason.
func (c *changeCheck) checkSidelining() {
	// A record that repeats the leader only raises the leader epoch.
	elects := c.record.Leader != records.LeaderUnchanged && c.record.Leader != c.before.Leader
	if c.api != demotionAPI && (c.api != "AlterPartition" || !elects) {
		return
	}

	w := c.o.w
	sidelined := without(c.before.ISR, c.isr)
	if len(sidelined) > 0 && len(c.isr) < min(c.rules.minISR, len(c.replicas)) {
		c.fail(invariant.DemotionsKeepTheMinimum, "an ISR that still takes writes")
	}
	if elects {
		if !c.before.InISR(c.record.Leader) {
			c.fail(invariant.DemotionsElectFromTheISR, "a member of the ISR as the leader")
		}
		w.count("elections by " + c.api)
		sidelined = append(sidelined, c.before.Leader)
	}
	w.sick.demotions.sidelined = append(w.sick.demotions.sidelined, sidelined...)
}

// checkDemotions follows the demoted broker through a committed operation. No operator demotes one in this scenario.
func (w *world) checkDemotions(img *image.Image, api string) {
	d := &w.sick.demotions
	isDemoted := report.Demoted(img)
	if d.broker != nil && !isDemoted[d.broker.id] {
		w.checkEndOfDemotion(d.broker)
		d.ended[d.broker.id]++
		d.broker = nil
	}

	for _, b := range w.brokers {
		if !isDemoted[b.id] || b == d.broker {
			continue
		}
		if d.broker != nil {
			violate(invariant.OneBrokerIsDemoted, "%s demotes broker %d, although broker %d is demoted", api, b.id, d.broker.id)
		}
		w.checkNewDemotion(b, api)
		d.broker = b
		d.api = api
	}

	for _, id := range d.sidelined {
		if !isDemoted[id] {
			violate(invariant.OneBrokerIsDemoted, "%s sidelines broker %d, expected only the demoted one of %v", api, id, isDemoted)
		}
	}
	d.sidelined = nil
}

func (w *world) checkNewDemotion(b *broker, api string) {
	d := &w.sick.demotions
	w.count("demotions by " + api)
	w.tell("%s: broker %d is demoted", api, b.id)

	if lastSick, wasSick := d.lastSick[b.id]; !wasSick || w.now-lastSick > noticeTime {
		violate(invariant.OnlySickBrokersAreDemoted, "%s demotes broker %d at %v; %s", api, b.id, w.now, describeLastSickness(lastSick))
	}
	for _, other := range w.brokersExcept(b) {
		if w.now-d.lastUnsuspicious[other.id] > noticeTime {
			violate(invariant.SeveralSuspectsStopDemotions, "%s demotes broker %d at %v, although broker %d has looked sick since %v",
				api, b.id, w.now, other.id, d.lastUnsuspicious[other.id])
		}
	}
	if w.now < d.heldUntil {
		violate(invariant.WindowsStopDemotions, "%s demotes broker %d at %v, in a maintenance window until %v", api, b.id, w.now, d.heldUntil)
	}

	if w.sick.crashesBetweenSteps {
		w.sick.crashesBetweenSteps = false
		w.count("failovers during a demotion")
		w.after(0, w.crashActiveController)
	}
}

func describeLastSickness(at time.Duration) string {
	if at == 0 {
		return "it has never been sick"
	}
	return fmt.Sprintf("it has been well since %v", at)
}

// checkEndOfDemotion checks that the broker has been healthy for a while.
func (w *world) checkEndOfDemotion(b *broker) {
	w.count("demotions ended")
	w.tell("broker %d is no longer demoted", b.id)

	least := firstWaitFactor*w.sick.demoteAfter - noticeTime
	if at, wasSick := w.sick.demotions.lastPlainlySick[b.id]; wasSick && w.now-at < least {
		violate(invariant.DemotionsOutlastTheSickness, "the demotion of broker %d ends at %v, expected %v of health since %v", b.id, w.now, least, at)
	}
}
