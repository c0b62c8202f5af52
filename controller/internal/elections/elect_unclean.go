package elections

// This file chooses the leader of an operator's unclean election, for a partition that is offline. It asks the replicas
// that run about their logs. The controller's one rule for unclean elections ranks those (plan.UncleanLeader), and this file
// objects where that could lose records which the operator can still save.
//
// The other replicas then cut their logs to the winner's, which cannot be undone. So a log that is unknown never counts
// as empty or short: it may have everything.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
)

// uncleanAttempts is how often the brokers are asked while a log is unknown. A broker opens its listeners a moment
// after it is unfenced.
const uncleanAttempts = 4

// blocker says why a running replica cannot lead now. Its text follows the name of the broker in a sentence.
type blocker string

const (
	noBlocker      blocker = ""
	brokerStarting blocker = "is starting"
	brokerStopping blocker = "is shutting down"
	brokerFenced   blocker = "runs, but is fenced"
)

// candidate is a replica of a partition without a leader, on a broker that runs.
type candidate struct {
	broker int32
	// end is where its log ends, or why that is unknown.
	end brokerinfo.Position
	// answer describes a log whose end is known. Its Log holds even with an error, but may then be vague.
	answer brokerinfo.LogAnswer
	// isNew is set if its broker no longer has the directory in which the replica was. That makes an empty log
	// likely, but proves nothing: the operator may have copied the files.
	isNew bool
	// blocker says why it cannot lead now.
	blocker blocker
}

// known reports whether the broker has told where the log ends.
func (c candidate) known() bool { return c.end.Err == nil }

// empty reports whether the broker has told that the log has no records.
func (c candidate) empty() bool { return c.known() && c.end.Offset == 0 }

// mayBeat reports whether the log is better than that of another candidate for some epochs within their ranges.
func (c candidate) mayBeat(other candidate) bool {
	atBest := c.answer.Log
	atBest.MinEpoch = atBest.MaxEpoch
	return c.broker != other.broker && bestlog.Compare(atBest, other.answer.Log) > 0
}

// beats reports whether both logs are known, and that of c is provably better.
func (c candidate) beats(other candidate) bool {
	return c.known() && other.known() && c.answer.Log.Beats(other.answer.Log)
}

func (c candidate) canLead() bool { return c.blocker == noBlocker }

// offlinePartition is a partition without a leader, with what its running replicas have told.
type offlinePartition struct {
	partition
	// candidates has the replicas that run, in the order of the partition's list.
	candidates []candidate
	// outOfReach lists the brokers of the other replicas. They do not run, or their disks have failed.
	outOfReach []int32
	// winner is the broker that the controller's rule elects with the known logs, or goals.None.
	winner int32
}

// chooseUnclean adds a choice for each partition of a request. named is the operator's choice, or nil.
func chooseUnclean(
	ctx context.Context, look func() brokerinfo.Cluster, collector *brokerinfo.Collector,
	req *kmsg.ElectLeadersRequest, named *int32, result Choices,
) {
	partitions := askReplicas(look(), collector, req)
	for range uncleanAttempts - 1 {
		if named != nil || !slices.ContainsFunc(partitions, offlinePartition.lacksAnswers) {
			break
		}
		select {
		case <-time.After(RecheckInterval):
			partitions = askReplicas(look(), collector, req)
		case <-ctx.Done():
		}
	}

	for _, p := range partitions {
		choice, why := p.choose(named)
		result.Leaders[p.at] = choice
		result.Findings[p.place()] = report.Finding{Text: strings.TrimSpace(p.describe() + " " + why)}
	}
}

// askReplicas asks for the logs of those partitions of a request that have no leader. It also asks fenced brokers,
// because one that is only cut off from the controllers still has its records.
func askReplicas(c brokerinfo.Cluster, collector *brokerinfo.Collector, req *kmsg.ElectLeadersRequest) []offlinePartition {
	var partitions []offlinePartition
	var logs []brokerinfo.Replica
	for _, p := range namedPartitions(c.Image, req) {
		if p.HasLeader() {
			continue
		}
		partitions = append(partitions, offlinePartition{partition: p})
		for _, id := range p.Replicas {
			logs = append(logs, brokerinfo.ReplicaOf(p.at, id))
		}
	}

	ends := collector.OfflineLogEnds(c.Image, c.Now, logs)

	// Only those that have answered are asked for more, so a dead host does not hold up the command for long.
	unknownOrEmpty := func(log brokerinfo.Replica) bool { return ends[log].Err != nil || ends[log].Offset == 0 }
	withRecords := slices.DeleteFunc(logs, unknownOrEmpty)
	answers := askLogs(c.Image, collector, withRecords)

	view := &plan.View{
		Image: c.Image, Now: c.Now, Settings: &plan.Settings{MinISR: int32(c.MinISR)},
		Impaired: func(broker int32) bool { return c.Statuses[broker].Impaired() },
	}
	for i := range partitions {
		p := &partitions[i]
		for _, id := range p.Replicas {
			log := brokerinfo.ReplicaOf(p.at, id)
			one, runs := newCandidate(&c, p.Partition, id, ends[log], answers[log])
			if runs {
				p.candidates = append(p.candidates, one)
			} else {
				p.outOfReach = append(p.outOfReach, id)
			}
		}
		p.winner = plan.UncleanLeader(view, p.at, p.knownLogs(c.Image))
	}
	return partitions
}

// knownLogs returns the answers of the candidates as evidence for the election.
func (p offlinePartition) knownLogs(img *image.Image) (answers []bestlog.Answer) {
	for _, c := range p.candidates {
		if c.known() {
			b, _ := img.Broker(c.broker)
			answer := bestlog.Answer{Broker: b.ID, BrokerEpoch: b.Epoch, PartitionEpoch: p.PartitionEpoch, TailStart: c.answer.TailStart}
			answer.SetLog(c.answer.Log)
			answers = append(answers, answer)
		}
	}
	return answers
}

// askLogs asks brokers to describe some of their logs, all at once, and waits for them.
func askLogs(img *image.Image, collector *brokerinfo.Collector, logs []brokerinfo.Replica) map[brokerinfo.Replica]brokerinfo.LogAnswer {
	byBroker := map[int32][]image.PartitionKey{}
	for _, log := range logs {
		byBroker[log.Broker] = append(byBroker[log.Broker], log.PartitionKey)
	}

	all := make(map[brokerinfo.Replica]brokerinfo.LogAnswer, len(logs))
	var adding sync.Mutex
	scheduler.ForEach(collector.Tasks(), slices.Sorted(maps.Keys(byBroker)), func(broker int32) {
		partitions := byBroker[broker]
		subjects := brokerinfo.SubjectsIn(img, partitions...)
		query := brokerinfo.LogsQuery{Image: img, Broker: broker, Subjects: subjects, Timeout: brokerinfo.LogsTimeout}
		answers, err := collector.Logs(query)
		if err != nil {
			answers = slices.Repeat([]brokerinfo.LogAnswer{{Err: err}}, len(partitions))
		}

		adding.Lock()
		defer adding.Unlock()
		for i, at := range partitions {
			all[brokerinfo.ReplicaOf(at, broker)] = answers[i]
		}
	})
	return all
}

// newCandidate describes a replica. runs is false if it is out of reach: nothing shows that its broker runs, or its disk
// has failed. The operator has accepted the loss of those.
func newCandidate(
	c *brokerinfo.Cluster, p *image.Partition, broker int32, end brokerinfo.Position, answer brokerinfo.LogAnswer,
) (_ candidate, runs bool) {
	b, registered := c.Image.Broker(broker)
	if !registered {
		return candidate{}, false
	}
	if end.NoRecords {
		end = brokerinfo.Position{Responded: true}
	}
	switch {
	case end.Err == nil && end.Offset == 0:
		answer.Log = bestlog.Log{MinEpoch: bestlog.NoEpoch, MaxEpoch: bestlog.NoEpoch}
	case end.Err != nil, answer.Err != nil && !answer.Unfinished:
		answer.Log = bestlog.Log{End: end.Offset, MinEpoch: bestlog.NoEpoch, MaxEpoch: bestlog.LastLedEpoch(p)}
	}
	dir, _ := p.Directory(broker)
	one := candidate{broker: broker, end: end, answer: answer, isNew: !b.HasOnlineDir(dir)}
	if one.isNew && end.NoLog {
		return candidate{}, false
	}

	// A broker in log recovery answers no request, and may send no heartbeats. It must not pass for gone: it may have the
	// only copy of acknowledged records.
	status := c.Statuses[broker]
	switch {
	case report.IsRecoveringLogs(b, status.Condition), b.Fenced && status.Fetching:
		one.blocker = brokerStarting
	case b.Fenced && (end.Responded || brokerinfo.IsWithheld(end.Err)):
		one.blocker = brokerFenced
	case b.Fenced:
		return candidate{}, false
	case b.InControlledShutdown:
		one.blocker = brokerStopping
	}
	return one, true
}

// contested reports whether the choice matters: one running replica can lead, and another one could lose records if
// it does.
func (p offlinePartition) contested() bool {
	return len(p.candidates) > 1 && slices.ContainsFunc(p.candidates, candidate.canLead)
}

// lacksAnswers reports whether further answers could change the choice.
func (p offlinePartition) lacksAnswers() bool {
	incomplete := func(c candidate) bool { return !c.known() || (c.answer.Err != nil && !c.answer.Refused) }
	return p.contested() && slices.ContainsFunc(p.candidates, incomplete)
}

// choose returns the leader to elect, or an objection. why says on what that rests, unless the logs show it.
func (p offlinePartition) choose(named *int32) (choice goals.Choice, why string) {
	choice.Change = goals.Change{PartitionKey: p.at, Epoch: p.PartitionEpoch, Leader: goals.None}
	inDoubt := func(c candidate) bool { return !c.known() || c.answer.Err != nil || c.answer.Log.InDoubt() }
	choice.AllCompared = len(p.outOfReach) == 0 && !slices.ContainsFunc(p.candidates, inDoubt)
	if p.contested() {
		choice.Objection = p.whyIncomparable()
		if choice.Objection == "" {
			choice.Leader = p.winner
			choice.Objection, why = p.judgeWinner()
		}
	}

	if named != nil {
		return p.overrule(choice, *named)
	}

	// A broker that has only frozen looks like one that is gone. It would cut its whole log to match an empty one.
	if p.hasOnlyEmptyNewDisks() && len(p.outOfReach) > 0 {
		choice.Objection = fmt.Sprintf("The only running replicas are empty ones on new disks, so all records would be lost; bring back "+
			"broker %d, or add --broker %d to accept the loss.", p.outOfReach[0], p.candidates[0].broker)
	}
	return choice, why
}

// hasOnlyEmptyNewDisks reports whether some replicas run, and each of them is empty after its disk was replaced.
func (p offlinePartition) hasOnlyEmptyNewDisks() bool {
	mayHaveRecords := func(c candidate) bool { return !c.isNew || !c.empty() }
	return len(p.candidates) > 0 && !slices.ContainsFunc(p.candidates, mayHaveRecords)
}

// overrule replaces a choice with the broker that the operator has named.
func (p offlinePartition) overrule(choice goals.Choice, named int32) (_ goals.Choice, why string) {
	chosen, runs := p.candidateOn(named)
	switch {
	case !runs:
		choice.Objection = fmt.Sprintf("Broker %d has no running replica of the partition.", named)
		return choice, ""
	case !chosen.canLead():
		choice.Objection = fmt.Sprintf("Broker %d cannot lead now, because it %s.", named, chosen.blocker)
		return choice, ""
	}

	why = p.describeBetterLog(chosen)
	choice.AllCompared = choice.AllCompared && why == ""
	if choice.Leader != goals.None && choice.Leader != named {
		// If a better log loses, the history must not report a complete comparison: that says that no surviving record was lost.
		best, _ := p.candidateOn(choice.Leader)
		choice.AllCompared = choice.AllCompared && bestlog.Compare(best.answer.Log, chosen.answer.Log) == 0
		if why == "" && choice.Objection == "" {
			why = fmt.Sprintf("Without --broker, broker %d would lead.", choice.Leader)
		}
	}

	choice.Leader = named
	choice.Objection = ""
	return choice, why
}

// describeBetterLog says what the election of a candidate loses if a known log may beat its own, or returns "". The
// operator may read that before or after the election.
func (p offlinePartition) describeBetterLog(chosen candidate) string {
	best, found := p.bestRival(chosen, func(c candidate) bool {
		return c.known() && !c.empty() && (!chosen.known() || c.mayBeat(chosen) || c.beats(chosen) || p.hasForked(chosen, c))
	})
	if !found {
		return ""
	}

	has := "may have"
	if best.beats(chosen) {
		has = "has"
	}
	text := fmt.Sprintf("Warning: broker %d %s a more complete log than broker %d", best.broker, has, chosen.broker)
	if best.canLead() {
		return text + fmt.Sprintf(". With --broker %d instead of --broker %d, the additional records are lost.", chosen.broker, best.broker)
	}
	return text + fmt.Sprintf(", but it %s. The additional records are lost, unless you stop it and copy its log directories.", best.blocker)
}

// candidateOn returns the running replica on a broker.
func (p offlinePartition) candidateOn(broker int32) (_ candidate, found bool) {
	for _, c := range p.candidates {
		if c.broker == broker {
			return c, true
		}
	}
	return candidate{}, false
}

// whyIncomparable objects to an election that would discard a log unseen, or returns "". Only if the controller
// can ask none of the replicas, as on a secured cluster without a user for that, does it go by the metadata alone.
func (p offlinePartition) whyIncomparable() string {
	someAnswer := slices.ContainsFunc(p.candidates, candidate.known)
	for _, c := range p.candidates {
		switch {
		case c.known():
		case !c.canLead():
			return fmt.Sprintf("Broker %d %s, and its log end offset is unknown; "+
				"try again once it is healthy, or choose another broker with --broker.", c.broker, c.blocker)
		case someAnswer || !c.end.Unreachable:
			return fmt.Sprintf("The log of broker %d could not be inspected, and may have more records than the others; "+
				"try again, or choose a leader with --broker.", c.broker)
		}
	}
	return ""
}

// judgeWinner objects to the winner if a running replica may have records that it lacks. Otherwise why says on what the choice
// rests, unless the logs show it. Either all logs are known, or none.
func (p offlinePartition) judgeWinner() (objection, why string) {
	winner, found := p.candidateOn(p.winner)
	if !found {
		return "", ""
	}

	// The second best log does not win just because the best one cannot lead yet.
	if best, found := p.bestRival(winner, func(c candidate) bool { return !c.canLead() && c.beats(winner) }); found {
		return fmt.Sprintf("Broker %d has the most complete log, but it %s; "+
			"try again once it is healthy, or choose another broker with --broker.", best.broker, best.blocker), ""
	}

	// The controller's rule needs proof to pass over its default candidate. An operator can act on a strong sign.
	hasSignOfMore := func(c candidate) bool {
		isLonger := c.end.Offset > winner.end.Offset && !winner.beats(c)
		// The last leader has probably written in its own epoch. But if the winner goes further in that of c, c has rather lost its tail.
		isOvertaken := c.known() && c.answer.Log.MinEpoch == winner.answer.Log.MinEpoch && winner.answer.Newest >= c.end.Offset
		mayHaveLaterEpoch := hasLedLast(p.Partition, c) && !c.isNew && c.mayBeat(winner) && !isOvertaken
		return !c.answer.Log.AllDeleted && (isLonger || mayHaveLaterEpoch || p.hasForked(winner, c))
	}
	if rival, found := p.bestRival(winner, hasSignOfMore); found {
		return fmt.Sprintf("Broker %d would lead, but broker %d may have acknowledged records that it lacks; "+
			"keep those with --broker %[2]d, or accept their loss with --broker %[1]d.", winner.broker, rival.broker), ""
	}

	cause := "The logs' leader epochs are unknown"
	if !winner.known() {
		cause = "No replica's log could be inspected"
	} else if _, inDoubt := p.bestRival(winner, func(c candidate) bool { return c.mayBeat(winner) && !winner.beats(c) }); !inDoubt {
		return "", ""
	}
	switch {
	case hasLedLast(p.Partition, winner):
		return "", cause + ", so the last known leader is preferred; use --broker to choose another leader."
	case winner.known():
		return "", cause + ", so the longest log is preferred; use --broker to choose another leader."
	}
	return "", cause + ", so the order of the replicas decides; use --broker to choose another leader."
}

// bestRival returns the best of the other candidates that meet a condition. One that has forked from the leader's log does not count.
func (p offlinePartition) bestRival(leader candidate, meets func(candidate) bool) (_ candidate, found bool) {
	rivals := slices.DeleteFunc(slices.Clone(p.candidates), func(c candidate) bool {
		return c.broker == leader.broker || p.hasForked(c, leader) || !meets(c)
	})
	if len(rivals) == 0 {
		return candidate{}, false
	}
	return slices.MaxFunc(rivals, func(a, b candidate) int { return bestlog.Compare(a.answer.Log, b.answer.Log) }), true
}

// hasForked reports whether last is the last leader with its old log, and c has forked from that.
func (p offlinePartition) hasForked(c, last candidate) bool {
	isLastLeadersLog := hasLedLast(p.Partition, last) && !last.isNew && last.known()
	return isLastLeadersLog && c.answer.Log.ForksFrom(last.answer.Log, c.answer.TailStart, bestlog.LastLedEpoch(p.Partition))
}

// hasLedLast reports whether a candidate is the last known leader, which the partition keeps as its last known ELR
// (KIP-966). Without ELR, that broker is the last member of the ISR.
func hasLedLast(p *image.Partition, c candidate) bool {
	alone := []int32{c.broker}
	return slices.Equal(p.LastKnownELR, alone) || (len(p.LastKnownELR) == 0 && slices.Equal(p.ISR, alone))
}

// describe gives the figures of each log, and names the logs that the election gives up unseen.
func (p offlinePartition) describe() string {
	var parts []string
	for _, c := range p.candidates {
		switch {
		case !c.known() && c.blocker == brokerStarting:
			// It does not listen yet, so the error of its connection would blame the wrong cause.
			parts = append(parts, fmt.Sprintf("the log of broker %d is unknown, and will be truncated to the new leader's "+
				"unless you stop that broker before it finishes its start", c.broker))
		case !c.known() && c.isNew:
			parts = append(parts, fmt.Sprintf("broker %d no longer has its old log directory, and %v", c.broker, c.end.Err))
		case !c.known():
			parts = append(parts, c.end.Err.Error())
		default:
			parts = append(parts, fmt.Sprintf("the log of broker %d %v", c.broker, c.answer.Log))
		}
	}
	if parts == nil {
		return ""
	}

	for _, id := range p.outOfReach {
		parts = append(parts, fmt.Sprintf("the log of broker %d is unreachable", id))
	}
	return "The logs: " + strings.Join(parts, "; ") + "."
}
