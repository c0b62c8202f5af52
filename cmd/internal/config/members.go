package config

// This file finds the other controllers of a node. Three lists can name them, and the first one that is set counts:
//
//	the flag -e                           ids and addresses of members to join; it fills Peers
//	controller.quorum.voters              ids and addresses of all members (KIP-595); it fills Voters
//	controller.quorum.bootstrap.servers   addresses of members to join (KIP-853); it fills Peers
//
// A node with an empty data directory starts or joins a cluster by them, after the checks in firststart.go. A node with
// data finds the others through its log.

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"yakt/raftlog"
)

// useQuorum fills Peers or Voters, and decides whether a new node waits to be added. It runs after the flags have been
// applied, because they can change the address of this node.
func (s *Settings) useQuorum() (problems []error) {
	switch {
	case s.inputs.peersFlag != nil:
		return []error{s.usePeersFlag(*s.inputs.peersFlag)}
	case len(s.inputs.listedVoters) > 0:
		problems = s.useListedVoters()
	default:
		s.useBootstrapServers()
	}

	// With controller.quorum.auto.join.enable=false, a spare controller must not make itself a voter. That does not
	// concern a node that starts a cluster or takes over, which is a voter already.
	isVoterAlready := s.Standalone || s.TakeOver
	hasPeers := len(s.Peers) > 0
	if hasPeers && !s.inputs.autoJoin && !isVoterAlready {
		s.Wait = true
	}

	if s.Wait && !hasPeers {
		problems = append(problems, errors.New("--wait needs -e (--peers); list the controllers of the existing quorum there"))
	}
	return problems
}

// usePeersFlag fills Peers from the text of -e. It skips the entry of this node, so all nodes can use the same list.
func (s *Settings) usePeersFlag(text string) error {
	seen := map[int32]bool{}
	for entry := range strings.SplitSeq(text, ",") {
		peer, err := ParsePeer(entry, "/")
		if err != nil {
			return fmt.Errorf("-e: %w", err)
		}
		if seen[peer.NodeID] {
			return fmt.Errorf("-e lists node %d twice; remove one entry", peer.NodeID)
		}
		seen[peer.NodeID] = true

		if peer.NodeID == s.NodeID {
			s.inputs.ownAddrInPeers = peer.Addr
		} else {
			s.Peers = append(s.Peers, peer)
		}
	}
	return nil
}

// useListedVoters fills Voters from controller.quorum.voters. If that lists only this node, Voters stays empty, and the
// node is a quorum of its own.
func (s *Settings) useListedVoters() []error {
	voters := s.inputs.listedVoters

	listsOnlyThisNode := len(voters) == 1 && voters[0].NodeID == s.NodeID
	if listsOnlyThisNode {
		if !s.isOwnAddr(voters[0].Addr) {
			return []error{s.addressMismatch(votersKey, voters[0].Addr)}
		}
		return nil
	}

	s.Voters = voters
	return repeatedVoters(voters)
}

// useBootstrapServers fills Peers with the bootstrap servers other than this node. If there are none, the node is a
// quorum of its own.
func (s *Settings) useBootstrapServers() {
	for _, addr := range s.inputs.bootstrapServers {
		isThisNode := s.isOwnAddr(addr) || addr == s.inputs.ownBootstrapServer
		if !isThisNode {
			s.Peers = append(s.Peers, raftlog.Peer{NodeID: raftlog.AnyNode, Addr: addr})
		}
	}
}

// repeatedVoters returns an error for each node id or address that is listed twice.
func repeatedVoters(voters []raftlog.Peer) []error {
	var problems []error
	seenIDs := map[int32]bool{}
	seenAddrs := map[string]bool{}
	for _, voter := range voters {
		switch {
		case seenIDs[voter.NodeID]:
			problems = append(problems,
				fmt.Errorf("controller.quorum.voters lists node %d twice; remove one entry", voter.NodeID))
		case seenAddrs[voter.Addr]:
			problems = append(problems,
				fmt.Errorf("controller.quorum.voters lists the address %s twice; correct one entry", voter.Addr))
		}
		seenIDs[voter.NodeID] = true
		seenAddrs[voter.Addr] = true
	}
	return problems
}

// addrOfNode returns the address that a list of controllers has for a node id.
func addrOfNode(controllers []raftlog.Peer, id int32) (addr string, isListed bool) {
	for _, controller := range controllers {
		if controller.NodeID == id {
			return controller.Addr, true
		}
	}
	return "", false
}

// isOwnAddr reports whether an address is the one at which other nodes reach this node.
func (s *Settings) isOwnAddr(addr string) bool { return SameAddr(addr, s.ownAddr()) }

// addressMismatch returns the error for a list that has this node's id with another address.
func (s *Settings) addressMismatch(listName, listedAddr string) error {
	return fmt.Errorf("%s lists node %d at %s, but this node %d uses %s; "+
		"correct the list, or choose another id with -i", listName, s.NodeID, listedAddr, s.NodeID, s.ownAddr())
}

// NamedVoters returns how many controllers the settings name, which shows whether the quorum lacks some.
func (s *Settings) NamedVoters() int {
	if s.inputs.ownAddrInPeers != "" {
		return len(s.Peers) + 1
	}

	// At most one of the two lists is filled. If the peers do not include this node, it is not counted: it may have
	// replaced one of them, so a single peer is no sign of a quorum of two.
	return max(len(s.Voters), len(s.Peers))
}

// StaticVoters returns the number of entries in controller.quorum.voters, or 0 if that setting has no effect.
// Unlike Voters, it also counts a list that has only this node.
func (s *Settings) StaticVoters() int {
	if s.inputs.peersFlag != nil {
		return 0
	}
	return len(s.inputs.listedVoters)
}

// HowToList returns the advice on where to add the address of a controller to these settings, and in which form.
func (s *Settings) HowToList(node int32, addr string) string {
	place, separator := s.ControllerListOrigin()
	entry := addr
	if separator != "" {
		entry = fmt.Sprint(node, separator, addr)
	}
	return fmt.Sprintf("put %s into %s", entry, place)
}

// ControllerListOrigin describes the place where the settings list the controllers, for a message. If they have no list,
// it names the flag -e. The separator stands there between an id and an address, and is "" for a list without ids.
func (s *Settings) ControllerListOrigin() (place, separator string) {
	key := bootstrapServersKey
	if len(s.inputs.listedVoters) > 0 {
		key = votersKey
		separator = "@"
	}

	origin, keyIsSet := s.Values.Origin(key)
	if !keyIsSet || s.inputs.peersFlag != nil {
		return "the flag -e", "/"
	}
	return fmt.Sprintf("%s (%v)", key, origin), separator
}

// ControllerAddrs returns the addresses of the other controllers from all three lists, sorted and each once.
func (s *Settings) ControllerAddrs() []string {
	addrs := slices.Clone(s.inputs.bootstrapServers)
	for _, controller := range slices.Concat(s.Peers, s.inputs.listedVoters) {
		addrs = append(addrs, controller.Addr)
	}

	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	return slices.DeleteFunc(addrs, s.isOwnAddr)
}

// ListsOtherControllers reports whether the settings name a controller besides this node.
func (s *Settings) ListsOtherControllers() bool {
	return len(s.Peers) > 0 || len(s.Voters) > 1
}

// ListsControllers reports whether the settings have peers to join, or a list of voters.
func (s *Settings) ListsControllers() bool {
	return len(s.Peers) > 0 || len(s.Voters) > 0
}
