package harness

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// requestTimeout limits the wait for one response. The race detector makes large requests slow.
const requestTimeout = 30 * time.Second

// loadTimeout is that limit for a load generator. Under its load, Apache's controller may need longer.
const loadTimeout = 2 * time.Minute

// Conn is a connection to a Kafka listener for one request at a time. The caller sets the version
// of each request. Only one goroutine may use it.
type Conn struct {
	net.Conn
	in        *bufio.Reader
	formatter *kmsg.RequestFormatter
	next      int32
	out, body []byte // buffers of the latest request and of Exchange
}

// DialKafka opens a connection with a client id, without credentials.
func DialKafka(ctx context.Context, addr, clientID string) (*Conn, error) {
	return Login{}.Connect(ctx, addr, clientID)
}

func newConn(conn net.Conn, clientID string) *Conn {
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))
	return &Conn{Conn: conn, in: bufio.NewReader(conn), formatter: formatter}
}

// Request sends a request at its version and returns the response. Close the connection after an
// error.
func (c *Conn) Request(req kmsg.Request) (kmsg.Response, error) {
	return c.RequestWithin(req, requestTimeout)
}

// RequestWithin is Request with another timeout.
func (c *Conn) RequestWithin(req kmsg.Request, timeout time.Duration) (kmsg.Response, error) {
	body, err := c.exchange(req, timeout, nil)
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	if resp.IsFlexible() && req.Key() != int16(kmsg.ApiVersions) {
		if len(body) == 0 || body[0] != 0 {
			return nil, errors.New("the response header has unexpected tagged fields")
		}
		body = body[1:]
	}
	if err := resp.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("read the response to %s: %w", kmsg.NameForKey(req.Key()), err)
	}
	return resp, nil
}

// Exchange is Request for a load generator. It returns the encoded response, which the next call
// overwrites, and so costs little.
func (c *Conn) Exchange(req kmsg.Request) ([]byte, error) {
	body, err := c.exchange(req, loadTimeout, c.body)
	if err == nil {
		c.body = body
	}
	return body, err
}

// exchange returns the response after its correlation id, in buf if that is large enough.
func (c *Conn) exchange(req kmsg.Request, timeout time.Duration, buf []byte) ([]byte, error) {
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	c.next++
	c.out = c.formatter.AppendRequest(c.out[:0], req, c.next)
	if _, err := c.Write(c.out); err != nil {
		return nil, err
	}
	var header [8]byte
	if _, err := io.ReadFull(c.in, header[:]); err != nil {
		return nil, err
	}
	length := int(binary.BigEndian.Uint32(header[:]))
	if length < 4 || binary.BigEndian.Uint32(header[4:]) != uint32(c.next) {
		return nil, errors.New("the response has another correlation id")
	}
	body := slices.Grow(buf[:0], length-4)[:length-4]
	_, err := io.ReadFull(c.in, body)
	return body, err
}
