package guarantee

// This file finds what a change does to the guarantee. It compares the verdicts before and after, so it makes no difference by
// which way a topic leaves. All its findings are warnings, because scripts that lack --yes must keep working.

import (
	"fmt"
	"slices"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/httpapi/risks"
	"yakt/records/text/printed"
)

// maxNamed limits the topics or partitions that one warning names. It counts the others.
const maxNamed = 20

// Departures collects the topics that a change takes out of the guarantee, or may.
type Departures struct {
	// SeesCluster is the argument of Verdict.ShownTo.
	SeesCluster bool
	// verdicts has each new verdict once, in the order of its first topic.
	verdicts []Verdict
	topics   map[Verdict][]string
}

// Compare adds a topic if its status gets worse.
func (d *Departures) Compare(topic string, before, after Verdict) {
	if before.Status() == Outside || after.Status() == Covered || after.Status() == before.Status() {
		return
	}

	after = after.ShownTo(d.SeesCluster)
	if after.Status() == Outside {
		after.Doubts = 0 // The warning leaves them out, so they must not split it.
	}
	if d.topics == nil {
		d.topics = map[Verdict][]string{}
	}
	if d.topics[after] == nil {
		d.verdicts = append(d.verdicts, after)
	}
	d.topics[after] = append(d.topics[after], topic)
}

// Risks returns one warning for all topics with the same reasons.
func (d *Departures) Risks() (found []risks.Risk) {
	for _, v := range d.verdicts {
		topics := nameAll("topic", d.topics[v])
		if v.Status() == Unknown {
			found = append(found, risks.Unchecked("the durability guarantee for "+topics, v.Because()))
			continue
		}
		found = append(found, risks.Risk{Code: risks.GuaranteeLost, Message: fmt.Sprintf(
			"the change takes %s out of the durability guarantee, so one failure can lose acknowledged messages: %s", topics, v.Because())})
	}
	return found
}

// nameAll returns words such as "topic a" or "2 topics (a, b)".
func nameAll(noun string, names []string) string {
	if len(names) == 1 {
		return noun + " " + names[0]
	}
	return fmt.Sprintf("%s (%s)", printed.Amount(len(names), noun), printed.List(names, maxNamed))
}

// AfterMoves returns the verdict on a topic once some of its partitions move to new lists of replicas.
func (j *Judge) AfterMoves(now Answer, targets [][]int32) Verdict {
	placement := now.Placement
	for _, replicas := range targets {
		placement.add(j.PlacementOf(&image.Partition{Replicas: replicas}))
	}
	return j.decide(now.Configs, placement).Verdict
}

// AfterNewPartitions returns the verdict on a topic that gets more partitions. They may be placed on any active broker, so a
// condition that one of those lacks is in doubt.
func (j *Judge) AfterNewPartitions(now Answer) Verdict {
	placement := now.Placement
	for id, verdict := range j.ofBrokers {
		if b, _ := j.img.Broker(id); b.Active() {
			placement.ofBrokers.Doubts |= verdict.Lacks
		}
	}
	return j.decide(now.Configs, placement).Verdict
}

// RisksOfNewTopic warns if a topic's own configs or its replication factor keep it out of the guarantee. It says nothing if the
// topic only lacks what the cluster's defaults lack, because that is no consequence of this change. A caller that may not read the
// defaults gets the warning in any case if the topic overrides one, since silence would reveal it.
func (j *Judge) RisksOfNewTopic(name string, set map[string]string, replicationFactor int32, seesDefaults bool) []risks.Risk {
	own := Configs{MinISR: set[configs.MinISR], Unclean: set[UncleanKey]}
	requested := j.decide(own, Placement{FewestReplicas: replicationFactor})

	inherited := j.decide(Configs{}, nowhere).Lacks
	switch {
	case !seesDefaults && own != Configs{}:
		inherited = 0
	case inherited != 0 && own.MinISR == "":
		inherited |= Replicas // More replicas would not cover the topic.
	}
	if requested.Lacks&^inherited == 0 {
		return nil
	}
	return []risks.Risk{{Code: risks.GuaranteeLost, Message: fmt.Sprintf(
		"topic %s is outside the durability guarantee, so one failure can lose acknowledged messages: %s", name, requested.Because())}}
}

// RisksOfNoSpare warns if a new topic needs each of several replicas for its min.insync.replicas. It reveals no default to a caller
// that may not read it.
func (j *Judge) RisksOfNoSpare(name string, set map[string]string, replicationFactor int32, seesDefaults bool) []risks.Risk {
	own := Configs{MinISR: set[configs.MinISR]}
	minISR := j.decide(own, nowhere).MinISR
	if minISR < LowestMinISR || minISR != int(replicationFactor) || (own.MinISR == "" && !seesDefaults) {
		return nil
	}
	return []risks.Risk{{Code: risks.NoSpareReplica, Message: fmt.Sprintf("topic %s has %d replicas and min.insync.replicas=%[2]d, "+
		"so it rejects writes with acks=all while any replica is down, also for a restart; give it %d replicas", name, minISR, minISR+1)}}
}

// RisksOfCancelling warns of the partitions whose ISR falls below min.insync.replicas when their reassignments are cancelled.
// The removed replicas delete their logs, so fewer copies of the acknowledged messages remain than the guarantee needs.
func (j *Judge) RisksOfCancelling(places []image.Place) []risks.Risk {
	answers := map[string]Answer{}
	var exposed []string
	for _, at := range places {
		t, exists := j.img.TopicByName(at.Topic)
		if !exists {
			continue
		}
		if _, isJudged := answers[t.Name]; !isJudged {
			answers[t.Name] = j.Topic(t)
		}

		p, _ := t.Partition(at.Partition)
		remaining := slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool { return slices.Contains(p.Adding, id) })
		if answer := answers[t.Name]; answer.Status() != Outside && len(remaining) < min(len(p.ISR), answer.MinISR) {
			exposed = append(exposed, fmt.Sprintf("%s-%d", at.Topic, at.Partition))
		}
	}
	if len(exposed) == 0 {
		return nil
	}
	return []risks.Risk{{Code: risks.GuaranteeSuspended, Message: fmt.Sprintf(
		"the cancellation leaves %s with fewer in-sync replicas than min.insync.replicas, so the durability guarantee "+
			"does not hold until other replicas have caught up", nameAll("partition", exposed))}}
}
