package records

// This file has the identity of a member of the quorum, and its form as text.

import (
	"fmt"
	"strconv"
	"strings"
)

// ReplicaKey identifies a controller by its node id and the id of its data directory (KIP-853). A
// node that comes back with an empty directory has another key.
type ReplicaKey struct {
	ID          int32
	DirectoryID UUID
}

// String returns ID:DIRECTORY.
func (k ReplicaKey) String() string { return strconv.Itoa(int(k.ID)) + ":" + k.DirectoryID.String() }

// ParseReplicaKey reads the form that String returns.
func ParseReplicaKey(text string) (ReplicaKey, error) {
	nodeText, directoryText, hasColon := strings.Cut(text, ":")
	nodeID, err := strconv.ParseInt(nodeText, 10, 32)
	if err != nil || !hasColon {
		return ReplicaKey{}, fmt.Errorf("%q is not a replica key: expected ID:DIRECTORY", text)
	}

	directoryID, err := ParseUUID(directoryText)
	if err != nil {
		return ReplicaKey{}, fmt.Errorf("replica key %q: %w", text, err)
	}
	return ReplicaKey{ID: int32(nodeID), DirectoryID: directoryID}, nil
}
