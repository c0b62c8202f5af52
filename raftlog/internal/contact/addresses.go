package contact

// This file compares addresses of the form host:port, and looks them up in this node's settings. An address is
// "listed" if the settings name it as that of another controller. Unlike the log, the settings need not be the same
// in a cluster and in a copy of its directories, so they help to tell the two apart. No comparison asks DNS.

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
)

// sameAddress reports whether two addresses have the same host and port. It ignores the case of the host, and the
// zeros that quorum.UniqueAddress puts before a port. An empty or malformed address equals none.
func sameAddress(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	if errA != nil || errB != nil {
		return false
	}

	sameHost := strings.EqualFold(hostA, hostB)
	samePort := strings.TrimLeft(portA, "0") == strings.TrimLeft(portB, "0")
	return sameHost && samePort
}

// shareAnAddress reports whether two lists have an address in common. It accepts more spellings than sameAddress.
func shareAnAddress(a, b []string) bool {
	for _, address := range a {
		isSame := func(other string) bool { return canonicalAddress(other) == canonicalAddress(address) }
		if slices.ContainsFunc(b, isSame) {
			return true
		}
	}
	return false
}

// canonicalAddress returns the same text for the usual ways to write one host and port.
func canonicalAddress(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}

	ip, err := netip.ParseAddr(host)
	if err == nil {
		host = ip.Unmap().String()
	}
	if host == "127.0.0.1" || host == "::1" {
		host = "localhost"
	}
	host = strings.ToLower(host)
	host = strings.TrimSuffix(host, ".")

	return net.JoinHostPort(host, strings.TrimLeft(port, "0"))
}

// isListed reports whether the settings have an address for a node. With quorum.AnyNode, it may be for any node.
func (m *Monitor) isListed(node int32, address string) bool {
	return slices.ContainsFunc(m.config.ListedPeers, func(peer quorum.Peer) bool {
		return mayBeNode(peer, node) && sameAddress(peer.Addr, address)
	})
}

// mayBeNode reports whether a peer in the settings may be a certain node. The settings need not give its id.
func mayBeNode(peer quorum.Peer, node int32) bool {
	return peer.NodeID == node || peer.NodeID == quorum.AnyNode || node == quorum.AnyNode
}

// callListed calls all addresses that the settings may have for a node. With quorum.AnyNode, that is each address.
func (m *Monitor) callListed(ctx context.Context, node int32) []callResult {
	var peers []quorum.Peer
	for _, peer := range m.config.ListedPeers {
		if mayBeNode(peer, node) {
			peers = append(peers, peer)
		}
	}
	return m.callAll(ctx, peers, request{NoCallback: true})
}

// findListed looks for a server at the addresses in the settings. It returns the server's Hello and the first
// address at which it answers. Both are empty if it answers at none.
func (m *Monitor) findListed(ctx context.Context, id raft.ServerID) (hello link.Hello, address string) {
	ctx, cancel := context.WithTimeout(ctx, nestedCallTimeout)
	defer cancel()

	for _, result := range m.callListed(ctx, nodeID(id)) {
		if result.hello.From == id {
			return result.hello, result.address
		}
	}
	return link.Hello{}, ""
}
