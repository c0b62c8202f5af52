package wire

// While a running cluster changes between plain text and TLS, a port accepts both. This file tells the two
// apart for the Mux, and lets a client find out whether a port still accepts plain text. See
// docs/design/raft-quorum.md#a-port-accepts-plaintext-beside-tls-for-a-while.

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tlsHandshake is the first byte of a connection with TLS. No other protocol of a Mux starts with it.
const tlsHandshake = 0x16

// peekForTLS reads the first byte of a connection, and reports whether it starts a TLS handshake. It wraps
// the connection so that the next reader, with or without TLS, gets that byte again.
func (c *muxConn) peekForTLS() (bool, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(c.raw, first); err != nil {
		return false, err
	}

	rewound := &muxConn{Conn: c.raw, unconsumed: first}
	c.Conn = rewound
	c.raw = rewound
	return first[0] == tlsHandshake, nil
}

// probePadding makes the request of AcceptsPlaintext longer than the first request of any client. A port
// with TLS sees only the first few bytes of a request without TLS, which are mostly its length. By that it
// can tell the probe from a client with wrong settings, and warns only of the latter.
const probePadding = 1000

var (
	// probe is the request that AcceptsPlaintext sends.
	probe = kmsg.NewPtrApiVersionsRequest()
	// probeClient is the client id of that request.
	probeClient = "yakt-quorum-status" + strings.Repeat(".", probePadding)
	// probeFrame is that request as a frame, for isProbe.
	probeFrame = encodeRequest(probeClient, probe, 0)
)

// isProbe reports whether the first bytes of a connection are those of the request of AcceptsPlaintext.
func isProbe(first []byte) bool { return bytes.HasPrefix(probeFrame, first) }

// AcceptsPlaintext reports whether a port answers a request on a new connection without TLS. A port that only
// accepts TLS hangs up instead. After an error, the answer is unknown.
func AcceptsPlaintext(ctx context.Context, conn net.Conn) (bool, error) {
	_, err := Ask(ctx, conn, probeClient, probe)
	switch {
	case err == nil:
		return true, nil
	case HungUp(err):
		return false, nil
	default:
		return false, err
	}
}

// HungUp reports whether an error means that the other end has closed the connection, perhaps
// during the TLS handshake.
func HungUp(err error) bool {
	// The error of a dial may wrap that of a handshake. Only the innermost cause tells what has happened.
	var failed *net.OpError
	for errors.As(err, &failed) && failed.Op == "dial" {
		err = failed.Err
	}

	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return true
	}

	// A reset shows as a failed read or write. A timeout does too, but then the other end is only silent.
	if !errors.As(err, &failed) {
		return false
	}
	duringTransfer := failed.Op == "read" || failed.Op == "write"
	return duringTransfer && !failed.Timeout()
}
