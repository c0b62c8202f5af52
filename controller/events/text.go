package events

// This file puts an event into one English sentence. Most helpers return a part of that sentence together with the
// space or the punctuation before it, or "" if they have nothing to say. So the parts can simply be concatenated.
//
// Names and values are text that users have chosen. They pass through quoteIfUnusual, so that none of them can forge
// a part of the sentence.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"yakt/records/text/printed"
)

const (
	// maxValuesShown limits the values that a sentence lists. It only counts the rest.
	maxValuesShown = 5
	// maxTextBytes limits each name or value in a sentence. The longest name of a topic, with 249 bytes, still fits.
	maxTextBytes = 250
)

// Sentence returns the Text of an event. It is one line of printable characters, because it quotes
// all unusual names and values.
func (e *Event) Sentence() string {
	switch e.Type {
	case TopicCreated:
		return e.topicCreatedSentence()
	case TopicDeleted:
		return fmt.Sprintf("Topic %s was deleted with its %s.", quoteIfUnusual(e.Topic), printed.LargeAmount(e.Count, "partition"))
	case TopicConfigured:
		return e.topicConfiguredSentence()

	case PartitionsAdded:
		return fmt.Sprintf("Topic %s grew from %s to %s partitions.",
			quoteIfUnusual(e.Topic), e.valueBefore("partitions"), e.valueAfter("partitions"))
	case PartitionsChanged:
		return e.partitionsChangedSentence()
	case PartitionsUnclean:
		return e.partitionsUncleanSentence()
	case ReassignmentStarted:
		return e.reassignmentStartedSentence()
	case ReassignmentEnded:
		return e.reassignmentEndedSentence()

	case BrokerRegistered:
		return e.brokerRegisteredSentence()
	case BrokerUnregistered:
		return e.brokerSentence(" was unregistered")
	case BrokerFenced:
		return e.brokerSentence(" was fenced" + fencingClauses[e.Cause])
	case BrokerUnfenced:
		return e.brokerUnfencedSentence()
	case BrokerStopping:
		return e.brokerSentence(" began a controlled shutdown")
	case BrokerDelayed:
		return fmt.Sprintf("Broker %s asked to shut down, and the policy max.shutdown.delay made it wait for broker %s to catch up.",
			e.brokerText(), e.valueAfter(awaitedName))
	case BrokerChanged:
		return e.brokerChangedSentence()
	case BrokerConfigured:
		return e.brokerConfiguredSentence()

	case GoalSet, GoalUndone, GoalReached:
		// The second word of these types is the participle that the sentence needs.
		participle := strings.TrimPrefix(string(e.Type), "goal.")
		return e.nameGoal() + " was " + participle + e.byPolicy() + "."
	case GoalEnded:
		return e.nameGoal() + " ended."
	case PolicyChanged:
		return e.policyChangedSentence()

	case ACLCreated:
		return "An ACL was created: " + e.describeACL(e.valueAfter) + "."
	case ACLDeleted:
		return "An ACL was deleted: " + e.describeACL(e.valueBefore) + "."

	case Gap:
		// The gap ends at the offset in its id, which is EPOCH-OFFSET.
		dash := strings.IndexByte(e.ID, '-')
		return fmt.Sprintf("This node's history is missing the events from offset %d to %s.", e.Offset, e.ID[dash+1:])
	}
	return e.simpleSentence()
}

// simpleSentence describes an event by its name and its values.
func (e *Event) simpleSentence() string {
	template, known := simpleSentences[e.Type]
	if !known {
		// The type is one of a later release.
		return quoteIfUnusual(string(e.Type)) + e.describeValues() + "."
	}
	return strings.Replace(template, "NAME", quoteIfUnusual(e.Name), 1) + e.describeValues() + "."
}

// simpleSentences has the sentences that only need the Name of the event, for which NAME stands. The values follow.
var simpleSentences = map[Type]string{
	ControllerRegistered:   "Controller NAME registered",
	ControllerUnregistered: "Controller NAME was unregistered",
	ControllerElected:      "Controller NAME became the active controller",
	VotersChanged:          "The quorum changed",
	ClusterContinued:       "Controller NAME started the quorum after a migration, a restore or a recovery",
	LossObserved:           "A broker showed newer metadata than the controllers have",
	LossAccepted:           "The loss of metadata was accepted",
	FeatureChanged:         "Feature NAME changed",
	GoalPaused:             "The balancer's goals were paused",
	GoalResumed:            "The balancer's goals were resumed",
	GoalLimited:            "A limit for the balancer's replica moves was set",
	PolicyChanged:          "A policy changed",
	UserChanged:            "The credentials of user NAME changed",
	TokenChanged:           "A delegation token of NAME changed",
	QuotaChanged:           "The quotas of NAME changed",
	GroupConfigured:        "The configs of group NAME changed",
	MetricsConfigured:      "The client metrics subscription NAME changed",
}

// causeClauses says for each cause why partitions have changed. ID stands for the broker of the event.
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
	Demotion:        " to demote a sick broker",

	OutOfSync:         " in an unclean election of a replica that was out of sync",
	LastKnownLeader:   " in an unclean election of the last known leader",
	UncleanShutdown:   " because the last in-sync replica became leader again after an unclean shutdown",
	DirectoryReplaced: " because a replica that was eligible to lead has a new log directory",
}

// fencingClauses says why a broker was fenced. Other causes add nothing to the sentence.
var fencingClauses = map[Cause]string{
	SessionExpired: " because its heartbeats stopped",
	Crashed:        " because it crashed",
	Shutdown:       " to shut down",
}

// partitionsUncleanSentence also gives the logs that an election has compared. Each value has those of one partition, and
// the sentence has the first.
func (e *Event) partitionsUncleanSentence() string {
	risk := "Records of " + e.namePartitions("partition") + " may be lost"
	for _, v := range e.Values {
		if v.Name != logsCompared {
			return fmt.Sprintf("%s in an unclean recovery%s. The %s: %s.%s",
				risk, e.describeChanges(), v.Name, e.valueAfter(v.Name), e.describeComparison())
		}
	}
	return risk + e.causeClause() + e.describeChanges() + "." + e.describeComparison()
}

// partitionsChangedSentence says whether ISRs grew or shrank if it can, and otherwise only that partitions changed.
func (e *Event) partitionsChangedSentence() string {
	what := e.describeISRChanges()
	if what == "" {
		what = e.namePartitions("Partition") + " changed"
	}
	return what + e.causeClause() + e.describeChanges() + "."
}

// reassignmentStartedSentence tells a move of the balancer from any other reassignment.
func (e *Event) reassignmentStartedSentence() string {
	if e.Cause == ForGoal {
		return "The balancer began to move " + e.namePartitions("partition") + e.describeChanges() + "."
	}
	return "A reassignment of " + e.namePartitions("partition") + " started" + e.describeChanges() + "."
}

// reassignmentEndedSentence says how a reassignment ended, if that is the same for all partitions of the event. An
// event that lists no partitions cannot tell that.
func (e *Event) reassignmentEndedSentence() string {
	mayBeCancellation := e.Cause == Reassignment || e.Cause == ForGoal
	cancelled := 0
	for _, p := range e.Partitions {
		if mayBeCancellation && p.cancelsReassignment() {
			cancelled++
		}
	}

	var verb string
	switch {
	case len(e.Partitions) == 0:
		verb = " ended"
	case cancelled == len(e.Partitions):
		verb = " was cancelled"
	case cancelled == 0:
		verb = " completed"
	default:
		// One request can cancel some reassignments and complete others.
		verb = " ended"
	}
	return "The reassignment of " + e.namePartitions("partition") + verb + e.describeChanges() + "."
}

// cancelsReassignment reports whether the change that ends a reassignment keeps a replica that was to be removed, or
// drops those that were to be added. A cancellation drops all of these, so the first one stands for them.
func (p Partition) cancelsReassignment() bool {
	kept := func(broker int32) bool { return slices.Contains(p.After.Replicas, broker) }
	if slices.ContainsFunc(p.Before.Removing, kept) {
		return true
	}
	return len(p.Before.Adding) > 0 && !kept(p.Before.Adding[0])
}

// brokerSentence says what has happened to the broker of the event, and what that did to partitions.
func (e *Event) brokerSentence(predicate string) string {
	return "Broker " + e.brokerText() + predicate + e.describeEffect() + "."
}

// brokerRegisteredSentence points out if the broker is back from an unclean shutdown.
func (e *Event) brokerRegisteredSentence() string {
	if e.valueAfter("previousShutdown") != "unclean" {
		return e.brokerSentence(" registered" + e.describeValues())
	}

	// The history puts previousShutdown last among the values (see its uncleanShutdown), so it can be cut off by
	// position. The sentence has it in words already.
	others := Event{Values: e.Values[:len(e.Values)-1]}
	return e.brokerSentence(" registered after an unclean shutdown" + others.describeValues())
}

// brokerUnfencedSentence points out if the broker had been fenced as crashed, although its process still runs.
func (e *Event) brokerUnfencedSentence() string {
	correction := ""
	if e.valueAfter("crashed") == "false" {
		correction = " had not crashed after all, and"
	}
	return e.brokerSentence(correction + " was unfenced")
}

// brokerChangedSentence tells a failed log directory from any other change of a registration.
func (e *Event) brokerChangedSentence() string {
	if e.Cause == DirectoryFailed {
		return e.brokerSentence(" lost a log directory")
	}
	return e.brokerSentence(" changed" + e.describeValues())
}

// topicConfiguredSentence tells a hold from a user's change.
func (e *Event) topicConfiguredSentence() string {
	topic := quoteIfUnusual(e.Topic)
	switch e.Cause {
	case Hold:
		return "The controller keeps topic " + topic + " writable while replicas are being added" + e.describeValues() + "."
	case HoldEnded:
		return "The controller restored the minimum of topic " + topic + " after its moves" + e.describeValues() + "."
	}
	return "The configs of topic " + topic + " changed" + e.describeValues() + "."
}

// brokerConfiguredSentence tells the configs of one broker from the defaults of all, and names an author that is no user.
func (e *Event) brokerConfiguredSentence() string {
	configs := "default configs of all brokers"
	if e.Broker != nil {
		configs = "configs of broker " + e.brokerText()
	}

	switch {
	case e.Cause == AutomaticDefault:
		return "The controller set an automatic default for all brokers" + e.describeValues() + "."
	case e.Request == balancerRequest:
		return "The balancer changed the " + configs + e.describeValues() + "."
	}
	return "The " + configs + " changed" + e.describeValues() + "."
}

// policyChangedSentence tells the protection of topics from the other policies.
func (e *Event) policyChangedSentence() string {
	protected := e.valueAfter(protectName)
	if protected != "" {
		return quoteIfUnusual(protected) + " was protected against deletion."
	}

	unprotected := e.valueBefore(protectName)
	if unprotected != "" {
		return "The deletion protection of " + quoteIfUnusual(unprotected) + " was lifted."
	}
	return e.simpleSentence()
}

// causeClause says why the partitions of the event have changed.
func (e *Event) causeClause() string {
	// An event that stands for the requests of several leaders has no broker.
	if e.Cause == LeaderRequest && e.Broker == nil {
		return " at the request of their leaders"
	}
	return strings.Replace(causeClauses[e.Cause], "ID", e.brokerText(), 1)
}

// describeISRChanges begins a sentence with how leaders have changed their ISRs. It returns "" if the event has another
// cause, or does not know that for all of its partitions.
func (e *Event) describeISRChanges() string {
	if e.Cause != LeaderRequest {
		return ""
	}
	if len(e.Partitions) == 1 {
		return "The ISR of " + e.namePartitions("partition") + e.Partitions[0].isrVerb()
	}

	ofTopic := ""
	if e.Topic != "" {
		ofTopic = " of topic " + quoteIfUnusual(e.Topic)
	}
	switch {
	case e.Shrank+e.Grew < e.Count:
		return ""
	case e.Shrank == 0:
		return printed.LargeAmount(e.Grew, "ISR") + ofTopic + " grew"
	case e.Grew == 0:
		return printed.LargeAmount(e.Shrank, "ISR") + ofTopic + " shrank"
	}
	return printed.LargeAmount(e.Shrank, "ISR") + ofTopic + " shrank and " + printed.GroupDigits(e.Grew) + " grew"
}

// isrVerb says what has happened to the size of the partition's ISR.
func (p Partition) isrVerb() string {
	switch {
	case len(p.After.ISR) < len(p.Before.ISR):
		return " shrank"
	case len(p.After.ISR) > len(p.Before.ISR):
		return " grew"
	}
	return " changed"
}

// brokerText returns the id of the event's broker, or "?" if it has none.
func (e *Event) brokerText() string {
	if e.Broker == nil {
		return "?"
	}
	return strconv.Itoa(int(*e.Broker))
}

// namePartitions names a single partition after a noun, as in "partition orders-3". It only counts several.
// Partitions has the details of up to 100 partitions, or of none, so only Count gives their number.
func (e *Event) namePartitions(noun string) string {
	switch {
	case len(e.Partitions) == 1:
		return fmt.Sprintf("%s %s-%d", noun, quoteIfUnusual(e.Topic), e.Partitions[0].ID)
	case e.Topic != "":
		return printed.LargeAmount(e.Count, "partition") + " of topic " + quoteIfUnusual(e.Topic)
	}
	return printed.LargeAmount(e.Count, "partition")
}

// describeChanges lists all that has changed in a single partition. For several, it only counts the changes of leaders.
func (e *Event) describeChanges() string {
	if len(e.Partitions) != 1 {
		return e.describeLeaders(": ")
	}
	before := e.Partitions[0].Before
	after := e.Partitions[0].After

	var parts []string
	addIfChanged := func(role string, from, to []int32) {
		if !slices.Equal(from, to) {
			parts = append(parts, role+" "+listBrokers(from)+" → "+listBrokers(to))
		}
	}
	addIfChanged("leader", []int32{before.Leader}, []int32{after.Leader})
	addIfChanged("replicas", before.Replicas, after.Replicas)
	addIfChanged("ISR", before.ISR, after.ISR)
	addIfChanged("ELR", before.ELR, after.ELR)

	// The list of replicas shows which ones a new reassignment adds, but not yet which ones it removes.
	if e.Type == ReassignmentStarted && len(after.Removing) > 0 {
		parts = append(parts, "removing "+listBrokers(after.Removing))
	}
	return listAfter(": ", parts)
}

// describeEffect says what the change of a broker did to partitions.
func (e *Event) describeEffect() string {
	if e.Count == 0 {
		return ""
	}
	return "; " + printed.LargeAmount(e.Count, "partition") + " changed" + e.describeLeaders(", ")
}

// describeLeaders counts the partitions that got a new leader or went offline, after a separator.
func (e *Event) describeLeaders(separator string) string {
	var parts []string
	if e.Leaders > 0 {
		parts = append(parts, printed.GroupDigits(e.Leaders)+" got a new leader")
	}
	if e.Offline > 0 {
		parts = append(parts, printed.GroupDigits(e.Offline)+" went offline")
	}
	return listAfter(separator, parts)
}

// topicCreatedSentence names the partitions, their replication factor and the configs of a new topic.
func (e *Event) topicCreatedSentence() string {
	size := printed.LargeAmount(e.Count, "partition")
	configs := Event{Values: e.Values}
	if factor := e.valueAfter(replicationFactorName); factor != "" {
		size += " and replication factor " + factor
		configs.Values = e.Values[1:]
	}
	return fmt.Sprintf("Topic %s was created with %s%s.", quoteIfUnusual(e.Topic), size, configs.describeValues())
}

// describeValues lists the first values of the event, after a colon.
func (e *Event) describeValues() string {
	shown := min(len(e.Values), maxValuesShown)
	var parts []string
	for _, value := range e.Values[:shown] {
		parts = append(parts, value.describe())
	}

	if shown < len(e.Values) {
		parts = append(parts, printed.AndMore(len(e.Values)-shown))
	}
	return listAfter(": ", parts)
}

// describe names a value, and says how it has changed. It never shows a secret.
func (v Value) describe() string {
	name := quoteIfUnusual(v.Name)
	wasSet := v.Before != nil
	isSet := v.After != nil
	switch {
	case v.Secret && isSet:
		return name + " set (not recorded)"
	case v.Secret:
		return name + " removed"
	case wasSet && isSet:
		return name + " " + quoteIfUnusual(*v.Before) + " → " + quoteIfUnusual(*v.After)
	case isSet:
		return name + " = " + quoteIfUnusual(*v.After)
	case wasSet:
		return name + " removed (was " + quoteIfUnusual(*v.Before) + ")"
	}
	return name
}

// describeACL puts the ACL of an event into words. Each of its fields is a value of the event, which valueOf returns.
func (e *Event) describeACL(valueOf func(name string) string) string {
	field := func(name string) string { return quoteIfUnusual(valueOf(name)) }
	return fmt.Sprintf("%s %s from %s to %s on %s %s (%s)",
		field("permission"), field("principal"), field("host"), field("operation"),
		field("resourceType"), field("resourceName"), field("patternType"))
}

// valueBefore returns what the value with a name was before the event, or "" if it was not set.
func (e *Event) valueBefore(name string) string {
	for _, v := range e.Values {
		if v.Name == name && v.Before != nil {
			return *v.Before
		}
	}
	return ""
}

// valueAfter returns what the value with a name is after the event, or "" if it is not set.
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
	if len(text) > maxTextBytes {
		// The cut may have split a character.
		beginning := strings.ToValidUTF8(text[:maxTextBytes], "")
		return strconv.Quote(beginning) + "…"
	}
	if text == "" || strings.ContainsFunc(text, needsQuotes) {
		return strconv.Quote(text)
	}
	return text
}

// needsQuotes reports whether a character is anything but visible ASCII, or has a meaning inside quotes.
func needsQuotes(r rune) bool {
	visibleASCII := r > ' ' && r <= '~'
	return !visibleASCII || r == '"' || r == '\\'
}

// listAfter returns a separator and then the parts, with commas between them. Without parts it returns "".
func listAfter(separator string, parts []string) string {
	if len(parts) == 0 {
		return ""
	}
	return separator + strings.Join(parts, ", ")
}

// listBrokers returns a list such as "1,2,3". It returns "none" for an empty list, and for the leader -1.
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
