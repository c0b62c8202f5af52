package report

// This file has the types in which operators and the balancer talk to each other. An operator sets a goal, such as
// "broker 104 is empty", gets a preview of the moves, and follows their progress. A move is the change of one replica to
// another broker. HTTP serves the types as they are, and the tags "doc" describe their fields in its OpenAPI document.

import (
	"slices"
	"time"

	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
)

// GoalKind is the command that sets a goal.
type GoalKind string

// The kinds of goals.
const (
	// GoalDrain asks that a broker has no replicas. It stays until the empty broker is unregistered.
	GoalDrain GoalKind = "drain"
	// GoalDrainDir asks that one log directory of a broker has no replicas. It stays until the broker runs without that disk.
	GoalDrainDir GoalKind = "drain-dir"
	// GoalLogDirs stands for the log_dirs of reassignments. It ends when their replicas are in those directories.
	GoalLogDirs GoalKind = "log-dirs"
	// GoalDemote asks that a broker leads as few partitions as possible. It stays until the broker is unregistered.
	GoalDemote GoalKind = "demote"
	// GoalRebalance asks for an even load on the brokers. It ends when it is reached.
	GoalRebalance GoalKind = "rebalance"
	// GoalReplicas asks for another replication factor of a topic. It ends when it is reached.
	GoalReplicas GoalKind = "replicas"
	// GoalRelieve asks for free space on a full disk. Only the policy relieve.above sets it. It ends when it is reached.
	GoalRelieve GoalKind = "relieve"
)

// Goal is a state of the cluster that an operator has asked for.
type Goal struct {
	Kind       GoalKind `json:"kind" doc:"drain, drain-dir, demote, rebalance, replicas, log-dirs (of reassignments), or relieve (automatic disk balancing)."`
	Broker     *int32   `json:"broker,omitempty" doc:"For drain, drain-dir, demote and relieve: the broker."`
	Dir        string   `json:"dir,omitempty" doc:"For drain-dir: the path of the log directory, or its id."`
	LocalMoves string   `json:"localMoves,omitempty" doc:"For drain-dir: accept or never. Missing if replicas move within their broker where that is safe."`
	Topic      string   `json:"topic,omitempty" doc:"For replicas: the topic."`
	Replicas   int      `json:"replicas,omitempty" doc:"For replicas: the new replication factor."`
	Topics     string   `json:"topics,omitempty" doc:"For rebalance: the topics to move, as names or patterns with commas."`
	Except     string   `json:"except,omitempty" doc:"For rebalance: the topics to leave alone, in the same form."`
	Policy     string   `json:"policy,omitempty" doc:"The policy that has set the goal. Missing if an operator has set it."`
}

// These are the values of Goal.LocalMoves.
const (
	// LocalMovesAccepted also allows moves within a broker whose release has known bugs in them.
	LocalMovesAccepted = string(stored.LocalAccepted)
	// LocalMovesNever sends all replicas to other brokers.
	LocalMovesNever = string(stored.LocalNever)
)

// AnyLogDir is the entry of log_dirs that leaves the choice to the broker.
const AnyLogDir = "any"

// Placement asks for a log directory for one replica.
type Placement struct {
	Topic     string
	Partition int32
	Broker    int32
	Dir       string
}

// GoalChange is a change of the stored goals.
type GoalChange struct {
	// Add has the goals to set, and Undo those to remove.
	Add, Undo []Goal
	// Place has replicas to add to the goal GoalLogDirs. Those that are in their directories already are left out.
	Place []Placement
	// Rate is the bytes a second that each broker may receive. 0 keeps the rate.
	Rate int64
	// DiskLimit is the percentage of a log directory that moves may fill. 0 keeps the limit.
	DiskLimit int
	// AcceptStalls also allows moves of partitions that take no writes while they move.
	AcceptStalls bool
	// Partial stores a drain although some of its partitions cannot move. The others move, and those are listed as blocked.
	Partial bool
	// LowerReplicas lets the drains in Add lower the replication factors that nobody has chosen to the number of remaining brokers.
	LowerReplicas bool
	// Pause pauses the goals if it is true, and resumes them if it is false. False also confirms the goals after a
	// restore or a migration. Nil changes neither.
	Pause *bool
	// Store makes the change. Without it there is only a preview, and nothing changes.
	Store bool
	// ListMoves asks for Preview.Assignments.
	ListMoves bool
}

// Adds reports whether the change asks for new work.
func (c GoalChange) Adds() bool { return len(c.Add)+len(c.Place) > 0 }

// Preview is the work that all goals together mean after a change.
type Preview struct {
	Stored        bool             `json:"stored" doc:"Whether the change was stored. If false, this was only a dry run."`
	Moves         int              `json:"moves" doc:"Replicas to copy."`
	LocalMoves    int              `json:"localMoves,omitempty" doc:"Those of the moves that go to another disk of the same broker."`
	Drops         int              `json:"drops" doc:"Replicas to remove without a replacement, as for a lower replication factor."`
	LeaderChanges int              `json:"leaderChanges" doc:"The number of partitions that get another leader."`
	Bytes         int64            `json:"bytes" doc:"The bytes to copy, or 0 if the sizes are unknown."`
	Sized         bool             `json:"sized" doc:"Whether all healthy brokers have reported their replicas' sizes."`
	Rate          int64            `json:"rate" doc:"The replication throttle per receiving broker, in bytes/s."`
	Seconds       int64            `json:"seconds" doc:"The expected duration, or 0 if the sizes are unknown."`
	Brokers       []BrokerLoad     `json:"brokers" doc:"Each broker's replicas, leaders and bytes, now and after the goals are reached."`
	Blocked       NamedPartitions  `json:"blocked" doc:"The partitions that cannot move now."`
	Stalling      NamedPartitions  `json:"stalling" doc:"The partitions that reject acks=all writes during their move."`
	Uneven        string           `json:"uneven,omitempty" doc:"Why a rebalance leaves the disk usage uneven."`
	Endless       string           `json:"endless,omitempty" doc:"Why the moves can never finish, if they go to dummy brokers that do not catch up."`
	Refusal       string           `json:"refusal,omitempty" doc:"In a dry run: why the same request with store would be refused. Missing if it would not."`
	Notes         []string         `json:"notes" doc:"Warnings, such as why the work will not start at once."`
	Assignments   []PartitionOrder `json:"assignments,omitempty" doc:"The new replicas of each partition that changes."`
	Offset        int64            `json:"offset" doc:"The metadata offset that includes the change, or on which a dry run was planned."`

	// Placed has those of GoalChange.Place whose replicas are not in their directories yet. Dir is the present one, or empty.
	Placed []Placement `json:"-"`

	AutomaticDemotion *AutomaticDemotion `json:"automaticDemotion,omitempty" doc:"The broker that a policy keeps demoted, whatever the goals are."`
}

// BrokerLoad is what a broker holds now, and once the goals are reached.
type BrokerLoad struct {
	Broker int32  `json:"broker" doc:"The id of the broker."`
	Rack   string `json:"rack,omitempty" doc:"The broker's rack. Missing if it has none."`
	Now    Load   `json:"now" doc:"The broker's current load, without replicas that it is still copying."`
	Goal   Load   `json:"goal" doc:"The broker's load after the planned moves."`
}

// Load is what a broker holds.
type Load struct {
	Replicas int   `json:"replicas" doc:"The number of its replicas."`
	Leaders  int   `json:"leaders" doc:"The number of partitions that it leads."`
	Bytes    int64 `json:"bytes" doc:"The size of its replicas, or 0 if the sizes are unknown."`
}

// NamedPartitions counts partitions, and names the first 100.
type NamedPartitions struct {
	Count int              `json:"count" doc:"The total number of affected partitions, including unlisted ones."`
	First []NamedPartition `json:"first" doc:"The first 100 of them, without those of topics that the caller may not describe."`
}

// NamedPartition is a partition with the reason why it is listed.
type NamedPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Reason    string `json:"reason" doc:"Why the partition is listed, in words."`
}

// PartitionOrder is one row of a file for kafka-reassign-partitions.
type PartitionOrder struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Replicas  []int32  `json:"replicas" doc:"The brokers that will hold the partition, the preferred leader first."`
	LogDirs   []string `json:"log_dirs,omitempty" doc:"The directory of each replica, or any. Missing if all are any."`
}

// SetLogDir names the directory of a broker's replica, if the row has one.
func (o *PartitionOrder) SetLogDir(broker int32, dir string) {
	i := slices.Index(o.Replicas, broker)
	if i < 0 {
		return
	}
	if o.LogDirs == nil {
		o.LogDirs = slices.Repeat([]string{AnyLogDir}, len(o.Replicas))
	}
	o.LogDirs[i] = dir
}

// GoalState is what the balancer does.
type GoalState string

// The states of the balancer.
const (
	// GoalsReached means that all goals are reached, or that there are none. No throttle remains.
	GoalsReached GoalState = "reached"
	// GoalsPlanning means that the balancer has yet to plan the moves.
	GoalsPlanning GoalState = "planning"
	// GoalsMoving means that the balancer carries out its plan.
	GoalsMoving GoalState = "moving"
	// GoalsBlocked means that work remains, and that none of it can start.
	GoalsBlocked GoalState = "blocked"
	// GoalsPaused means that the goals wait until an operator resumes them.
	GoalsPaused GoalState = "paused"
)

// Progress says how far the stored goals are.
type Progress struct {
	Goals      []Goal          `json:"goals" doc:"The stored goals, including the goals of policies."`
	State      GoalState       `json:"state" doc:"reached, planning, moving, blocked or paused. Without goals it is reached."`
	Reason     string          `json:"reason,omitempty" doc:"Why the goals are paused, or why moves wait."`
	Endless    string          `json:"endless,omitempty" doc:"Why a running move can never finish, if it goes to a dummy broker that does not catch up."`
	Moves      int             `json:"moves" doc:"The total of replicas to copy, including those copied since the balancer last had no work."`
	MovesLeft  int             `json:"movesLeft" doc:"The replicas that remain to be copied, including those that are being copied."`
	Bytes      int64           `json:"bytes" doc:"The total of bytes to copy, counted in the same way."`
	BytesLeft  int64           `json:"bytesLeft" doc:"The bytes that remain to be copied."`
	Sized      bool            `json:"sized" doc:"Whether all healthy brokers have reported their replicas' sizes. If not, the bytes may be too low."`
	Rate       int64           `json:"rate" doc:"The replication throttle per receiving broker, in bytes/s."`
	RateNeeded int64           `json:"rateNeeded,omitempty" doc:"The rate that a move needs to catch up, if the present one is too low."`
	Running    []RunningMove   `json:"running" doc:"The moves that run now, in topics that the caller may describe."`
	Blocked    NamedPartitions `json:"blocked" doc:"The partitions that cannot move now."`

	BySteadyISR int `json:"bySteadyIsr,omitempty" doc:"The partitions that were changed on a steady ISR, without a fresh comparison of logs."`
}

// RunningMove is a replica that is being copied.
type RunningMove struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int32  `json:"from" doc:"The broker whose replica the move replaces, or -1 if it only adds one."`
	To        int32  `json:"to" doc:"The broker that gets the replica. It equals from if the replica moves to another disk."`
	FromDir   string `json:"fromDir,omitempty" doc:"For a move within a broker: the log directory that the replica leaves."`
	ToDir     string `json:"toDir,omitempty" doc:"For a move within a broker: the log directory that gets it."`
	Bytes     int64  `json:"bytes" doc:"The bytes that the new replica has to copy in all, or 0 if that is unknown."`
	Copied    int64  `json:"copied" doc:"The bytes that the new replica had copied at its last report."`
	Problem   string `json:"problem,omitempty" doc:"Why the move is slow, or what it waits for."`
}

// IsLocal reports whether the replica only moves to another disk of its broker, which is no reassignment.
func (m RunningMove) IsLocal() bool { return m.From == m.To }

// Finding is what the brokers' logs have shown for an operator's election.
type Finding struct {
	// Text has the figures, and says why they decide as they do.
	Text string
	// Wait is the time after which a refused election may succeed. It is 0 if waiting does not help.
	Wait time.Duration
	// Slow says that a refused election only waits for a slow broker. Further attempts continue the comparison of its logs.
	Slow bool
}

// GoalsFeature is the name of a feature in the registration of each controller that knows goals.
const GoalsFeature = goals.Feature

// GoalsLevel is the version of GoalsFeature in this release.
const GoalsLevel = goals.Level
