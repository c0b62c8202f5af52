package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"yakt/raftlog"
	"yakt/raftlog/migrate"
)

// peer is a controller of the quorum.
type peer struct {
	id   int32 // raftlog.AnyNode if only the address is known
	addr string
}

// quorumProperties holds the controllers that the properties file lists.
type quorumProperties struct {
	voters    []peer
	bootstrap []string
}

// usePeers takes Peers from -e. The entry of this node is skipped, so all nodes can use the same
// list.
func (s *Settings) usePeers(flag string) error {
	seen := map[int32]bool{}
	for entry := range strings.SplitSeq(flag, ",") {
		p, err := parsePeer(entry, "/")
		if err != nil {
			return fmt.Errorf("-e: %w", err)
		}
		if seen[p.id] {
			return fmt.Errorf("-e lists node %d twice; remove one entry", p.id)
		}
		seen[p.id] = true
		if p.id == s.NodeID {
			s.ownEntryAt = p.addr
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
	voters := s.quorum.voters
	if len(voters) == 0 {
		for _, addr := range s.quorum.bootstrap {
			if !sameAddr(addr, s.ownAddr()) {
				s.Peers = append(s.Peers, peer{raftlog.AnyNode, addr})
			}
		}
		return nil
	}
	if len(voters) == 1 && voters[0].id == s.NodeID {
		if !sameAddr(voters[0].addr, s.ownAddr()) {
			return []error{s.addressMismatch("controller.quorum.voters", voters[0].addr)}
		}
		return nil
	}
	s.Voters = voters
	return repeatedVoters(voters)
}

// repeatedVoters returns an error for each node id or address that is listed twice.
func repeatedVoters(voters []peer) []error {
	var problems []error
	ids := map[int32]bool{}
	addrs := map[string]bool{}
	for _, v := range voters {
		switch {
		case ids[v.id]:
			problems = append(problems,
				fmt.Errorf("controller.quorum.voters lists node %d twice; remove one entry", v.id))
		case addrs[v.addr]:
			problems = append(problems,
				fmt.Errorf("controller.quorum.voters lists the address %s twice; correct one entry", v.addr))
		}
		ids[v.id] = true
		addrs[v.addr] = true
	}
	return problems
}

// checkFirstStart checks the lists that a node with an empty data directory needs. They must have
// the address of this node if they list it, and -e must also list another node. The file of
// --add-scram must exist.
func (s *Settings) checkFirstStart() error {
	if s.missingUsers != nil {
		return s.missingUsers
	}
	if err := s.checkNotMoved(); err != nil {
		return err
	}
	if s.ownEntryAt != "" {
		if !sameAddr(s.ownEntryAt, s.ownAddr()) {
			return s.addressMismatch("-e", s.ownEntryAt)
		}
		if len(s.Peers) == 0 {
			return errors.New("-e lists only this node; add another member, or omit -e to start a new cluster")
		}
	}
	for _, v := range s.Voters {
		if v.id != s.NodeID {
			continue
		}
		if !sameAddr(v.addr, s.ownAddr()) {
			return s.addressMismatch("controller.quorum.voters", v.addr)
		}
		return nil
	}
	if len(s.Voters) > 0 {
		return fmt.Errorf("controller.quorum.voters does not list this node; add %d@%s in the files of all nodes",
			s.NodeID, s.ownAddr())
	}
	return nil
}

// checkNotMoved refuses to start a new cluster with the properties file of one that has moved. A
// typing error in -d would otherwise put an empty cluster at the address that brokers know.
func (s *Settings) checkNotMoved() error {
	old := s.listedDataDir()
	if old == "" || len(s.Peers) > 0 {
		return nil
	}
	if to := migrate.MovedTo(old); to != "" {
		return fmt.Errorf("%s has no log, and `yakt migrate` has moved that of %s to %s; "+
			"correct -d, or join the other controllers with -e", s.DataDir, old, to)
	}
	return nil
}

// addressMismatch returns the error for a list with another address for this node's id.
func (s *Settings) addressMismatch(list, listed string) error {
	return fmt.Errorf("%s lists node %d at %s, but this node %d uses %s; "+
		"correct the list, or choose another id with -i", list, s.NodeID, listed, s.NodeID, s.ownAddr())
}

// parsePeer reads one entry such as 2/127.0.0.1:5010. The separator is / or @.
func parsePeer(entry, separator string) (peer, error) {
	entry = strings.TrimSpace(entry)
	text, addr, found := strings.Cut(entry, separator)
	id, err := strconv.ParseInt(text, 10, 32)
	if !found || err != nil || id < 0 {
		return peer{}, fmt.Errorf("%q is not ID%sHOST:PORT; write it like 2%s127.0.0.1:5010",
			entry, separator, separator)
	}
	host, _, err := splitAddr(addr, false)
	if err != nil {
		return peer{}, err
	}
	if wildcard(host) {
		return peer{}, fmt.Errorf("%q has no host; use a name or an IP address", addr)
	}
	return peer{int32(id), addr}, nil
}
