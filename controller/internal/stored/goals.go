package stored

// This file has the values of the balancer's goals and of their settings. disks.go has those for single log directories.

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"yakt/records"
)

// Drain is the goal that a broker has no replicas.
type Drain struct {
	// Repair says that a policy has set the goal, because the broker is dead.
	Repair bool
}

// drainFormat is "true" or "repair".
var drainFormat = &format[Drain]{
	encode: func(d Drain) string {
		if d.Repair {
			return "repair"
		}
		return "true"
	},
	decode: func(text string) (Drain, bool) { return Drain{Repair: text == "repair"}, true },
}

// Scope limits a rebalance to some topics. Each field has names or patterns, separated by commas. The zero value
// covers all topics.
type Scope struct {
	// Topics names the topics to rebalance. If it is empty, all are.
	Topics string
	// Except names the topics to leave alone, even if Topics names them too.
	Except string
}

// Work is the copying that an operator has agreed to.
type Work struct {
	// Moves is the number of replicas to copy.
	Moves int
	// Bytes is their size, or 0 if the preview had no sizes.
	Bytes int64
	// Sized says that the preview had the brokers' sizes. Nothing then moves without them.
	Sized bool
	// Offset is the end of the metadata log at the preview. It tells a goal that is set again from the earlier one.
	Offset int64
}

// Throttle is what the balancer has done to a rate of all brokers. In both fields, "" means no rate.
type Throttle struct {
	// Ours is the rate that the balancer has set for all brokers.
	Ours string
	// Previous is the rate that the balancer restores after the last move.
	Previous string
}

var throttleFormat = pair(func(t *Throttle) (a, b *string) { return &t.Ours, &t.Previous })

// Relief is the goal to take replicas off one log directory of a broker.
type Relief struct {
	// Keep is the bytes of replicas that may stay in the directory.
	Keep int64
	// Space is what the replicas and the free space must add up to afterwards. If the sum has fallen below it, the
	// moves have freed nothing: the old replicas are not deleted yet, or the new ones share the file system.
	Space int64
	// Dir is the path of the directory.
	Dir string
	// Bytes is what the relief was to move at its start, and Targets has the brokers that were to get that.
	Bytes   int64
	Targets []int32
}

// reliefFormat is Keep, Space and Dir in Go's quotes, and then optionally Bytes and the Targets.
var reliefFormat = &format[Relief]{encode: Relief.encode, decode: decodeRelief}

func (r Relief) encode() string {
	text := fmt.Sprintf("%d %d %q", r.Keep, r.Space, r.Dir)
	if r.Bytes == 0 {
		return text
	}
	text += fmt.Sprint(" ", r.Bytes)
	for _, id := range r.Targets {
		text += fmt.Sprint(" ", id)
	}
	return text
}

// decodeRelief reads what encode has written. A release with level 3 neither writes nor reads what follows the path.
func decodeRelief(text string) (r Relief, ok bool) {
	if !scan(text, "%d %d %q", &r.Keep, &r.Space, &r.Dir) {
		return Relief{}, false
	}

	endOfPath := strings.LastIndexByte(text, '"')
	for i, field := range strings.Fields(text[endOfPath+1:]) {
		number, err := strconv.ParseInt(field, 10, 64)
		switch {
		case err != nil:
			return r, true
		case i == 0:
			r.Bytes = number
		default:
			r.Targets = append(r.Targets, int32(number))
		}
	}
	return r, true
}

// AutoFactor is a replication factor that nobody has chosen. The zero value stands for none.
type AutoFactor struct {
	// Replicas is the number that the controller has given the topic, or that its goal is giving it.
	Replicas int
	// Created is when the topic was created.
	Created time.Time
}

// With returns the factor with another number of replicas.
func (f AutoFactor) With(replicas int) AutoFactor {
	f.Replicas = replicas
	return f
}

// Record returns the record that stores the factor for a topic. For the zero value, it deletes the stored one.
func (f AutoFactor) Record(topic records.UUID) records.Record {
	return AutoFactors.Of(topic).SetOrDelete(f, f.Replicas > 0)
}

// autoFactorFormat is Replicas, and Created in milliseconds since 1970. An invalid text is the zero value, so that it gets deleted.
var autoFactorFormat = &format[AutoFactor]{
	encode: func(f AutoFactor) string { return fmt.Sprint(f.Replicas, f.Created.UnixMilli()) },
	decode: func(text string) (AutoFactor, bool) {
		var replicas int
		var created int64
		if !scan(text, "%d %d", &replicas, &created) {
			return AutoFactor{}, true
		}
		return AutoFactor{Replicas: replicas, Created: time.UnixMilli(created)}, true
	},
}
