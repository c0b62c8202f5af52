package health

// This file counts the topics that are outside the durability guarantee, by the rules of package guarantee. A verdict reveals
// configs, so unlike other totals, these counts take a topic as unknown if the caller may not read its configs.

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/image"
	"yakt/httpapi/health/guarantee"
	"yakt/records/text/printed"
)

// GuaranteeCounts counts the topics that are not known to be within the guarantee.
type GuaranteeCounts struct {
	Outside int `json:"outside" doc:"The number of topics that lack a condition of the guarantee."`
	Unknown int `json:"unknown" doc:"The number of other topics, for which not all conditions could be checked, or whose configs the caller may not describe."`
}

// GuaranteeFacts returns the part of some facts that package guarantee needs.
func GuaranteeFacts(f Facts) guarantee.Facts {
	facts := guarantee.Facts{ActiveID: f.LeaderID, Settings: map[int32]guarantee.Settings{}}
	facts.LogAccess = f.logAccessOfVoters()
	if f.SuccessorElections != nil {
		facts.Settings[f.LeaderID] = *f.SuccessorElections
	}
	for _, m := range f.Members {
		if m.Node == nil {
			continue
		}
		if m.Node.Elections != nil {
			facts.Settings[m.ID] = *m.Node.Elections
		}
		if m.ID == f.LeaderID {
			facts.MinISRs = m.Node.BrokerMinISRs
			facts.Recoveries = m.Node.Recoveries
			facts.RecoveryOff = m.Node.RecoveryOff
		}
	}
	return facts
}

// Guarantee returns the verdict on a topic for a caller that may see everything.
func (f Facts) Guarantee(img *image.Image, t *image.Topic) guarantee.Report {
	const seesCluster = true
	return guarantee.NewJudge(img, GuaranteeFacts(f)).Report(t, seesCluster)
}

// GuaranteeOutlook says how many topics of a cluster would be outside the guarantee after its migration, and why. It returns ""
// for a cluster without topics.
func (f Facts) GuaranteeOutlook(img *image.Image) string {
	if img.NumTopics() == 0 {
		return ""
	}
	census := guaranteeCensus{sight: seesAll}
	judge := guarantee.NewJudge(img, GuaranteeFacts(f))
	for topic := range img.Topics() {
		census.add(topic, judge.Topic(topic))
	}

	const migrated = true
	text := census.describe(img.NumTopics(), migrated)
	if census.outside.total < img.NumTopics() {
		text += " The others are covered once `yakt status` confirms the conditions that the metadata does not show."
	}
	return text
}

// guaranteeCensus collects the verdicts on the topics that a caller may see.
type guaranteeCensus struct {
	sight   Sight
	outside finding
	// unknown counts the topics without a verdict, and hidden those of them whose configs the caller may not describe.
	unknown, hidden int
	// byLacks counts the topics outside by the conditions that they lack, as the caller sees those.
	byLacks map[guarantee.Conditions]int
	repairs guaranteeRepairs
}

// add counts a topic.
func (g *guaranteeCensus) add(topic *image.Topic, answer guarantee.Answer) {
	switch status := answer.Status(); {
	case !g.sight.seesGuarantee(topic.Name):
		g.unknown++
		g.hidden++
		return
	case status == guarantee.Unknown:
		g.unknown++
		return
	case status == guarantee.Covered:
		return
	}

	answer.Verdict = answer.ShownTo(g.sight.ClusterConfigs)
	if len(g.outside.objects) < MaxListed {
		g.outside.add("topic", topic.Name, answer.Because())
	} else {
		g.outside.total++
	}
	if g.byLacks == nil {
		g.byLacks = map[guarantee.Conditions]int{}
	}
	g.byLacks[answer.Lacks]++
	g.repairs.add(topic.Name, &answer)
}

// seesGuarantee reports whether the caller may learn the verdict on a topic.
func (s Sight) seesGuarantee(topic string) bool {
	return s.AllTopics || (s.Guarantee != nil && s.Guarantee(topic))
}

// lacking returns the conditions that at least one topic lacks.
func (g *guaranteeCensus) lacking() (all guarantee.Conditions) {
	for lacks := range g.byLacks {
		all |= lacks
	}
	return all
}

// describe returns a sentence with the count and the reasons. afterMigration says that Apache's controllers still run the cluster.
func (g *guaranteeCensus) describe(numTopics int, afterMigration bool) string {
	var reasons []string
	for condition := range g.lacking().Each() {
		topics := 0
		for lacks, count := range g.byLacks {
			if lacks.Has(condition) {
				topics += count
			}
		}
		reasons = append(reasons, fmt.Sprintf("%s (%s)", guarantee.Verdict{Lacks: condition}.Because(), printed.Amount(topics, "topic")))
	}

	text := fmt.Sprintf("%d of %s %s outside the guarantee", g.outside.total, printed.Amount(numTopics, "topic"),
		english.PluralWord(g.outside.total, "is", "are"))
	if afterMigration {
		text = "With YAKt as the controller, " + text
	}
	if len(reasons) > 0 {
		text += ": " + strings.Join(reasons, "; ")
	}
	return text + "."
}

var topicsOutsideGuaranteeCheck = definition{
	code: "TOPICS_OUTSIDE_GUARANTEE", severity: Note,
	meaning: `The listed topics lack a [condition of the guarantee](reference/failures.md#conditions-of-the-guarantee), so the loss
		of one replica's data can lose acknowledged messages. That is often true of migrated topics. The check lists
		only the topics whose configs you may describe. A shadow counts the topics that would be outside after a migration.`,
	action: `Ignore the note for topics whose messages you can afford to lose. Otherwise follow the remedy, and check again until
		the note clears. It begins with ELR, then adds replicas, and then raises {min.insync.replicas}.

		It prints a command that raises the minimum only while each affected partition has three replicas in sync, and all
		unfenced brokers are healthy. A topic with two replicas and a minimum of 2 is covered too, but rejects writes with
		{acks=all} whenever one of its brokers restarts. While replicas are being added to a topic, the remedy is only to wait.

		If an ACL keeps the controllers from reading a topic's logs, the remedy grants them Read on a pattern that has ACLs already.
		An ACL for all topics would lock out the users who rely on {allow.everyone.if.no.acl.found}.`,
}

// checkGuarantee reports the topics in which one failure can lose acknowledged messages. That may be intended, so it is no
// warning. Dummy brokers have no messages to lose.
func (c *cluster) checkGuarantee(checks *checkList, census *guaranteeCensus) {
	if census.outside.total == 0 || !c.hasRealBrokers() {
		return
	}

	summary := census.describe(c.img.NumTopics(), c.facts.Shadow)
	if unchecked := census.unknown - census.hidden; unchecked > 0 && !c.facts.Shadow {
		summary += fmt.Sprintf(" For %d more, not all conditions could be checked.", unchecked)
	}
	if census.hidden > 0 {
		summary += fmt.Sprintf(" For %d more, you lack the permission DescribeConfigs.", census.hidden)
	}
	checks.add(topicsOutsideGuaranteeCheck, census.outside, summary, c.guaranteeRemedy(census))
}
