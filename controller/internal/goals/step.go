package goals

import (
	"fmt"
	"strings"
	"time"

	"yakt/controller/image"
)

// The configs of Kafka with which the balancer throttles. It throttles only the new replica, on the
// follower's side: replicas in sync would use up the quota of any other list, and the move would
// never finish.
const (
	RateConfig = "follower.replication.throttled.rate"     // as the default of all brokers
	ListConfig = "follower.replication.throttled.replicas" // of a topic
)

// Throttled returns the entries of a topic's ListConfig.
func Throttled(img *image.Image, topic string) []string { return Listed(img, topic, ListConfig) }

// Listed returns the entries of one of a topic's lists of throttled replicas.
func Listed(img *image.Image, topic, config string) []string {
	list, _ := img.Config(image.ConfigTopic, topic, config)
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r <= ' ' })
}

// Entry returns the entry for a replica.
func Entry(partition, broker int32) string { return fmt.Sprint(partition, ":", broker) }

const (
	defaultRate      = 50 << 20
	defaultDiskLimit = 80
)

// Step is what the balancer wants the writer to do next. It was decided on an earlier image, so the
// writer drops it if the state is no longer Before.
type Step struct {
	Before, After State // the writer sets Throttle and Listed in After
	Changes       []Change
}

// Change is a change of one partition. The writer drops it if the partition has a later epoch.
type Change struct {
	Partition
	Epoch      int32
	Kind       ChangeKind
	Replicas   []int32   // for Start and Set
	Leader     int32     // for Set
	ValidUntil time.Time // when the evidence for it expires; zero: never
}

// Holds reports whether the decision is still valid.
func (c Change) Holds(p *image.Partition, now time.Time) bool {
	return p.PartitionEpoch == c.Epoch && (c.ValidUntil.IsZero() || !now.After(c.ValidUntil))
}

// ChangeKind is the kind of a Change.
type ChangeKind int8

// The kinds of changes.
const (
	Start  ChangeKind = iota // the reassignment of a move
	Cancel                   // that reassignment
	Set                      // the leader, and the list without any new replica
)

// Choice is the leader that an operator's election may give a partition. With the leader None, it is up
// to the usual rules.
type Choice struct {
	Change
	Objection string // why there must be no election now
}
