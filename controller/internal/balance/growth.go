package balance

// This file lets the topics that were created while brokers were missing grow to three replicas
// (docs/design/goals-and-balancer.md#a-topic-grows-to-three-replicas). Such a topic has an ordinary goal for as long as it can grow, and
// otherwise none. So growth that has to wait blocks neither a drain nor a rollback, and raises no warning.

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

const (
	// maxGrowingTopics limits the goals that growth has at a time, and the obsolete factors that one pass deletes. The writer
	// reads all goals in each step.
	maxGrowingTopics = 1000

	// growthSizesAge is added to the usual age of sizes, because growth may wait for room for a long time.
	growthSizesAge = 5 * time.Second
	// sizesTimeout is how long sizes must be missing before growth stops counting on them. A new broker opens its port late.
	sizesTimeout = 30 * time.Second
	// youngTopicAge is the age up to which a topic grows even then. Had its brokers started that much earlier, it would have
	// got the same replicas without a look at their disks.
	youngTopicAge = 15 * time.Minute
)

// growthMemory is what the passes over the growing topics have seen in one term.
type growthMemory struct {
	lastPass time.Time
	// sizesMissingSince is zero unless the latest pass has needed sizes, and has got none.
	sizesMissingSince time.Time
}

// growthPass is the work of one call of grow.
type growthPass struct {
	cluster *Cluster
	// step begins with the stored goals, which are also its Before.
	step goals.Step
	// moving has the topics with a stored move.
	moving  map[records.UUID]bool
	waiting report.WaitingTopics

	// whyAllWait is a reason that applies to each topic. The fields below are set only without one.
	whyAllWait string
	scan       *workplan.Scan
	// room is nil if the disks are unknown, and sizesAreLate says that they have been for sizesTimeout.
	room         *workplan.GrowthRoom
	sizesAreLate bool
}

// grow returns the step that sets and withdraws the goals of growing topics, or nil.
func (b *Balancer) grow(c *Cluster, collector *brokerinfo.Collector) *goals.Step {
	if !hasPassed(workplan.ScanInterval(c.Image), b.growth.lastPass, c.Now) {
		return nil
	}
	b.growth.lastPass = c.Now

	s := goals.Read(c.Image)
	pass := growthPass{cluster: c, step: goals.Step{Before: s, After: s}, moving: map[records.UUID]bool{}}
	pass.step.After.Factors = maps.Clone(s.Factors)
	for at := range s.Moves {
		pass.moving[at.Topic] = true
	}

	topics := pass.collectTopics()
	missingSince := cmp.Or(b.growth.sizesMissingSince, c.Now)
	b.growth.sizesMissingSince = time.Time{}
	if len(topics) > 0 {
		pass.lookAtCluster(collector, c.Now.Sub(missingSince).Abs())
	} else if stored.GrowthPaused.Exists(c.Image) {
		pass.step.Growth.Pause = new(false) // Like the pause of goals, it ends with the last thing that it holds back.
	}
	if pass.scan != nil && pass.room == nil {
		b.growth.sizesMissingSince = missingSince
	}

	for _, t := range topics {
		pass.decide(t)
	}
	b.waitingTopics.Store(new(pass.waiting))

	if pass.step.Growth.IsEmpty() {
		return nil
	}
	return &pass.step
}

// collectTopics returns the topics that lack replicas. Those with a goal come first, so that they keep their room. It deletes
// the stored factors that no longer apply.
func (p *growthPass) collectTopics() []*image.Topic {
	img, s := p.cluster.Image, p.step.Before
	var growing, others []*image.Topic
	for id := range stored.AutoFactors.Subjects(img) {
		t, applies := img.Topic(id)
		if applies {
			_, applies = s.AutoFactor(img, t)
		}

		switch {
		case !applies && len(p.step.Growth.Factors) < maxGrowingTopics:
			collections.Put(&p.step.Growth.Factors, id, stored.AutoFactor{})
		case applies && s.Grows(img, id):
			growing = append(growing, t)
		case applies && s.LacksReplicas(img, t):
			others = append(others, t)
		}
	}
	slices.SortFunc(others, func(a, b *image.Topic) int { return cmp.Compare(a.Name, b.Name) })
	return append(growing, others...)
}

// lookAtCluster finds what applies to all topics. It asks the brokers only if nothing else is in the way, and does not wait for them.
func (p *growthPass) lookAtCluster(collector *brokerinfo.Collector, sizesMissingFor time.Duration) {
	c, s := p.cluster, p.step.Before
	p.whyAllWait = c.WhyNoTopicGrows(s)
	if p.whyAllWait != "" {
		return
	}

	// The age grows while brokers refuse, because each refusal may be a line in their logs.
	maxAge := workplan.SizesInterval(c.Image) + growthSizesAge + min(sizesMissingFor/2, time.Minute)
	sizes := collector.Sizes(c.SizesQuery(maxAge, false))
	p.scan = c.Scan(s, sizes)
	if p.scan.UnderReplicated > 0 {
		p.whyAllWait = p.scan.UnderReplicatedNote()
	}

	if sizes.Complete() && !hasPassed(2*maxAge, sizes.CollectedAt(), c.Now) {
		p.room = c.GrowthRoom(s, p.scan)
	}
	p.sizesAreLate = sizesMissingFor >= sizesTimeout
}

// decide gives a topic its goal if it can grow, and otherwise takes that away.
func (p *growthPass) decide(t *image.Topic) {
	img, s := p.cluster.Image, p.step.Before
	f, _ := stored.AutoFactors.Of(t.ID).Get(img)
	hasGoal := s.Grows(img, t.ID)
	reason := p.whyTopicWaits(t, f, hasGoal)

	switch {
	case !hasGoal && reason == "":
		p.setGoal(t, f)
	case !hasGoal:
		p.waiting.Add(t.Name, reason)
	case reason != "" && !p.moving[t.ID] && !s.Paused(img):
		// Running moves end first, since they would be cancelled without their goal. A paused goal stays, as any other.
		fewest, _ := s.ReplicaRange(t)
		if fewest < goals.SafeFactor {
			delete(p.step.After.Factors, t.ID)
			collections.Put(&p.step.Growth.Factors, t.ID, f.With(fewest))
			p.waiting.Add(t.Name, reason)
		}
	}
}

// whyTopicWaits says why a topic cannot grow now. Otherwise it reserves the room for that, and returns "".
func (p *growthPass) whyTopicWaits(t *image.Topic, f stored.AutoFactor, hasGoal bool) string {
	if p.whyAllWait != "" {
		return p.whyAllWait
	}
	if !hasGoal && len(p.step.After.Factors) >= maxGrowingTopics {
		return "Other topics get their replicas first."
	}
	for _, partition := range t.Partitions() {
		if len(partition.Replicas) >= goals.SafeFactor {
			continue
		}
		if reason := p.cluster.WhyPartitionCannotGrow(p.step.Before, t, &partition); reason != "" {
			return reason
		}
	}

	switch {
	case p.room != nil:
		return p.room.Reserve(t)
	case !p.sizesAreLate && hasGoal:
		return ""
	case !p.sizesAreLate:
		return "The controller is waiting for the brokers' disk usage."
	case hasPassed(youngTopicAge, f.Created, p.cluster.Now):
		return workplan.WhyDisksAreUnknown(t, p.scan)
	}
	return ""
}

// setGoal adds the goal of a topic to the step, and its work to the totals of the progress.
func (p *growthPass) setGoal(t *image.Topic, f stored.AutoFactor) {
	img, s := p.cluster.Image, &p.step.After
	if !s.HasGoal() {
		s.Confirmed = img.Epoch() // It would otherwise count as paused.
	}
	if !p.scan.NeedsPlan(*s) {
		s.Planned = stored.Work{Sized: p.room != nil, Offset: img.EndOffset()}
	}
	for id, partition := range t.Partitions() {
		lacking := max(goals.SafeFactor-len(partition.Replicas), 0)
		s.Planned.Moves += lacking
		s.Planned.Bytes += int64(lacking) * p.scan.Sizes.CopySize(image.PartitionKey{Topic: t.ID, ID: id})
	}

	collections.Put(&s.Factors, t.ID, goals.SafeFactor)
	collections.Put(&p.step.Growth.Factors, t.ID, f.With(goals.SafeFactor))
}

// isGrowth reports whether a move adds a replica that nobody has asked for.
func (r *round) isGrowth(p partition, m stored.Move) bool {
	return m.Add != goals.None && m.Remove == goals.None && r.state.Grows(r.cluster.Image, p.at.Topic)
}

// whyGrowthWaits says why such a move may not start now, or returns "". The consent to stalls for another goal does not count.
// Once the topic's other moves have ended, a pass withdraws its goal.
func (r *round) whyGrowthWaits(p partition) string {
	if r.whyNoTopicGrows == nil {
		r.whyNoTopicGrows = new(r.cluster.WhyNoTopicGrows(r.state))
	}
	return cmp.Or(*r.whyNoTopicGrows, r.cluster.WhyPartitionCannotGrow(r.state, p.topic, p.Partition))
}
