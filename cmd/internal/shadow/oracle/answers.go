package oracle

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// wholeRequest is the subject of a response's outermost error code.
const wholeRequest = "the request"

// answer is what a response says about one subject.
type answer struct {
	code int16
	// facts has the fields of a success that the sender acts on.
	facts string
}

// factFields names those fields. Messages, times and random ids are not among them.
var factFields = []string{
	"BrokerEpoch", "IsCaughtUp", "IsFenced", "ShouldShutdown", "ProducerIDStart", "ProducerIDLen",
	"LeaderID", "LeaderEpoch", "ISR", "LeaderRecoveryState", "NumPartitions", "ReplicationFactor",
}

func (a answer) String() string {
	if a.code == 0 {
		return "success" + a.facts
	}
	name := kerr.TypedErrorForCode(a.code).Message
	return "error: " + strings.ToLower(strings.ReplaceAll(name, "_", " "))
}

// refuses reports whether the change was not made. NEW_LEADER_ELECTED tells a leader that its change was made, and has ended
// its leadership.
func (a answer) refuses() bool { return a.code != 0 && a.code != kerr.NewLeaderElected.Code }

// compareAnswers compares the responses subject by subject, since the order of their entries has no meaning.
func (c *comparison) compareAnswers() []Difference {
	if c.YAKt.Response == nil {
		return nil
	}
	yakt := c.answers(c.YAKt.Response)
	apache := withoutRefusals(yakt)
	if c.Apache.Response != nil {
		apache = c.answers(c.Apache.Response)
	}

	subjects := slices.AppendSeq(slices.Collect(maps.Keys(apache)), maps.Keys(yakt))
	slices.Sort(subjects)
	if !slices.Equal(apache[wholeRequest], yakt[wholeRequest]) {
		subjects = []string{wholeRequest} // A refusal of the whole request has no entries.
	}

	var differences []Difference
	for _, subject := range slices.Compact(subjects) {
		if slices.Equal(apache[subject], yakt[subject]) {
			continue
		}
		d := Difference{Subject: "the answer for " + subject, Apache: fmt.Sprint(apache[subject]), YAKt: fmt.Sprint(yakt[subject])}
		reason := "of a check that this report cannot name"
		if rule := c.settle(subject, apache[subject], yakt[subject]); rule != nil {
			d.Rules = []string{rule.name}
			reason = rule.refusal
		}
		if slices.ContainsFunc(yakt[subject], answer.refuses) && !slices.ContainsFunc(apache[subject], answer.refuses) {
			d.Refusal = reason
		}
		differences = append(differences, d)
	}
	return differences
}

// withoutRefusals returns a copy of some answers with a success in the place of each refusal.
func withoutRefusals(all map[string][]answer) map[string][]answer {
	accepted := maps.Clone(all)
	for subject, list := range all {
		if slices.ContainsFunc(list, answer.refuses) {
			accepted[subject] = []answer{{}}
		}
	}
	return accepted
}

// settlement is a dispute with the rule that explains it.
type settlement struct {
	dispute
	rule string
}

// settle returns the rule that explains different answers, or nil. It remembers the rule for the comparison of the states.
func (c *comparison) settle(subject string, apache, yakt []answer) *requestRule {
	if len(apache) != 1 || len(yakt) != 1 {
		return nil
	}
	d := dispute{
		comparison: c, subject: subject,
		apacheError: kerr.TypedErrorForCode(apache[0].code), yaktError: kerr.TypedErrorForCode(yakt[0].code),
	}
	for _, rule := range requestRules {
		if rule.applies(d) {
			c.settled[subject] = settlement{dispute: d, rule: rule.name}
			return &rule
		}
	}
	return nil
}

// explainByRefusal returns the rule by which one controller has refused the request or one of these subjects, or nil.
// That controller must have kept the state as it was. If only YAKt has accepted the request, the rule has checked YAKt's state.
func (c *comparison) explainByRefusal(apacheKeeps, yaktKeeps bool, subjects ...string) []string {
	for _, subject := range append(subjects, wholeRequest) {
		s := c.settled[subject]
		if s.apacheError != nil && apacheKeeps || s.yaktError != nil && yaktKeeps {
			return []string{s.rule}
		}
	}
	return nil
}

// answers returns the distinct answers of a response for each subject.
func (c *comparison) answers(resp kmsg.Response) map[string][]answer {
	all := map[string][]answer{}
	c.collectAnswers(all, wholeRequest, reflect.ValueOf(resp).Elem())
	for subject, list := range all {
		slices.SortFunc(list, func(a, b answer) int { return strings.Compare(a.String(), b.String()) })
		all[subject] = slices.Compact(list)
	}
	return all
}

// collectAnswers adds the answer in a part of a response, and unless that is an error, those of its entries.
func (c *comparison) collectAnswers(all map[string][]answer, subject string, part reflect.Value) {
	if code := part.FieldByName("ErrorCode"); code.IsValid() {
		if code.Int() != 0 {
			all[subject] = append(all[subject], answer{code: int16(code.Int())})
			return
		}
		all[subject] = append(all[subject], answer{facts: factsOf(part)})
	}

	for _, list := range part.Fields() {
		if list.Kind() != reflect.Slice || list.Type().Elem().Kind() != reflect.Struct {
			continue
		}
		for i := range list.Len() {
			entry := list.Index(i)
			c.collectAnswers(all, c.subjectOf(entry, subject, i), entry)
		}
	}
}

func factsOf(part reflect.Value) string {
	var facts strings.Builder
	for _, name := range factFields {
		if field := part.FieldByName(name); field.IsValid() {
			fmt.Fprintf(&facts, " %s=%v", name, field)
		}
	}
	return facts.String()
}

// subjectOf returns what an entry of a response is about. index is its position among the entries of its parent.
func (c *comparison) subjectOf(entry reflect.Value, parent string, index int) string {
	if req, ok := c.Request.(*kmsg.CreateACLsRequest); ok && index < len(req.Creations) {
		return creationSubject(req.Creations[index])
	}

	switch e := entry.Interface().(type) {
	case kmsg.AlterPartitionResponseTopic:
		return topicSubject(c.topicName(e.TopidID))
	case kmsg.AssignReplicasToDirsResponseDirectoryTopic:
		return topicSubject(c.topicName(e.TopicID))
	case kmsg.DeleteTopicsResponseTopic:
		if e.Topic == nil {
			return topicSubject(c.topicName(e.TopicID))
		}
		return topicSubject(*e.Topic)
	case kmsg.AlterConfigsResponseResource:
		return configsSubject(int8(e.ResourceType), e.ResourceName)
	case kmsg.IncrementalAlterConfigsResponseResource:
		return configsSubject(int8(e.ResourceType), e.ResourceName)
	case kmsg.AlterClientQuotasResponseEntry:
		var entity []records.QuotaEntity
		for _, part := range e.Entity {
			entity = append(entity, records.QuotaEntity{Type: part.Type, Name: part.Name})
		}
		return quotasSubject(entity)
	case kmsg.AlterUserSCRAMCredentialsResponseResult:
		return userSubject(e.User)
	case kmsg.UpdateFeaturesResponseResult:
		return featureSubject(e.Feature)
	}

	if topic := entry.FieldByName("Topic"); topic.IsValid() {
		return topicSubject(topic.String())
	}
	if partition := entry.FieldByName("Partition"); partition.IsValid() {
		return partitionSubject(parent, int32(partition.Int()))
	}
	return entrySubject(parent, index)
}

// topicName returns the name of a topic in any of the states, or else its id.
func (c *comparison) topicName(id records.UUID) string {
	for _, img := range []*image.Image{c.Before, c.apache, c.yakt} {
		if t, ok := img.Topic(id); ok {
			return t.Name
		}
	}
	return id.String()
}
