package peers

// This file has both ends of the RPC KindRelay. With it, a command that can reach only one controller, as through a
// forwarded port, gets a TCP connection to another voter. The relaying node only copies bytes: TLS, the login and the
// authorization happen between the command and that voter, so the relay lends the command none of its own credentials.
//
// The request is the voter's address as a length byte and its text. The response is one byte, a relayStatus. After
// relayConnected, the connection carries the bytes of the command and the voter.

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/records"
)

// relayDialTimeout limits the relaying node's TCP connection to the voter. It is short, because the command waits for it
// before it tries its next server.
const relayDialTimeout = time.Second

// relayStatus is the response to KindRelay. A released number never changes.
type relayStatus byte

const (
	relayConnected relayStatus = iota
	relayDenied
	relayNoVoter
	relayVoterDown
)

var (
	// ErrRelayDenied means that the caller may not use a controller as a relay.
	ErrRelayDenied = errors.New("a connection through another controller requires the ALTER permission on the cluster")
	// ErrVoterDown means that the relaying node cannot connect to the voter either.
	ErrVoterDown = errors.New("the other controller cannot reach it either")

	errNoRelay = errors.New("the controller does not relay connections to this address")
)

// RequestRelay turns a new connection of the protocol between controllers into one to the voter at addr. After an error,
// the connection is of no further use.
func RequestRelay(ctx context.Context, conn net.Conn, addr string) error {
	stopWatching := context.AfterFunc(ctx, func() { conn.Close() })
	status, err := exchangeRelay(conn, addr)
	if !stopWatching() {
		return ctx.Err()
	}

	switch {
	case err != nil:
		return err
	case status == relayConnected:
		return nil
	case status == relayDenied:
		return ErrRelayDenied
	case status == relayVoterDown:
		return ErrVoterDown
	}
	return errNoRelay
}

// exchangeRelay sends the request, and reads the response.
func exchangeRelay(conn net.Conn, addr string) (relayStatus, error) {
	if _, err := link.Greet(conn, link.Hello{}); err != nil {
		return 0, err
	}
	if err := raftlog.BeginRPC(conn, KindRelay); err != nil {
		return 0, err
	}
	if _, err := conn.Write(link.AppendStrings(nil, addr)); err != nil {
		return 0, err
	}

	var status [1]byte
	_, err := io.ReadFull(conn, status[:])
	return relayStatus(status[0]), err
}

// RelayAnswerer returns the serving end of KindRelay. voters returns the node's current voters.
func RelayAnswerer(voters func() []records.Voter) raftlog.Answerer {
	return func(ctx context.Context, caller net.Conn, from raftlog.Sender) {
		var addr string
		if link.ReadStrings(caller, &addr) != nil {
			return
		}

		voter, status := dialVoter(ctx, caller, from, voters(), addr)
		if status == relayConnected {
			defer voter.Close()
		}
		_, err := caller.Write([]byte{byte(status)})
		if err == nil && status == relayConnected {
			splice(ctx, caller, voter)
		}
	}
}

// dialVoter connects to addr if the caller may have a connection to it.
func dialVoter(
	ctx context.Context, caller net.Conn, from raftlog.Sender, voters []records.Voter, addr string,
) (net.Conn, relayStatus) {
	// The voter sees this node's IP address, so the caller would escape the ACLs that name its own host. Whoever may
	// alter the cluster gains nothing by that, since it may delete those ACLs.
	if !from.Operator {
		return nil, relayDenied
	}
	// With any other address, this node would be a proxy into its network. That includes the voters' other listeners,
	// which may rely on a firewall instead of authentication.
	if !slices.ContainsFunc(voters, func(v records.Voter) bool { return AddrOf(v) == addr }) {
		return nil, relayNoVoter
	}

	dialer := net.Dialer{Timeout: relayDialTimeout}
	voter, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, relayVoterDown
	}

	// A node trusts its own machine with more, such as profiles and passwords in plain text.
	if isLoopback(voter.RemoteAddr()) && !isLoopback(caller.RemoteAddr()) {
		voter.Close()
		return nil, relayNoVoter
	}
	return voter, relayConnected
}

// splice copies bytes in both directions until one side closes or ctx ends. The voter's own timeouts end an idle connection.
func splice(ctx context.Context, caller, voter net.Conn) {
	closeBoth := func() {
		caller.Close()
		voter.Close()
	}
	stopWatching := context.AfterFunc(ctx, closeBoth)
	defer stopWatching()

	if caller.SetDeadline(time.Time{}) != nil {
		return
	}
	directions := [][2]net.Conn{{caller, voter}, {voter, caller}}
	All(directions, func(ends [2]net.Conn) error {
		defer closeBoth()
		_, err := io.Copy(ends[0], ends[1])
		return err
	})
}

// isLoopback reports whether an address is on this machine's loopback interface.
func isLoopback(addr net.Addr) bool {
	tcp, _ := addr.(*net.TCPAddr)
	return tcp != nil && tcp.IP.IsLoopback()
}
