package goals

import (
	"fmt"
	"strings"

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
func Throttled(img *image.Image, topic string) []string {
	list, _ := img.Config(image.ConfigTopic, topic, ListConfig)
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
	Preferred     bool // also elect all preferred leaders
}

// Change is a change of one partition. The writer drops it if the partition has a later epoch.
type Change struct {
	Partition
	Epoch    int32
	Kind     ChangeKind
	Replicas []int32 // for Assign
}

// ChangeKind is the kind of a Change.
type ChangeKind int8

// The kinds of changes.
const (
	Assign ChangeKind = iota // start a move; without a new replica, change the list at once and elect
	Cancel                   // cancel the move
	Elect                    // give the leadership to the first replica that is fit and not demoted
)
