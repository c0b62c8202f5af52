// Package oracle compares a decision of Apache's controller with what YAKt plans from the same state.
//
// It compares answers and resulting states, not records, because different records can have the same effect. Where YAKt
// differs on purpose, a rule says so. Each rule has the name of its row in docs/reference/coverage.md.
//
//	answers.go          error codes and the other facts in a response
//	states.go           brokers, topics, configs and all else but partitions
//	partitions.go       partitions
//	requestrules.go     rules for what the controllers answer differently
//	configrules.go      the same for configs
//	partitionrules.go   rules for partitions that they change differently
//	moverules.go        the same for the target and the end of a reassignment
//	expected.go         the result that those rules expect where Apache's cannot show it
//	elections.go        rules for elections that no single request shows
//
// TestPlansAgreeWithApache gets its decisions by sending random requests to a real controller. `yakt shadow`
// finds them in a metadata log.
package oracle

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// Decision is what both controllers have made of one request.
type Decision struct {
	// Before is the state from which both have started.
	Before *image.Image
	// Settings are those of Apache's active controller, with Self and ControllerIDs.
	Settings *plan.Settings
	// Request is nil if the controllers have acted by themselves, as at the end of a broker's session.
	Request kmsg.Request

	Apache, YAKt Outcome
}

// Outcome is one controller's part of a decision.
type Outcome struct {
	// Records must fit the state before the decision.
	Records []records.Record
	// State is the one after the records, or nil. It saves a copy of each partition that they change.
	State *image.Image
	// Response is nil if it is unknown. Without YAKt's, only the states are compared. Without Apache's, its records show
	// that it has accepted the request, so each refusal by YAKt is a difference.
	Response kmsg.Response
}

func (o Outcome) stateAfter(before *image.Image) *image.Image {
	if o.State != nil {
		return o.State
	}
	return After(before, o.Records)
}

// Difference is one thing on which the controllers disagree. It never has the value of a config or a credential.
type Difference struct {
	// Subject names the thing, such as "broker 1".
	Subject string
	// Place is the partition whose states differ. It is the zero value for all other subjects.
	Place image.Place
	// Apache and YAKt describe their results.
	Apache, YAKt string
	// Rules names the rules that together explain the whole difference. It is empty if they do not.
	Rules []string
	// Refusal says why YAKt refuses what Apache's controller accepts, as a clause that can follow "because". It is empty for
	// all other differences, and for a request that YAKt only postpones.
	Refusal string
}

func (d Difference) String() string {
	return fmt.Sprintf("%s: Apache has %s; YAKt has %s", d.Subject, d.Apache, d.YAKt)
}

// Compare returns the differences of a decision, whether they are deliberate or not. It looks only at what the records
// of either controller touch.
func Compare(d Decision) []Difference {
	c := &comparison{
		Decision: d,
		apache:   d.Apache.stateAfter(d.Before),
		yakt:     d.YAKt.stateAfter(d.Before),
		written:  slices.Concat(d.Apache.Records, d.YAKt.Records),
		settled:  map[string]settlement{},

		apacheClearsELR: slices.ContainsFunc(d.Apache.Records, is[*records.ClearELR]),
	}
	answers := c.compareAnswers()
	return slices.Concat(answers, c.compareStates(), c.comparePartitions())
}

// comparison is a decision with the states that it leads to.
type comparison struct {
	Decision
	apache, yakt *image.Image
	// written has the records of both controllers.
	written []records.Record
	// settled has the disputes that a rule explains, by subject.
	settled map[string]settlement
	// apacheClearsELR spares the rules a search of the records for each partition.
	apacheClearsELR bool
}

// After returns the state that some records lead to. It panics if they contradict the image.
func After(before *image.Image, recs []records.Record) *image.Image {
	edit := before.Edit()
	for i, r := range recs {
		edit.Replay(r, before.EndOffset()+int64(i))
	}
	return edit.Image()
}

// is reports whether a record has the type R.
func is[R records.Record](r records.Record) bool {
	_, ok := r.(R)
	return ok
}
