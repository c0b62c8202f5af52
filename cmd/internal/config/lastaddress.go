package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"yakt/raftlog"
	"yakt/raftlog/migrate"
)

// Lookups in DNS can decide which address a node advertises. After a power failure they may fail or be
// stale, and the node would then take a name that the others do not know, or cannot reach. So a node
// keeps the address at which it last served, until its settings or the name of its machine change.

// lastAddressFile is the note in a data directory that has a lastAddress.
const lastAddressFile = "advertised.json"

// lastAddress is the address at which a node has last served.
type lastAddress struct {
	// Address is the advertised HOST:PORT of the first listener.
	Address string `json:"address"`
	// DerivedFrom has everything besides DNS that has led to that address.
	DerivedFrom string `json:"derivedFrom"`
}

// describeAddressInputs returns the text for lastAddress.DerivedFrom. Call it before Advertise is derived.
func (s *Settings) describeAddressInputs() string {
	listed := s.bootstrapServers
	own := slices.IndexFunc(s.listedVoters, func(v raftlog.Peer) bool { return v.NodeID == s.NodeID })
	if own >= 0 {
		listed = []string{s.listedVoters[own].Addr}
	}
	machine, _ := os.Hostname() // without a name, the other inputs decide
	return fmt.Sprintf("machine=%s listener=%s advertised=%s listed=%v", machine, s.Addr, s.Advertise, listed)
}

// lastServedAt returns the address at which this node has last served with the same inputs, or "".
func (s *Settings) lastServedAt() string {
	var last lastAddress
	err := migrate.ReadNote(filepath.Join(s.DataDir, lastAddressFile), &last)
	if err != nil || s.hasNewDataDir() || last.DerivedFrom != s.addressInputs {
		return ""
	}
	return last.Address
}

// keepLastAddress overrules what today's lookups have led to.
func (s *Settings) keepLastAddress() {
	last := s.lastServedAt()
	if last != "" && last != s.ownAddr() {
		s.Advertise = last
	}
}

// RememberAddress stores the advertised address for later starts, if Load had to derive it. Call it only
// once the quorum has accepted that address, so that a restart can still correct a bad choice.
func (s *Settings) RememberAddress() error {
	if s.addressInputs == "" || s.lastServedAt() == s.Advertise {
		return nil
	}
	last := lastAddress{Address: s.Advertise, DerivedFrom: s.addressInputs}
	return migrate.WriteNote(filepath.Join(s.DataDir, lastAddressFile), last)
}
