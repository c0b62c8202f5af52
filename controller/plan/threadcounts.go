package plan

// Strimzi sends a change of the cluster's thread counts to whichever node it rolls first, and restarts a controller that
// refuses it. A running broker can only halve or double a pool, and drops all later changes of its configs after a larger
// step. This file makes that check in the broker's place, as Kafka's DynamicThreadPool does.

import (
	"cmp"
	"strconv"

	"yakt/controller/configs"
)

// isSafeThreadCountChange reports whether the brokers are known to accept a change of a default for all of them. before
// has those defaults without the change.
func (v *View) isSafeThreadCountChange(change configChange, before map[string]string) bool {
	kafkaDefault, isPool := configs.ThreadPools()[change.key]
	if !isPool {
		return false
	}

	var static string // It stays empty, and so no number, if the brokers' file is not known.
	if v.BrokerFile != nil {
		static = cmp.Or(v.BrokerFile[change.key], kafkaDefault)
	}
	oldText := cmp.Or(before[change.key], static)
	newText := static
	if change.value != nil {
		newText = *change.value
	}

	oldCount, oldErr := strconv.ParseInt(configs.Trim(oldText), 10, 32)
	newCount, newErr := strconv.ParseInt(configs.Trim(newText), 10, 32)
	return oldErr == nil && newErr == nil && newCount >= oldCount/2 && newCount <= oldCount*2
}
