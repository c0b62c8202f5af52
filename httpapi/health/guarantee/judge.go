package guarantee

// This file has the rule for each condition. A Judge decides what holds for the whole cluster and for each broker once, so that
// little work is left for each topic.

import (
	"math"
	"slices"
	"strconv"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/report"
)

// UncleanKey is the config that allows unclean elections.
const UncleanKey = "unclean.leader.election.enable"

// LowestMinISR is the min.insync.replicas from which on a second replica has each acknowledged message.
const LowestMinISR = 2

// DependsOn reports whether a config of a topic or a broker has an effect on the guarantee.
func DependsOn(config string) bool { return config == configs.MinISR || config == UncleanKey }

// Settings has the static settings of a controller that decide its elections. Controllers exchange it as JSON.
type Settings struct {
	// UncleanElection is unclean.leader.election.enable. It applies unless a dynamic config overrides it.
	UncleanElection bool `json:"uncleanElection,omitempty"`
	// RecoveryOff says that elections do not compare the replicas' logs.
	RecoveryOff bool `json:"recoveryOff,omitempty"`
	// WaitLimited says that a timer ends the wait for a replica that may have the only copy.
	WaitLimited bool `json:"waitLimited,omitempty"`
}

// Facts has what the metadata does not show. With the zero value, no topic is covered.
type Facts struct {
	// ActiveID is the id of the active controller.
	ActiveID int32
	// Settings has the controllers that have reported theirs, by id.
	Settings map[int32]Settings
	// LogAccess has each running voter by id, with its checks by broker id. A voter that reports nothing has no checks.
	LogAccess map[int32]map[int32]report.LogAccess

	// The following are parts of the active controller's report. A nil one is missing.

	MinISRs     map[int32]report.BrokerMinISR
	Recoveries  *report.Recoveries
	RecoveryOff bool
}

// A Judge gives the verdicts for one image. Only one goroutine may use it.
type Judge struct {
	img *image.Image
	// onlyDummies says that there are brokers, and that none has a process. The topics of such a test cluster are judged as if
	// the brokers were real, so that it gives the same warnings as the cluster that it stands for.
	onlyDummies bool
	// mayHaveHolds spares most clusters the search for each topic's hold.
	mayHaveHolds bool
	// ofAll has the findings that concern each topic.
	ofAll Verdict
	// ofDefaultElections has those for a topic that does not set UncleanKey.
	ofDefaultElections Verdict
	// defaultMinISR applies to a topic that sets none. It is 0 if unknown.
	defaultMinISR int
	// ofBrokers has the brokers against which there is a finding.
	ofBrokers map[int32]Verdict
	// recent is a cache of ofBrokers, indexed by the lowest byte of the id. A scan asks it for each replica.
	recent [256]brokerVerdict
	access topicAccess
}

type brokerVerdict struct {
	id    int32
	isSet bool
	Verdict
}

// NewJudge prepares the verdicts. Its cost depends only on the number of nodes.
func NewJudge(img *image.Image, facts Facts) *Judge {
	j := &Judge{img: img, onlyDummies: hasOnlyDummies(img), ofBrokers: map[int32]Verdict{}}
	j.mayHaveHolds = report.MayHaveHeldTopics(img)
	j.ofAll = facts.judgeRecovery()
	j.ofDefaultElections = facts.judgeDefaultElections(img)

	// With ELR, the value for all brokers is stored, and the controller refuses any other.
	j.defaultMinISR = storedMinISR(img, allBrokers)
	if !img.ELREnabled() {
		j.ofAll.Lacks |= ELR
		j.defaultMinISR = minISRsInUse(img, facts).common()
	}
	if j.onlyDummies {
		return j
	}

	if facts.Recoveries == nil {
		j.ofAll.Doubts |= BrokerQueries
	}
	if facts.MinISRs == nil {
		j.ofAll.Doubts |= MinISRApplied
	}
	j.access = newTopicAccess(img, facts)
	for b := range img.Brokers() {
		if verdict := facts.judgeQueries(b).plus(facts.judgeAppliedMinISR(b)); verdict != (Verdict{}) {
			j.ofBrokers[b.ID] = verdict
		}
	}
	return j
}

func hasOnlyDummies(img *image.Image) bool {
	for b := range img.Brokers() {
		if !b.Manual() {
			return false
		}
	}
	return img.NumBrokers() > 0
}

// judgeRecovery judges the settings of unclean recovery. Those of a standby count too, because the outage that needs them may
// also cause a failover.
func (f Facts) judgeRecovery() Verdict {
	active := Settings{RecoveryOff: f.RecoveryOff, WaitLimited: f.Recoveries != nil && f.Recoveries.Limited}
	v := active.judgeRecovery()
	for _, settings := range f.Settings {
		v = v.plus(settings.judgeRecovery())
	}

	if _, hasReported := f.Settings[f.ActiveID]; !hasReported && f.Recoveries == nil {
		v.Doubts |= UncleanRecovery
	}
	return v
}

func (s Settings) judgeRecovery() Verdict {
	switch {
	case s.RecoveryOff:
		return Verdict{Lacks: UncleanRecovery}
	case s.WaitLimited:
		return Verdict{Lacks: UnlimitedWait}
	}
	return Verdict{}
}

// judgeDefaultElections finds out whether any controller would hold an unclean election for a topic that does not decide that
// itself. Each applies the dynamic config for its own id, then that for all brokers, and then its setting.
func (f Facts) judgeDefaultElections(img *image.Image) (v Verdict) {
	forAll, isStoredForAll := img.Config(image.ConfigBroker, allBrokers, UncleanKey)
	allowsUnclean := func(controller int32) bool {
		if own, isStored := img.Config(image.ConfigBroker, nodeResource(controller), UncleanKey); isStored {
			return isTrue(own)
		}
		return !isStoredForAll && f.Settings[controller].UncleanElection
	}

	// The value for all brokers counts even if each voter overrides it, because the next one to join would not.
	if isTrue(forAll) || slices.ContainsFunc(f.controllers(img), allowsUnclean) {
		v.Lacks |= CleanElections
	}
	// A standby that is down holds no elections, and is judged once it is back.
	if _, hasReported := f.Settings[f.ActiveID]; !hasReported && !isStoredForAll {
		v.Doubts |= CleanElections
	}
	return v
}

// controllers returns the ids of the controllers that may become active. An id may be repeated.
func (f Facts) controllers(img *image.Image) (ids []int32) {
	for id := range f.Settings {
		ids = append(ids, id)
	}
	if quorum := img.Voters(); quorum != nil {
		for _, voter := range quorum.Voters {
			ids = append(ids, voter.ID)
		}
	}
	return ids
}

// judgeQueries says whether an election could compare the log of a broker. Otherwise only an operator could end its wait, at a risk.
func (f Facts) judgeQueries(b *image.Broker) Verdict {
	if b.Manual() {
		return Verdict{Lacks: BrokerQueries}
	}

	return f.judgeConnections(b)
}

// judgeAppliedMinISR says whether a broker could acknowledge a message that fewer replicas have than the elections assume.
func (f Facts) judgeAppliedMinISR(b *image.Broker) Verdict {
	reported := f.MinISRs[b.ID]
	switch {
	case f.MinISRs == nil, b.Fenced, b.Manual(): // Such a broker acknowledges nothing.
		return Verdict{}
	case reported.TooLow:
		return Verdict{Lacks: MinISRApplied}
	case reported.Applied < LowestMinISR, reported.Unreadable != "":
		return Verdict{Doubts: MinISRApplied}
	}
	return Verdict{}
}

// HasFindingsOnBrokers reports whether it matters to a topic's verdict which brokers have its replicas.
func (j *Judge) HasFindingsOnBrokers() bool { return len(j.ofBrokers) > 0 }

// Configs has the values that a topic sets itself. An empty one is not set.
type Configs struct {
	MinISR, Unclean string
	// Held says that the controller has set MinISR for the time of a move.
	Held bool
}

// configsOf reads them from the image.
func (j *Judge) configsOf(t *image.Topic) (own Configs) {
	for key, value := range j.img.Configs(image.ConfigTopic, t.Name) {
		switch key {
		case configs.MinISR:
			own.MinISR = value
		case UncleanKey:
			own.Unclean = value
		}
	}
	own.Held = j.mayHaveHolds && own.MinISR != "" && report.IsHeld(j.img, t)
	return own
}

// A Placement sums up the replicas of some partitions.
type Placement struct {
	// FewestReplicas and MostReplicas count the replicas of a partition, both before and after a running reassignment.
	FewestReplicas, MostReplicas int32
	// FewestInSync is the size of the smallest ISR.
	FewestInSync int32
	// ofBrokers has the findings against their brokers, and against the permission to read their logs there.
	ofBrokers Verdict
	// hasUnreadableReplica says that a partition with several real replicas has one on a broker that a voter cannot query.
	hasUnreadableReplica bool
}

// nowhere is the Placement of no partitions.
var nowhere = Placement{FewestReplicas: math.MaxInt32, FewestInSync: math.MaxInt32}

// emptyPlacement returns the Placement to which the partitions of a topic are added.
func (j *Judge) emptyPlacement(t *image.Topic) Placement {
	placement := nowhere
	placement.ofBrokers = j.access.judge(t)
	return placement
}

// add adds further partitions.
func (p *Placement) add(other Placement) {
	p.FewestReplicas = min(p.FewestReplicas, other.FewestReplicas)
	p.MostReplicas = max(p.MostReplicas, other.MostReplicas)
	p.FewestInSync = min(p.FewestInSync, other.FewestInSync)
	p.ofBrokers = p.ofBrokers.plus(other.ofBrokers)
	p.hasUnreadableReplica = p.hasUnreadableReplica || other.hasUnreadableReplica
}

// PlacementOf returns the placement of one partition. A replica that is being added lacks older messages, and one that is being
// removed is about to delete them, so the worse of the two ends of a reassignment counts.
func (j *Judge) PlacementOf(p *image.Partition) Placement {
	before := int32(len(p.Replicas) - len(p.Adding))
	after := int32(len(p.Replicas) - len(p.Removing))
	placement := Placement{FewestReplicas: min(before, after), MostReplicas: max(before, after), FewestInSync: int32(len(p.ISR))}
	if j.HasFindingsOnBrokers() {
		for _, id := range p.Replicas {
			placement.ofBrokers = placement.ofBrokers.plus(j.ofBroker(id))
		}
	}
	placement.hasUnreadableReplica = placement.ofBrokers.Lacks.Has(BrokerQueries) && j.hasUnreadableReplica(p)
	return placement
}

// hasUnreadableReplica reports whether an election may have to compare a log that a voter cannot query. A dummy has no log.
func (j *Judge) hasUnreadableReplica(p *image.Partition) bool {
	logs, unreadable := 0, false
	for _, id := range p.Replicas {
		if b, registered := j.img.Broker(id); !registered || !b.Manual() {
			logs++
			unreadable = unreadable || j.ofBroker(id).Lacks.Has(BrokerQueries)
		}
	}
	return logs > 1 && unreadable
}

func (j *Judge) ofBroker(id int32) Verdict {
	cached := &j.recent[byte(id)]
	if cached.id != id || !cached.isSet {
		*cached = brokerVerdict{id: id, isSet: true, Verdict: j.ofBrokers[id]}
	}
	return cached.Verdict
}

// An Answer is the verdict on a topic, with the values from which it follows.
type Answer struct {
	Verdict
	Configs   Configs
	Placement Placement
	// MinISR is the topic's min.insync.replicas, or 0 if that is unknown.
	MinISR int
}

// MayWaitForAccess reports whether a crash of all replicas could leave a partition offline, because a voter cannot read a log
// that its election requires. That also needs unclean recovery to be on.
func (a Answer) MayWaitForAccess() bool {
	isDenied := a.Lacks.Has(ReadPermission) && a.Placement.MostReplicas > 1
	return (a.Placement.hasUnreadableReplica || isDenied) && !a.Lacks.Has(CleanElections)
}

// Topic says whether a topic is within the guarantee.
func (j *Judge) Topic(t *image.Topic) Answer {
	placement := j.emptyPlacement(t)
	for _, p := range t.Partitions() {
		placement.add(j.PlacementOf(&p))
	}
	return j.decide(j.configsOf(t), placement)
}

// decide is the one place where a verdict is made, for existing topics and for the results of changes.
func (j *Judge) decide(own Configs, placement Placement) Answer {
	v := j.ofAll.plus(placement.ofBrokers)

	if own.Unclean == "" {
		v = v.plus(j.ofDefaultElections)
	} else if isTrue(own.Unclean) {
		v.Lacks |= CleanElections
	}

	minISR := j.defaultMinISR
	if own.MinISR != "" {
		minISR = positiveNumber(own.MinISR)
		v = v.without(MinISRApplied) // Those findings are about the brokers' default.
	}
	switch {
	case minISR == 0:
		v.Doubts |= MinISR
	case minISR < LowestMinISR && own.Held:
		v.Lacks |= MinISRHeld
	case minISR < LowestMinISR:
		v.Lacks |= MinISR
	}

	// Brokers lower a minimum that the replicas cannot reach, so it promises copies that do not exist.
	if int(placement.FewestReplicas) < max(minISR, LowestMinISR) {
		v.Lacks |= Replicas
	}
	return Answer{Verdict: v, Configs: own, Placement: placement, MinISR: minISR}
}

// Report returns the verdict on a topic for a caller; see Verdict.ShownTo.
func (j *Judge) Report(t *image.Topic, seesCluster bool) Report {
	v := j.Topic(t).ShownTo(seesCluster)
	report := Report{Status: v.Status(), Reasons: v.reasons()}
	switch {
	case report.Status == Outside:
		report.Summary = "One failure can lose acknowledged messages: " + v.Because() + "."
	case report.Status == Unknown:
		report.Summary = "No condition is known to be lacking, but " + v.Because() + "."
	case j.onlyDummies:
		report.Summary = "The topic meets all conditions, but dummy brokers store no messages."
	default:
		report.Summary = "Messages written with acks=all survive the loss of any one replica's data."
	}
	return report
}

// allBrokers is the name of the config resource with the defaults of all brokers.
const allBrokers = ""

func nodeResource(id int32) string { return strconv.Itoa(int(id)) }

// storedMinISR returns the min.insync.replicas of a broker resource, or 0 if it has none.
func storedMinISR(img *image.Image, resource string) int {
	text, _ := img.Config(image.ConfigBroker, resource, configs.MinISR)
	return positiveNumber(text)
}

// positiveNumber returns 0 for any other text.
func positiveNumber(text string) int {
	n, _ := strconv.Atoi(configs.Trim(text))
	return max(n, 0)
}

func isTrue(text string) bool {
	on, _ := configs.ParseBool(text)
	return on
}
