// Package health answers three questions: is the cluster well, why is a partition not, and what
// would a stop break. The answers are pure functions of the image and of Facts. The routes send
// them as JSON, and the commands and the web page only show them.
//
//	answers.go     the answers
//	facts.go       what the image does not know
//	accounts.go    whether a node serves; all rules use this
//	status.go      the verdict, and the checks of controllers
//	controllers.go the checks of controllers that work in part, and of copies
//	brokers.go     the checks of brokers
//	partitions.go  the checks of partitions
//	goals.go       the checks of the balancer
//	policies.go    the checks of the brokers' disks, and of what policies are about to do
//	why.go         the explanation of one partition
//	stop.go        whether nodes can stop
//	remedies.go    what to do, as data and in words
//	words.go       sentences and bounded lists
package health

import (
	"time"

	"yakt/controller/query"
)

// MaxListed limits each list of objects or partitions. A total stands beside it. Totals include the
// partitions of topics that the caller may not describe; lists do not.
const MaxListed = 100

// Severity says how bad something is.
type Severity string

// The severities. A Note is a limit of the cluster's design, and leaves the verdict OK.
const (
	OK      Severity = "ok"
	Note    Severity = "note"
	Warning Severity = "warning" // clients are served, but someone should act
	Failure Severity = "failure" // some requests fail
)

// Source says where an answer comes from.
type Source struct {
	NodeID   int32     `json:"nodeId" doc:"The node that has answered."`
	LeaderID int32     `json:"leaderId" doc:"-1: no majority."`
	Offset   int64     `json:"offset" doc:"The end of the metadata; 0: the node has none."`
	Time     time.Time `json:"time"`
	Stale    bool      `json:"stale" doc:"The node may lack the newest metadata."`
}

// Report is the health of a cluster.
type Report struct {
	Verdict   Severity `json:"verdict" enum:"ok,warning,failure"`
	Summary   string   `json:"summary"`
	ClusterID string   `json:"clusterId"`
	Source
	Checks      []Check      `json:"checks" doc:"Those that have found something, the worst first."`
	Controllers []Controller `json:"controllers"`
	Brokers     []Broker     `json:"brokers" doc:"All that are registered, by id."`
	Disks       []query.Disk `json:"disks" doc:"The log directories of the brokers that tell them, by broker."`
	Counts      Counts       `json:"counts"`
	Partitions  []Partition  `json:"partitions" doc:"Those in trouble, the worst first."`
}

// Check is one finding.
type Check struct {
	Code     string   `json:"code" doc:"Stable, such as PARTITIONS_OFFLINE."`
	Severity Severity `json:"severity" enum:"note,warning,failure"`
	Summary  string   `json:"summary"`
	Objects  []Object `json:"objects"`
	Total    int      `json:"total"`
	Remedy   string   `json:"remedy" doc:"The steps in words. Empty if there is nothing to do."`
	Steps    []Step   `json:"steps"`
}

// Step is a part of a remedy. All steps of a remedy are necessary.
type Step struct {
	Action Action  `json:"action" doc:"Stable, such as start or wait."`
	Kind   string  `json:"kind" doc:"Of the ids: broker or controller. Empty if the step concerns no node."`
	IDs    []int32 `json:"ids"`
}

// Service says whether a node serves.
type Service string

// What is known about a node. Without evidence it is MayServe.
const (
	Serves       Service = "serves"
	DoesNotServe Service = "does-not-serve"
	MayServe     Service = "unknown"
)

// Account is all that is known about whether a node serves.
type Account struct {
	State  Service         `json:"state" enum:"serves,does-not-serve,unknown"`
	Reason query.Condition `json:"reason" doc:"Stable, such as fenced or lagging. If all is well: serving."`
	Detail string          `json:"detail" doc:"The reason in words."`
}

// Broker is a registered broker.
type Broker struct {
	ID int32 `json:"id"`
	Account
}

// Object is something that a check has found.
type Object struct {
	Kind   string `json:"kind" enum:"controller,broker,partition,address,election,goal"`
	Name   string `json:"name" doc:"A node id, TOPIC-PARTITION, HOST:PORT, a time or a goal."`
	Detail string `json:"detail"`
}

// Controller is a member of the quorum.
type Controller struct {
	ID        int32  `json:"id"`
	Address   string `json:"address"`
	Role      string `json:"role" enum:"leader,voter,observer"`
	Lag       int64  `json:"lag" doc:"In records; -1: unknown."`
	Reachable bool   `json:"reachable" doc:"It has just answered."`
	CaughtUp  bool   `json:"caughtUp" doc:"It had the whole log within the last seconds."`
	Account
}

// Counts has the size of a cluster.
type Counts struct {
	Brokers        int `json:"brokers"`
	ActiveBrokers  int `json:"activeBrokers" doc:"Those that are known to serve."`
	UnknownBrokers int `json:"unknownBrokers"`
	Topics         int `json:"topics"`
	Partitions     int `json:"partitions"`
	Troubled       int `json:"troubled" doc:"Partitions whose state is under-replicated or worse."`
}

// State is the worst that holds for a partition.
type State string

// The states, the worst first.
const (
	Offline         State = "offline"
	BelowMinISR     State = "below-min-isr"
	Stuck           State = "reassignment-stuck"
	UnderReplicated State = "under-replicated"
	Uncertain       State = "uncertain" // no replica is missing, but one in the ISR may not serve
	Reassigning     State = "reassigning"
	Well            State = "ok"
)

// Partition explains the state of a partition.
type Partition struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	State     State    `json:"state" enum:"offline,below-min-isr,reassignment-stuck,under-replicated,uncertain,reassigning,ok"`
	Severity  Severity `json:"severity" enum:"ok,warning,failure"`
	Reason    string   `json:"reason"`
	Remedy    string   `json:"remedy" doc:"The steps in words. Empty if there is nothing to do."`
	Steps     []Step   `json:"steps"`

	Leader   int32   `json:"leader" doc:"-1: none."`
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
	ELR      []int32 `json:"eligibleLeaderReplicas"`
	MinISR   int     `json:"minIsr,omitzero" doc:"Missing: unknown, or the caller may not describe configs."`

	// WaitsFor has the brokers that have to return or catch up. If it is offline, one is enough,
	// provided that it has shut down cleanly.
	WaitsFor []int32 `json:"waitsFor"`
	// UncleanElection says what such an election would risk. Only offline partitions have it.
	UncleanElection string `json:"uncleanElection,omitzero"`
	// LastChange has led to the state. Only Why has it, unless it is older than the history.
	LastChange *Change `json:"lastChange,omitzero"`
}

// Change is an event of the history.
type Change struct {
	Time   time.Time `json:"time"`
	Offset int64     `json:"offset"`
	Cause  string    `json:"cause" doc:"In words."`
	Broker int32     `json:"broker" doc:"That has caused it; -1: none."`
}

// Why explains the partitions of a topic.
type Why struct {
	Verdict Severity `json:"verdict" enum:"ok,warning,failure"`
	Summary string   `json:"summary"`
	Topic   string   `json:"topic"`
	Source
	// Partitions has the one that was asked for. Otherwise it has the worst that are not ok.
	Partitions []Partition `json:"partitions"`
	Total      int         `json:"total"`
	// HistoryBegins is set if the change of a partition is older than the history.
	HistoryBegins time.Time `json:"historyBegins,omitzero"`
}

// Answer says whether nodes can stop.
type Answer string

// The answers.
const (
	Yes     Answer = "yes"
	No      Answer = "no"
	Unknown Answer = "unknown"
)

// Stop says what would happen if some nodes stopped together.
type Stop struct {
	Answer      Answer  `json:"answer" enum:"yes,no,unknown"`
	Summary     string  `json:"summary"`
	Brokers     []int32 `json:"brokers"`
	Controllers []int32 `json:"controllers"`
	Source
	// Checks has the reasons against it. A failure means no, and a warning means unknown.
	Checks []Check `json:"checks"`
}

// NodeStop is the answer for the stop of one node, in short. Controllers send it as JSON.
type NodeStop struct {
	Answer    Answer          `json:"answer"`
	Why       string          `json:"why"`
	Condition query.Condition `json:"condition"`
}
