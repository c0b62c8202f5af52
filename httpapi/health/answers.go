// Package health answers three questions: is the cluster well (Status), why is a partition not (Explain), and what
// would a stop break (CanStop). The answers are pure functions of the metadata image and of Facts. The routes send
// them as JSON, and the commands and the web page only show them.
//
// The first word of a file's name is its family:
//
//	facts    the input that the image does not have
//	answers  the output
//	cluster  the image and the facts as all checks see them: the states of nodes and partitions, and the one scan of those
//	check    the checks of Status, with a file for each subject, such as check_brokers.go
//	remedy   what to do about a finding; remedy_truncation.go warns before a step that could destroy the last copy of records
//	status   the verdict, the order of its checks, and the overview for people
//	why      the explanation of partitions
//	stop     whether nodes can stop, and the checks against it
//	words    parts of sentences
//
// A check is a definition, with its code, severity and description, and one method of cluster beside it that tests the facts.
// diskLowCheck is a small example. To add a check, write both, and call the method from the list of its subject, such as
// checkBrokers at the top of check_brokers.go, or from judgeStop. A new fact about a controller is a field of Node.
package health

// This file has the answers as HTTP sends them. The tags doc and enum go into the OpenAPI description. An ISR is the
// set of a partition's in-sync replicas, and an ELR that of its eligible leader replicas (KIP-966).

import (
	"time"

	"yakt/controller/report"
)

// MaxListed limits each list of objects or partitions. A total stands beside it. Totals include the
// partitions of topics that the caller may not describe; lists do not.
const MaxListed = 100

// Severity says how bad something is.
type Severity string

// The severities, the mildest first.
const (
	// OK says that nothing is wrong.
	OK Severity = "ok"
	// Note points something out, such as a limit of the cluster's design. It leaves the verdict OK.
	Note Severity = "note"
	// Warning says that clients are served, but that someone should act.
	Warning Severity = "warning"
	// Failure says that some requests fail.
	Failure Severity = "failure"
)

// Source says which node has given an answer, and how current its metadata was.
type Source struct {
	NodeID   int32     `json:"nodeId" doc:"The id of the responding node."`
	LeaderID int32     `json:"leaderId" doc:"The id of the quorum's leader, or -1 if the node cannot reach a majority."`
	Offset   int64     `json:"offset" doc:"The node's metadata ends at this offset. It is 0 if the node has none."`
	Time     time.Time `json:"time" doc:"The time of the response, by the node's clock."`
	Stale    bool      `json:"stale" doc:"If true, the node's metadata may be out of date."`
	Shadow   bool      `json:"shadow,omitzero" doc:"If true, a shadow of Apache's controllers has answered. Its node id is -1."`
	Server   string    `json:"server,omitempty" doc:"The address to which the request was sent. The yakt commands in the response need it as --server."`
}

// Report is the health of a cluster, as Status returns it.
type Report struct {
	Verdict   Severity `json:"verdict" enum:"ok,warning,failure" doc:"The severity of the worst check. Notes count as ok."`
	Summary   string   `json:"summary" doc:"The summary of the worst check, or a statement that the cluster is healthy. A caution follows if the return of a broker could destroy records."`
	ClusterID string   `json:"clusterId"`
	Source
	Checks      []Check       `json:"checks" doc:"The raised checks, worst first."`
	Controllers []Controller  `json:"controllers" doc:"The members of the quorum."`
	Brokers     []Broker      `json:"brokers" doc:"All registered brokers, sorted by id."`
	Disks       []report.Disk `json:"disks" doc:"The log directories that the brokers report, sorted by broker."`
	Counts      Counts        `json:"counts" doc:"Totals for the whole cluster, including topics that the caller may not describe."`
	Partitions  []Partition   `json:"partitions" doc:"The unhealthy partitions, worst first."`

	MetadataVersion string           `json:"metadataVersion" doc:"The name of the metadata.version level. Empty if the node has no metadata."`
	Features        map[string]int16 `json:"features" doc:"The levels of the features that are on, by name."`

	Guarantee GuaranteeCounts `json:"guarantee" doc:"The topics that are not known to be covered."`

	Overview Overview `json:"overview,omitzero" doc:"The report arranged for display."`
}

// Check is what one check has found, with its remedy.
type Check struct {
	Code     string   `json:"code" doc:"The check's stable code, such as PARTITIONS_OFFLINE."`
	Severity Severity `json:"severity" enum:"note,warning,failure" doc:"With failure, some requests fail. With warning, someone should act. A note is only information."`
	Summary  string   `json:"summary" doc:"What the check found."`
	Objects  []Object `json:"objects" doc:"The first 100 affected objects."`
	Total    int      `json:"total" doc:"The number of affected objects, including unlisted ones."`
	Remedy   string   `json:"remedy" doc:"The steps as text. Empty if there is nothing to do."`
	Steps    []Step   `json:"steps" doc:"The steps of the remedy, for scripts. Each step must be carried out."`
}

// Step is a part of a remedy. All steps of a remedy are necessary.
type Step struct {
	Action Action  `json:"action" doc:"The action's stable code, such as start or wait."`
	Kind   string  `json:"kind" doc:"The kind of node: broker or controller. Empty if the step concerns no node."`
	IDs    []int32 `json:"ids" doc:"The ids of the nodes that the step applies to."`
}

// Service says whether a node serves, which means that recent evidence shows it to do its work.
type Service string

// What is known about a node. Without evidence it is MayServe.
const (
	Serves       Service = "serves"
	DoesNotServe Service = "does-not-serve"
	MayServe     Service = "unknown"
)

// Account is all that is known about whether a node serves.
type Account struct {
	State  Service          `json:"state" enum:"serves,does-not-serve,unknown" doc:"Whether the node is healthy (serves), unhealthy (does-not-serve) or unknown, based on recent evidence."`
	Reason report.Condition `json:"reason" doc:"A stable code for the reason, such as fenced. The code of a healthy node is serving."`
	Detail string           `json:"detail" doc:"The reason as text."`
}

// Broker is a registered broker.
type Broker struct {
	ID int32 `json:"id" doc:"The broker's node.id."`
	Account
	OutOfSync *int `json:"outOfSync,omitempty" doc:"The number of its replicas that are not in sync, except those that a reassignment adds."`
}

// Object is something that a check has found.
type Object struct {
	Kind   string `json:"kind" enum:"controller,broker,partition,address,election,goal,topic,feature,setting,acl,quota" doc:"The kind of object."`
	Name   string `json:"name" doc:"The affected object: a node id, TOPIC-PARTITION, HOST:PORT, a time, a goal, a topic, a feature, a setting, an ACL or the entity of a quota."`
	Detail string `json:"detail" doc:"What the check found about the object."`
}

// Controller is a member of the quorum.
type Controller struct {
	ID        int32  `json:"id" doc:"The controller's node.id."`
	Address   string `json:"address" doc:"The controller's HOST:PORT."`
	Role      string `json:"role" enum:"leader,voter,observer" doc:"An observer replicates the log, but does not vote yet."`
	Version   string `json:"version" doc:"The controller's release and commit. Empty if not reported."`
	Lag       int64  `json:"lag" doc:"The controller's lag in records, or -1 if unknown."`
	Reachable bool   `json:"reachable" doc:"If true, the controller has responded to this health check."`
	CaughtUp  bool   `json:"caughtUp" doc:"If true, the controller had the whole log within the last few seconds."`
	Account
}

// Counts has the size of a cluster.
type Counts struct {
	Brokers        int `json:"brokers" doc:"The number of registered brokers."`
	ActiveBrokers  int `json:"activeBrokers" doc:"The number of healthy brokers."`
	UnknownBrokers int `json:"unknownBrokers" doc:"The number of brokers whose state is unknown."`
	DummyBrokers   int `json:"dummyBrokers,omitempty" doc:"How many of the registered brokers are dummies, which store no messages."`
	Topics         int `json:"topics" doc:"The number of topics."`
	Partitions     int `json:"partitions" doc:"The number of partitions."`
	Troubled       int `json:"troubled" doc:"The number of partitions that are under-replicated or worse."`
	Uncertain      int `json:"uncertain" doc:"The number of other partitions with an in-sync replica on a broker that may be unhealthy."`

	SpareControllers int `json:"spareControllers" doc:"How many more controller failures the quorum tolerates. Negative if no majority is healthy."`
}

// State says how a partition is doing. If several states apply, the partition has the worst of them.
type State string

// The states, the worst first.
const (
	// Offline says that the partition has no leader.
	Offline State = "offline"
	// BelowMinISR says that the ISR is smaller than min.insync.replicas, so producers with acks=all fail.
	BelowMinISR State = "below-min-isr"
	// Stuck says that a reassignment waits for a replica that cannot catch up, or has taken too long.
	Stuck State = "reassignment-stuck"
	// UnderReplicated says that a replica is out of sync, other than one that a reassignment adds.
	UnderReplicated State = "under-replicated"
	// Uncertain says that no replica is missing, but that one in the ISR may not serve.
	Uncertain State = "uncertain"
	// Reassigning says that a reassignment is running, and nothing else is wrong.
	Reassigning State = "reassigning"
	// Well says that all replicas are in sync, on brokers that serve.
	Well State = "ok"
)

// Partition explains the state of a partition.
type Partition struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	State     State    `json:"state" enum:"offline,below-min-isr,reassignment-stuck,under-replicated,uncertain,reassigning,ok" doc:"The worst state that applies. The values are listed from the worst to the best."`
	Severity  Severity `json:"severity" enum:"ok,warning,failure" doc:"A failure means that some requests for the partition fail, and a warning that someone should act."`
	Reason    string   `json:"reason" doc:"Why the partition is in this state."`
	Remedy    string   `json:"remedy" doc:"The steps as text. Empty if there is nothing to do."`
	Steps     []Step   `json:"steps" doc:"The steps of the remedy, for scripts. Each step must be carried out."`

	Leader   int32   `json:"leader" doc:"The leader's broker id, or -1 if there is none."`
	Replicas []int32 `json:"replicas" doc:"The brokers that hold the partition. The first is the preferred leader."`
	ISR      []int32 `json:"isr" doc:"The in-sync replicas."`
	ELR      []int32 `json:"eligibleLeaderReplicas" doc:"The replicas that have left the ISR, but still have all records that were acknowledged with acks=all."`
	MinISR   int     `json:"minIsr,omitzero" doc:"The effective min.insync.replicas. Missing if unknown, or if the caller may not describe configs."`

	WaitsFor        []int32 `json:"waitsFor" doc:"The brokers that must return or catch up before the partition is healthy. For an offline partition, one is enough if it shut down cleanly."`
	UncleanElection string  `json:"uncleanElection,omitzero" doc:"What an unclean election would risk. Only for offline partitions."`
	LastChange      *Change `json:"lastChange,omitzero" doc:"The change that caused the state. Only in /v1/why, and only if the history reaches back that far."`
}

// Change is an event of the history.
type Change struct {
	Time   time.Time `json:"time" doc:"The time of the change."`
	Offset int64     `json:"offset" doc:"The change's offset in the metadata log."`
	Cause  string    `json:"cause" doc:"The cause of the change."`
	Broker int32     `json:"broker" doc:"The broker that caused the change, or -1."`
}

// Why explains the partitions of a topic, as Explain returns it.
type Why struct {
	Verdict Severity `json:"verdict" enum:"ok,warning,failure" doc:"The worst severity of the partitions. It is at least a warning if the metadata is stale."`
	Summary string   `json:"summary" doc:"The state of the topic or partition, as text."`
	Topic   string   `json:"topic"`
	Source
	Partitions    []Partition `json:"partitions" doc:"The requested partition. For a whole topic, the worst 100 partitions that are not ok."`
	Total         int         `json:"total" doc:"The number of matching partitions, including unlisted ones."`
	HistoryBegins time.Time   `json:"historyBegins,omitzero" doc:"The start of the event history. Set only if a partition's last change is older."`

	Guarantee *TopicGuarantee `json:"guarantee,omitempty" doc:"Whether the topic is within the durability guarantee. Missing for one partition, or if the caller lacks DescribeConfigs."`
}

// Answer says whether nodes can stop.
type Answer string

// The answers.
const (
	Yes     Answer = "yes"
	No      Answer = "no"
	Unknown Answer = "unknown"
)

// Stop says what would happen if some nodes stopped together, as CanStop returns it.
type Stop struct {
	Answer      Answer  `json:"answer" enum:"yes,no,unknown" doc:"Whether the nodes can stop together. Unknown if evidence is missing."`
	Summary     string  `json:"summary" doc:"The answer as text."`
	Brokers     []int32 `json:"brokers" doc:"The requested ids that are brokers."`
	Controllers []int32 `json:"controllers" doc:"The requested ids that are controllers."`
	Source
	Checks []Check `json:"checks" doc:"The reasons against the stop. Any failure makes the answer no, and any warning makes it unknown."`
}

// NodeStop is the answer for the stop of one node, in short. Controllers send it as JSON.
type NodeStop struct {
	Answer Answer `json:"answer"`
	// Why is the reason for the answer, as a part of a sentence.
	Why string `json:"why"`
	// Condition says whether the node serves at present, or why it does not.
	Condition report.Condition `json:"condition"`
}
