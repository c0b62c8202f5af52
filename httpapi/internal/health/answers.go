// Package health answers three questions: is the cluster well (Status), why is a partition not (Explain), and what
// would a stop break (CanStop). The answers are pure functions of the metadata image and of Facts. The routes send
// them as JSON, and the commands and the web page only show them.
//
// The input, the output, and what all checks share:
//
//	answers.go         the answers
//	facts.go           what the image does not know
//	cluster.go         the image and the facts together, as the checks see them
//	accounts.go        whether a node serves; all checks use this
//	states.go          the state of one partition
//	newdirectories.go  whether a replica is on a failed disk, or on a new one
//	scan.go            the pass over all partitions
//	checks.go          collects what the checks find
//	codes.go           the table of codes, from which docs/health.md is generated
//	remedies.go        what to do, as data and in words
//	repairs.go         which remedy a partition needs
//	racks.go           names brokers by their racks
//	shadow.go          what differs beside Apache's controllers
//	words.go           parts of sentences
//
// The three questions:
//
//	status.go          the verdict, and the order of its checks
//	overview.go        the verdict for people: the cause first, and each remedy once
//	needs.go           the brokers whose return would end a failure
//	why.go             the explanation of partitions
//	stop.go            whether nodes can stop
//
// The checks:
//
//	quorum.go          whether the controllers have a majority, and one log
//	controllers.go     controllers that are down, behind or otherwise unwell
//	directories.go     controllers on empty or old data directories
//	lostmetadata.go    brokers that have metadata which the controllers lack
//	network.go         the addresses of controllers, and their calls to each other
//	credentials.go     the certificates and passwords of controllers
//	brokers.go         brokers
//	logins.go          whether brokers can log in
//	registrations.go   their listeners, addresses, cordons and features
//	fetchers.go        whether they reach the address that the active controller advertises
//	internaltopics.go  the topics that they create for themselves, or for clients
//	settings.go        whether settings agree with each other, and with what the cluster stores
//	partitions.go      partitions
//	goals.go           the balancer
//	policies.go        the brokers' disks, and what policies are about to do
//	stopchecks.go      the reasons against a stop
//
// A check is one method of cluster, which adds its code to a checkList if it finds something. To add a check, write
// that method, call it from statusChecks or judgeStop, and add its code to codeTable.
package health

// This file has the answers as HTTP sends them. The tags doc and enum go into the OpenAPI description. An ISR is the
// set of a partition's in-sync replicas, and an ELR that of its eligible leader replicas (KIP-966).

import (
	"time"

	"yakt/controller/query"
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
	NodeID   int32     `json:"nodeId" doc:"This is the id of the node that has answered."`
	LeaderID int32     `json:"leaderId" doc:"This is the id of the quorum's leader, or -1 if the node has no majority."`
	Offset   int64     `json:"offset" doc:"The node's metadata ends at this offset. It is 0 if the node has none."`
	Time     time.Time `json:"time" doc:"This is when the node has made the answer, by its own clock."`
	Stale    bool      `json:"stale" doc:"If true, the node may lack the newest metadata."`
	Shadow   bool      `json:"shadow,omitzero" doc:"If true, a shadow of Apache's controllers has answered. Its node id is -1."`
}

// Report is the health of a cluster, as Status returns it.
type Report struct {
	Verdict   Severity `json:"verdict" enum:"ok,warning,failure" doc:"This is the severity of the worst check. Notes leave it ok."`
	Summary   string   `json:"summary" doc:"This is the summary of the worst check, or says that the cluster is healthy."`
	ClusterID string   `json:"clusterId"`
	Source
	Checks      []Check      `json:"checks" doc:"These checks have found something. The worst come first."`
	Controllers []Controller `json:"controllers" doc:"These are the members of the quorum."`
	Brokers     []Broker     `json:"brokers" doc:"These are all registered brokers, sorted by id."`
	Disks       []query.Disk `json:"disks" doc:"These are the log directories that the brokers report, sorted by broker."`
	Counts      Counts       `json:"counts" doc:"These numbers cover the whole cluster, also topics that the caller may not describe."`
	Partitions  []Partition  `json:"partitions" doc:"These partitions are in trouble. The worst come first."`

	MetadataVersion string           `json:"metadataVersion" doc:"This names the level of metadata.version. It is empty without metadata."`
	Features        map[string]int16 `json:"features" doc:"These are the levels of the features that are on, by name."`

	Overview Overview `json:"overview,omitzero" doc:"This arranges the report for people. An earlier release lacks it."`
}

// Check is what one check has found, with its remedy.
type Check struct {
	Code     string   `json:"code" doc:"This stable code names the check, such as PARTITIONS_OFFLINE."`
	Severity Severity `json:"severity" enum:"note,warning,failure" doc:"A failure means that some requests fail, a warning that someone should act, and a note neither."`
	Summary  string   `json:"summary" doc:"This says in words what the check has found."`
	Objects  []Object `json:"objects" doc:"These are the first 100 things that the check has found."`
	Total    int      `json:"total" doc:"The check has found this many things, including those that are not listed."`
	Remedy   string   `json:"remedy" doc:"This gives the steps in words. It is empty if there is nothing to do."`
	Steps    []Step   `json:"steps" doc:"These are the steps of the remedy, for programs. All of them are necessary."`
}

// Step is a part of a remedy. All steps of a remedy are necessary.
type Step struct {
	Action Action  `json:"action" doc:"This stable code says what to do, such as start or wait."`
	Kind   string  `json:"kind" doc:"The ids are of this kind: broker or controller. It is empty if the step concerns no node."`
	IDs    []int32 `json:"ids" doc:"The step concerns the nodes with these ids."`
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
	State  Service         `json:"state" enum:"serves,does-not-serve,unknown" doc:"A node serves if recent evidence shows that it does its work. Without evidence it is unknown."`
	Reason query.Condition `json:"reason" doc:"This stable code, such as fenced, says why. It is serving if all is well."`
	Detail string          `json:"detail" doc:"This gives the reason in words."`
}

// Broker is a registered broker.
type Broker struct {
	ID int32 `json:"id" doc:"This is the broker's node.id."`
	Account
}

// Object is something that a check has found.
type Object struct {
	Kind   string `json:"kind" enum:"controller,broker,partition,address,election,goal,topic,feature,setting,acl,quota" doc:"This says what kind of thing the name stands for."`
	Name   string `json:"name" doc:"The name is a node id, TOPIC-PARTITION, HOST:PORT, a time, a goal, a topic, a feature, a setting, an ACL or the entity of a quota."`
	Detail string `json:"detail" doc:"This says what the check has found about it."`
}

// Controller is a member of the quorum.
type Controller struct {
	ID        int32  `json:"id" doc:"This is the controller's node.id."`
	Address   string `json:"address" doc:"This is the controller's HOST:PORT."`
	Role      string `json:"role" enum:"leader,voter,observer" doc:"An observer copies the log, but does not vote yet."`
	Version   string `json:"version" doc:"This names the controller's release and commit. It is empty if the controller has not told them."`
	Lag       int64  `json:"lag" doc:"The controller is this many records behind. It is -1 if that is unknown."`
	Reachable bool   `json:"reachable" doc:"If true, the controller has just answered."`
	CaughtUp  bool   `json:"caughtUp" doc:"If true, the controller had the whole log within the last few seconds."`
	Account
}

// Counts has the size of a cluster.
type Counts struct {
	Brokers        int `json:"brokers" doc:"This many brokers are registered."`
	ActiveBrokers  int `json:"activeBrokers" doc:"This many brokers are known to serve."`
	UnknownBrokers int `json:"unknownBrokers" doc:"For this many brokers it is unknown whether they serve."`
	Topics         int `json:"topics" doc:"The cluster has this many topics."`
	Partitions     int `json:"partitions" doc:"The cluster has this many partitions."`
	Troubled       int `json:"troubled" doc:"This many partitions are under-replicated or worse."`
	Uncertain      int `json:"uncertain" doc:"This many further partitions are in sync on a broker that may not serve."`

	SpareControllers int `json:"spareControllers" doc:"This many voters that serve may fail before no change is possible. It is negative if no majority serves."`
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
	State     State    `json:"state" enum:"offline,below-min-isr,reassignment-stuck,under-replicated,uncertain,reassigning,ok" doc:"This is the worst state that applies. The values are listed from the worst to the best."`
	Severity  Severity `json:"severity" enum:"ok,warning,failure" doc:"A failure means that some requests for the partition fail, and a warning that someone should act."`
	Reason    string   `json:"reason" doc:"This says in words why the partition is in its state."`
	Remedy    string   `json:"remedy" doc:"This gives the steps in words. It is empty if there is nothing to do."`
	Steps     []Step   `json:"steps" doc:"These are the steps of the remedy, for programs. All of them are necessary."`

	Leader   int32   `json:"leader" doc:"This broker leads the partition. It is -1 if there is no leader."`
	Replicas []int32 `json:"replicas" doc:"These brokers hold the partition. The first is the preferred leader."`
	ISR      []int32 `json:"isr" doc:"These replicas are in sync with the leader."`
	ELR      []int32 `json:"eligibleLeaderReplicas" doc:"These replicas have left the ISR, but still have all records that were acknowledged with acks=all."`
	MinISR   int     `json:"minIsr,omitzero" doc:"The minimum ISR size is missing if unknown, or if the caller may not describe configs."`

	WaitsFor        []int32 `json:"waitsFor" doc:"These brokers have to return or catch up. For an offline partition one is enough, if it has shut down cleanly."`
	UncleanElection string  `json:"uncleanElection,omitzero" doc:"This says what an unclean election would risk. Only offline partitions have it."`
	LastChange      *Change `json:"lastChange,omitzero" doc:"This change has led to the state. Only /v1/why has it, and only if the history reaches back that far."`
}

// Change is an event of the history.
type Change struct {
	Time   time.Time `json:"time" doc:"The change was made at this time."`
	Offset int64     `json:"offset" doc:"This is the place of the change in the metadata log."`
	Cause  string    `json:"cause" doc:"This gives the cause of the change in words."`
	Broker int32     `json:"broker" doc:"This broker has caused the change. It is -1 if no broker has."`
}

// Why explains the partitions of a topic, as Explain returns it.
type Why struct {
	Verdict Severity `json:"verdict" enum:"ok,warning,failure" doc:"This is the worst severity of the partitions. It is at least a warning if the metadata is stale."`
	Summary string   `json:"summary" doc:"This says in words how the topic or the partition is doing."`
	Topic   string   `json:"topic"`
	Source
	Partitions    []Partition `json:"partitions" doc:"This has the partition that was asked for. For a whole topic, it has the worst 100 that are not ok."`
	Total         int         `json:"total" doc:"This counts those partitions, including the ones that are not listed."`
	HistoryBegins time.Time   `json:"historyBegins,omitzero" doc:"The history reaches back to this time. It is only set if the last change of a partition is older."`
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
	Answer      Answer  `json:"answer" enum:"yes,no,unknown" doc:"This says whether the nodes can stop together. It is unknown if evidence is missing."`
	Summary     string  `json:"summary" doc:"This gives the answer in words."`
	Brokers     []int32 `json:"brokers" doc:"These of the ids belong to brokers."`
	Controllers []int32 `json:"controllers" doc:"These of the ids belong to controllers."`
	Source
	Checks []Check `json:"checks" doc:"These are the reasons against the stop. A failure means no, and a warning means unknown."`
}

// NodeStop is the answer for the stop of one node, in short. Controllers send it as JSON.
type NodeStop struct {
	Answer Answer `json:"answer"`
	// Why is the reason for the answer, as a part of a sentence.
	Why string `json:"why"`
	// Condition says whether the node serves at present, or why it does not.
	Condition query.Condition `json:"condition"`
}
