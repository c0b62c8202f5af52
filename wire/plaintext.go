package wire

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// While a running cluster changes between plain text and TLS, a port accepts both. See
// docs/decisions/0024.

// tlsHandshake is the first byte of a connection with TLS. No other protocol of a Mux has it.
const tlsHandshake = 0x16

// peekForTLS reads the first byte of a connection. It can be read again.
func (c *muxConn) peekForTLS() (bool, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(c.raw, first); err != nil {
		return false, err
	}
	c.Conn = &muxConn{Conn: c.raw, unconsumed: first}
	c.raw = c.Conn
	return first[0] == tlsHandshake, nil
}

// probeFrame is the request of AcceptsPlaintext. It is longer than the first request of any client.
// So a port with TLS can tell it from a client with wrong settings.
var probeFrame = kmsg.NewRequestFormatter(kmsg.FormatterClientID(probeClient)).AppendRequest(nil, probe, 0)

var (
	probeClient = "yakt-quorum-status" + strings.Repeat(".", 1000)
	probe       = kmsg.NewPtrApiVersionsRequest()
)

// isProbe reports whether a connection has started with the request of AcceptsPlaintext.
func isProbe(first []byte) bool { return bytes.HasPrefix(probeFrame, first) }

// AcceptsPlaintext reports whether a port answers on a new connection without TLS. After an error,
// that is unknown.
func AcceptsPlaintext(ctx context.Context, conn net.Conn) (bool, error) {
	_, err := Ask(ctx, conn, probeClient, probe)
	if HungUp(err) {
		return false, nil
	}
	return err == nil, err
}

// HungUp reports whether an error means that the other end has closed the connection, perhaps
// during the TLS handshake.
func HungUp(err error) bool {
	var failed *net.OpError
	for errors.As(err, &failed) && failed.Op == "dial" {
		err = failed.Err
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.As(err, &failed) && (failed.Op == "read" || failed.Op == "write") && !failed.Timeout()
}
