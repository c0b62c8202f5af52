package config

import "slices"

// ControllerAddrs returns the addresses of the other controllers that the file and -e name.
func (s *Settings) ControllerAddrs() []string {
	all := slices.Clone(s.bootstrap)
	for _, p := range slices.Concat(s.Peers, s.voters) {
		all = append(all, p.Addr)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(addr string) bool { return SameAddr(addr, s.ownAddr()) })
}

// CleartextKey decides about passwords from other machines without TLS.
const CleartextKey = "yakt.allow.cleartext.passwords"

// CleartextPlain reports whether the mechanism PLAIN works without TLS, as it does in Kafka.
func (s *Settings) CleartextPlain() bool {
	return s.CleartextPasswords || s.Properties[CleartextKey] == ""
}
