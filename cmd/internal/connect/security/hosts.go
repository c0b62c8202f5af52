package security

// Without authentication every caller is User:ANONYMOUS, and an authorizer can only tell hosts apart. This file decides by
// the host who may act as a controller then (docs/design/raft-quorum.md#who-counts-as-a-controller):
//
//   - To join, a host needs the ACLs that Apache's controller demands: CLUSTER_ACTION for the log, and ALTER for a new voter.
//   - Votes and entries must come from the host of a member, or from one with CLUSTER_ACTION in this node's own log. They
//     never depend on that ACL alone: a quorum that lost it could not commit a new one.
//
// A member's connections may come from another IP address than the one that it is dialed at, as behind NAT. It is then
// asked there to call back, which shows its source.

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"

	"yakt/cmd/internal/connect/peers"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/records/sleep"
	"yakt/wire"
	"yakt/wire/ssl"
)

// judgeByHost completes the decision about a caller that has not authenticated.
func (n *Node) judgeByHost(sender raftlog.Sender, caller access.Caller, img *image.Image) raftlog.Sender {
	if !sender.Operator {
		// A joining node looks for the flag in this text; see raftlog/internal/protocol/phrases.
		sender.AddDenied = fmt.Errorf("%w, or start it with --wait and run `yakt quorum add ID/HOST:PORT`", missingACL(caller, "alter"))
	}
	if n.authorizer.Allowed(img, caller, access.ClusterAction, access.Cluster) {
		return sender
	}

	sender.FetchDenied = missingACL(caller, "cluster-action")
	if !img.HasACLs() { // The quorum may be new, and then cannot take the command yet.
		sender.FetchDenied = fmt.Errorf("the host %s lacks CLUSTER_ACTION, and the cluster has no ACLs; "+
			"set super.users=User:ANONYMOUS on the controllers until you have granted it", caller.Host)
	}

	source, _ := netip.ParseAddr(caller.Host)
	isMember := func() bool { return n.isMembersHost(source.Unmap()) }
	if isMember() {
		return sender
	}

	// The caller retries, because it may yet get the ACL, or be a leader that this node has not heard of.
	refused := sender
	refused.Stranger = fmt.Errorf("%w: no member runs there, and %w", raftlog.ErrUndecided, sender.FetchDenied)
	doubted := refused
	doubted.Stranger = &link.Doubt{Refusal: refused.Stranger, Resolve: func() raftlog.Sender {
		_ = n.lookups.until(isMember, n.memberAddresses(), n.lookUp) // A failure leaves the caller refused.
		if !isMember() {
			_ = n.callBacks.until(isMember, n.memberAddresses(), n.requestCallBack)
		}
		if isMember() {
			return sender
		}

		if quorum := n.openQuorum(); quorum != nil {
			quorum.SeekLeader()
		}
		return refused
	}}
	return doubted
}

// missingACL returns the error for a host that lacks an operation on the cluster. With what its callers add, it must fit
// into the 255 bytes of a reply.
func missingACL(caller access.Caller, operation string) error {
	return fmt.Errorf("the host lacks an ACL; run `yakt acls create --allow-principal User:ANONYMOUS --allow-host %s --operation %s --cluster --yes`",
		caller.Host, operation)
}

// CheckRecipient returns an error if the node at an address may not be sent the log, as when an operator adds it. Only
// the leader calls it. A refusal is os.ErrInvalid.
func (n *Node) CheckRecipient(ctx context.Context, addr string) error {
	caller := access.Caller{Principal: wire.Anonymous}
	if n.authorizer.Trusts(caller) {
		return nil
	}

	conn, err := n.Dial(ctx, addr) // With authentication, this is the whole check.
	if err != nil {
		return err
	}
	defer conn.Close()

	_, encrypted := conn.(*ssl.Conn)
	caller.Host = remoteHost(conn)
	mayFetch := n.authorizer.Allowed(n.Users.controller.Image(), caller, access.ClusterAction, access.Cluster)
	if n.lacksAuthentication(encrypted) && !mayFetch {
		return refusedRecipientError{fmt.Errorf("%s may not get the log: %w", addr, missingACL(caller, "cluster-action"))}
	}
	return nil
}

// refusedRecipientError is a refusal that another attempt cannot mend.
type refusedRecipientError struct{ error }

// Is makes the error an os.ErrInvalid, by which raftlog recognizes that a retry cannot succeed.
func (refusedRecipientError) Is(target error) bool { return target == os.ErrInvalid }

// members returns the other controllers whose hosts need no ACL. These are the members in this node's log. The settings add
// to them only where the log may be wrong, so that a removed voter gains nothing from a list that still has it.
func (n *Node) members() []raftlog.Peer {
	listed := slices.Concat(n.settings.Peers, n.settings.Voters)
	listed = slices.DeleteFunc(listed, func(p raftlog.Peer) bool { return p.NodeID == n.settings.NodeID })

	quorum := n.openQuorum()
	if quorum == nil {
		return listed
	}
	members := quorum.Controllers()
	if !quorum.Member() {
		return append(members, listed...) // This node is joining, and has at most the beginning of the log.
	}

	// A member may have moved to the address in the settings.
	mayBeMember := func(p raftlog.Peer) bool {
		if p.NodeID == raftlog.AnyNode {
			return !quorum.HasLeader()
		}
		return slices.ContainsFunc(members, func(member raftlog.Peer) bool { return member.NodeID == p.NodeID })
	}
	return append(members, slices.DeleteFunc(listed, func(p raftlog.Peer) bool { return !mayBeMember(p) })...)
}

// memberAddresses returns the addresses of members, each once.
func (n *Node) memberAddresses() []string {
	var addresses []string
	for _, member := range n.members() {
		addresses = append(addresses, member.Addr)
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// isMembersHost reports whether a member is known to have an IP address, or to call from it. It does not block.
func (n *Node) isMembersHost(source netip.Addr) bool {
	return slices.ContainsFunc(n.memberAddresses(), func(addr string) bool {
		host, _, _ := net.SplitHostPort(addr)
		return slices.Contains(n.resolver.knownIPs(host), source) || n.sources.is(addr, source)
	})
}

// lookUp asks DNS for the host in an address, only so that the resolver knows its IP addresses.
func (n *Node) lookUp(ctx context.Context, addr string) error {
	if host, _, _ := net.SplitHostPort(addr); isHostName(host) {
		n.resolver.resolve(ctx, host)
	}
	return nil
}

// callBackToken ties a call back to the request for it. Only the node at the dialed address learns it.
type callBackToken [16]byte

// callBackRequest is the request of peers.KindCallBack.
type callBackRequest struct {
	// Node is the id of the node that wants to be called.
	Node  int32
	Token callBackToken
}

// sourceTable has the IP addresses from which members have called back. Any goroutine may use it.
type sourceTable struct {
	// pending has the address at which each callBackToken was handed out, while its request runs.
	pending sync.Map
	// byAddress has the netip.Addr of the last call back of the member at each address.
	byAddress sync.Map
}

// is reports whether the member at an address has last called back from a source.
func (t *sourceTable) is(addr string, source netip.Addr) bool {
	last, found := t.byAddress.Load(addr)
	return found && last == source
}

// requestCallBack asks the member at an address to call this node. It returns when that node has done so, or has given up.
func (n *Node) requestCallBack(ctx context.Context, addr string) error {
	request := callBackRequest{Node: n.settings.NodeID}
	rand.Read(request.Token[:])
	n.sources.pending.Store(request.Token, addr)
	defer n.sources.pending.Delete(request.Token)

	return sendAndWait(ctx, n, addr, peers.KindCallBack, request)
}

// sendAndWait sends an RPC that has no response, and waits until its handler has ended. The caller names no server, so the
// receiver has no doubt to resolve by calls of its own.
func sendAndWait[Req any](ctx context.Context, n *Node, addr string, kind byte, request Req) error {
	awaitEnd := func(r io.Reader) error {
		_, err := io.Copy(io.Discard, io.LimitReader(r, 1))
		return err
	}
	return peers.Exchange(ctx, peers.Caller{Connect: peers.Dialing(n.Dial)}, addr, kind, request, awaitEnd)
}

// AnswerCallBack is the handler of peers.KindCallBack. Anybody may ask, so it calls only addresses that this node knows.
func (n *Node) AnswerCallBack(ctx context.Context, conn net.Conn, _ raftlog.Sender) {
	var request callBackRequest
	if binary.Read(conn, binary.BigEndian, &request) != nil || !sleep.For(ctx, probeDelay) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	isAnother := func(p raftlog.Peer) bool { return p.NodeID != request.Node && p.NodeID != raftlog.AnyNode }
	peers.All(slices.DeleteFunc(n.members(), isAnother), func(asker raftlog.Peer) error {
		return sendAndWait(ctx, n, asker.Addr, peers.KindCalledBack, request.Token)
	})
}

// AnswerCalledBack is the handler of peers.KindCalledBack. It records where the call with a pending token comes from.
func (n *Node) AnswerCalledBack(_ context.Context, conn net.Conn, _ raftlog.Sender) {
	var token callBackToken
	if binary.Read(conn, binary.BigEndian, &token) != nil {
		return
	}

	addr, isPending := n.sources.pending.Load(token)
	source, err := netip.ParseAddr(remoteHost(conn))
	if isPending && err == nil {
		n.sources.byAddress.Store(addr, source.Unmap())
	}
}
