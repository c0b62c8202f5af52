package client

// This file sends requests to YAKt's HTTP API, which shares a controller's port with Kafka's protocol. Each request
// gets a connection of its own. The user may have named the wrong kind of server, so a failure says what runs there.

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"time"

	fastjson "github.com/go-json-experiment/json/v1" // Go 1.27's encoding/json, which decodes a long list twice as fast.

	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/security"
	"yakt/records/text/escape"
	"yakt/records/text/shell"
	"yakt/wire"
	"yakt/wire/minrate"
	"yakt/wire/sasl"
)

const (
	// maxProblemBytes limits how much of the body of a refusal is read.
	maxProblemBytes = 64 << 10
	// maxJSONBytes limits how much of the body of a successful response is decoded.
	maxJSONBytes = 256 << 20
	// readinessTimeout limits a request to /readyz. It is short, because the node has just failed to answer and may
	// be frozen.
	readinessTimeout = time.Second
)

// ErrNoRoute marks the error of a server that runs, but does not serve a path: it has --http=off,
// or is an older YAKt, Apache's controller or a broker.
var ErrNoRoute = errors.New("this command needs the HTTP API of a YAKt controller")

// A Problem is a node's refusal of an HTTP request.
type Problem struct {
	// Addr is the address of the node. It is empty for the refusal of one entry in a response.
	Addr string `json:"-"`
	// Status is the HTTP status of the response.
	Status int `json:"-"`
	// Detail is the node's explanation, for people.
	Detail string `json:"detail"`
	// Name is the name of Kafka's error, such as UNKNOWN_TOPIC_OR_PARTITION. It may be empty.
	Name string `json:"error"`
}

// Error escapes the node's text, so that it cannot act on the user's terminal.
func (p *Problem) Error() string {
	if p.Addr == "" {
		return escape.Text(p.Detail)
	}
	return p.Addr + ": " + escape.Text(p.Detail)
}

// Status returns the HTTP status of the first Problem in an error, or 0 if there is none.
func Status(err error) int {
	if p, ok := errors.AsType[*Problem](err); ok {
		return p.Status
	}
	return 0
}

// LeaderLacksRoute reports whether a standby has forwarded a request to an active controller that is too old for its route.
// The status is 503, but a further attempt gets the same response.
func LeaderLacksRoute(err error) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && strings.Contains(p.Detail, "runs an older version without this route")
}

// Refused reports whether a node has refused a request for a reason that holds on all nodes. That is each status but
// 503, after which another node or a later attempt may succeed.
func Refused(err error) bool {
	status := Status(err)
	return status != 0 && status != http.StatusServiceUnavailable
}

// Get sends GET to a node, with the TLS and the credentials of the client. The path must be escaped already, and may
// have a query. The caller closes the returned body, whose reads fail once ctx ends. Any status but 200 leads to a
// *Problem or to ErrNoRoute, except for a proxy's 502, 503 or 504. Use Ask to try each server.
func (c *Client) Get(ctx context.Context, addr, path string, header map[string]string) (io.ReadCloser, error) {
	return c.do(ctx, addr, http.MethodGet, path, header, nil)
}

// GetJSON sends GET as Get does, and decodes the one JSON value of the response into result.
func (c *Client) GetJSON(ctx context.Context, addr, path string, result any) error {
	return c.doJSON(ctx, addr, http.MethodGet, path, nil, result)
}

// doJSON sends a request with any method and content, and decodes the response into result. A result that is an
// io.ReaderFrom reads the response itself.
func (c *Client) doJSON(ctx context.Context, addr, method, path string, content []byte, result any) error {
	body, err := c.do(ctx, addr, method, path, nil, content)
	if err != nil {
		return err
	}
	defer body.Close()

	limited := io.LimitReader(body, maxJSONBytes)
	if reader, readsItself := result.(io.ReaderFrom); readsItself {
		_, err = reader.ReadFrom(limited)
	} else {
		err = fastjson.NewDecoder(limited).Decode(result)
	}
	if err != nil {
		if ctx.Err() != nil {
			err = ctx.Err() // The end of ctx has closed the connection, so it is the real cause.
		}
		return fmt.Errorf("%s: read the response: %w", addr, err)
	}
	return nil
}

// do sends a request with any method and content, and returns the body of the response as Get does.
func (c *Client) do(
	ctx context.Context, addr, method, path string, header map[string]string, content []byte,
) (io.ReadCloser, error) {
	// The host in the URL is a placeholder: send dials addr itself, and req.Host sets the header.
	req, err := http.NewRequest(method, "http://node"+path, bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	req.Host = addr
	req.Close = true
	req.Header.Set("User-Agent", dialer.ClientID)
	if c.ReadFromLeader {
		req.Header.Set("Yakt-Read-From", "leader")
	}
	for name, value := range header {
		req.Header.Set(name, value)
	}

	if c.Login == nil {
		return c.send(ctx, addr, req, nil)
	}
	return c.sendWithLogin(ctx, addr, req)
}

// send sends a request on a connection of its own, with the credentials in login unless that is nil. Closing the
// returned body closes the connection.
func (c *Client) send(ctx context.Context, addr string, req *http.Request, login *sasl.Login) (io.ReadCloser, error) {
	conn, err := c.openDirect(ctx, addr)
	if err != nil {
		return nil, err
	}
	body, err := c.sendOn(ctx, conn, addr, req, login)
	if refusal := shadowRefusal(err); refusal != nil {
		return c.resendWithShadowToken(ctx, addr, req, refusal)
	}
	return body, err
}

// sendOn is send on a connection that is open. It closes that after an error.
func (c *Client) sendOn(ctx context.Context, conn net.Conn, addr string, req *http.Request, login *sasl.Login) (_ io.ReadCloser, err error) {
	body := &responseBody{conn: conn}
	body.stopWatching = context.AfterFunc(ctx, func() { conn.Close() })

	body.Reader, err = c.roundTrip(ctx, conn, addr, req, login)
	if err != nil {
		body.Close()
		return nil, err
	}
	return body, nil
}

// roundTrip writes a request to a connection, and returns the body of the response if its status is 200 or 201.
func (c *Client) roundTrip(
	ctx context.Context, conn net.Conn, addr string, req *http.Request, login *sasl.Login,
) (io.Reader, error) {
	if login != nil {
		authorization, err := login.Authorization(ctx, c.verifiesHost())
		if err != nil {
			return nil, c.explain(addr, fmt.Errorf("%s: %w", addr, err))
		}
		req.Header.Set("Authorization", authorization)
	}

	// An earlier attempt may have consumed the content. It is in memory, so GetBody cannot fail.
	req.Body, _ = req.GetBody()

	var resp *http.Response
	err := req.Write(conn)
	if err == nil {
		resp, err = http.ReadResponse(bufio.NewReader(conn), req)
	}

	switch {
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("%s does not answer: %w", addr, ctx.Err())
	case err != nil:
		return nil, c.withConnectHint(c.diagnoseNoHTTP(ctx, addr, req.Method, err))
	case resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusCreated:
		return nil, c.readRefusal(ctx, addr, resp.StatusCode, resp.Body)
	}

	// Only a success counts as progress. Refusals are retried, and would keep the timeout from ever expiring.
	return minrate.MeterReader(ctx, resp.Body), nil
}

// responseBody is the body of a response. It owns the connection.
type responseBody struct {
	io.Reader
	conn net.Conn
	// stopWatching cancels the callback that closes conn when the context of the request ends.
	stopWatching func() bool
}

func (b *responseBody) Close() error {
	b.stopWatching()
	return b.conn.Close()
}

// readRefusal turns a response with any other status into an error.
func (c *Client) readRefusal(ctx context.Context, addr string, status int, body io.Reader) error {
	problem := &Problem{Addr: addr, Status: status}
	err := fastjson.NewDecoder(io.LimitReader(body, maxProblemBytes)).Decode(problem)
	if err != nil || problem.Detail == "" {
		return c.explainBareStatus(ctx, addr, status)
	}

	// A 404 for something that does not exist, such as a topic, names Kafka's error. One for a path does not.
	unknownPath := status == http.StatusNotFound && problem.Name == ""
	if unknownPath || status == http.StatusMethodNotAllowed {
		return fmt.Errorf("%s is a health check port or an older YAKt; %w; set --server to the controller listener's port, "+
			"or upgrade that controller", addr, ErrNoRoute)
	}

	return c.explain(addr, problem)
}

// explainBareStatus returns the error for a response that lacks the explanation which YAKt gives with each refusal.
func (c *Client) explainBareStatus(ctx context.Context, addr string, status int) error {
	switch status {
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		// A proxy sends these if the server behind it fails, and that server may well be YAKt.
		return fmt.Errorf("%s is unavailable (HTTP status %d); if it is a proxy, check the controller behind it",
			addr, status)

	case http.StatusBadRequest: // The TLS port of a proxy answers plain text in this way.
		if c.TLS == nil && speaksTLS(ctx, addr) {
			return c.explain(addr, wire.ErrTLSOnly)
		}
	}
	return fmt.Errorf("%s is not a YAKt controller (HTTP status %d); %w; correct --server", addr, status, ErrNoRoute)
}

// diagnoseNoHTTP returns the error for a server that has not answered HTTP, but failed with httpErr. It asks the server
// for its Kafka APIs, to tell the user what runs there.
func (c *Client) diagnoseNoHTTP(ctx context.Context, addr, method string, httpErr error) error {
	// With TLS 1.3, the refusal of a client's certificate arrives after the handshake, in place of the response.
	if refusesClientCertificate(httpErr) {
		return c.explain(addr, httpErr)
	}

	// A node may have taken the request before the connection broke, so the user must not conclude that nothing has
	// changed. Only Apache's controller, a broker and a port that refuses this client are known to have ignored it.
	warning := ""
	if method != http.MethodGet {
		warning = "\nif the command asked for a change, that may have been applied; check with `yakt events`"
	}

	isApache, err := security.ProbeApache(ctx, addr, c.TLS)
	switch {
	case isApache:
		return fmt.Errorf("%s is Apache's controller; %w; `yakt quorum status` works with both, "+
			"and `yakt shadow` serves a read-only API for Apache's controllers", addr, ErrNoRoute)
	case errors.Is(err, security.ErrBroker):
		return fmt.Errorf("%s is a broker; %w; set --server to a controller", addr, ErrNoRoute)
	case c.acceptsOnlyTLS(ctx, addr, err):
		return c.explain(addr, wire.ErrTLSOnly)
	case errors.Is(err, wire.ErrTLSOnly), refusesClientCertificate(err) && !DialFailed(err):
		return c.explain(addr, err)
	case err != nil:
		// The error is not wrapped. If it is a failure to dial, a caller would conclude that the request was never sent.
		return fmt.Errorf("%s answers neither HTTP nor Kafka's protocol (%v); check that a controller runs behind that address%s",
			addr, err, warning)
	}
	// YAKt answers there. A signpost is a process at an old address that only points brokers to the controllers.
	return fmt.Errorf("%s runs with --http=off, is a `yakt signpost` redirector, or has lost the connection; %w; "+
		"if HTTP is off, restart it with --http=read, or use `yakt quorum status`%s", addr, ErrNoRoute, warning)
}

// WhyNotReady returns the reason that a YAKt node gives at /readyz, or "" if it is ready or gives none. A node that
// starts, or waits for its quorum, answers no Kafka request, and only this tells it from one that is down.
//
// It helps to explain a timeout, so it runs even after the deadline of ctx. It does not run if ctx was cancelled.
func (c *Client) WhyNotReady(ctx context.Context, addr string) string {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readinessTimeout)
	defer cancel()

	err := c.getWithoutLogin(ctx, addr, "/readyz")
	if Status(err) == http.StatusServiceUnavailable {
		return err.Error()
	}
	return ""
}

// partitionName matches a partition as Kafka and YAKt print it, such as orders-3. Its groups are topic and number.
var partitionName = regexp.MustCompile(`^(.+)-([0-9]+)$`)

// HintAtPartition adds a hint to the error of a command if its topic was not found, and looks like the name of a
// partition. The hint is the same command with topic and partition as separate arguments.
func HintAtPartition(err error, command, topic string, flags ...string) error {
	match := partitionName.FindStringSubmatch(topic)
	if Status(err) != http.StatusNotFound || match == nil {
		return err
	}

	topicAndPartition := match[1:]
	return fmt.Errorf("%w\nif you mean a partition, run `%s`", err, shell.Command(command, topicAndPartition, flags...))
}
