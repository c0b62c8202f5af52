package httpapi

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness/throttle"
)

// largeResponse takes over two minutes at the minimum rate.
var largeResponse = `{"offset":0,"text":"` + strings.Repeat("x", 5<<20) + `"}`

// settle lets the slow reads end, and the servers close their connections.
func settle() { <-time.After(time.Second) }

// largeServer returns a server that answers each request with largeResponse.
func largeServer() *Server {
	s := testServer(nil)
	s.apiServer.Handler = s.trackRequests(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		io.WriteString(w, largeResponse)
	}))
	return s
}

// receivesLargeResponse reports whether the whole of largeResponse arrives.
func receivesLargeResponse(r io.Reader) bool {
	response, err := http.ReadResponse(bufio.NewReader(r), nil)
	if err != nil {
		return false
	}
	body, _ := io.ReadAll(response.Body)
	return string(body) == largeResponse
}

func TestLargeBodyMustKeepTheMinimumRate(t *testing.T) {
	throttle.Run(t, func(t *testing.T, rate int) bool {
		// The body takes longer than the response may, so the time of the response must begin after it.
		nc := serveInBubble(t, testServer(func(c *Config) { c.WriteTimeout = 20 * time.Second })).dial()
		defer settle()
		defer nc.Close()

		fmt.Fprintf(nc, "POST /register_producer/1 HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n", maxBodyBytes)
		body := "{" + strings.Repeat(" ", maxBodyBytes-2) + "}\r\n0\r\n\r\n"
		go io.Copy(nc, throttle.Reader(strings.NewReader(body), rate))
		return receiveStatus(t, nc) == http.StatusOK
	})
}

func TestReaderOfALargeResponseMustKeepTheMinimumRate(t *testing.T) {
	throttle.Run(t, func(t *testing.T, rate int) bool {
		nc := serveInBubble(t, largeServer()).dial()
		io.WriteString(nc, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
		return receivesLargeResponse(throttle.Reader(nc, rate))
	})
}

// forwardsLargeResponse reports whether largeResponse passes a standby, with these rates on its two links.
func forwardsLargeResponse(t *testing.T, fromLeader, toClient int) bool {
	defer settle()
	leader := serveInBubble(t, largeServer())
	standby := testServer(func(c *Config) {
		c.NodeID = 2
		c.Controller = &fakeController{standby: true, leader: 1, image: votersAt(t, "leader:9093")}
		c.Dial = func(context.Context, string) (net.Conn, error) { return throttle.Conn(leader.Dial(), fromLeader), nil }
	})

	nc := serveInBubble(t, standby).dial()
	io.WriteString(nc, "POST /register_producer/1 HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}")
	return receivesLargeResponse(throttle.Reader(nc, toClient))
}

func TestForwardedResponseMustKeepTheMinimumRate(t *testing.T) {
	const quick = 1 << 30
	t.Run("from the leader", func(t *testing.T) {
		throttle.Run(t, func(t *testing.T, rate int) bool { return forwardsLargeResponse(t, rate, quick) })
	})
	t.Run("to the client", func(t *testing.T) {
		throttle.Run(t, func(t *testing.T, rate int) bool { return forwardsLargeResponse(t, quick, rate) })
	})
}
