package httpapi

// This file finds out which brokers have no authorizer, for the responses that say who has access. It sends nothing to a broker.

import (
	"context"
	"time"
)

// authorizersTimeout limits a standby's wait for the active controller. ACLs must stay readable without one.
const authorizersTimeout = 2 * time.Second

// brokersWithoutAuthorizer returns the sorted ids of the brokers that are known to enforce no ACLs.
func (s *Server) brokersWithoutAuthorizer(ctx context.Context) []int32 {
	if s.config.Admin != nil && s.config.Admin.Active() {
		return s.config.Admin.BrokersWithoutAuthorizer()
	}

	ctx, cancel := context.WithTimeout(ctx, authorizersTimeout)
	defer cancel()
	facts, _ := s.recentFacts(ctx) // After an error no broker is known.
	for _, member := range facts.Members {
		if member.ID == facts.LeaderID && member.Node != nil {
			return member.Node.BrokersWithoutAuthorizer
		}
	}
	return nil
}
