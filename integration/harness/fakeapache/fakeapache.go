// Package fakeapache stands in for Apache's controller, in tests that only need YAKt to recognize one. It needs no JVM.
package fakeapache

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Controller answers only ApiVersions. It records any other request, and then closes the connection.
type Controller struct {
	Addr string

	offered kmsg.Key

	mu       sync.Mutex
	requests []kmsg.Request
}

// Start listens at addr until the test ends. YAKt takes the server for Apache's controller if the offered API is Vote.
func Start(t testing.TB, addr string, offered kmsg.Key) *Controller {
	t.Helper()
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	c := &Controller{Addr: listener.Addr().String(), offered: offered}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go c.serve(conn)
		}
	}()
	return c
}

// Requests returns the recorded requests.
func (c *Controller) Requests() []kmsg.Request {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.requests)
}

func (c *Controller) serve(conn net.Conn) {
	defer conn.Close()
	for {
		req, correlationID, ok := readRequest(conn)
		if !ok {
			return
		}
		if req.Key() != kmsg.ApiVersions.Int16() {
			c.mu.Lock()
			c.requests = append(c.requests, req)
			c.mu.Unlock()
			return
		}

		resp := kmsg.ApiVersionsResponse{Version: req.GetVersion(), ApiKeys: []kmsg.ApiVersionsResponseApiKey{{ApiKey: c.offered.Int16()}}}
		frame := resp.AppendTo(kbin.AppendInt32(nil, correlationID))
		conn.Write(kbin.AppendBytes(nil, frame))
	}
}

// readRequest reads one request. It fails on anything else, such as a TLS handshake, whose first bytes are a huge size.
func readRequest(conn net.Conn) (req kmsg.Request, correlationID int32, ok bool) {
	const maxSize = 1 << 20
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil || size > maxSize {
		return nil, 0, false
	}
	frame := kbin.Reader{Src: make([]byte, size)}
	if _, err := io.ReadFull(conn, frame.Src); err != nil {
		return nil, 0, false
	}

	req = kmsg.RequestForKey(frame.Int16())
	if req == nil {
		return nil, 0, false
	}
	req.SetVersion(frame.Int16())
	correlationID = frame.Int32()
	frame.NullableString() // the client id
	if req.IsFlexible() {
		kmsg.SkipTags(&frame)
	}
	return req, correlationID, req.ReadFrom(frame.Src) == nil
}
