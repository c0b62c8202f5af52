package config

import "yakt/httpapi"

// Elections returns the settings on which the durability guarantee depends.
func (s *Settings) Elections() *httpapi.ElectionFacts {
	return &httpapi.ElectionFacts{
		UncleanElection: s.UncleanElection,
		RecoveryOff:     !s.UncleanRecovery,
		WaitLimited:     s.RecoveryStartupTimeout != nil,
	}
}
