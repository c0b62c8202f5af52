package agreement

import (
	"slices"
	"strconv"
)

// A mishap happens to a volume or a host. A run has at most two.
type mishap int

const (
	wiped      mishap = iota // and perhaps formatted again for Apache
	standalone               // formatted with --standalone, and Apache runs on it
	restored                 // from an earlier copy
	unmounted                // until the operator notices
	hostLost
	kindsOfMishaps
)

func (w *world) harm(h *host) {
	if len(w.mishaps) == 0 || h.gone || h.unmounted != nil {
		return
	}
	kind, old := w.mishaps[0], h.volume
	w.trace("node %d has mishap %d", h.id, kind)
	w.mishaps, w.harmed = w.mishaps[1:], true
	w.empty(h)
	switch kind {
	case wiped:
		if w.IntN(2) == 0 {
			h.apache.dir, w.amnesia = w.newDir(), w.amnesia || w.static
		}
	case standalone:
		h.apache = replica{dir: w.newDir(), epoch: int32(w.IntN(9))}
		h.apache.log = &record{end: 1 + w.Int64N(99), epoch: h.apache.epoch, foreign: true}
		h.apache.log.voters, h.alone = []Voter{{ID: h.id, Directory: h.apache.dir}}, w.IntN(3) == 0
		w.startApache(h)
	case restored:
		h.volume, w.amnesia = h.copy, true
		w.startYAKt(h)
	case unmounted:
		h.unmounted = &old
		w.startYAKt(h)
	case hostLost:
		h.gone = true
	}
}

func (w *world) empty(h *host) {
	w.trace("node %d has an empty volume", h.id)
	w.kill(h)
	h.volume, h.alone = volume{}, false
}

// mount reports whether a host had a volume that was not mounted.
func (w *world) mount(h *host) bool {
	if h.unmounted == nil {
		return false
	}
	w.trace("node %d has its volume again", h.id)
	h.volume, h.unmounted = *h.unmounted, nil
	for _, other := range w.hosts {
		other.showedRollback = false
	}
	w.startYAKt(h)
	return true
}

// add is `yakt quorum add`, or Apache's add-controller. It reports whether the leader refuses the log.
func (w *world) add(l, h *host, reach []*host) (otherLog bool) {
	switch {
	case !l.serves() || !l.talksTo(h) || h.follows(l) && (l.runs == RoleYAKt || h.among(l.voters())):
	case l.runs == RoleYAKt && !l.origin().Admits(h.origin()):
		return true
	case l.runs == RoleYAKt:
		w.admit(l, Voter{ID: h.id, Directory: h.data.dir}, reach)
	case l.voters()[0].Directory != "" && w.remove(l, h.id, reach) && h.apache.log == l.apache.log:
		w.trace("node %d adds node %d", l.id, h.id)
		r := w.append(l)
		r.voters = append(slices.Clone(r.voters), Voter{ID: h.id, Directory: h.apache.dir})
	}
	return false
}

// The kinds of steps before the operator follows the status. Each run has its own mix of them.
const (
	oneHostRuns = iota
	timePasses
	brokerFetches
	election
	unreplicated
	kill
	startYAKt
	startApache
	giveBack
	rollback
	changeVoters
	takeCopy
	harm
	problem
	partition
	advice
	kindsOfSteps
)

var usualMix = [kindsOfSteps]int{
	oneHostRuns: 60, timePasses: 10, brokerFetches: 10, election: 3, unreplicated: 3, kill: 3, startYAKt: 5,
	startApache: 4, giveBack: 2, rollback: 3, changeVoters: 3, takeCopy: 2, harm: 1, problem: 1, advice: 6,
	partition: 1,
}

func (w *world) mix() (steps []int) {
	for kind, weight := range usualMix {
		steps = append(steps, slices.Repeat([]int{kind}, weight<<w.IntN(4)/2)...)
	}
	return append(steps, harm)
}

// step does anything, with a host and those that it reaches.
func (w *world) step(kind int) {
	h, reach := w.anyHost(), w.hosts
	if w.IntN(2) == 0 {
		reach = slices.DeleteFunc(slices.Clone(reach), func(other *host) bool { return other != h && w.IntN(3) == 0 })
	}
	l := h
	if i := slices.IndexFunc(reach, (*host).serves); i >= 0 {
		l = reach[i]
	}
	switch kind {
	case oneHostRuns:
		w.run(h, reach)
	case timePasses:
		for range 1 + w.IntN(4) {
			w.round(reach)
		}
	case brokerFetches:
		w.fetch(h)
	case election:
		w.elect(h, reach)
	case unreplicated:
		if l.leads {
			w.append(l)
			w.replicate(l, h)
		}
	case kill:
		w.trace("node %d is killed", h.id)
		w.kill(h)
	case startYAKt:
		if w.IntN(4) > 0 || !w.mount(h) {
			w.startYAKt(h)
		}
	case startApache:
		if h.runs != RoleYAKt || h.handedBack {
			w.startApache(h)
		}
	case giveBack:
		if h.runs != RoleYAKt {
			w.giveBack(h)
			w.startApache(h)
		}
	case rollback:
		w.proposeRollback(l, reach)
	case changeVoters:
		if l.serves() && l != h && len(l.voters()) > 2 && l.voters()[0].Directory != "" && w.IntN(3) == 0 {
			w.trace("node %d removes node %d", l.id, h.id)
			w.remove(l, h.id, reach)
		} else if l != h {
			w.add(l, h, reach)
		}
	case takeCopy:
		h.copy = h.volume
	case harm:
		w.harm(h)
	case problem: // such as a full disk
		h.unfit = h.runs == Waiting && !h.unfit
	case partition:
		h.cutOff = !h.cutOff && w.IntN(2) == 0
	case advice: // without waiting, and only the usual steps
		switch action, h, _ := w.status(); action {
		case StartApache:
			w.startApache(h)
		case Replace, StayOrReplace, StartNode, StartVoter:
			w.startYAKt(h)
		}
	}
}

func (w *world) round(reach []*host) {
	for _, h := range reach {
		w.run(h, reach)
	}
}

// wait lets all hosts and the broker run without faults, until nothing new happens.
func (w *world) wait() {
	for quiet, rounds := 0, 0; quiet < 2; rounds++ {
		if rounds == 100 {
			end(statusLeadsOn, "the controllers never come to rest")
		}
		before := w.news
		w.round(w.hosts)
		for _, h := range w.hosts {
			w.fetch(h)
		}
		if quiet++; w.news != before {
			quiet = 0
		}
	}
}

// status is `yakt migrate status` with the addresses of all hosts. It also returns the leader, or nil.
func (w *world) status() (_ Action, _, leader *host) {
	side, active := Apache, Role("")
	if slices.ContainsFunc(w.hosts, func(h *host) bool { return h.status().runs == RoleYAKt }) {
		side = RoleYAKt
	}
	if i := slices.IndexFunc(w.hosts, func(h *host) bool { return h.runs == side && h.serves() }); i >= 0 {
		leader, active = w.hosts[i], side
	}
	var all []Controller
	for _, h := range w.hosts {
		c := Controller{Node: h.id, Runs: h.runs, Epoch: h.data.epoch, Leads: h == leader}
		switch {
		case h.runs == RoleYAKt && h.handedBack:
			c.Runs = HandedBack
		case h.runs == RoleYAKt && h.entry != nil:
			c.Runs = HandingBack
		case h.runs == Waiting:
			c.Reason, _ = WaitReason(h.facts())
			log := h.describe()
			c.Epoch, c.LastEpoch, c.End = log.Epoch, log.LastEpoch, log.End
			c.VoterInOwnLog = log.IsOfVoter()
			c.Blocks = c.Reason != "" || !h.rehearsed || !h.sealed
		}
		if leader != nil {
			c.Listed, c.Follows = len(without(leader.voters(), h.id)) < len(leader.voters()), h.follows(leader)
			c.Votes = c.Follows && h.among(leader.voters())
		}
		all = append(all, c)
	}
	action, i := NextStep(all, active)
	return action, w.hosts[max(i, 0)], leader
}

// followStatus does what the status says, and waits after each step, until the run ends.
func (w *world) followStatus() {
	for _, h := range w.hosts {
		// No node knows of a cluster that was started beside this one. Only the operator can end it.
		if h.unfit, h.cutOff, w.fragile = false, false, false; h.alone || h.data.log.isForeign() {
			w.empty(h)
		}
		if h.unmounted != nil && h.unmounted.data.log.isForeign() {
			h.unmounted = nil
		}
	}
	for range 20 * len(w.hosts) {
		w.wait()
		action, h, leader := w.status()
		w.trace("the status names action %d for node %d", action, h.id)
		switch action {
		case StayOrReplace, Finished:
			if w.requireWhole(leader); action == Finished || w.IntN(2) == 0 {
				w.finish()
			}
			w.startYAKt(h)
		case StartApache:
			w.startApache(h)
		case AwaitRollback:
			w.withoutRollback(h)
		case StartVoter, StartNode:
			h.gone = false // another machine, with an empty volume
			if action == StartVoter && w.IntN(2) == 0 {
				if w.giveBack(h); w.startApache(h) {
					continue
				}
			}
			w.startYAKt(h)
		case CheckFormat:
			w.emptyFormatted(h, leader)
		case AddVoter:
			w.add(leader, h, w.hosts)
		case MountOrReplace:
			if !slices.ContainsFunc(w.hosts, w.mount) {
				w.startYAKt(h)
			}
		case Replace:
			w.startYAKt(h)
		case ShowRollback:
			if h.showedRollback && !slices.ContainsFunc(w.hosts, w.mount) {
				w.rescueByHand()
			}
			h.showedRollback = true
			w.giveBack(h)
			w.startApache(h)
		case Unblock:
			if !w.heed(h, leader) {
				end(statusLeadsOn, "node %d says not to go on, and names no way out", h.id)
			}
		case FollowAdvice:
			if !w.heed(h, leader) && !slices.ContainsFunc(w.hosts, w.mount) {
				w.rescueByHand()
			}
		case Recover:
			if !slices.ContainsFunc(w.hosts, w.mount) {
				w.rescueByHand()
			}
		case AwaitVote: // /readyz advises `yakt quorum add`, which may advise an empty data directory
			if h.data.log == nil || w.add(leader, h, w.hosts) {
				h.removeData()
				w.startYAKt(h)
			}
		}
	}
	action, h, _ := w.status()
	end(statusLeadsOn, "the status still names action %d for node %d", action, h.id)
}

// heed does what the line of a waiting node says, and reports whether there was anything to do.
func (w *world) heed(h, leader *host) bool {
	why, quorum := WaitReason(h.facts())
	w.trace("node %d waits: %q %q", h.id, why, h.noRehearsal)
	switch {
	case why == NoLog || why == Left:
		return w.mount(h)
	case why == OtherVoters:
		id, _ := strconv.Atoi(quorum)
		if other := w.hosts[id]; !h.apache.log.foreign && !other.data.log.has(w.committed) {
			h = other // it is not the real quorum
		}
		w.empty(h)
	case why == NotAlone && h.apache.log.foreign:
		w.empty(h)
	case why == NotAlone: // it is the real log
		for _, other := range w.hosts {
			if other.runs == Apache || other.apache.log != nil && !Related(h.describe(), other.describe()) {
				w.empty(other)
			}
		}
		w.startYAKt(h)
		h.acceptLoss = true
	case why == Vetoed && slices.ContainsFunc(w.hosts, w.mount):
	case why == Vetoed && !h.acceptLoss:
		for _, other := range w.hosts {
			if !w.amnesia && other.apache.log.has(w.committed) && other.runs == Waiting && other.note.Phase != Done {
				end(lossIsLastResort, "node %d advises --accept-loss, although node %d has all records", h.id, other.id)
			}
		}
		w.requireLastResort("--accept-loss")
		w.accepted = true
		for _, h := range w.hosts {
			if h.runs == Waiting {
				w.startYAKt(h)
				h.acceptLoss = true
			}
		}
	case why == "" && h.noRehearsal == OtherVoters && leader != nil:
		w.emptyFormatted(h, leader)
	default:
		return false
	}
	return true
}

// emptyFormatted empties the one of two directories that is not of the real quorum.
func (w *world) emptyFormatted(h, leader *host) {
	if leader.apache.log.foreign {
		h = leader
	}
	w.empty(h)
}

// withoutRollback follows the advice of a node that cannot hand back.
func (w *world) withoutRollback(h *host) {
	if slices.ContainsFunc(w.hosts, func(l *host) bool { return l.runs == Apache && l.leads && !l.apache.log.foreign }) {
		w.empty(h)
		h.apache.dir = w.newDir()
		w.startApache(h)
		return
	}
	h.removeData()
	w.startYAKt(h)
}

func (w *world) rescueByHand() {
	w.requireLastResort("a rescue by hand")
	end(endsByHand, "")
}

func (w *world) requireLastResort(what string) {
	voterMayBeLost := w.harmed || slices.ContainsFunc(w.hosts, w.missedOwnPromotion)
	if !voterMayBeLost || !w.amnesia && w.couldElect() {
		end(lossIsLastResort, "the status advises %s, although enough directories are left", what)
	}
}

// missedOwnPromotion reports whether Apache's quorum counts a node as a voter that has missed both its promotion and the
// rollback. It hands back only once Apache has a leader, which may need its vote if the operator has removed another voter.
func (w *world) missedOwnPromotion(h *host) bool {
	if h.data.log == nil || h.entry != nil || w.committed == nil {
		return false
	}
	inApachesQuorum := Voter{ID: h.id, Directory: handedBackDir(h.data.dir)}
	return h.among(h.data.log.learners) && slices.Contains(w.committed.voters, inApachesQuorum)
}

// requireWhole checks a quorum of which the status says that nothing is left to do.
func (w *world) requireWhole(l *host) {
	for _, h := range w.hosts {
		if !l.talksTo(h) || !h.among(l.voters()) || !h.replica().log.has(w.committed) {
			end(quorumIsWhole, "the status has nothing left to do, but node %d is no voter with the whole log", h.id)
		}
	}
	r := w.append(l)
	w.flush(l, w.hosts)
	if w.fetch(l); w.committed != r || w.broker.committed != r {
		w.require(quorumIsWhole, l, r, w.broker.committed)
		end(quorumIsWhole, "the status has nothing left to do, but a new record does not reach the broker")
	}
}

func (w *world) finish() {
	if w.accepted {
		end(endsAfterLoss, "")
	}
	end(endsWorking, "")
}
