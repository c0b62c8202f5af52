package events

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Sentence returns the Text of an event. It is one line of printable characters, because it quotes
// all unusual names and values.
func (e *Event) Sentence() string {
	subject := "Broker " + e.brokerText()
	switch e.Type {
	case TopicCreated:
		return fmt.Sprintf("Topic %s was created with %s%s.", quoteIfUnusual(e.Topic), counted(e.Count, "partition"), e.describeValues())
	case TopicDeleted:
		return fmt.Sprintf("Topic %s was deleted with its %s.", quoteIfUnusual(e.Topic), counted(e.Count, "partition"))
	case TopicConfigured:
		return fmt.Sprintf("The configs of topic %s changed%s.", quoteIfUnusual(e.Topic), e.describeValues())
	case PartitionsAdded:
		return fmt.Sprintf("Topic %s grew from %s to %s partitions.",
			quoteIfUnusual(e.Topic), e.valueBefore("partitions"), e.valueAfter("partitions"))
	case PartitionsChanged:
		return cmp.Or(e.describeISRChanges(), e.namePartitions("Partition")+" changed") + e.causeClause() + e.describeChanges() + "."
	case PartitionsUnclean:
		return "Records of " + e.namePartitions("partition") + " may be lost" + e.causeClause() + e.describeChanges() + "."
	case ReassignmentStarted:
		if e.Cause == ForGoal {
			return "The balancer began to move " + e.namePartitions("partition") + e.describeChanges() + "."
		}
		return "A reassignment of " + e.namePartitions("partition") + " started" + e.describeChanges() + "."
	case ReassignmentEnded:
		verb := " completed"
		if (e.Cause == Reassignment || e.Cause == ForGoal) && len(e.Partitions) > 0 && e.Partitions[0].cancelsReassignment() {
			verb = " was cancelled"
		} else if len(e.Partitions) == 0 {
			verb = " ended"
		}
		return "The reassignment of " + e.namePartitions("partition") + verb + e.describeChanges() + "."
	case BrokerRegistered:
		if n := len(e.Values); e.valueAfter("previousShutdown") == "unclean" {
			others := Event{Values: e.Values[:n-1]}
			return subject + " registered after an unclean shutdown" + others.describeValues() + e.describeEffect() + "."
		}
		return subject + " registered" + e.describeValues() + e.describeEffect() + "."
	case BrokerUnregistered:
		return subject + " was unregistered" + e.describeEffect() + "."
	case BrokerFenced:
		why := map[Cause]string{
			SessionExpired: " because its heartbeats stopped", Crashed: " because it crashed", Shutdown: " to shut down",
		}
		return subject + " was fenced" + why[e.Cause] + e.describeEffect() + "."
	case BrokerUnfenced:
		if e.valueAfter("crashed") == "false" {
			subject += " had not crashed after all, and"
		}
		return subject + " was unfenced" + e.describeEffect() + "."
	case BrokerStopping:
		return subject + " began a controlled shutdown" + e.describeEffect() + "."
	case BrokerChanged:
		if e.Cause == DirectoryFailed {
			return subject + " lost a log directory" + e.describeEffect() + "."
		}
		return subject + " changed" + e.describeValues() + e.describeEffect() + "."
	case BrokerConfigured:
		if e.Broker == nil {
			return "The default configs of all brokers changed" + e.describeValues() + "."
		}
		return "The configs of broker " + e.brokerText() + " changed" + e.describeValues() + "."
	case GoalSet, GoalUndone, GoalReached:
		return e.nameGoal() + " was " + strings.TrimPrefix(string(e.Type), "goal.") + e.byPolicy() + "."
	case PolicyChanged:
		if pattern := e.valueAfter("protect"); pattern != "" {
			return quoteIfUnusual(pattern) + " was protected against deletion."
		} else if pattern := e.valueBefore("protect"); pattern != "" {
			return "The protection of " + quoteIfUnusual(pattern) + " was lifted."
		}
	case GoalEnded:
		return e.nameGoal() + " ended."
	case ACLCreated:
		return "An ACL was created: " + e.describeACL(e.valueAfter) + "."
	case ACLDeleted:
		return "An ACL was deleted: " + e.describeACL(e.valueBefore) + "."
	case Gap:
		return fmt.Sprintf("This node lacks the events from offset %d to %s.",
			e.Offset, e.ID[strings.IndexByte(e.ID, '-')+1:])
	}
	if sentence, ok := simpleSentences[e.Type]; ok {
		return strings.Replace(sentence, "NAME", quoteIfUnusual(e.Name), 1) + e.describeValues() + "."
	}
	return quoteIfUnusual(string(e.Type)) + e.describeValues() + "." // of a later release
}

var simpleSentences = map[Type]string{
	ControllerRegistered:   "Controller NAME registered",
	ControllerUnregistered: "Controller NAME was unregistered",
	ControllerElected:      "Controller NAME became the active controller",
	VotersChanged:          "The quorum changed",
	ClusterContinued:       "Controller NAME continued the cluster after a migration, a restore or a recovery",
	FeatureChanged:         "Feature NAME changed",
	GoalPaused:             "The balancer's goals were paused",
	GoalResumed:            "The balancer's goals were resumed",
	GoalLimited:            "A limit of the balancer's goals was set",
	PolicyChanged:          "A policy changed",
	UserChanged:            "The credentials of user NAME changed",
	TokenChanged:           "A delegation token of NAME changed",
	QuotaChanged:           "The quotas of NAME changed",
	GroupConfigured:        "The configs of group NAME changed",
	MetricsConfigured:      "The client metrics subscription NAME changed",
}

var causeClauses = map[Cause]string{
	SessionExpired:  " because the heartbeats of broker ID stopped",
	Crashed:         " because broker ID crashed",
	Fenced:          " because broker ID was fenced",
	Shutdown:        " because broker ID shut down",
	Unfenced:        " because broker ID was unfenced",
	Registered:      " because broker ID registered again",
	Unregistered:    " because broker ID was unregistered",
	DirectoryFailed: " because broker ID lost a log directory",
	LeaderRequest:   " at the request of leader ID",
	Election:        " in an election",
	Balancing:       " to balance the leaders",
	Reassignment:    " in a reassignment",
	ForGoal:         " for a goal of the balancer",

	OutOfSync:         " in an unclean election of a replica that was out of sync",
	LastKnownLeader:   " in an unclean election of the last known leader",
	UncleanShutdown:   " because the last in-sync replica leads again after an unclean shutdown",
	DirectoryReplaced: " because a replica that may lead has a new log directory",
}

func (e *Event) causeClause() string {
	if e.Cause == LeaderRequest && e.Broker == nil {
		return " at the request of their leaders"
	}
	return strings.Replace(causeClauses[e.Cause], "ID", e.brokerText(), 1)
}

// describeISRChanges says how leaders have changed their ISRs, if the event knows that.
func (e *Event) describeISRChanges() string {
	if e.Cause != LeaderRequest {
		return ""
	}
	if len(e.Partitions) == 1 {
		verbs := map[int]string{-1: " shrank", 0: " changed", 1: " grew"}
		p := e.Partitions[0]
		return "The ISR of " + e.namePartitions("partition") + verbs[cmp.Compare(len(p.After.ISR), len(p.Before.ISR))]
	}
	topic := ""
	if e.Topic != "" {
		topic = " of topic " + quoteIfUnusual(e.Topic)
	}
	switch {
	case e.Shrank+e.Grew < e.Count:
		return ""
	case e.Shrank == 0:
		return counted(e.Grew, "ISR") + topic + " grew"
	case e.Grew == 0:
		return counted(e.Shrank, "ISR") + topic + " shrank"
	}
	return counted(e.Shrank, "ISR") + topic + " shrank and " + groupDigits(e.Grew) + " grew"
}

func (e *Event) brokerText() string {
	if e.Broker == nil {
		return "?"
	}
	return strconv.Itoa(int(*e.Broker))
}

// namePartitions names the partitions of an event. noun precedes a single one.
func (e *Event) namePartitions(noun string) string {
	switch {
	case len(e.Partitions) == 1:
		return fmt.Sprintf("%s %s-%d", noun, quoteIfUnusual(e.Topic), e.Partitions[0].ID)
	case e.Topic != "":
		return counted(e.Count, "partition") + " of topic " + quoteIfUnusual(e.Topic)
	}
	return counted(e.Count, "partition")
}

// describeChanges describes a single partition in full, and several by their leaders.
func (e *Event) describeChanges() string {
	if len(e.Partitions) != 1 {
		return e.describeLeaders(": ")
	}
	before, after := e.Partitions[0].Before, e.Partitions[0].After
	var parts []string
	add := func(name string, before, after []int32) {
		if !slices.Equal(before, after) {
			parts = append(parts, name+" "+listBrokers(before)+" → "+listBrokers(after))
		}
	}
	add("leader", []int32{before.Leader}, []int32{after.Leader})
	add("replicas", before.Replicas, after.Replicas)
	add("ISR", before.ISR, after.ISR)
	add("ELR", before.ELR, after.ELR)
	if e.Type == ReassignmentStarted && len(after.Removing) > 0 {
		parts = append(parts, "removing "+listBrokers(after.Removing))
	}
	return listAfter(": ", parts)
}

// describeEffect describes what the change of a broker did to partitions.
func (e *Event) describeEffect() string {
	if e.Count == 0 {
		return ""
	}
	return "; " + counted(e.Count, "partition") + " changed" + e.describeLeaders(", ")
}

func (e *Event) describeLeaders(prefix string) string {
	var parts []string
	if e.Leaders > 0 {
		parts = append(parts, groupDigits(e.Leaders)+" got a new leader")
	}
	if e.Offline > 0 {
		parts = append(parts, groupDigits(e.Offline)+" went offline")
	}
	return listAfter(prefix, parts)
}

func (p Partition) cancelsReassignment() bool {
	kept := func(id int32) bool { return slices.Contains(p.After.Replicas, id) }
	return slices.ContainsFunc(p.Before.Removing, kept) || len(p.Before.Adding) > 0 && !kept(p.Before.Adding[0])
}

// describeValues lists the first values of an event.
func (e *Event) describeValues() string {
	const most = 5
	var parts []string
	for _, v := range e.Values[:min(len(e.Values), most)] {
		text := quoteIfUnusual(v.Name)
		switch {
		case v.Secret && v.After == nil:
			text += " removed"
		case v.Secret:
			text += " set (not recorded)"
		case v.Before == nil && v.After != nil:
			text += " = " + quoteIfUnusual(*v.After)
		case v.After == nil && v.Before != nil:
			text += " removed (was " + quoteIfUnusual(*v.Before) + ")"
		case v.After != nil:
			text += " " + quoteIfUnusual(*v.Before) + " → " + quoteIfUnusual(*v.After)
		}
		parts = append(parts, text)
	}
	if len(e.Values) > most {
		parts = append(parts, fmt.Sprintf("and %d more", len(e.Values)-most))
	}
	return listAfter(": ", parts)
}

func (e *Event) describeACL(value func(string) string) string {
	get := func(name string) string { return quoteIfUnusual(value(name)) }
	return fmt.Sprintf("%s %s from %s to %s on %s %s (%s)", get("permission"), get("principal"), get("host"),
		get("operation"), get("resourceType"), get("resourceName"), get("patternType"))
}

func (e *Event) valueBefore(name string) string {
	for _, v := range e.Values {
		if v.Name == name && v.Before != nil {
			return *v.Before
		}
	}
	return ""
}

func (e *Event) valueAfter(name string) string {
	for _, v := range e.Values {
		if v.Name == name && v.After != nil {
			return *v.After
		}
	}
	return ""
}

// quoteIfUnusual returns a text as it is if it looks like a name or a number, and otherwise its beginning in
// quotes. So no text can pass for a part of the sentence.
func quoteIfUnusual(text string) string {
	const most = 250
	unusual := func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '\\' }
	switch {
	case len(text) > most:
		return strconv.Quote(strings.ToValidUTF8(text[:most], "")) + "…"
	case text == "" || strings.ContainsFunc(text, unusual):
		return strconv.Quote(text)
	}
	return text
}

func listAfter(prefix string, parts []string) string {
	if len(parts) == 0 {
		return ""
	}
	return prefix + strings.Join(parts, ", ")
}

func listBrokers(brokers []int32) string {
	if len(brokers) == 0 || brokers[0] < 0 {
		return "none"
	}
	parts := make([]string, len(brokers))
	for i, id := range brokers {
		parts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(parts, ",")
}

func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return groupDigits(n) + " " + noun
}

func groupDigits(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", groupDigits(n/1000), n%1000)
}
