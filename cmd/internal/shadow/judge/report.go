package judge

// This file counts results. A Tally has a bounded size, and no value of a config or a credential, so it can be stored.

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/records/collections"
)

const (
	// maxFindings limits the latest findings of each result. So deliberate differences never displace the others.
	maxFindings = 20
	// maxDifferences limits the differences that one finding shows, and maxText the characters in each of their texts.
	maxDifferences = 3
	maxText        = 450
	// maxGaps limits the latest gaps.
	maxGaps = 20
)

// These are the reasons for a Gap.
const (
	GapCheckpoint = "the leader sent a checkpoint in their place"
	GapYAKt       = "YAKt may have written them"
)

// limits says what no report can prove.
var limits = []string{
	"Lost records: the metadata log does not contain the topics' records, so a shadow cannot check whether any were lost.",
	"Refusals: the log has no rejected requests and no principals, so a shadow cannot check that YAKt would reject the same requests.",
	"Placement: the comparison takes the replicas of new partitions from Apache's controller, so YAKt's own placement is not checked.",
	"Timing: the log has no heartbeats. YAKt fences crashed brokers sooner, and avoids electing brokers that have missed heartbeats.",
	"Unclean recovery: a shadow cannot read the replicas' logs, so it does not know which replica YAKt would find best.",
	"YAKt's own quorum: a shadow neither stores nor replicates the log, and serves no broker.",
}

// Counts has the number of decisions with each result.
type Counts struct {
	Same      int64 `json:"same"`
	ByDesign  int64 `json:"differsByDesign"`
	Differs   int64 `json:"differs"`
	NotJudged int64 `json:"notJudged"`
}

// Sum returns the number of all decisions.
func (c Counts) Sum() int64 { return c.Same + c.ByDesign + c.Differs + c.NotJudged }

func (c Counts) with(result Result) Counts {
	switch result {
	case Same:
		c.Same++
	case ByDesign:
		c.ByDesign++
	case Differs:
		c.Differs++
	case NotJudged:
		c.NotJudged++
	}
	return c
}

// Finding is a decision that YAKt would have made otherwise.
type Finding struct {
	Kind   Kind      `json:"kind"`
	Offset int64     `json:"offset"`
	Time   time.Time `json:"time"`
	// Rules names the deliberate differences that explain it.
	Rules []string `json:"rules,omitempty"`
	// Differences has the first of them, and Total counts all.
	Differences []Difference `json:"differences"`
	Total       int          `json:"total"`
}

// Difference has both results for one subject, such as a partition.
type Difference struct {
	Subject string `json:"subject"`
	Apache  string `json:"apache"`
	YAKt    string `json:"yakt"`
}

// Gap is a range of offsets whose decisions are not counted. To is the offset after its last record.
type Gap struct {
	From   int64  `json:"from"`
	To     int64  `json:"to"`
	Reason string `json:"reason"`
}

// Tally has the results on a part of a log. The zero value is empty.
type Tally struct {
	ClusterID string `json:"clusterId"`
	// From is the first offset of that part, and To the one after its last. Since and Until are the times of its records.
	From  int64     `json:"from"`
	To    int64     `json:"to"`
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`

	// Incidents has the latest of each kind, the oldest first, and TotalIncidents counts all. Bookkeeping counts the decisions
	// that differ by design and belong to no incident. These fields begin at IncidentsSince, because older releases lack them.
	Incidents      []Incident `json:"incidents"`
	TotalIncidents int64      `json:"totalIncidents"`
	Bookkeeping    int64      `json:"bookkeeping"`
	IncidentsSince time.Time  `json:"incidentsSince,omitzero"`

	Total Counts          `json:"total"`
	Kinds map[Kind]Counts `json:"kinds"`
	// Rules counts the decisions that each deliberate difference explains, and Doubts those with each reason for NotJudged.
	Rules  map[string]int64 `json:"byDesignReasons"`
	Doubts map[string]int64 `json:"notJudgedReasons"`
	// Differing and Deliberate have the latest findings with the results Differs and ByDesign, the oldest first.
	Differing  []Finding `json:"latestDiffers"`
	Deliberate []Finding `json:"latestDiffersByDesign"`

	// Gaps has the latest gaps, and Missed counts the records in all.
	Gaps   []Gap `json:"gaps"`
	Missed int64 `json:"missedRecords"`
	// LogLost says that the controllers have been seen with another log, so that the tally cannot go on.
	LogLost bool `json:"logLost,omitzero"`
}

// Add counts the decisions that have led to a state, except those that it has counted before.
func (t *Tally) Add(after *image.Image, decisions []Decision) {
	for _, d := range decisions {
		if d.Offset < t.To {
			continue
		}
		t.Total = t.Total.with(d.Result)
		collections.Put(&t.Kinds, d.Kind, t.Kinds[d.Kind].with(d.Result))
		for _, e := range d.effects {
			t.addEffect(e, d.Offset, timeOf(after))
		}
		if d.Result == ByDesign && len(d.effects) == 0 {
			t.Bookkeeping++
		}

		switch d.Result {
		case Differs:
			t.Differing = appendLatest(t.Differing, findingOf(d, timeOf(after)), maxFindings)
		case ByDesign:
			t.Deliberate = appendLatest(t.Deliberate, findingOf(d, timeOf(after)), maxFindings)
			countEach(&t.Rules, d.Reasons)
		case NotJudged:
			countEach(&t.Doubts, d.Reasons)
		}
	}
	if t.IncidentsSince.IsZero() {
		t.IncidentsSince = timeOf(after)
	}
	t.advance(after)
}

// Skip goes on to a state without the decisions before it. Unless the tally begins there, they are a gap.
func (t *Tally) Skip(to *image.Image, reason string) {
	end := to.EndOffset()
	if end <= t.To {
		return
	}

	if t.To == 0 && reason == GapCheckpoint {
		t.From = end
	} else {
		t.Missed += end - t.To
		if last := len(t.Gaps) - 1; last >= 0 && t.Gaps[last].To == t.To && t.Gaps[last].Reason == reason {
			t.Gaps[last].To = end
		} else {
			t.Gaps = appendLatest(t.Gaps, Gap{From: t.To, To: end, Reason: reason}, maxGaps)
		}
	}
	t.advance(to)
}

func (t *Tally) advance(to *image.Image) {
	t.To = max(t.To, to.EndOffset())
	if t.Since.IsZero() {
		t.Since = timeOf(to)
	}
	if timeOf(to).After(t.Until) {
		t.Until = timeOf(to)
	}
}

// Contradicts reports whether records that end at an offset, and were written at a time in milliseconds, belong to another log:
// the tally covers their place, but was made before them.
func (t *Tally) Contradicts(end, timestamp int64) bool {
	return end <= t.To && timestamp > t.Until.UnixMilli()
}

func timeOf(img *image.Image) time.Time { return time.UnixMilli(img.Timestamp()).UTC() }

func findingOf(d Decision, at time.Time) Finding {
	short := func(text string) string { return fmt.Sprintf("%.*s", maxText, text) }
	f := Finding{Kind: d.Kind, Offset: d.Offset, Time: at, Rules: d.Reasons, Total: len(d.Differences)}
	for _, one := range d.Differences[:min(f.Total, maxDifferences)] {
		f.Differences = append(f.Differences, Difference{Subject: short(one.Subject), Apache: short(one.Apache), YAKt: short(one.YAKt)})
	}
	return f
}

// appendLatest appends to a list, and drops its oldest elements beyond a limit.
func appendLatest[T any](list []T, element T, limit int) []T {
	list = append(list, element)
	return list[max(0, len(list)-limit):]
}

func countEach(counts *map[string]int64, keys []string) {
	for _, key := range keys {
		collections.Put(counts, key, (*counts)[key]+1)
	}
}

// Report is a tally as people and programs get it.
type Report struct {
	// IncidentSummary and BookkeepingSummary are empty if there is nothing to say.
	IncidentSummary    string `json:"incidentSummary"`
	BookkeepingSummary string `json:"bookkeepingSummary"`
	// HarmSummary is the part of IncidentSummary with the counts.
	HarmSummary string `json:"harmSummary"`
	Summary     string `json:"summary"`
	Tally
	NeverSeen []Kind   `json:"neverSeen"`
	Limits    []string `json:"limits"`
	// Warnings says what keeps a running shadow from judging all decisions.
	Warnings []string `json:"warnings"`
	// Guarantee says how many topics would be outside the guarantee after a migration. Only a running shadow fills it.
	Guarantee string `json:"guarantee,omitempty"`
	// Defaults says how new topics would differ after a migration, if they would. Only a running shadow fills it.
	Defaults string `json:"defaults,omitempty"`
}

// Report returns a copy of the tally. None of its lists and maps is nil.
func (t *Tally) Report() Report {
	r := Report{Summary: summaryOf(t.Total), Tally: *t, Limits: limits, Warnings: []string{}}
	r.IncidentSummary = t.incidentSummary()
	r.HarmSummary = t.harmSummary()
	r.BookkeepingSummary = t.bookkeepingSummary()
	if t.TotalIncidents > 0 && t.Total.Same > 0 {
		r.Summary += " The same result can still be an incident, because these counts ignore timing and the replicas' logs."
	}
	r.Incidents = append([]Incident{}, t.Incidents...)
	for i, incident := range r.Incidents {
		r.Incidents[i].Description = incident.describe()
	}
	r.Kinds = maps.Collect(maps.All(t.Kinds))
	r.Rules = maps.Collect(maps.All(t.Rules))
	r.Doubts = maps.Collect(maps.All(t.Doubts))
	r.Differing = append([]Finding{}, t.Differing...)
	r.Deliberate = append([]Finding{}, t.Deliberate...)
	r.Gaps = append([]Gap{}, t.Gaps...)
	r.NeverSeen = slices.DeleteFunc(Kinds(), func(k Kind) bool { return t.Kinds[k].Sum() > 0 })
	return r
}

func summaryOf(c Counts) string {
	if c.Sum() == 0 {
		return "No decision of Apache's controllers has been compared yet."
	}
	noun := "decisions"
	if c.Sum() == 1 {
		noun = "decision"
	}
	summary := fmt.Sprintf("From the same state, YAKt plans the same result for %d of %d %s.", c.Same, c.Sum(), noun)
	if c.ByDesign > 0 {
		summary += fmt.Sprintf(" It differs by design in %d.", c.ByDesign)
	}
	if c.Differs > 0 {
		summary += fmt.Sprintf(" It differs without a known reason in %d.", c.Differs)
	}
	if c.NotJudged > 0 {
		summary += fmt.Sprintf(" It could not judge %d.", c.NotJudged)
	}
	return summary
}
