package config

import "yakt/httpapi/health/guarantee"

// Elections returns the settings on which the durability guarantee depends.
func (s *Settings) Elections() *guarantee.Settings {
	return &guarantee.Settings{
		UncleanElection: s.UncleanElection,
		RecoveryOff:     !s.UncleanRecovery,
		WaitLimited:     s.RecoveryStartupTimeout != nil,
	}
}
