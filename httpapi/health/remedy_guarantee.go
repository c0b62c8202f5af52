package health

// This file says how topics get into the guarantee. Each printed command is safe in the present state: none stops writes, and
// none lets the restart of one broker stop them. A step that becomes safe only after another one appears in a later report.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/httpapi/health/guarantee"
	"yakt/records"
	"yakt/records/text/shell"
)

const (
	// restartProofReplicas is the number of in-sync replicas with which the lowest minimum of the guarantee still leaves a spare one.
	restartProofReplicas = guarantee.LowestMinISR + 1
	// maxReplicatedTopics limits the topics for which a remedy prints the commands of ReplicateTopics. Each can need two.
	maxReplicatedTopics = maxCommands / 2
)

// guaranteeRepairs has the first topics that need each kind of command.
type guaranteeRepairs struct {
	// toReplicate has topics with too few replicas for the guarantee, or for a restart once they are covered.
	toReplicate []namedAnswer
	// uneven has such topics whose partitions differ in their number of replicas, or are changing it.
	uneven []namedAnswer
	// toRaise has topics whose min.insync.replicas can rise now.
	toRaise []namedAnswer
	// defaultIsTooLow says that some topic inherits a minimum of 1, and defaultMustWait that one of those has no spare replica.
	defaultIsTooLow, defaultMustWait bool
	// unclean has topics that allow unclean elections.
	unclean []namedAnswer
	// inheritsUnclean says that some topic does so by default.
	inheritsUnclean bool
	// unreadable has topics whose logs a controller may not read.
	unreadable []namedAnswer
}

type namedAnswer struct {
	topic string
	guarantee.Answer
}

// add notes what a topic outside the guarantee needs.
func (r *guaranteeRepairs) add(topic string, a *guarantee.Answer) {
	keep := func(list *[]namedAnswer, limit int) {
		if len(*list) < limit {
			*list = append(*list, namedAnswer{topic, *a})
		}
	}
	placement := a.Placement
	lacksMinISR := a.Lacks.Has(guarantee.MinISR)

	if a.Lacks.Has(guarantee.Replicas) || (lacksMinISR && placement.FewestReplicas < restartProofReplicas) {
		// With different factors in one topic, or a running change of them, one number for all could remove replicas.
		if placement.FewestReplicas == placement.MostReplicas {
			keep(&r.toReplicate, maxReplicatedTopics)
		} else {
			keep(&r.uneven, maxCommands)
		}
	}

	if lacksMinISR {
		hasSpare := min(placement.FewestReplicas, placement.FewestInSync) >= restartProofReplicas
		if hasSpare {
			keep(&r.toRaise, maxCommands)
		}
		if a.Configs.MinISR == "" {
			r.defaultIsTooLow = true
			r.defaultMustWait = r.defaultMustWait || !hasSpare
		}
	}

	if a.Lacks.Has(guarantee.CleanElections) {
		keep(&r.unclean, maxCommands)
		r.inheritsUnclean = r.inheritsUnclean || a.Configs.Unclean == ""
	}
	if a.Lacks.Has(guarantee.ReadPermission) {
		keep(&r.unreadable, maxCommands)
	}
}

// guaranteeRemedy returns the next steps for the topics of a census.
func (c *cluster) guaranteeRemedy(census *guaranteeCensus) remedy {
	lacking := census.lacking()

	// ELR comes first and alone. Its advice stores today's min.insync.replicas, which would undo a step that raises it.
	if lacking.Has(guarantee.ELR) {
		fix := c.remedyForELR()
		fix.hint += " Then check again for the other conditions."
		return fix
	}

	var fix remedy
	c.addStepsToReplicate(&fix, &census.repairs)
	if lacking.Has(guarantee.MinISRHeld) {
		fix.add(AwaitReplicas, noNode)
	}
	if lacking.Has(guarantee.MinISR) {
		c.addStepsToRaiseMinISR(&fix, &census.repairs)
	}
	if lacking.Has(guarantee.CleanElections) {
		c.addStepsToDisableUnclean(&fix, &census.repairs)
	}
	if lacking.Has(guarantee.MinISRApplied) {
		fix.add(ApplyMinISR, kindBroker, c.brokersWithLowMinISR()...)
	}
	if lacking.Has(guarantee.BrokerQueries) {
		c.addStepsToQueryBrokers(&fix)
	}
	if lacking.Has(guarantee.ReadPermission) {
		c.addStepsToGrantRead(&fix, census.repairs.unreadable)
	}
	if lacking.Has(guarantee.UncleanRecovery) {
		fix.add(EnableRecovery, noNode)
	}
	if lacking.Has(guarantee.UnlimitedWait) {
		fix.add(RemoveWaitLimit, noNode)
	}
	return fix.withHint("Check again afterwards for further steps; see TOPICS_OUTSIDE_GUARANTEE in docs/health.md.")
}

func (c *cluster) addStepsToReplicate(fix *remedy, repairs *guaranteeRepairs) {
	for _, t := range slices.Concat(repairs.toReplicate, repairs.uneven) {
		topic, _ := c.img.TopicByName(t.topic)
		switch {
		case c.facts.Shadow:
			fix.add(ReplicateTopics, noNode)
		case t.Placement.FewestReplicas == t.Placement.MostReplicas || c.isGettingReplicas(topic):
			c.addStepsToReplicateTopic(fix, ReplicateTopics, topic, t.MinISR)
		default:
			fix.add(ReplicateTopics, noNode)
			fix.addObstacle(ReplicateTopics, "for topic %s: its partitions have from %d to %d replicas, so choose the number yourself",
				t.topic, t.Placement.FewestReplicas, t.Placement.MostReplicas)
		}
	}
}

func (c *cluster) addStepsToRaiseMinISR(fix *remedy, repairs *guaranteeRepairs) {
	fix.add(RaiseMinISR, noNode)
	if !c.isrsAreReliable() {
		fix.addObstacle(RaiseMinISR, "until each unfenced broker is known to be healthy, because the ISRs may be out of date")
		return
	}

	// The default also applies to the topics that the caller cannot see.
	if repairs.defaultIsTooLow && !repairs.defaultMustWait && c.seesAllConfigs() {
		fix.addCommand(RaiseMinISR, c.storeMinISRCommand(fmt.Sprint(guarantee.LowestMinISR)))
		return
	}
	if len(repairs.toRaise) == 0 {
		fix.addObstacle(RaiseMinISR, "until a topic has those replicas")
	}
	for _, t := range repairs.toRaise {
		fix.addCommand(RaiseMinISR, c.setConfigsCommand(t.topic, []string{fmt.Sprint(configs.MinISR, "=", guarantee.LowestMinISR)}))
	}
}

// isrsAreReliable reports whether each member of an ISR is known to work. A dead broker stays in its ISRs until it is fenced.
func (c *cluster) isrsAreReliable() bool {
	hasRealBrokers := c.hasRealBrokers() // Without them, dummies stand for real ones.
	for b := range c.img.Brokers() {
		host := c.hosts.at(b.ID)
		works := b.Active() && !(b.Manual() && hasRealBrokers) && host.serves && !host.stalled && !host.reportsFailedDir
		if !b.Fenced && !works {
			return false
		}
	}
	return !c.facts.Stale
}

func (c *cluster) seesAllConfigs() bool { return c.sight.AllTopics && c.sight.ClusterConfigs }

func (c *cluster) addStepsToDisableUnclean(fix *remedy, repairs *guaranteeRepairs) {
	const disabled = guarantee.UncleanKey + "=false"
	fix.add(DisableUnclean, noNode)

	// The config for one controller outranks that for all brokers, and only the topic's own outranks both.
	hasOwnConfig := func(m Member) bool {
		_, isSet := c.img.Config(image.ConfigBroker, fmt.Sprint(m.ID), guarantee.UncleanKey)
		return isSet
	}
	if repairs.inheritsUnclean && c.seesAllConfigs() && !slices.ContainsFunc(c.facts.Members, hasOwnConfig) {
		fix.addCommand(DisableUnclean, c.setDefaultCommand(disabled))
		return
	}
	for _, t := range repairs.unclean {
		fix.addCommand(DisableUnclean, c.setConfigsCommand(t.topic, []string{disabled}))
	}
}

func (c *cluster) addStepsToQueryBrokers(fix *remedy) {
	for b := range c.img.Brokers() {
		if replicas, _ := c.img.NumReplicas(b.ID); replicas > 0 && b.Manual() {
			fix.add(RemoveDummies, kindBroker, b.ID)
		} else if !b.Manual() && c.whyVoterCannotAsk(b.ID) != "" {
			fix.add(AllowSizes, noNode)
		}
	}
}

// setDefaultCommand returns the command that sets a config for all brokers, given as KEY=VALUE.
func (c *cluster) setDefaultCommand(config string) string {
	if c.facts.Shadow {
		return "kafka-configs.sh --bootstrap-server BROKER --alter --entity-type brokers --entity-default --add-config " + config
	}
	return shell.Command("brokers alter", nil, "--all", "--set="+config, "--yes")
}

func (c *cluster) storeMinISRCommand(value string) string {
	return c.setDefaultCommand(configs.MinISR + "=" + value)
}

// remedyForELR says how to enable eligible leader replicas.
func (c *cluster) remedyForELR() remedy {
	fix := newRemedy(UpgradeFeatures, noNode)
	fix.hint = "To enable ELR, run " + c.raiseFeaturesCommand(records.FeatureELRVersion+"=1") + "; see ELR_OFF in docs/health.md."
	if c.facts.Shadow && !c.img.MetadataVersion().HasELR() {
		fix.hint = "ELR needs metadata.version 4.0, so raise that first, which cannot be undone."
	}
	if c.hasKafka39Broker() {
		fix.hint = "Kafka 3.9 has no ELR, so upgrade the brokers first; see docs/migrate/kafka-3.9.md."
	}
	return fix
}

// enablesELR matches a text with a command that sets ELR's level, be it YAKt's or Kafka's.
var enablesELR = regexp.MustCompile(regexp.QuoteMeta(records.FeatureELRVersion + "="))

// adviceBeforeELR returns the sentences that must precede any advice to enable ELR, or "". Without that step, the brokers'
// min.insync.replicas could fall.
func (c *cluster) adviceBeforeELR() string {
	switch {
	case c.img.ELREnabled():
		return ""
	case !c.sight.ClusterConfigs:
		return "Enabling ELR gives all brokers one min.insync.replicas, so first store the value that they use today; " + valuesHidden + "."
	}
	return guarantee.AdviceBeforeELR(c.img, GuaranteeFacts(c.facts), c.storeMinISRCommand)
}

// enablesELR reports whether the override's command turns ELR on, by name or as a default of a release.
func (o Override) enablesELR() bool {
	release, err := records.ParseMetadataVersion(o.Given)
	if err != nil || !strings.Contains(o.Command, "--release-version") {
		return strings.Contains(o.Command, records.FeatureELRVersion)
	}
	isELR := func(f *records.FeatureLevel) bool { return f.Name == records.FeatureELRVersion }
	return slices.ContainsFunc(records.FeatureDefaults(release), isELR)
}
