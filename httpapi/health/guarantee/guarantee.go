// Package guarantee says whether a topic is within YAKt's durability guarantee: whether its acknowledged messages survive the
// loss of one replica's data. The conditions are those of docs/reference/failures.md.
//
// Its functions are pure. They judge by the metadata and by what the controllers know already, and never ask a broker.
//
//	guarantee.go   the conditions, and the verdict on a topic
//	judge.go       the rule for each condition
//	logaccess.go   the rule for the controllers' access to a topic's logs; aclpatterns.go makes it quick
//	scan.go        applies them to all topics during a pass over the partitions
//	changes.go     the topics that a change takes out of the guarantee
//	elr.go         what enabling eligible leader replicas (ELR) does to min.insync.replicas
package guarantee

import (
	"iter"
	"strings"
)

// Conditions is a set of the guarantee's conditions.
type Conditions uint16

// The conditions. The table descriptions says what each of them means.
const (
	ELR Conditions = 1 << iota
	CleanElections
	MinISR
	// MinISRHeld stands in for MinISR while the controller itself has lowered that config for a move.
	MinISRHeld
	Replicas
	MinISRApplied
	BrokerQueries
	ReadPermission
	UncleanRecovery
	UnlimitedWait
	// Cluster stands in for those of ofCluster if the caller may not see them.
	Cluster

	// ofCluster has the conditions that a topic's configs and replicas do not show.
	ofCluster = MinISRApplied | BrokerQueries | ReadPermission | UncleanRecovery | UnlimitedWait
)

// A description has the words for one condition.
type description struct {
	condition Conditions
	// name is stable, because scripts rely on it.
	name string
	// lacking says that the condition is not met, and met that it is. Both are parts of sentences.
	lacking, met string
}

var descriptions = []description{
	{ELR, "elr", "eligible leader replicas (ELR) are off", "eligible leader replicas (ELR) are on"},
	{CleanElections, "clean-elections", "unclean leader elections are enabled", "unclean leader elections are disabled"},
	{MinISR, "min-isr", "min.insync.replicas is 1", "min.insync.replicas is at least 2"},
	{MinISRHeld, "min-isr", "replicas are being added, and min.insync.replicas is 1 until they are in sync",
		"no move lowers min.insync.replicas"},
	{Replicas, "replicas", "a partition has only one replica, or fewer than min.insync.replicas", "each partition has enough replicas"},
	{MinISRApplied, "min-isr-applied", "a broker does not apply the stored min.insync.replicas",
		"the brokers apply the stored min.insync.replicas"},
	{BrokerQueries, "broker-queries", "a controller cannot query the logs of a broker", "each controller can query the brokers' logs"},
	// To scripts this is the same condition, but its remedy is another.
	{ReadPermission, "broker-queries", "a controller lacks the permission to read the topic's logs",
		"each controller has the permission to read the topic's logs"},
	{UncleanRecovery, "unclean-recovery", "unclean recovery is off", "unclean recovery is on"},
	{UnlimitedWait, "unlimited-wait", "yakt.unclean.recovery.startup.timeout.ms limits the wait for a replica",
		"elections wait for a required replica without a limit"},
	{Cluster, "cluster", "the cluster lacks a condition that you may not see", "the cluster meets the conditions that you may not see"},
}

// Has reports whether the set contains any of some conditions.
func (c Conditions) Has(some Conditions) bool { return c&some != 0 }

// Each yields each condition of the set by itself.
func (c Conditions) Each() iter.Seq[Conditions] {
	return func(yield func(Conditions) bool) {
		for _, d := range descriptions {
			if c.Has(d.condition) && !yield(d.condition) {
				return
			}
		}
	}
}

// Status says whether a topic is within the guarantee.
type Status string

// Covered needs evidence for each condition. Without it, the status is Unknown.
const (
	Covered Status = "covered"
	Outside Status = "outside"
	Unknown Status = "unknown"
)

// A Verdict has the conditions that stand between a topic and the guarantee. The zero value is that of a covered topic.
type Verdict struct {
	// Lacks has the conditions that are known not to be met, and Doubts those without evidence.
	Lacks, Doubts Conditions
}

// Status sums up the verdict.
func (v Verdict) Status() Status {
	switch {
	case v.Lacks != 0:
		return Outside
	case v.Doubts != 0:
		return Unknown
	}
	return Covered
}

// plus returns the findings of two verdicts together.
func (v Verdict) plus(other Verdict) Verdict {
	return Verdict{Lacks: v.Lacks | other.Lacks, Doubts: v.Doubts | other.Doubts}
}

// without drops the findings about some conditions.
func (v Verdict) without(c Conditions) Verdict {
	return Verdict{Lacks: v.Lacks &^ c, Doubts: v.Doubts &^ c}
}

// ShownTo returns the verdict for a caller. One that may not see the cluster's settings gets the same status, but does not learn
// which setting or broker is the cause.
func (v Verdict) ShownTo(seesCluster bool) Verdict {
	if seesCluster {
		return v
	}
	shown := v.without(ofCluster)
	if v.Lacks.Has(ofCluster) {
		shown.Lacks |= Cluster
	}
	if v.Doubts.Has(ofCluster) {
		shown.Doubts |= Cluster
	}
	return shown
}

// Reason is a condition that a topic lacks, or for which there is no evidence.
type Reason struct {
	Condition string `json:"condition" doc:"The stable name of the condition, such as min-isr. Later releases may add names."`
	Message   string `json:"message" doc:"The finding, for people. Its wording may change."`
}

// reasons returns the conditions that decide the status. It is never nil.
func (v Verdict) reasons() []Reason {
	reasons := []Reason{}
	for _, d := range descriptions {
		switch {
		case v.Lacks.Has(d.condition):
			reasons = append(reasons, Reason{d.name, d.lacking})
		case v.Lacks == 0 && v.Doubts.Has(d.condition):
			reasons = append(reasons, Reason{d.name, "nothing confirms that " + d.met})
		}
	}
	return reasons
}

// Because returns the reasons as one part of a sentence.
func (v Verdict) Because() string {
	var messages []string
	for _, reason := range v.reasons() {
		messages = append(messages, reason.Message)
	}
	return strings.Join(messages, "; ")
}

// Report is the verdict on one topic, as HTTP sends it.
type Report struct {
	Status  Status   `json:"status" enum:"covered,outside,unknown" doc:"Whether acknowledged messages survive the loss of one replica's data."`
	Summary string   `json:"summary" doc:"The answer in one sentence."`
	Reasons []Reason `json:"reasons" doc:"The conditions that the topic lacks. With the status unknown, those without evidence."`
}
