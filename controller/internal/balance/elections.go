package balance

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

// Choices has the evidence for an operator's elections.
type Choices struct {
	Leaders  map[goals.Partition]goals.Choice
	Findings map[image.Place]query.Finding
}

// Choose asks the brokers about the partitions of a request. broker is the operator's choice for
// unclean elections, or nil.
func (b *Balancer) Choose(
	ctx context.Context, look func() Cluster, collector *Collector, req *kmsg.ElectLeadersRequest, broker *int32,
) Choices {
	result := Choices{map[goals.Partition]goals.Choice{}, map[image.Place]query.Finding{}}
	if req.ElectionType != 0 {
		c := look()
		b.chooseUnclean(&c, collector, req, broker, result)
		return result
	}
	k := checker{collector: collector, changes: &b.changes}
	for again := true; ; again = false {
		c := look()
		var all []*handover
		c.eachNamed(req, func(_ image.Place, at goals.Partition, p *image.Partition) {
			if p.HasLeader() {
				all = append(all, c.handOver(at, p, p.Preferred(), p.Replicas))
			}
		})
		k.check(&c, all)
		if again && slices.ContainsFunc(all, func(h *handover) bool { return h.objection != "" && h.settles == 0 }) {
			select {
			case <-time.After(askAgain):
				continue
			case <-ctx.Done():
			}
		}
		for _, h := range all {
			t, _ := c.partition(h.change.Partition)
			result.Leaders[h.change.Partition] = goals.Choice{Change: h.change, Objection: h.objection}
			if h.objection != "" {
				result.Findings[image.Place{Topic: t.Name, Partition: h.change.ID}] = query.Finding{Wait: max(h.settles, askAgain)}
			}
		}
		return result
	}
}

func (c *Cluster) eachNamed(req *kmsg.ElectLeadersRequest, yield func(image.Place, goals.Partition, *image.Partition)) {
	for _, topic := range req.Topics {
		t, known := c.Image.TopicByName(topic.Topic)
		for i := 0; known && i < len(topic.Partitions); i++ {
			id := topic.Partitions[i]
			if p, ok := t.Partition(id); ok {
				yield(image.Place{Topic: t.Name, Partition: id}, goals.Partition{Topic: t.ID, ID: id}, &p)
			}
		}
	}
}

// candidate is a replica that could win an unclean election.
type candidate struct {
	broker      int32
	end, newest position
	isNew       bool // its directory was replaced while the partition had no leader
}

func (c candidate) empty() bool {
	return c.end.err == nil && c.end.offset == 0 || c.end.err != nil && c.isNew
}

// candidates returns the running replicas of a partition without a leader.
func (c *Cluster) candidates(p *image.Partition) (ids []int32) {
	for _, id := range p.Replicas {
		dir, _ := p.Directory(id)
		if b, ok := c.Image.Broker(id); ok && !p.HasLeader() && b.Active() && b.HasOnlineDir(dir) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (b *Balancer) chooseUnclean(c *Cluster, collector *Collector, req *kmsg.ElectLeadersRequest, named *int32, result Choices) {
	var logs []replica
	c.eachNamed(req, func(_ image.Place, at goals.Partition, p *image.Partition) {
		for _, id := range c.candidates(p) {
			logs = append(logs, replica{at, id})
		}
	})
	ends := collector.positions(c.Image, c.Now, logEnd, logs)
	newest := collector.positions(c.Image, c.Now, newestRecord, logs)
	c.eachNamed(req, func(place image.Place, at goals.Partition, p *image.Partition) {
		var all []candidate
		for _, id := range c.candidates(p) {
			log := replica{at, id}
			all = append(all, candidate{id, ends[log], newest[log], b.changes.isNew(log, p)})
		}
		choice := goals.Choice{Change: goals.Change{Partition: at, Epoch: p.PartitionEpoch}}
		var why string
		switch choice.Leader, why = bestLog(p, all); {
		case named == nil:
			choice.Objection = unanswered(all)
		case !slices.Contains(c.candidates(p), *named):
			choice.Objection = fmt.Sprintf("Broker %d has no replica of it that runs.", *named)
		case choice.Leader != goals.None && choice.Leader != *named:
			choice.Leader, why = *named, fmt.Sprintf("Without your choice, broker %d would lead.", choice.Leader)
		default:
			choice.Leader = *named
		}
		result.Leaders[at], result.Findings[place] = choice, query.Finding{Text: strings.TrimSpace(describe(all) + " " + why)}
	})
}

// unanswered objects while a broker has given no answer for a passing reason, as just after its start.
func unanswered(all []candidate) string {
	for _, c := range all {
		if c.end.err != nil && !c.end.mute && len(all) > 1 {
			return fmt.Sprintf("Its logs cannot be compared, because %v; try again, or choose one with --broker.", c.end.err)
		}
	}
	return ""
}

// bestLog returns the candidate that keeps the most records, or None, and says on what that rests.
func bestLog(p *image.Partition, all []candidate) (broker int32, why string) {
	if len(all) < 2 {
		return goals.None, ""
	}
	all = slices.DeleteFunc(slices.Clone(all), candidate.empty)
	silent := slices.ContainsFunc(all, func(c candidate) bool { return c.end.err != nil })
	switch {
	case len(all) == 0:
		return goals.None, ""
	case len(all) == 1 || !silent && epochsTell(p, all):
		return slices.MaxFunc(all, byLog).broker, ""
	}
	why = "The epochs of the logs cannot be told"
	if silent {
		why = "Not all logs are known"
	}
	for _, last := range all {
		if slices.Equal(p.LastKnownELR, []int32{last.broker}) {
			return last.broker, why + ", so the last known leader is preferred; --broker chooses another."
		}
	}
	longest := slices.MaxFunc(all, func(a, b candidate) int { return cmp.Compare(a.end.offset, b.end.offset) })
	if longest.end.err == nil {
		return longest.broker, why + ", so the longest is preferred; --broker chooses another."
	}
	for _, other := range all {
		if !slices.Contains(p.Adding, other.broker) {
			return other.broker, why + ", so the order of the replicas decides; --broker chooses another."
		}
	}
	return all[0].broker, why + "; --broker chooses another."
}

func byLog(a, b candidate) int {
	return cmp.Or(cmp.Compare(a.newest.epoch, b.newest.epoch), cmp.Compare(a.end.offset, b.end.offset))
}

// epochsTell reports whether the epochs of the newest records rank the logs. A broker tells only the epoch of
// the record with the highest timestamp, and producers choose those. If that record of a longer log comes
// no later than that of a shorter one, the rest of the longer log may have any later epoch. That
// is likely for the rest of the last known leader's log too, unless the best one has its epoch beyond its end.
func epochsTell(p *image.Partition, all []candidate) bool {
	best := slices.MaxFunc(all, byLog)
	for _, long := range all {
		if long.newest.err != nil || long.newest.epoch < 0 {
			return false
		}
		exact := long.newest.offset == long.end.offset-1 || long.newest.epoch >= p.LeaderEpoch-1
		overtaken := best.newest.epoch == long.newest.epoch && best.newest.offset >= long.end.offset
		if !exact && long.broker != best.broker && !overtaken && slices.Equal(p.LastKnownELR, []int32{long.broker}) {
			return false
		}
		for _, short := range all {
			if !exact && short.end.offset < long.end.offset && long.newest.offset <= short.newest.offset {
				return false
			}
		}
	}
	return true
}

// describe gives the figures of each log.
func describe(all []candidate) string {
	var parts []string
	for _, c := range all {
		switch {
		case c.empty():
			parts = append(parts, fmt.Sprintf("that of broker %d is empty", c.broker))
		case c.end.err != nil:
			parts = append(parts, c.end.err.Error())
		case c.newest.err != nil || c.newest.epoch < 0:
			parts = append(parts, fmt.Sprintf("that of broker %d ends at offset %d", c.broker, c.end.offset))
		default:
			parts = append(parts, fmt.Sprintf("that of broker %d ends at offset %d in epoch %d", c.broker, c.end.offset, c.newest.epoch))
		}
	}
	if parts == nil {
		return ""
	}
	return "The logs: " + strings.Join(parts, "; ") + "."
}
