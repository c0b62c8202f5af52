package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"time"

	"yakt/cmd/internal/escape"
	"yakt/cmd/internal/security"
	"yakt/controller/query"
	"yakt/wire/sasl"
)

const (
	maxProblem = 64 << 10
	maxJSON    = 256 << 20
)

// ErrNoRoute marks the error of a server that runs, but does not serve a path: it has --http=off,
// or is an older YAKt, Apache's controller or a broker.
var ErrNoRoute = errors.New("this command needs the HTTP API of a current YAKt controller")

// A Problem is a node's refusal of an HTTP request.
type Problem struct {
	Addr   string `json:"-"`
	Status int    `json:"-"`
	Detail string `json:"detail"`
	Name   string `json:"error"` // of Kafka's error; may be empty
}

func (p *Problem) Error() string { return p.Addr + ": " + escape.Text(p.Detail) }

// Status returns the HTTP status of the first Problem in an error, or 0.
func Status(err error) int {
	if p, ok := errors.AsType[*Problem](err); ok {
		return p.Status
	}
	return 0
}

// Refused reports whether a node has refused a request for a reason that holds on all nodes.
func Refused(err error) bool { return Status(err) != 0 && Status(err) != http.StatusServiceUnavailable }

// GetJSON is Get for a response with one JSON value.
func (c *Client) GetJSON(ctx context.Context, addr, path string, into any) error {
	return c.doJSON(ctx, addr, http.MethodGet, path, nil, into)
}

func (c *Client) doJSON(ctx context.Context, addr, method, path string, content []byte, into any) error {
	body, err := c.do(ctx, addr, method, path, nil, content)
	if err != nil {
		return err
	}
	defer body.Close()
	if err := json.NewDecoder(io.LimitReader(body, maxJSON)).Decode(into); err != nil {
		return fmt.Errorf("%s: read the response: %w", addr, cmp.Or(ctx.Err(), err))
	}
	return nil
}

// Get sends GET to a node, with the TLS and the credentials of the client. The path is escaped, and
// may have a query. The caller closes the body, whose reads fail once ctx ends. Any status but 200
// is a *Problem or ErrNoRoute. Use Ask to try each server.
func (c *Client) Get(ctx context.Context, addr, path string, header map[string]string) (io.ReadCloser, error) {
	return c.do(ctx, addr, http.MethodGet, path, header, nil)
}

// do is Get with any method and a body.
func (c *Client) do(ctx context.Context, addr, method, path string, header map[string]string, content []byte) (
	io.ReadCloser, error,
) {
	req, err := http.NewRequest(method, "http://node"+path, bytes.NewReader(content))
	if err != nil {
		return nil, err
	}
	req.Host, req.Close = addr, true
	req.Header.Set("User-Agent", "yakt")
	for name, value := range header {
		req.Header.Set(name, value)
	}
	if c.Login == nil {
		return c.send(ctx, addr, req, nil)
	}
	var body io.ReadCloser
	_, _ = c.Login.Dial(func(login sasl.Login) (net.Conn, error) { // only tries the readings
		body, err = c.send(ctx, addr, req, &login)
		if Status(err) == http.StatusUnauthorized {
			return nil, err
		}
		return nil, nil
	})
	return body, err
}

// send sends a request on a connection of its own.
func (c *Client) send(ctx context.Context, addr string, req *http.Request, login *sasl.Login) (
	_ io.ReadCloser, err error,
) {
	conn, err := security.Connect(ctx, addr, c.TLS)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	closer := closerFunc(func() error {
		stop()
		return conn.Close()
	})
	defer func() {
		if err != nil {
			closer.Close()
		}
	}()
	if login != nil {
		to, _ := conn.RemoteAddr().(*net.TCPAddr)
		value, err := login.Authorization(ctx, c.TLS != nil || to != nil && to.IP.IsLoopback())
		if err != nil {
			return nil, fmt.Errorf("%s: %w", addr, err)
		}
		req.Header.Set("Authorization", value)
	}
	req.Body, _ = req.GetBody() // an earlier attempt has read it; bytes cannot fail
	var resp *http.Response
	if err = req.Write(conn); err == nil {
		resp, err = http.ReadResponse(bufio.NewReader(conn), req)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("%s does not answer: %w", addr, ctx.Err())
	case err != nil:
		return nil, c.withoutHTTP(ctx, addr)
	case resp.StatusCode != http.StatusOK:
		return nil, c.refusal(addr, resp.StatusCode, resp.Body)
	}
	return struct {
		io.Reader
		io.Closer
	}{resp.Body, closer}, nil
}

type closerFunc func() error

func (f closerFunc) Close() error { return f() }

// refusal returns the error of a response that is not a success.
func (c *Client) refusal(addr string, status int, body io.Reader) error {
	p := &Problem{Addr: addr, Status: status}
	switch err := json.NewDecoder(io.LimitReader(body, maxProblem)).Decode(p); {
	case err != nil || p.Detail == "":
		return fmt.Errorf("%s is not a YAKt controller (HTTP status %d); %w", addr, status, ErrNoRoute)
	case status == http.StatusNotFound && p.Name == "", status == http.StatusMethodNotAllowed:
		return fmt.Errorf("%s is an older YAKt, or an address for health checks; %w", addr, ErrNoRoute)
	case status == http.StatusUnauthorized && c.Login == nil:
		p.Detail = "it requires authentication; add --command-config with security.protocol=SASL_SSL or SASL_PLAINTEXT"
	}
	return p
}

// withoutHTTP asks a server that has not answered HTTP for its Kafka APIs, and says what it is.
func (c *Client) withoutHTTP(ctx context.Context, addr string) error {
	switch isApache, err := security.ProbeApache(ctx, addr, c.TLS); {
	case isApache:
		return fmt.Errorf("%s is Apache's controller; %w; `yakt quorum status` works with both", addr, ErrNoRoute)
	case errors.Is(err, security.ErrBroker):
		return fmt.Errorf("%s is a broker; %w; set --server to one", addr, ErrNoRoute)
	case err != nil && c.TLS == nil:
		return fmt.Errorf("%s answers neither HTTP nor Kafka's protocol; "+
			"if it uses TLS, add --command-config with security.protocol=SSL or SASL_SSL", addr)
	case err != nil:
		return fmt.Errorf("%s answers neither HTTP nor Kafka's protocol: %w", addr, err)
	}
	return fmt.Errorf("%s runs with --http=off, or is a signpost; %w; restart it with --http=read, "+
		"or use `yakt quorum status`", addr, ErrNoRoute)
}

// readinessTimeout is short, because the node has just failed to answer and may be frozen.
const readinessTimeout = time.Second

// WhyNotReady returns what the /readyz of a YAKt node complains of, or nothing. A node that starts,
// or waits for its quorum, answers no Kafka request, and only this tells it from one that is down.
// It may outlast the deadline of ctx.
func (c *Client) WhyNotReady(ctx context.Context, addr string) string {
	if errors.Is(ctx.Err(), context.Canceled) {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readinessTimeout)
	defer cancel()
	body, err := (&Client{TLS: c.TLS}).Get(ctx, addr, "/readyz", nil) // it needs no credentials
	if err == nil {
		body.Close()
	} else if Status(err) == http.StatusServiceUnavailable {
		return err.Error()
	}
	return ""
}

// partitionName matches a partition as Kafka and YAKt print it.
var partitionName = regexp.MustCompile(`^(.+)-([0-9]+)$`)

// HintAtPartition adds a hint to the error of a command whose unknown topic is the name of a partition.
func HintAtPartition(err error, command, topic string, flags ...string) error {
	parts := partitionName.FindStringSubmatch(topic)
	if Status(err) != http.StatusNotFound || parts == nil {
		return err
	}
	return fmt.Errorf("%w\nif you mean a partition, run `%s`", err, query.Command(command, parts[1:], flags...))
}
