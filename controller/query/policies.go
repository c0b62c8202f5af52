package query

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
)

// This file has the policies, and what the active controller watches for them. HTTP serves the types as they are.

// Policies are the rules that operators have given a cluster.
type Policies struct {
	Values    map[string]string `json:"values" doc:"Each policy by its name, with a value such as 30m or 85%, or off."`
	Protected []string          `json:"protected" doc:"Names and patterns of the topics that cannot be deleted."`
	HeldUntil time.Time         `json:"heldUntil,omitzero" doc:"No automatic move starts before."`
	Paused    bool              `json:"paused" doc:"No automatic move starts until the goals are resumed."`
}

// PoliciesOf returns the policies that an image stores. visible says which topics the caller may know.
func PoliciesOf(img *image.Image, now time.Time, visible func(topic string) bool) Policies {
	s := goals.Read(img)
	p := Policies{Values: map[string]string{}, Paused: s.PoliciesPaused(img)}
	for _, policy := range goals.Settable() {
		if p.Values[policy.String()] = "off"; s.Policies[policy] != 0 {
			p.Values[policy.String()] = policy.Text(s.Policies[policy])
		}
	}
	p.Protected = slices.DeleteFunc(append([]string{}, goals.Protections(img)...), func(t string) bool { return !visible(t) })
	if s.Policies.HoldLeft(now) > 0 {
		p.HeldUntil = time.UnixMilli(s.Policies[goals.HoldUntil]).UTC()
	}
	return p
}

// PolicyNotes returns what an operator may have overlooked in a change that has set some policies, and
// protected some topics. The image includes the change.
func PolicyNotes(img *image.Image, set, protected []string) []string {
	notes, all := []string{}, goals.ReadPolicies(img)
	sets := func(p goals.Policy) bool { return all[p] > 0 && slices.Contains(set, p.String()) }
	if sets(goals.RepairAfter) && all[goals.RepairAfter] < (5*time.Minute).Milliseconds() {
		notes = append(notes, "A broker that takes longer than repair.after to restart loses its replicas to others.")
	}
	if sets(goals.MinFactor) && all[goals.MinFactor] > int64(img.NumBrokers()) {
		notes = append(notes, fmt.Sprintf("No topic can be created until %d brokers are registered.", all[goals.MinFactor]))
	}
	if sets(goals.MinFactor) {
		notes = append(notes, "Topics that are created automatically need a default.replication.factor of at least that.")
	}
	if sets(goals.MaxPartitions) && all[goals.MaxPartitions] <= int64(img.NumPartitions()) {
		notes = append(notes, fmt.Sprintf("The cluster has %d partitions already, with those of Kafka's own topics.", img.NumPartitions()))
	}
	for _, pattern := range protected {
		if !goals.MatchesAny(img, pattern) {
			notes = append(notes, fmt.Sprintf("%s matches no topic yet; check the name.", ShellWord(pattern)))
		}
	}
	return notes
}

// ParseRate reads bytes a second, such as 100MiB.
func ParseRate(text string) (int64, error) { return goals.ParseRate(text) }

// RateText returns bytes a second as ParseRate reads them.
func RateText(bytes int64) string { return goals.MoveRate.Text(bytes) }

// Watch is what the active controller sees of the brokers' disks, and what its policies are about to do.
type Watch struct {
	Disks     []Disk           `json:"disks"`     // by broker
	Unchecked map[int32]string `json:"unchecked"` // why a broker does not tell its disks
	Threshold int              `json:"threshold"` // in percent
	Intents   []Intent         `json:"intents"`
	Outdated  []int32          `json:"outdated"` // voters that would not enforce the stored policies
}

// Disk is the file system of a broker's log directory.
type Disk struct {
	Broker        int32  `json:"broker"`
	Path          string `json:"path"`
	TotalBytes    int64  `json:"totalBytes"`
	FreeBytes     int64  `json:"freeBytes"`
	Percent       int    `json:"percent" doc:"Of the file system that the broker cannot use any more."`
	FullInSeconds int64  `json:"fullInSeconds,omitempty" doc:"At its recent growth. Missing: it does not grow."`
	Filling       bool   `json:"filling" doc:"It is above the threshold, and that threatens the broker."`
	Cordoned      bool   `json:"cordoned"`
}

// Intent is a move that a policy has yet to begin.
type Intent struct {
	Policy  string `json:"policy"`
	Broker  int32  `json:"broker"`
	Seconds int64  `json:"seconds"` // until it begins, unless it is held back
	Reason  string `json:"reason"`  // why it waits
	Held    bool   `json:"held"`    // it does not begin by waiting alone
}

// Roughly returns a time for people, such as "40 s" or "2 h 10 min".
func Roughly(seconds int64) string {
	switch minutes := (seconds + 30) / 60; {
	case seconds < 90:
		return fmt.Sprintf("%d s", max(seconds, 1))
	case minutes >= 48*60:
		return fmt.Sprintf("%d days", (minutes+12*60)/(24*60))
	default:
		return strings.TrimPrefix(fmt.Sprintf("%d h %d min", minutes/60, minutes%60), "0 h ")
	}
}
