package plan

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

// The election types of an ElectLeaders request.
const (
	electionTypePreferred int8 = 0
	electionTypeUnclean   int8 = 1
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

// ElectChosen is ElectLeaders with evidence about the logs, for a request that names its partitions. With
// choices, a partition gives up a leader only as its choice says. Only the controller passes any.
func ElectChosen(v *View, req *kmsg.ElectLeadersRequest, choices map[goals.Partition]goals.Choice) Result {
	e := elector{view: v, unclean: req.ElectionType == electionTypeUnclean, choices: choices}
	if req.ElectionType != electionTypePreferred && !e.unclean {
		return refuseElections(req, refuse(kerr.InvalidRequest,
			"There is no election type %d; use %d (preferred) or %d (unclean).",
			req.ElectionType, electionTypePreferred, electionTypeUnclean))
	}
	if req.Topics == nil {
		return electAll(v, req, image.Place{}, nil, 0)
	}
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	resp.Topics = e.electNamed(req.Topics)
	if e.tooMany() {
		return refuseElections(req, refuse(kerr.PolicyViolation,
			"The request needs more than %d elections; name fewer partitions at a time.", maxRecords))
	}
	return Result{Response: resp, Records: e.recs}
}

// electAll elects leaders for the next partitions that need an election, from a place on. One step
// tries up to 10,000 partitions. Topics and failed are the results of the earlier steps. They do
// not change, because the writer may plan a step twice.
func electAll(
	v *View, req *kmsg.ElectLeadersRequest, from image.Place, topics []kmsg.ElectLeadersResponseTopic, failed int,
) Result {
	e := elector{view: v, unclean: req.ElectionType == electionTypeUnclean}
	topics = slices.Clone(topics)
	if n := len(topics); n > 0 {
		topics[n-1].Partitions = slices.Clip(topics[n-1].Partitions)
	}
	var left *image.Place
	tried := 0
	v.Image.EachUnpreferred(from, func(t *image.Topic, id int32, p *image.Partition) bool {
		if e.unclean && p.HasLeader() {
			return true
		}
		if tried == maxRecords {
			left = &image.Place{Topic: t.Name, Partition: id}
			return false
		}
		tried++
		e.setTopic(t)
		r := e.elect(id, p)
		if r != nil {
			failed++
			if failed > maxRecords {
				return true
			}
		}
		if n := len(topics); n == 0 || topics[n-1].Topic != t.Name {
			topics = append(topics, kmsg.ElectLeadersResponseTopic{Topic: t.Name})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, electionAnswer(id, r))
		return true
	})
	result := Result{Records: e.recs}
	if left != nil {
		result.Rest = func(v *View) Result { return electAll(v, req, *left, topics, failed) }
		return result
	}
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	resp.Topics = v.withOtherTopics(topics)
	result.Response = resp
	return result
}

// withOtherTopics adds the topics without any election, as Apache Kafka does. It stops at 10,000
// topics, so that a short request cannot cause much work.
func (v *View) withOtherTopics(elected []kmsg.ElectLeadersResponseTopic) []kmsg.ElectLeadersResponseTopic {
	var all []kmsg.ElectLeadersResponseTopic
	for t := range v.Image.Topics() {
		if len(all) == maxRecords {
			break
		}
		for len(elected) > 0 && elected[0].Topic < t.Name { // deleted since its elections
			all, elected = append(all, elected[0]), elected[1:]
		}
		if len(elected) > 0 && elected[0].Topic == t.Name {
			all, elected = append(all, elected[0]), elected[1:]
		} else {
			all = append(all, kmsg.ElectLeadersResponseTopic{Topic: t.Name})
		}
	}
	return append(all, elected...)
}

// elector holds the elections of one request.
type elector struct {
	view    *View
	unclean bool
	choices map[goals.Partition]goals.Choice // nil: as Apache Kafka
	topic   *image.Topic
	rules   topicRules
	recs    []records.Record // at most one more than maxRecords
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

// electNamed elects leaders for the partitions that the request names.
func (e *elector) electNamed(asked []kmsg.ElectLeadersRequestTopic) []kmsg.ElectLeadersResponseTopic {
	var topics []kmsg.ElectLeadersResponseTopic
	elected := map[topicPartition]bool{}
	for _, rt := range asked {
		t, known := e.view.Image.TopicByName(rt.Topic)
		if known {
			e.setTopic(t)
		}
		out := kmsg.ElectLeadersResponseTopic{Topic: rt.Topic}
		for _, id := range rt.Partitions {
			var r *Refusal
			if known {
				r = e.electOnce(id, elected)
			} else {
				r = unknownTopic(rt.Topic)
			}
			out.Partitions = append(out.Partitions, electionAnswer(id, r))
		}
		topics = append(topics, out)
	}
	return topics
}

// electOnce elects a leader for one partition of the current topic, unless elected has the
// partition.
func (e *elector) electOnce(id int32, elected map[topicPartition]bool) *Refusal {
	at := topicPartition{e.topic.ID, id}
	p, ok := e.topic.Partition(id)
	switch {
	case !ok:
		return unknownPartition(e.topic, id)
	case elected[at]:
		return errElectionNotNeeded
	}
	r := e.elect(id, &p)
	elected[at] = r == nil
	return r
}

var (
	errElectionNotNeeded = refuse(kerr.ElectionNotNeeded,
		"The partition already has such a leader; it needs no election.")
	errNotPreferred = refuse(kerr.PreferredLeaderNotAvailable,
		"The preferred leader, the first replica, is offline, silent or not in sync; wait until it has caught up.")
	errOutdatedChoice = refuse(kerr.ReplicaNotAvailable,
		"What the brokers have said about its logs is out of date; try again.")
	errNotEligible = refuse(kerr.EligibleLeadersNotAvailable,
		"All replicas are offline; start their brokers. If all data is lost, start one with an empty disk and try again.")
)

// elect elects a leader for one partition of the current topic.
func (e *elector) elect(id int32, p *image.Partition) *Refusal {
	if e.unclean && p.HasLeader() || !e.unclean && p.Leader == p.Preferred() {
		return errElectionNotNeeded
	}
	c := e.view.newPartitionChange(e.topic, id, p, e.rules)
	c.election = electPreferred
	if e.unclean {
		c.election, c.uncleanRequested = electUnclean, true
	}
	choice, made := e.choices[goals.Partition{Topic: e.topic.ID, ID: id}]
	holds := made && choice.Holds(p, e.view.Now)
	if e.unclean && holds {
		c.chosenLeader = choice.Leader
	}
	r := c.buildRecord()
	if r != nil && r.Leader == records.NoLeader && p.HasLeader() {
		r = nil // Keep a leader that is shutting down. Apache Kafka leaves the partition without one.
	}
	_, registered := e.view.Image.Broker(p.Preferred())
	switch measured := e.choices != nil && r != nil && (p.HasLeader() || e.unclean); {
	case measured && choice.Objection != "":
		return refuse(kerr.PolicyViolation, "%s", choice.Objection)
	case measured && (!holds || choice.Leader != records.NoLeader && r.Leader != choice.Leader):
		return errOutdatedChoice
	case r != nil && len(e.recs) <= maxRecords:
		e.recs = append(e.recs, r)
	case r == nil && e.unclean && c.awaitedReplica() != records.NoLeader:
		return refuseWhileAwaited(kerr.EligibleLeadersNotAvailable, c.awaitedReplica())
	case r == nil && e.unclean:
		return errNotEligible
	case r == nil && !registered:
		return refuse(kerr.PreferredLeaderNotAvailable,
			"The preferred leader, broker %d, is unregistered; move its replicas with `yakt drain %[1]d`.", p.Preferred())
	case r == nil && e.view.isDemoted(p.Preferred()):
		return refuse(kerr.PreferredLeaderNotAvailable,
			"The preferred leader, broker %d, is demoted; run `yakt demote %[1]d --undo`.", p.Preferred())
	case r == nil:
		return errNotPreferred
	}
	return nil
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
	for _, t := range req.Topics {
		out := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
		for _, id := range t.Partitions {
			out.Partitions = append(out.Partitions, electionAnswer(id, r))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func electionAnswer(partition int32, r *Refusal) kmsg.ElectLeadersResponseTopicPartition {
	out := kmsg.NewElectLeadersResponseTopicPartition()
	out.Partition = partition
	out.ErrorCode, out.ErrorMessage = r.codeAndMessage()
	return out
}

// MaxBalanced is the number of leaders that one [BalanceLeaders] moves. Apache Kafka has the same
// limit, because each move interrupts producers.
const MaxBalanced = 1000

// BalanceLeaders returns leadership to preferred leaders, the first replicas, where they are in
// sync. Brokers that return after an outage lead nothing until then.
//
// It moves at most [MaxBalanced] leaders. Call it again if it moves that many.
func BalanceLeaders(v *View) Result {
	e := elector{view: v}
	v.Image.EachUnpreferred(image.Place{}, func(t *image.Topic, id int32, p *image.Partition) bool {
		if p.HasLeader() && !p.InISR(p.Preferred()) {
			return true // a quick check, because an outage can leave a million such partitions
		}
		e.setTopic(t)
		e.elect(id, p)
		return len(e.recs) < MaxBalanced
	})
	return Result{Records: e.recs}
}
