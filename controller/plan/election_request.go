package plan

// This file plans the elections that somebody asks for: the request ElectLeaders (KIP-183, KIP-460), and the periodic
// return of leaders to their preferred replicas. It decides which partitions hold an election and what the response
// says. Who wins is up to the rules in election.go.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/text/errortext"
)

// These are the election types of an ElectLeaders request, as Kafka's protocol numbers them.
const (
	electionTypePreferred int8 = 0
	electionTypeUnclean   int8 = 1
)

// These refuse the election of one partition.
var (
	errElectionNotNeeded = refuse(kerr.ElectionNotNeeded,
		"The partition needs no election: it already has its preferred leader or, for an unclean election, any leader.")
	errNotPreferred = refuse(kerr.PreferredLeaderNotAvailable,
		"The preferred leader, the first replica, is offline, missing heartbeats or not in sync; wait until it has caught up.")
	errOutdatedChoice = refuse(kerr.ReplicaNotAvailable,
		"The log end offsets that the brokers reported for this partition are out of date; try again.")
	errLogsUnknown = refuse(kerr.EligibleLeadersNotAvailable,
		"It is not known yet which of the running replicas has the most records; try again.")
	errNotEligible = refuse(kerr.EligibleLeadersNotAvailable,
		"All replicas are offline; start their brokers. If all data is lost, start one with an empty disk and try again.")
)

// ElectLeaders (v0–2) elects leaders on request.
//
// A preferred election returns leadership to the first replica. An unclean election (v1, KIP-460)
// gives a leaderless partition any replica, even if that loses records.
//
// A request without topics covers all partitions, in steps. The response then lists only those that
// needed an election, and at most 10,000 that still have no such leader. A request that names more
// than 10,000 partitions to elect is refused as a whole.
func ElectLeaders(v *View, req *kmsg.ElectLeadersRequest) Result { return ElectChosen(v, req, nil) }

// ElectChosen is ElectLeaders with evidence about the logs, for a request that names its partitions.
//
// For `yakt elect`, the controller first asks the brokers where their logs end, and makes a choice for each partition:
// the leader that it may get, or an objection. With choices, a partition gives up a leader, or gets one uncleanly, only
// as its choice says. Only the controller passes any.
func ElectChosen(v *View, req *kmsg.ElectLeadersRequest, choices map[image.PartitionKey]goals.Choice) Result {
	if req.ElectionType != electionTypePreferred && req.ElectionType != electionTypeUnclean {
		return refuseElections(req, refuse(kerr.InvalidRequest,
			"There is no election type %d; use %d (preferred) or %d (unclean).",
			req.ElectionType, electionTypePreferred, electionTypeUnclean))
	}
	if req.Topics == nil {
		return electAll(v, req, image.Place{}, nil, 0)
	}

	e := elector{view: v, unclean: req.ElectionType == electionTypeUnclean, choices: choices}
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	resp.Topics = e.electNamed(req.Topics)
	if e.tooMany() {
		return refuseElections(req, refuse(kerr.PolicyViolation,
			"The request needs more than %d elections; name fewer partitions at a time.", maxRecords))
	}
	return Result{Response: resp, Records: e.recs, Compared: e.compared}
}

// electAll plans one step of a request that covers all partitions. From a place on, it tries up to 10,000 of those
// that need an election. Only the last step has a response.
//
// answers has the results of the earlier steps, and failed is the number of their elections that were refused.
func electAll(
	v *View, req *kmsg.ElectLeadersRequest, from image.Place, answers []kmsg.ElectLeadersResponseTopic, failed int,
) Result {
	// The writer may plan a step twice, so the results of the earlier steps must not change.
	answers = cloneElectionAnswers(answers)

	e := elector{view: v, unclean: req.ElectionType == electionTypeUnclean}
	var next *image.Place
	tried := 0
	v.Image.EachUnpreferred(from, func(t *image.Topic, id int32, p *image.Partition) bool {
		if e.unclean && p.HasLeader() {
			return true
		}
		if tried == maxRecords {
			next = &image.Place{Topic: t.Name, Partition: id}
			return false
		}

		tried++
		e.setTopic(t)
		refusal := e.elect(id, p)
		if refusal != nil {
			failed++
			if failed > maxRecords {
				return true // The elections go on, but the response lists no further failure.
			}
		}
		answers = appendElectionAnswer(answers, t.Name, electionAnswer(id, refusal))
		return true
	})

	if next != nil {
		rest := func(v *View) Result { return electAll(v, req, *next, answers, failed) }
		return Result{Records: e.recs, Compared: e.compared, Rest: rest}
	}

	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	resp.Topics = v.withOtherTopics(answers)
	return Result{Response: resp, Records: e.recs, Compared: e.compared}
}

// cloneElectionAnswers returns a copy to which appendElectionAnswer can add without changing the original.
func cloneElectionAnswers(answers []kmsg.ElectLeadersResponseTopic) []kmsg.ElectLeadersResponseTopic {
	answers = slices.Clone(answers)
	if len(answers) > 0 {
		// Only the last topic can get more partitions. Without spare capacity, the next append copies its list.
		last := &answers[len(answers)-1]
		last.Partitions = slices.Clip(last.Partitions)
	}
	return answers
}

// appendElectionAnswer adds the answer for a partition to its topic. The calls must come topic by topic.
func appendElectionAnswer(
	answers []kmsg.ElectLeadersResponseTopic, topic string, answer kmsg.ElectLeadersResponseTopicPartition,
) []kmsg.ElectLeadersResponseTopic {
	beginsTopic := len(answers) == 0 || answers[len(answers)-1].Topic != topic
	if beginsTopic {
		answers = append(answers, kmsg.ElectLeadersResponseTopic{Topic: topic})
	}
	last := &answers[len(answers)-1]
	last.Partitions = append(last.Partitions, answer)
	return answers
}

// withOtherTopics adds an empty entry for each topic without any election, as Apache Kafka does. It stops adding them
// at 10,000 topics, so that a short request cannot cause much work. The answers and the image's topics are both in the
// order of their names, and so is the result.
func (v *View) withOtherTopics(answers []kmsg.ElectLeadersResponseTopic) []kmsg.ElectLeadersResponseTopic {
	var merged []kmsg.ElectLeadersResponseTopic
	for t := range v.Image.Topics() {
		if len(merged) >= maxRecords {
			break
		}

		// An answer that comes before this topic is for one that has been deleted since its elections.
		for len(answers) > 0 && answers[0].Topic < t.Name {
			merged = append(merged, answers[0])
			answers = answers[1:]
		}

		if len(answers) > 0 && answers[0].Topic == t.Name {
			merged = append(merged, answers[0])
			answers = answers[1:]
		} else {
			merged = append(merged, kmsg.ElectLeadersResponseTopic{Topic: t.Name})
		}
	}
	return append(merged, answers...)
}

// An elector holds the elections of one operation, and collects their records.
type elector struct {
	view *View
	// unclean says that the elections are unclean ones. Otherwise they are for the preferred leaders.
	unclean bool
	// choices has what the brokers' logs allow for each partition (see ElectChosen). It is nil for Kafka's request.
	choices map[image.PartitionKey]goals.Choice

	// topic is the current topic, to which the next partitions belong.
	topic *image.Topic
	// rules are the rules of the current topic.
	rules topicRules

	// recs has a record for each election so far. It stops at one more than maxRecords, which tooMany detects.
	recs []records.Record
	// compared describes the logs behind some of those records.
	compared bestlog.Comparisons
}

// setTopic sets the topic of the next partitions.
func (e *elector) setTopic(t *image.Topic) {
	if e.topic != t {
		e.topic = t
		e.rules = e.view.topicRules(t)
	}
}

// tooMany reports whether the request needs more elections than one operation may write.
func (e *elector) tooMany() bool { return len(e.recs) > maxRecords }

// electNamed elects leaders for the partitions that the request names, and returns an answer for each.
func (e *elector) electNamed(requested []kmsg.ElectLeadersRequestTopic) []kmsg.ElectLeadersResponseTopic {
	answers := make([]kmsg.ElectLeadersResponseTopic, 0, len(requested))
	var messages errortext.Budget
	elected := map[image.PartitionKey]bool{}
	for _, reqTopic := range requested {
		var refusal *Refusal
		t, known := e.view.Image.TopicByName(reqTopic.Topic)
		if known {
			e.setTopic(t)
		} else {
			refusal = unknownTopic(reqTopic.Topic)
		}

		respTopic := kmsg.ElectLeadersResponseTopic{Topic: reqTopic.Topic}
		for _, id := range reqTopic.Partitions {
			if known {
				refusal = e.electOnce(id, elected)
			}
			answer := electionAnswer(id, refusal)
			answer.ErrorMessage = messages.Keep(answer.ErrorMessage)
			respTopic.Partitions = append(respTopic.Partitions, answer)
		}
		answers = append(answers, respTopic)
	}
	return answers
}

// electOnce elects a leader for one partition of the current topic, and records a success in elected. A request can name
// a partition twice, but the image does not show the first election, so a second one must not write another record.
func (e *elector) electOnce(id int32, elected map[image.PartitionKey]bool) *Refusal {
	p, exists := e.topic.Partition(id)
	if !exists {
		return unknownPartition(e.topic, id)
	}
	key := image.PartitionKey{Topic: e.topic.ID, ID: id}
	if elected[key] {
		return errElectionNotNeeded
	}

	refusal := e.elect(id, &p)
	if refusal == nil {
		elected[key] = true
	}
	return refusal
}

// elect holds the election of one partition of the current topic. It adds the record to e.recs, or returns why there
// is none.
func (e *elector) elect(id int32, p *image.Partition) *Refusal {
	if !e.needsElection(p) {
		return errElectionNotNeeded
	}

	choice, hasChoice := e.choices[image.PartitionKey{Topic: e.topic.ID, ID: id}]
	choiceHolds := hasChoice && choice.Holds(p, e.view.Now)

	c := e.view.newPartitionChange(e.topic, id, p, e.rules)
	c.election = electPreferred
	if e.unclean {
		c.requestUnclean()
		c.operatorDecides = e.choices != nil
		if choiceHolds {
			c.chosenLeader = choice.Leader
		}
	}

	r := c.buildRecord()
	// A change that names no leader is no success. It may only prune the ELR, or take away a leader that is shutting down.
	if r == nil || r.Leader < 0 {
		return e.whyNoWinner(c)
	}

	// An election can lose records if it is unclean, or if it replaces a leader whose followers lag.
	mayLoseRecords := e.unclean || p.HasLeader()
	if e.choices != nil && mayLoseRecords {
		if refusal := checkElectionChoice(&choice, choiceHolds, r.Leader); refusal != nil {
			return refusal
		}
	}

	if e.tooMany() {
		return nil
	}
	e.recs = c.appendHigherEpochs(e.recs)
	if c.logElection != nil {
		e.compared.Add(len(e.recs), c.logElection, r.Leader)
	} else if e.unclean {
		e.compared.Marks.Add(len(e.recs), choice.AllCompared)
	}
	e.recs = append(e.recs, r)
	return nil
}

// needsElection reports whether a partition lacks the kind of leader that the request asks for.
func (e *elector) needsElection(p *image.Partition) bool {
	if e.unclean {
		return !p.HasLeader()
	}
	return p.Leader != p.Preferred()
}

// checkElectionChoice refuses the winner of an election unless the evidence about the logs allows it. holds says that
// there is a choice for the partition, that the partition has not changed since, and that the evidence has not expired.
func checkElectionChoice(choice *goals.Choice, holds bool, winner int32) *Refusal {
	if choice.Objection != "" {
		return refuse(kerr.PolicyViolation, "%s", choice.Objection)
	}

	// A choice that names no leader leaves the winner to the usual rules.
	choseAnother := choice.Leader != records.NoLeader && choice.Leader != winner
	if !holds || choseAnother {
		return errOutdatedChoice
	}
	return nil
}

// whyNoWinner returns the refusal for an election that has found no new leader.
func (e *elector) whyNoWinner(c *partitionChange) *Refusal {
	if e.unclean {
		awaited := c.awaitedReplica()
		if awaited != records.NoLeader {
			return refuseWhileAwaited(kerr.EligibleLeadersNotAvailable, awaited)
		}
		if c.logElection != nil {
			return errLogsUnknown
		}
		return errNotEligible
	}

	preferred := c.old.Preferred()
	_, registered := e.view.Image.Broker(preferred)
	demotion, isDemoting := stored.SickBroker.Get(e.view.Image)
	switch {
	case !registered:
		return refuse(kerr.PreferredLeaderNotAvailable,
			"The preferred leader, broker %d, is unregistered; move its replicas with `yakt drain %[1]d --yes`.", preferred)
	case isDemoting && demotion.Broker == preferred:
		return refuse(kerr.PreferredLeaderNotAvailable,
			"The policy %s has demoted the preferred leader, broker %d; `yakt status` shows when it leads again.", goals.DemoteAfter, preferred)
	case e.view.isDemoted(preferred):
		return refuse(kerr.PreferredLeaderNotAvailable,
			"The preferred leader, broker %d, is demoted, so it must not lead; to allow that, run `yakt demote %[1]d --undo`.", preferred)
	}
	return errNotPreferred
}

// refuseElections refuses a whole request.
func refuseElections(req *kmsg.ElectLeadersRequest, r *Refusal) Result {
	return Result{Response: ElectLeadersRefusal(req, r), Refusal: r}
}

// ElectLeadersRefusal returns the response that refuses a whole request. It repeats the refusal for
// each partition.
func ElectLeadersRefusal(req *kmsg.ElectLeadersRequest, r *Refusal) *kmsg.ElectLeadersResponse {
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	resp.ErrorCode = r.Err.Code
	resp.Topics = slices.Grow(resp.Topics, len(req.Topics))
	var messages errortext.Budget
	for _, reqTopic := range req.Topics {
		respTopic := kmsg.ElectLeadersResponseTopic{Topic: reqTopic.Topic}
		for _, id := range reqTopic.Partitions {
			answer := electionAnswer(id, r)
			answer.ErrorMessage = messages.Keep(answer.ErrorMessage)
			respTopic.Partitions = append(respTopic.Partitions, answer)
		}
		resp.Topics = append(resp.Topics, respTopic)
	}
	return resp
}

// electionAnswer returns the entry of a partition in the response. A nil refusal means success.
func electionAnswer(partition int32, r *Refusal) kmsg.ElectLeadersResponseTopicPartition {
	answer := kmsg.NewElectLeadersResponseTopicPartition()
	answer.Partition = partition
	answer.ErrorCode, answer.ErrorMessage = r.codeAndMessage()
	return answer
}
