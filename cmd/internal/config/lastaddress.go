package config

// Lookups in DNS can decide which address a node advertises (see advertise.go). After a power failure they may fail or
// be stale, and the node would then take a name that the others do not know, or cannot reach. So a node
// keeps the address at which it last served, until its settings or the name of its machine change.

import (
	"fmt"
	"os"
	"path/filepath"

	"yakt/raftlog/migrate"
)

// lastAddressFile is the JSON file in a data directory that stores a lastAddress.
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
	// Of the voters, only this node's entry counts, so that the move of another voter changes nothing here.
	listed := s.inputs.bootstrapServers
	if entry, ok := addrOfNode(s.inputs.listedVoters, s.NodeID); ok {
		listed = []string{entry}
	}

	machine, _ := os.Hostname() // Without a name, the other inputs decide.
	return fmt.Sprintf("machine=%s listener=%s advertised=%s listed=%v", machine, s.Addr, s.Advertise, listed)
}

// lastServedAt returns the address at which this node has last served with the same inputs, or "".
func (s *Settings) lastServedAt() string {
	var last lastAddress
	if err := migrate.ReadStateFile(filepath.Join(s.DataDir, lastAddressFile), &last); err != nil {
		return ""
	}

	inputsChanged := last.DerivedFrom != s.inputs.addressInputs
	if s.hasNewDataDir() || inputsChanged {
		return ""
	}
	return last.Address
}

// keepLastAddress replaces the address that the lookups of this start have led to with the stored one, if there is one.
func (s *Settings) keepLastAddress() {
	last := s.lastServedAt()
	if last != "" && last != s.ownAddr() {
		s.Advertise = last
	}
}

// RememberAddress stores the advertised address for later starts, if Load had to derive it. Call it only
// once the quorum has accepted that address, so that a restart can still correct a bad choice.
func (s *Settings) RememberAddress() error {
	wasDerived := s.inputs.addressInputs != ""
	if !wasDerived || s.lastServedAt() == s.Advertise {
		return nil
	}

	last := lastAddress{Address: s.Advertise, DerivedFrom: s.inputs.addressInputs}
	return migrate.WriteStateFile(filepath.Join(s.DataDir, lastAddressFile), last)
}
