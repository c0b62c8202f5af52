package report

// This file shows the policies, and what the active controller watches for them. A policy is a rule by which the controller
// sets goals or refuses requests. Its stored value is a positive number, or 0 while it is off. HTTP serves the types as they
// are, and the tags "doc" describe their fields in its OpenAPI document.

import (
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/records/text/shell"
)

// Policies are the rules that operators have given a cluster.
type Policies struct {
	Values    map[string]string `json:"values" doc:"Each policy by its name, with a value such as 30m or 85%, or off."`
	Defaults  map[string]string `json:"defaults" doc:"The built-in values that apply while a policy is not set, such as move.rate."`
	Protected []string          `json:"protected" doc:"Names and patterns of the topics that cannot be deleted."`
	Exempt    []string          `json:"exempt" doc:"Names and patterns of the topics that no policy moves."`
	HeldUntil time.Time         `json:"heldUntil,omitzero" doc:"No automatic move starts before this time."`
	Paused    bool              `json:"paused" doc:"If true, no automatic move starts until the goals are resumed."`
}

// PoliciesOf returns the policies that an image stores. visible says which topics the caller may know.
func PoliciesOf(img *image.Image, now time.Time, visible func(topic string) bool) Policies {
	state := goals.Read(img)
	policies := Policies{Values: map[string]string{}, Paused: state.PoliciesPaused(img)}

	for _, policy := range goals.Settable() {
		value := state.Policies[policy]
		if value == 0 {
			policies.Values[policy.String()] = "off"
		} else {
			policies.Values[policy.String()] = policy.Text(value)
		}
	}

	// The default of warn.above depends on relieve.above.
	unset := goals.State{Policies: goals.Policies{goals.RelieveAbove: state.Policies[goals.RelieveAbove]}}
	policies.Defaults = map[string]string{
		goals.MoveRate.String():  goals.MoveRate.Text(unset.BytesPerSecond()),
		goals.WarnAbove.String(): goals.WarnAbove.Text(int64(unset.Policies.Threshold())),
	}

	protected := append([]string{}, goals.Protections(img)...) // The list is never nil, which JSON would show as null.
	policies.Protected = slices.DeleteFunc(protected, func(pattern string) bool { return !visible(pattern) })

	exempt := append([]string{}, state.Exemptions...)
	policies.Exempt = slices.DeleteFunc(exempt, func(pattern string) bool { return !visible(pattern) })

	if state.Policies.HoldLeft(now) > 0 {
		policies.HeldUntil = time.UnixMilli(state.Policies[goals.HoldUntil]).UTC()
	}
	return policies
}

// shortRepairDelay is the value of repair.after below which an operator is reminded that a restart can take longer.
const shortRepairDelay = 5 * time.Minute

// PolicyNotes returns what an operator may have overlooked in a change. set has the names of the policies that the change
// has set, and protected the names and patterns of the topics that it has protected or exempted. The
// image includes the change.
func PolicyNotes(img *image.Image, set, protected []string) []string {
	notes := []string{}
	values := goals.ReadPolicies(img)
	turnedOn := func(p goals.Policy) bool { return values[p] > 0 && slices.Contains(set, p.String()) }

	if turnedOn(goals.RepairAfter) && values[goals.RepairAfter] < shortRepairDelay.Milliseconds() {
		notes = append(notes, "A broker that takes longer than repair.after to restart has its replicas moved to other brokers.")
	}

	if turnedOn(goals.MaxShutdownDelay) {
		notes = append(notes, "Let each broker's supervisor wait for max.shutdown.delay plus the time of a normal shutdown, or it kills "+
			"a delayed broker. Set TimeoutStopSec in systemd, or terminationGracePeriodSeconds in Kubernetes.")
	}

	if turnedOn(goals.DemoteAfter) {
		notes = append(notes, "The demotion of a sick broker can lose messages that were written with acks=1.")
	}

	if turnedOn(goals.MinFactor) {
		minFactor := values[goals.MinFactor]
		if minFactor > int64(img.NumBrokers()) {
			notes = append(notes, fmt.Sprintf("No topic can be created until %d brokers are registered, because of min.replication.factor.",
				minFactor))
		}
		notes = append(notes, "Brokers cannot create topics automatically if their default.replication.factor "+
			"is below min.replication.factor.")
	}

	if turnedOn(goals.MaxPartitions) && values[goals.MaxPartitions] <= int64(img.NumPartitions()) {
		notes = append(notes,
			fmt.Sprintf("The cluster has %d partitions already, including those of Kafka's internal topics.", img.NumPartitions()))
	}

	for _, pattern := range protected {
		if !goals.MatchesAny(img, pattern) {
			notes = append(notes, fmt.Sprintf("%s matches no topic yet; check the name.", shell.Word(pattern)))
		}
	}
	return notes
}

// Watch is what the active controller sees of the brokers' disks, and what its policies are about to do.
type Watch struct {
	// Disks are sorted by broker.
	Disks []Disk `json:"disks"`
	// Unchecked says, by broker id, why a broker does not tell its disks.
	Unchecked map[int32]string `json:"unchecked"`
	// FailedDirs has the paths of the failed log directories, by broker id.
	FailedDirs map[int32][]string `json:"failedDirs,omitempty"`
	// AbandonedCopies has the folders that an operator has to remove, sorted by broker.
	AbandonedCopies []AbandonedCopy `json:"abandonedCopies,omitempty"`
	// Threshold is the percentage from which on a disk counts as filling up.
	Threshold int `json:"threshold"`
	// Intents are the moves that policies have yet to begin, or cannot go on with.
	Intents []Intent `json:"intents"`
	// Sick has the broker that demote.after has demoted, and those that it suspects.
	Sick []SickBroker `json:"sick,omitempty"`
	// Outdated has the voters that would not enforce the stored policies as the active controller.
	Outdated []int32 `json:"outdated"`
}

// AbandonedCopy is the unfinished copy of a replica, whose move to another disk of its broker can no longer end.
type AbandonedCopy struct {
	Broker    int32  `json:"broker"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Path is that of the log directory with the copy.
	Path string `json:"path"`
}

// SickBroker is a broker that the policy demote.after has demoted, or against which it has evidence.
type SickBroker struct {
	Broker  int32 `json:"broker"`
	Demoted bool  `json:"demoted"`
	// Blocked says that the policy does not act on its evidence.
	Blocked bool `json:"blocked"`
	// Detail says what the policy waits for.
	Detail string `json:"detail"`
}

// Disk is the file system of a broker's log directory.
type Disk struct {
	Broker        int32  `json:"broker" doc:"The id of the broker."`
	Path          string `json:"path" doc:"The path of the log directory on that broker."`
	TotalBytes    int64  `json:"totalBytes" doc:"The size of the directory's file system."`
	FreeBytes     int64  `json:"freeBytes" doc:"The bytes of that file system that the broker can still use."`
	Percent       int    `json:"percent" doc:"The percentage of the file system that is used or reserved."`
	FullInSeconds int64  `json:"fullInSeconds,omitempty" doc:"The estimated time until the disk is full. Missing if its usage does not grow."`
	Filling       bool   `json:"filling" doc:"Whether the usage has reached the threshold, and the free space is not ample."`
	Cordoned      bool   `json:"cordoned" doc:"Whether the directory is to get no new replicas."`
}

// Intent is a move that a policy has yet to begin, or cannot go on with.
type Intent struct {
	Policy  string `json:"policy" doc:"The name of the policy, such as repair.after."`
	Broker  int32  `json:"broker" doc:"The broker that would give up replicas."`
	Seconds int64  `json:"seconds" doc:"The time until the move begins, unless it is held back."`
	Reason  string `json:"reason" doc:"Why the move waits. It may be empty."`
	Held    bool   `json:"held" doc:"If true, the move is blocked, and waiting alone does not start it. See reason."`
}
