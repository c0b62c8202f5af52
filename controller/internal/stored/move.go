package stored

// This file describes one move of the balancer. How far a move is, is never stored: it is read from the partition.
// So a failover, a lost batch and a cancellation by another tool need no case of their own
// (docs/design/goals-and-balancer.md#the-balancer-stores-goals-not-plans).

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/records/collections"
)

// Move gives a partition one new replica. Its first step is a reassignment (KIP-455) that only appends that replica
// to the list. The second step drops a replica, orders the rest and elects the leader, which is safe only
// once the new replica has the leader's records.
type Move struct {
	// Add is the broker that gets the new replica.
	Add int32
	// Remove is the broker that loses its replica, or -1 if the replication factor rises.
	Remove int32
	// Automatic says that a policy has asked for the move, and no operator. That decides which limits apply to it.
	Automatic bool
	// Listed says that the balancer has put the new replica into the topic's list of throttled ones.
	Listed bool
	// FinalReplicas is the list after the second step. It is nil if the reassignment does everything, which is the
	// only kind of move that a release with level 1 knows.
	FinalReplicas []int32
	// Interrupted is a move of the same partition whose new replica has been in sync, and which continues after this one.
	// It is nil for most moves. Only its Add, Remove, Automatic and Interrupted are stored.
	Interrupted *Move
}

// Stage is how far a move is.
type Stage int8

// The stages, in their order.
const (
	// Announced means that the move is stored and throttled, but has not started. Without this stage, brokers would
	// copy before they throttle.
	Announced Stage = iota
	// Copying means that the partition has the new replica, but not in its ISR.
	Copying
	// Added means that the new replica is in the ISR, and the second step is due.
	Added
	// Ended means that only the throttle is left.
	Ended
	// Replaced means that somebody else has reassigned the partition.
	Replaced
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
	default:
		return Copying // The new replica has joined the ISR, which ended the reassignment, and has left it again.
	}
}

// Begun reports whether a partition has the new replica, and the move is not over.
func (m Move) Begun(p *image.Partition) bool {
	stage := m.Stage(p)
	return stage == Copying || stage == Added
}

// isReassigning reports whether the running reassignment of a partition is the first step of this move.
func (m Move) isReassigning(p *image.Partition) bool {
	switch {
	case !slices.Equal(p.Adding, []int32{m.Add}):
		return false
	case m.FinalReplicas != nil:
		return len(p.Removing) == 0 && m.onlyRemovalLeft(p)
	case m.Remove < 0:
		return len(p.Removing) == 0
	default:
		return slices.Equal(p.Removing, []int32{m.Remove}) // A release with level 1 moves in one step.
	}
}

// onlyRemovalLeft reports whether a partition without the replica Remove has the final replicas, in any order.
func (m Move) onlyRemovalLeft(p *image.Partition) bool {
	kept := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return id == m.Remove })
	slices.Sort(kept)
	final := slices.Sorted(slices.Values(m.FinalReplicas))
	return slices.Equal(kept, final)
}

// InEffect returns the move that a partition is in. That is the interrupted one before this move has started, and after
// it has ended or was taken back.
func (m Move) InEffect(p *image.Partition) Move {
	if m.Interrupted == nil || p.Reassigning() || len(p.Replicas) != len(m.FinalReplicas) {
		return m
	}

	resumed := *m.Interrupted
	if !p.HasReplica(m.Remove) {
		// If both moves were to replace the same replica, their new replicas compete for its place.
		resumed = resumed.withSourceReplaced(m.Remove, m.Add)
	}
	if !p.HasReplica(resumed.Add) || !p.HasReplica(resumed.Remove) {
		return m // Somebody else has reassigned the partition.
	}
	resumed.FinalReplicas = resumed.Apply(p.Replicas)
	return resumed
}

// withSourceReplaced returns a copy in which the move, and each that it interrupts, removes another replica instead of source.
func (m Move) withSourceReplaced(source, replacement int32) Move {
	if m.Remove == source {
		m.Remove = replacement
	}
	if m.Interrupted != nil {
		m.Interrupted = new(m.Interrupted.withSourceReplaced(source, replacement))
	}
	return m
}

// NewReplicas returns the brokers that get a replica from the move, and from those that it interrupts.
func (m Move) NewReplicas() []int32 {
	if m.Interrupted == nil {
		return []int32{m.Add}
	}
	return append(m.Interrupted.NewReplicas(), m.Add)
}

// Apply returns a copy of a list in which Add has the place of Remove, and no other. If the list lacks Remove, Add comes
// last.
func (m Move) Apply(replicas []int32) []int32 {
	list := slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool { return id == m.Add })
	i := slices.Index(list, m.Remove)
	if i < 0 {
		return append(list, m.Add)
	}
	list[i] = m.Add
	return list
}

// Target returns the replicas that a partition has once its reassignment or its moves have ended. For a partition
// without a move, use the zero value.
func (m Move) Target(p *image.Partition) []int32 {
	m = m.InEffect(p)
	if m.FinalReplicas != nil && m.Begun(p) {
		return m.replicasAfterAll()
	}
	if len(p.Removing) == 0 {
		return p.Replicas
	}

	leaves := func(id int32) bool { return slices.Contains(p.Removing, id) }
	staying := slices.DeleteFunc(slices.Clone(p.Replicas), leaves)
	if len(staying) == 0 {
		// The log of an older release can mark all replicas of a partition as leaving. Then none ever does.
		return p.Replicas
	}
	return staying
}

// replicasAfterAll returns FinalReplicas after the interrupted moves have ended too. One whose source is gone by then is taken back.
func (m Move) replicasAfterAll() []int32 {
	replicas := m.FinalReplicas
	for earlier := m.Interrupted; earlier != nil; earlier = earlier.Interrupted {
		if slices.Contains(replicas, earlier.Remove) {
			replicas = earlier.Apply(replicas)
		} else {
			replicas = collections.Without(replicas, earlier.Add)
		}
	}
	return replicas
}

// Equal reports whether two moves are stored in the same way.
func (m Move) Equal(o Move) bool {
	return m.encode() == o.encode() && m.encodeOrigin() == o.encodeOrigin()
}

// moveFormat is Add, Remove and Listed, and then the FinalReplicas.
var moveFormat = &format[Move]{encode: Move.encode, decode: decodeMove}

func (m Move) encode() string {
	text := fmt.Sprint(m.Add, m.Remove, m.Listed)
	for _, id := range m.FinalReplicas {
		text += " " + strconv.Itoa(int(id))
	}
	return text
}

func decodeMove(text string) (m Move, valid bool) {
	const fixedParts = 3
	parts := strings.Fields(text)
	if len(parts) < fixedParts || !scan(text, "%d %d %t", &m.Add, &m.Remove, &m.Listed) {
		return Move{}, false
	}

	for _, part := range parts[fixedParts:] {
		id, valid := brokerID.decode(part)
		if !valid {
			return Move{}, false
		}
		m.FinalReplicas = append(m.FinalReplicas, id)
	}
	return m, true
}

// originFormat is Add, Remove and Automatic, and then the same for each interrupted move, the latest first. An origin has a key of
// its own, because older releases would take any further part of a move for one of its replicas.
var originFormat = &format[Move]{
	encode: Move.encodeOrigin,
	decode: func(text string) (Move, bool) {
		origin := decodeOrigin(strings.NewReader(text))
		if origin == nil {
			return Move{}, false
		}
		return *origin, true
	},
}

func (m Move) encodeOrigin() string {
	text := fmt.Sprint(m.Add, m.Remove, m.Automatic)
	if m.Interrupted != nil {
		text += " " + m.Interrupted.encodeOrigin()
	}
	return text
}

// decodeOrigin reads what encodeOrigin has written. It returns nil if the text is invalid, or at its end.
func decodeOrigin(text io.Reader) *Move {
	var m Move
	if _, err := fmt.Fscan(text, &m.Add, &m.Remove, &m.Automatic); err != nil {
		return nil
	}
	m.Interrupted = decodeOrigin(text)
	return &m
}

// ReadOrigin completes a move with its origin, and reports whether the image has one for it.
//
// An older release may be the active controller in between. It stores moves without an origin, and leaves the origins of
// the moves that it ends. So an origin names the two brokers of its move, and counts for no other.
func (m *Move) ReadOrigin(img *image.Image, at image.PartitionKey) (found bool) {
	origin, found := Origins.Of(at).Get(img)
	if !found || origin.Add != m.Add || origin.Remove != m.Remove {
		return false
	}

	m.Automatic = origin.Automatic
	m.Interrupted = origin.Interrupted
	return true
}
