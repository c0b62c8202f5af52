package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"yakt/raftlog"
	"yakt/raftlog/migrate"
)

// usePeers takes Peers from -e. The entry of this node is skipped, so all nodes can use the same
// list.
func (s *Settings) usePeers(flag string) error {
	seen := map[int32]bool{}
	for entry := range strings.SplitSeq(flag, ",") {
		p, err := ParsePeer(entry, "/")
		if err != nil {
			return fmt.Errorf("-e: %w", err)
		}
		if seen[p.NodeID] {
			return fmt.Errorf("-e lists node %d twice; remove one entry", p.NodeID)
		}
		seen[p.NodeID] = true
		if p.NodeID == s.NodeID {
			s.ownAddrInPeers = p.Addr
			continue
		}
		s.Peers = append(s.Peers, p)
	}
	return nil
}

// useQuorumProperties takes Voters or Peers from the properties file. It runs after the flags have
// been applied, because they can change the address of this node. If the file lists only this node,
// both stay empty and the node is a quorum of its own.
func (s *Settings) useQuorumProperties() []error {
	voters := s.listedVoters
	if len(voters) == 0 {
		for _, addr := range s.bootstrapServers {
			if !SameAddr(addr, s.ownAddr()) && addr != s.ownBootstrapServer {
				s.Peers = append(s.Peers, raftlog.Peer{NodeID: raftlog.AnyNode, Addr: addr})
			}
		}
		return nil
	}
	if len(voters) == 1 && voters[0].NodeID == s.NodeID {
		if !SameAddr(voters[0].Addr, s.ownAddr()) {
			return []error{s.addressMismatch("controller.quorum.voters", voters[0].Addr)}
		}
		return nil
	}
	s.Voters = voters
	return repeatedVoters(voters)
}

// repeatedVoters returns an error for each node id or address that is listed twice.
func repeatedVoters(voters []raftlog.Peer) []error {
	var problems []error
	ids := map[int32]bool{}
	addrs := map[string]bool{}
	for _, v := range voters {
		switch {
		case ids[v.NodeID]:
			problems = append(problems,
				fmt.Errorf("controller.quorum.voters lists node %d twice; remove one entry", v.NodeID))
		case addrs[v.Addr]:
			problems = append(problems,
				fmt.Errorf("controller.quorum.voters lists the address %s twice; correct one entry", v.Addr))
		}
		ids[v.NodeID] = true
		addrs[v.Addr] = true
	}
	return problems
}

// CheckFirstStart checks the lists that a node with an empty data directory needs. They must have
// the address of this node if they list it, and -e must also list another node. The file of
// --add-scram must exist.
func (s *Settings) CheckFirstStart() error {
	if s.TakeOver { // Apache's log names the voters
		return nil
	}
	if s.MissingUsers != nil {
		return s.MissingUsers
	}
	if err := s.checkNotMoved(); err != nil {
		return err
	}
	if s.Standalone && (len(s.Voters) > 0 || s.Wait) {
		return errors.New("--standalone does not go with --wait, or with controller.quorum.voters, " +
			"whose nodes start a cluster together; remove one of them")
	}
	if err := s.CheckOwnEntry(); err != nil {
		return err
	}
	if s.ownAddrInPeers != "" && len(s.Peers) == 0 && !s.Standalone {
		return errors.New("-e lists only this node; add another member, or omit -e to start a new cluster")
	}
	switch own := slices.IndexFunc(s.Voters, func(v raftlog.Peer) bool { return v.NodeID == s.NodeID }); {
	case own >= 0 && !SameAddr(s.Voters[own].Addr, s.ownAddr()):
		return s.addressMismatch("controller.quorum.voters", s.Voters[own].Addr)
	case own < 0 && len(s.Voters) > 0:
		return fmt.Errorf("controller.quorum.voters does not list this node; add %d@%s in the files of all nodes",
			s.NodeID, s.ownAddr())
	}
	return nil
}

// CheckOwnEntry returns an error if -e lists this node at another address.
func (s *Settings) CheckOwnEntry() error {
	if s.ownAddrInPeers != "" && !SameAddr(s.ownAddrInPeers, s.ownAddr()) {
		return s.addressMismatch("-e", s.ownAddrInPeers)
	}
	return nil
}

// checkNotMoved refuses to start a new cluster with the properties file of one that has moved. A
// typing error in -d would otherwise put an empty cluster at the address that brokers know.
func (s *Settings) checkNotMoved() error {
	old := s.listedDataDir()
	if old == "" || len(s.Peers) > 0 && !s.Standalone {
		return nil
	}
	if to := migrate.MovedTo(old); to != "" {
		return fmt.Errorf("%s has no log, and `yakt migrate` has moved that of %s to %s; "+
			"correct -d, or join the other controllers with -e and without --standalone", s.DataDir, old, to)
	}
	return nil
}

// addressMismatch returns the error for a list with another address for this node's id.
func (s *Settings) addressMismatch(list, listed string) error {
	return fmt.Errorf("%s lists node %d at %s, but this node %d uses %s; "+
		"correct the list, or choose another id with -i", list, s.NodeID, listed, s.NodeID, s.ownAddr())
}

// useQuorum takes Peers or Voters from -e or the properties file.
func (s *Settings) useQuorum() []error {
	if s.peersFlag != nil {
		return []error{s.usePeers(*s.peersFlag)}
	}
	problems := s.useQuorumProperties()
	// A node that starts a cluster or takes over is a voter already.
	if !s.autoJoin && !s.Standalone && !s.TakeOver {
		s.Wait = s.Wait || len(s.Peers) > 0
	}
	if s.Wait && len(s.Peers) == 0 {
		problems = append(problems, errors.New("--wait needs -e; add the members of the quorum to join"))
	}
	return problems
}

// NamedVoters returns how many controllers the settings name. A single peer tells nothing: this
// node may have replaced it.
func (s *Settings) NamedVoters() int {
	if s.ownAddrInPeers != "" {
		return len(s.Peers) + 1
	}
	return max(len(s.Voters), len(s.Peers))
}

// HowToList says where to name a controller's address in these settings.
func (s *Settings) HowToList(node int32, addr string) string {
	place, separator := s.ControllerListOrigin()
	if separator != "" {
		addr = fmt.Sprint(node, separator, addr)
	}
	return fmt.Sprintf("put %s into %s", addr, place)
}

// ControllerListOrigin says where the settings list the controllers, and what stands there between an id and an address.
func (s *Settings) ControllerListOrigin() (place, separator string) {
	key, separator := "controller.quorum.voters", "@"
	if len(s.listedVoters) == 0 {
		key, separator = "controller.quorum.bootstrap.servers", ""
	}
	if origin, set := s.Values.Origin(key); set && s.peersFlag == nil {
		return fmt.Sprintf("%s (%v)", key, origin), separator
	}
	return "the flag -e", "/"
}

// ControllerAddrs returns the addresses of the other controllers that the file and -e name.
func (s *Settings) ControllerAddrs() []string {
	all := slices.Clone(s.bootstrapServers)
	for _, p := range slices.Concat(s.Peers, s.listedVoters) {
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
