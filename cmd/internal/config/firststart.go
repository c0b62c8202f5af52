package config

// This file has the checks for a node with an empty data directory. Such a node starts a new cluster unless its settings
// name other controllers, so a mistake in them can create a second, empty cluster. A node with data needs none of these
// checks, because its log names the members. members.go explains the lists of controllers.

import (
	"errors"
	"fmt"

	"yakt/raftlog/migrate"
)

// CheckFirstStart returns the first reason why a node with an empty data directory must not start with these settings.
func (s *Settings) CheckFirstStart() error {
	// In a take-over, Apache's log names the voters.
	if s.TakeOver {
		return nil
	}

	// Without the file of --add-scram, a new cluster would lack its first users.
	if s.UsersFileErr != nil {
		return s.UsersFileErr
	}
	if err := s.checkNotMoved(); err != nil {
		return err
	}

	// Load only warns of this if an interrupted first start has left a database behind.
	if err := s.checkControllerLists(); err != nil {
		return s.withOrigin(err, "")
	}

	startsWithOthers := len(s.Voters) > 0 || s.Wait
	if s.Standalone && startsWithOthers {
		return errors.New("--standalone starts a cluster alone, so it cannot be combined with --wait or controller.quorum.voters; " +
			"remove either --standalone or the other setting")
	}

	if err := s.CheckOwnEntry(); err != nil {
		return err
	}

	// The flag -e asks to join a cluster, but with nobody to join, the node would start a new one.
	peersListOnlyThisNode := s.inputs.ownAddrInPeers != "" && len(s.Peers) == 0
	if peersListOnlyThisNode && !s.Standalone {
		return errors.New("-e (--peers) lists only this node; add another controller, or omit -e to start a new cluster")
	}

	return s.checkOwnVoterEntry()
}

// CheckOwnEntry returns an error if -e lists this node at another address.
func (s *Settings) CheckOwnEntry() error {
	listedAddr := s.inputs.ownAddrInPeers
	if listedAddr != "" && !s.isOwnAddr(listedAddr) {
		return s.addressMismatch("-e", listedAddr)
	}
	return nil
}

// checkOwnVoterEntry returns an error if there is a list of voters, and it does not have this node at its address.
func (s *Settings) checkOwnVoterEntry() error {
	if len(s.Voters) == 0 {
		return nil
	}

	listedAddr, isListed := addrOfNode(s.Voters, s.NodeID)
	if !isListed {
		return fmt.Errorf("controller.quorum.voters does not list this node; add %d@%s in the files of all nodes",
			s.NodeID, s.ownAddr())
	}
	if !s.isOwnAddr(listedAddr) {
		return s.addressMismatch("controller.quorum.voters", listedAddr)
	}
	return nil
}

// checkNotMoved refuses to start a new cluster with the properties file of one whose log `yakt migrate` has moved to
// another directory. A typing error in -d would otherwise put an empty cluster at the address that brokers know.
func (s *Settings) checkNotMoved() error {
	oldDir := s.listedDataDir()
	onlyJoins := len(s.Peers) > 0 && !s.Standalone
	if oldDir == "" || onlyJoins {
		return nil
	}

	newDir := migrate.MovedTo(oldDir)
	if newDir == "" {
		return nil
	}
	return fmt.Errorf("%s has no metadata log, and `yakt migrate` has moved the log from %s to %s; "+
		"correct the data directory (-d), or list the other controllers with -e and remove --standalone", s.DataDir, oldDir, newDir)
}
