package quorum

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"yakt/records"
)

// A member may run at another address than before. Then this happens:
//
//  1. It tells the controllers in its settings, or without any the members, until it hears a leader.
//  2. The leader admits the address, unless the node may be a copy. Without a leader, each member
//     whose settings name the address does. Config.Move decides.
//  3. The active controller writes the new address as a KRaftVoters record, which reaches all nodes
//     and brokers.
//
// The log's configuration also has an address for each member. Nodes use it for a member that they
// know nothing newer about. A leader corrects its own. It cannot correct another member's, because
// raft 1.8.0 reads that one without a lock.

const (
	// announceInterval is how often a member without a leader tells the others its address.
	announceInterval = time.Second
	// recentResponse is how long a follower counts as up after a response.
	recentResponse = time.Second
)

// announcer tells the other members where this node runs, while no leader reaches it.
func (q *Quorum) announcer() {
	logged := time.Now()
	warn := func(msg string, err error) {
		if err != nil && time.Since(logged) > waitLogInterval {
			logged = time.Now()
			q.logger.Warn(msg, "address", q.config.Advertise, "err", err)
		}
	}
	for {
		_, leads := q.log.Leading()
		switch {
		case leads:
			warn("raftlog: cannot correct this leader's address", q.correctAddress())
		case time.Since(q.log.LastContact()) < recentResponse, q.removed.Load(), !q.belongs():
			logged = time.Now()
		default:
			told, err := q.announce()
			if told > 0 {
				warn("raftlog: no leader reaches this node yet", err)
			} else {
				warn("raftlog: no other member can be found. If they have moved, name them with -e or in the list of controllers", err)
			}
		}
		if !q.sleep(announceInterval) {
			return
		}
	}
}

// belongs reports whether this node is a member, as far as it knows. Without entries it is one if
// the quorum has admitted it.
func (q *Quorum) belongs() bool {
	if len(q.log.Latest()) > 0 || q.config.Wait {
		return q.IsMember(q.key())
	}
	admitted, err := q.log.Marked(Admitted)
	return admitted && err == nil
}

// announce tells the peers. Only a node without any tells the members, since their addresses in the log
// of a copied cluster are those of its original. It returns how many it has told. It asks them all at
// once, because one that hangs must not delay the others.
//
// The address alone counts, because members may have traded theirs.
func (q *Quorum) announce() (told int, err error) {
	ctx, cancel := context.WithTimeout(q.ctx, livenessTimeout)
	defer cancel()
	var addresses []string
	for _, p := range q.config.Peers {
		addresses = append(addresses, p.Addr)
	}
	for _, m := range q.log.Latest() {
		if len(q.config.Peers) == 0 {
			addresses = append(addresses, m.Address)
		}
	}
	slices.Sort(addresses)
	addresses = slices.DeleteFunc(slices.Compact(addresses), func(a string) bool { return a == q.config.Advertise })
	errs := make([]error, len(addresses))
	var asked sync.WaitGroup
	for i, address := range addresses {
		asked.Go(func() { _, errs[i] = q.askThrough(ctx, Peer{AnyNode, address}, Moved, *q.self.Load()) })
	}
	asked.Wait()
	for _, err := range errs {
		if err == nil || errors.As(err, new(retryableError)) {
			told++
		}
	}
	return told, errors.Join(errs...)
}

// noteMove stores where a member runs now, if it may move there. ordered means that an operator says so.
//
// A follower leaves that to its leader, which knows whether the member still answers at its old
// address, and what it has acknowledged.
func (q *Quorum) noteMove(ctx context.Context, server records.ReplicaKey, address string, ordered bool) Reply {
	if !q.IsMember(server) {
		return refuse("node %d with this directory is not a member", server.ID)
	}
	_, leads := q.log.Leading()
	leader, _ := q.log.Leader()
	silence := time.Since(q.log.LastContact())
	follows := !leads && leader >= 0 && silence < livenessTimeout
	if follows && leader != server.ID {
		return q.nameLeader()
	}
	for _, m := range q.log.Latest() {
		if m.ReplicaKey != server || m.Address == address {
			continue
		}
		if leads && q.answeredWithin(server, recentResponse) || follows && silence < recentResponse {
			return notNow("node %d still answers at %s: if it runs there, too, stop one of the two",
				server.ID, m.Address)
		}
		if err := q.move(ctx, server, address, ordered); err != nil {
			return notNow("%v", err)
		}
	}
	q.network.Learn(server, address)
	if !leads {
		return notNow("no leader is known")
	}
	return Reply{Outcome: Done}
}

func (q *Quorum) move(ctx context.Context, server records.ReplicaKey, address string, ordered bool) error {
	if q.config.Move != nil {
		return q.config.Move(ctx, server, address, ordered)
	}
	if err := q.network.Reach(ctx, server, address); err != nil {
		return fmt.Errorf("node %d does not answer at %s: %w", server.ID, address, err)
	}
	return nil
}

// correctAddress brings the log's configuration in line with this leader's address.
func (q *Quorum) correctAddress() error {
	members, version := q.log.Members()
	for _, m := range members {
		if m.ReplicaKey != q.key() || normalAddress(m.Configured) == normalAddress(q.config.Advertise) {
			continue
		}
		select {
		case q.changing <- struct{}{}:
			defer func() { <-q.changing }()
		default:
			return nil // at the next tick
		}
		kind := AddNonVoter
		if m.Voter {
			kind = AddVoter
		}
		_, err := q.log.Change(Change{Kind: kind, Server: m.ReplicaKey, Address: q.config.Advertise}, version)
		return err
	}
	return nil
}

// UniqueAddress returns an address in a form that no other member's configured address has. raft
// refuses duplicates, but a configured address may be out of date, so that another member runs
// there now. A zero before the port makes the difference, and every version can dial it.
func UniqueAddress(members []Member, server records.ReplicaKey, address string) string {
	taken := func(m Member) bool { return m.ReplicaKey != server && m.Configured == address }
	for slices.ContainsFunc(members, taken) {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return address
		}
		address = net.JoinHostPort(host, "0"+port)
	}
	return address
}

// normalAddress removes the zeros that UniqueAddress adds.
func normalAddress(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return net.JoinHostPort(host, strings.TrimLeft(port, "0"))
}

func validAddress(address string) bool {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil
}
