package plan

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

// This file writes what the balancer has decided beside the writer.

var errGoalsID = refuse(kerr.InvalidRegistration,
	"The configs of id %d hold the balancer's goals; give the broker another node.id.", goals.BrokerID)

// StoreGoals replaces the goals of the balancer, unless they have changed since the operator's
// preview. Only the controller calls it.
func StoreGoals(v *View, before, after goals.State) Result {
	now := goals.Read(v.Image)
	if !now.SameGoals(before) {
		return Result{Refusal: refuse(kerr.ConcurrentTransactions,
			"The goals have changed in the meantime; look at `yakt goals`, and repeat the command.")}
	}
	after.Moves, after.Throttle = now.Moves, now.Throttle
	return Result{Records: after.Records(v.Image)}
}

// Balance writes one step of the balancer. Only the controller calls it.
func Balance(v *View, step goals.Step) Result {
	now, after := goals.Read(v.Image), step.After
	if !now.SameGoals(step.Before) || !maps.EqualFunc(now.Moves, step.Before.Moves, goals.Move.Equal) {
		return Result{}
	}
	after.Moves = maps.Clone(after.Moves)
	maps.DeleteFunc(after.Moves, func(at goals.Partition, m goals.Move) bool {
		_, p := v.partitionAt(at)
		return p.Reassigning() && !now.Moves[at].Equal(m) // somebody else was quicker
	})
	var r Result
	r.Records = v.throttleReplicas(now.Moves, after.Moves)
	after.Throttle, r.Records = v.throttleRate(now.Throttle, after, r.Records)
	r.Records = append(r.Records, after.Records(v.Image)...)
	lists := map[records.UUID][]string{} // a topic may have hundreds of moves
	for _, c := range step.Changes {
		if t, ok := v.Image.Topic(c.Topic); ok && lists[t.ID] == nil {
			lists[t.ID] = goals.Throttled(v.Image, t.Name)
		}
		if record := v.balancePartition(c, lists[c.Topic]); record != nil {
			r.Records = append(r.Records, record)
		}
	}
	return r
}

// partitionAt returns a partition, or a nil topic if it is gone.
func (v *View) partitionAt(at goals.Partition) (t *image.Topic, p image.Partition) {
	t, ok := v.Image.Topic(at.Topic)
	if ok {
		p, _ = t.Partition(at.ID)
	}
	return t, p
}

// balancePartition returns the record of a change, or nil if the partition is no longer as the
// balancer saw it.
func (v *View) balancePartition(wanted goals.Change, throttled []string) *records.PartitionChange {
	t, p := v.partitionAt(wanted.Partition)
	if t == nil || !wanted.Holds(&p, v.Now) {
		return nil
	}
	c := v.newPartitionChange(t, wanted.ID, &p, v.topicRules(t))
	c.election = electOnline
	switch wanted.Kind {
	case goals.Cancel:
		if c.cancelReassignment() != nil {
			return nil
		}
	case goals.Start:
		if !isThrottled(throttled, goals.Entry(wanted.ID, wanted.Replicas[len(wanted.Replicas)-1])) {
			return nil
		}
		c.moveTo(wanted.Replicas)
	case goals.Set:
		c.replicas, c.isr = wanted.Replicas, without(p.ISR, without(p.Replicas, wanted.Replicas...)...)
		if c.chosenLeader = wanted.Leader; !c.eligible(c.chosenLeader) {
			return nil
		}
	}
	r := c.buildRecord()
	if r != nil && r.Leader == records.NoLeader {
		return nil // a broker is leaving in steps, and has yet to reach this partition
	}
	return r
}

func isThrottled(list []string, entry string) bool {
	return slices.Contains(list, entry) || slices.Contains(list, "*")
}

// throttleReplicas returns the records that take our entries for ended moves out of the topics'
// lists, and put in one for each other move, also if a tool has removed it. It sets Listed in after.
func (v *View) throttleReplicas(before, after map[goals.Partition]goals.Move) (recs []records.Record) {
	all := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.SortFunc(all, goals.Partition.Compare)
	for all = slices.Compact(all); len(all) > 0; {
		topic := all[0].Topic
		t, exists := v.Image.Topic(topic)
		var list []string
		if exists {
			list = goals.Throttled(v.Image, t.Name)
		}
		old, length := slices.Clone(list), len(strings.Join(list, ","))
		for ; len(all) > 0 && all[0].Topic == topic; all = all[1:] {
			at := all[0]
			was, m := before[at], after[at]
			_, stays := after[at]
			if was.Listed && (!stays || was.Add != m.Add) {
				list = slices.DeleteFunc(list, func(e string) bool { return e == goals.Entry(at.ID, was.Add) })
				was.Listed = false
			}
			if !stays {
				continue
			}
			m.Listed = was.Listed
			entry := goals.Entry(at.ID, m.Add)
			if !isThrottled(list, entry) && length+len(entry) < configs.MaxValue {
				list, length, m.Listed = append(list, entry), length+1+len(entry), true
			}
			after[at] = m
		}
		if exists && !slices.Equal(list, old) {
			recs = append(recs, setConfig(image.ConfigTopic, t.Name, goals.ListConfig, strings.Join(list, ",")))
		}
	}
	return recs
}

// throttleRate sets the rate while there are moves, and restores the previous one afterwards. A rate
// that somebody else has set in between stays.
func (v *View) throttleRate(
	was goals.Throttle, s goals.State, recs []records.Record,
) (goals.Throttle, []records.Record) {
	present, _ := v.Image.Config(image.ConfigBroker, "", goals.RateConfig)
	if present != was.Ours {
		was.Previous = present
	}
	now, rate := was, present
	switch wanted := strconv.FormatInt(s.BytesPerSecond(), 10); {
	case len(s.Moves) == 0:
		now, rate = goals.Throttle{}, was.Previous
	case was.Ours == "" || s.HasGoal() && was.Ours != wanted:
		now.Ours, rate = wanted, wanted
	case present == "":
		rate = was.Ours
	}
	if rate != present {
		recs = append(recs, setConfig(image.ConfigBroker, "", goals.RateConfig, rate))
	}
	return now, recs
}

// setConfig returns the record that sets a config, or deletes it if the value is empty.
func setConfig(kind int8, name, key, value string) *records.Config {
	r := &records.Config{ResourceType: kind, ResourceName: name, Name: key}
	if value != "" {
		r.Value = &value
	}
	return r
}

// uncleanCandidates returns the replicas that may win an unclean election. The new replica of one of
// the balancer's moves wins only at an operator's request: otherwise the mere restart of the source
// would cost all records that are not copied yet.
func (c *partitionChange) uncleanCandidates() []int32 {
	m, ours := goals.MoveOf(c.view.Image, goals.Partition{Topic: c.topic, ID: c.partition})
	if !ours || m.Stage(c.old) != goals.Copying {
		return c.replicas
	}
	if old := without(c.replicas, m.Add); !c.uncleanRequested || slices.ContainsFunc(old, c.canLead) {
		return old
	}
	return c.replicas
}

// demotedCache has the demoted brokers of the image that ends before the offset next.
type demotedCache struct {
	next    int64
	brokers map[int32]bool
}

// isDemoted reports whether a broker is to lead only where no other can. It reads the goals once for
// each image, because one plan may hold thousands of elections.
func (v *View) isDemoted(broker int32) bool {
	if next := v.Image.EndOffset() + 1; v.demoted.next != next {
		v.demoted = demotedCache{next, goals.OfBrokers(v.Image).Demote}
	}
	return v.demoted.brokers[broker]
}
