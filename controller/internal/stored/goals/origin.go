package goals

// This file stores the origin of a move, which says who has asked for it, and which move it interrupts. It has a key of its
// own, because older releases would take any further field of a move for one of its replicas.
//
// An older release may be the active controller in between. It stores moves without an origin, and leaves the origins of
// the moves that it ends. So an origin names the two brokers of its move, and counts for no other.

import (
	"fmt"
	"io"
	"strings"

	"yakt/controller/image"
	"yakt/controller/internal/stored/ownstate"
)

// originPrefix begins the key of an origin, after prefix. It stands among the policies, for the same reason as
// ownstate.DeferredPrefix.
const originPrefix = policyPrefix + "origin."

// originKey returns the key of the origin of the partition's move, without the prefix.
func originKey(p image.PartitionKey) string {
	return fmt.Sprintf("%s%s.%d", originPrefix, p.Topic, p.ID)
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

// readOrigin completes a move with its origin, and reports whether the image has one for it.
func (m *Move) readOrigin(img *image.Image, at image.PartitionKey) (found bool) {
	text, _ := img.Config(image.ConfigBroker, ownstate.Resource, prefix+originKey(at))
	origin := decodeOrigin(strings.NewReader(text))
	if origin == nil || origin.Add != m.Add || origin.Remove != m.Remove {
		return false
	}

	m.Automatic = origin.Automatic
	m.Interrupted = origin.Interrupted
	return true
}

// readOrigins completes the moves of a state that has all its goals.
func (s *State) readOrigins(img *image.Image) {
	for at, m := range s.Moves {
		if found := m.readOrigin(img, at); !found {
			// This is how the older release that has stored the move has treated it.
			m.Automatic = s.PolicyMovesOff(m.Remove)
		}

		// An operator's drain ends the repair or the relief of its broker, and takes their moves over.
		if s.OperatorDrains(m.Remove) {
			m.Automatic = false
		}
		s.Moves[at] = m
	}
}
