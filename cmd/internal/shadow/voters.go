package shadow

// This file keeps the addresses of the voters, so that the shadow does not depend on the controllers in --server. They are
// stored in the data directory, and so survive a restart.

import (
	"maps"
	"slices"
	"strings"

	"yakt/cmd/internal/connect/client"
)

// knownVoters returns the address of each voter by its id. The caller must not change the map.
func (s *shadow) knownVoters() map[int32]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.voters
}

// updateVoters records the voters that were added, moved or removed since the follower connected to the active controller.
func (s *shadow) updateVoters(q *client.Quorum) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Only the follower checks that a controller belongs to the cluster and has the same log.
	if s.problem != nil || q.Leader != s.leader.Leader || q.Epoch != s.leader.Epoch {
		return
	}
	// An active controller that has been removed is the only one to ask until it resigns.
	voters := map[int32]string{}
	if addr, known := s.voters[q.Leader]; known {
		voters[q.Leader] = addr
	}
	for _, voter := range q.Voters() {
		known := s.voters[voter.ID]
		if slices.ContainsFunc(voter.Endpoints, func(e string) bool { return strings.HasSuffix(e, "://"+known) }) {
			voters[voter.ID] = known // A voter may have several listeners, and this is the one that the shadow uses.
		} else if len(voter.Endpoints) > 0 {
			voters[voter.ID] = voter.Address()
		}
	}
	s.voters = voters
}

// servers returns the addresses at which to look for the active controller. Those of --server come first, so that the
// shadow notices if they belong to another cluster.
func (s *shadow) servers() []string {
	all := slices.Clone(s.Cluster.Servers)
	for _, addr := range slices.Sorted(maps.Values(s.knownVoters())) {
		if !slices.Contains(all, addr) {
			all = append(all, addr)
		}
	}
	return all
}
