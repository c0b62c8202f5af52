package goals

// This file has the stored form of a relief: the goal with which the policy relieve.above takes replicas off a disk
// that is too full. Package policies decides when one begins, and what it moves.

import (
	"fmt"
	"strconv"
	"strings"

	"yakt/records/collections"
)

// ReliefMargin is the number of percentage points below its threshold to which a relief brings a disk.
const ReliefMargin = 5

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

// EndRelief removes the relief of a broker from the goals, and keeps it in Relieved. A later relief can then check
// whether this one has freed its space.
func (s *State) EndRelief(broker int32) {
	collections.Put(&s.Relieved, broker, s.Relieve[broker])
	delete(s.Relieve, broker)
}
