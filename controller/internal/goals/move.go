package goals

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
)

// Move gives a partition one new replica. Its first step is a reassignment that only appends that replica
// to the list. The second step drops a replica, orders the rest and elects the leader, which is safe only
// once the new replica has the leader's records.
type Move struct {
	Add, Remove int32 // Remove may be None
	Listed      bool  // the balancer has put the new replica into the topic's list of throttled ones
	// FinalReplicas is the list after the second step, or nil if the reassignment does everything. Level 1 knows only that.
	FinalReplicas []int32
}

// Stage is how far a move is.
type Stage int8

// The stages, in their order.
const (
	Announced Stage = iota // it is stored and throttled; brokers would otherwise copy before they throttle
	Copying                // the new replica is not in the ISR
	Added                  // it is in the ISR, and the second step is due
	Ended                  // only the throttle is left
	Replaced               // somebody else has reassigned the partition
)

// Stage reads from a partition how far its move is.
func (m Move) Stage(p *image.Partition) Stage {
	switch {
	case p.Reassigning() && m.isReassigning(p):
		return Copying
	case p.Reassigning():
		return Replaced
	case !p.HasReplica(m.Add):
		return Announced
	case m.FinalReplicas == nil || slices.Equal(p.Replicas, m.FinalReplicas):
		return Ended
	case !m.onlyRemovalLeft(p):
		return Replaced
	case p.InISR(m.Add):
		return Added
	}
	return Copying
}

// Begun reports whether a partition has the new replica, and the move is not over.
func (m Move) Begun(p *image.Partition) bool {
	stage := m.Stage(p)
	return stage == Copying || stage == Added
}

// isReassigning reports whether the first step is the reassignment of a partition.
func (m Move) isReassigning(p *image.Partition) bool {
	switch {
	case !slices.Equal(p.Adding, []int32{m.Add}):
		return false
	case m.FinalReplicas != nil:
		return len(p.Removing) == 0 && m.onlyRemovalLeft(p)
	case m.Remove == None:
		return len(p.Removing) == 0
	}
	return slices.Equal(p.Removing, []int32{m.Remove})
}

// onlyRemovalLeft reports whether the second step would only drop Remove from a partition.
func (m Move) onlyRemovalLeft(p *image.Partition) bool {
	kept := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return id == m.Remove })
	slices.Sort(kept)
	return slices.Equal(kept, slices.Sorted(slices.Values(m.FinalReplicas)))
}

// Target returns the replicas that a partition has once its reassignment or this move has ended. Without
// a move, use the zero value.
func (m Move) Target(p *image.Partition) []int32 {
	if m.FinalReplicas != nil && m.Begun(p) {
		return m.FinalReplicas
	}
	// The log of an older release can mark all replicas of a partition as leaving. Then none ever does.
	leaves := func(id int32) bool { return slices.Contains(p.Removing, id) }
	if len(p.Removing) == 0 || !slices.ContainsFunc(p.Replicas, func(id int32) bool { return !leaves(id) }) {
		return p.Replicas
	}
	return slices.DeleteFunc(slices.Clone(p.Replicas), leaves)
}

// Equal reports whether two moves are stored in the same way.
func (m Move) Equal(o Move) bool {
	return m.Add == o.Add && m.Remove == o.Remove && m.Listed == o.Listed && slices.Equal(m.FinalReplicas, o.FinalReplicas)
}

func (m Move) encode() string {
	text := fmt.Sprint(m.Add, m.Remove, m.Listed)
	for _, id := range m.FinalReplicas {
		text += " " + strconv.Itoa(int(id))
	}
	return text
}

func (m *Move) decode(text string) bool {
	if !scan(text, "%d %d %t", &m.Add, &m.Remove, &m.Listed) {
		return false
	}
	fields := strings.Fields(text)
	for _, field := range fields[min(3, len(fields)):] {
		id, err := strconv.ParseInt(field, 10, 32)
		if err != nil {
			return false
		}
		m.FinalReplicas = append(m.FinalReplicas, int32(id))
	}
	return true
}
