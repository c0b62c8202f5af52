package client

// This file finds the cause of a failure that its error does not show. A server that speaks Kafka's protocol gives no
// reason when it closes a connection, and an HTTP proxy may just keep waiting. So the client asks it again in other ways.

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/peers"
	"yakt/raftlog/link"
	"yakt/wire"
)

const (
	// diagnosisTimeout limits the diagnosis of servers that have reacted to the command.
	diagnosisTimeout = 10 * time.Second
	// diagnosisClientID ends with a line break. Some HTTP servers wait for one before they refuse a request.
	diagnosisClientID = clientID + "\r\n"
)

// ErrShadow marks the error of a command that needs a controller, and was given the address of a shadow.
var ErrShadow = errors.New("set --server to a controller")

// ExplainRequest returns the cause and the remedy for a failed request to an address, in Kafka's protocol or in that
// between controllers. If the error does not show its cause, the result lets Diagnose search for it.
func (c *Client) ExplainRequest(addr string, err error) error {
	return c.markForDiagnosis(c.explain(addr, err))
}

// markForDiagnosis wraps an error that a mismatch may have caused. It returns any other error, and nil, unchanged.
func (c *Client) markForDiagnosis(err error) error {
	// An error may join those of several servers, of which HungUp and TimedOut judge only one.
	hungUp := wire.HungUp(err) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
	timedOut := peers.TimedOut(err) || errors.Is(err, context.DeadlineExceeded)
	isGreetingRefused := errors.Is(err, os.ErrInvalid)
	isOtherProtocol := errors.Is(err, link.ErrOtherProtocol) ||
		errors.Is(err, wire.ErrTLSOnly) || errors.Is(err, wire.ErrHTTPOnly) || errors.Is(err, wire.ErrNotKafka)

	switch {
	case errors.Is(err, ErrMismatch), errors.As(err, new(symptom)):
		return err
	case hungUp && !c.HasConfig:
		err = fmt.Errorf("%w; if the controller uses TLS or SASL, add --command-config; "+
			"if it is starting or waits for its quorum, its /readyz or `yakt migrate status` says why", err)
		return symptom{error: err, client: c, timeout: diagnosisTimeout}
	case hungUp, isGreetingRefused, isOtherProtocol, dialer.RejectsCredentials(err):
		return symptom{error: err, client: c, timeout: diagnosisTimeout}
	case timedOut: // The server may be frozen, and the user has waited already.
		return symptom{error: err, client: c, timeout: readinessTimeout}
	}
	return err
}

// A symptom is an error whose cause takes further requests to find.
type symptom struct {
	error
	client  *Client
	timeout time.Duration
}

func (s symptom) Unwrap() error { return s.error }

// Cause returns the cause of a client's error for each server, or nil unless further requests find a mismatch that explains it.
func Cause(ctx context.Context, err error) error {
	s, ok := errors.AsType[symptom](err)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.client.diagnoseServers(ctx)
}

// Diagnose returns the Cause of an error, or else the error itself. It is for a service, which cli.Execute does not run.
func Diagnose(ctx context.Context, err error) error { return cmp.Or(Cause(ctx, err), err) }

// diagnoseServers implements Cause.
func (c *Client) diagnoseServers(ctx context.Context) error {
	direct := *c
	direct.routes = nil
	causes := peers.All(c.Servers, func(addr string) error { return direct.diagnoseServer(ctx, addr) })

	// A server that fits may have done a part of the command's work, and the command's own error says so.
	joined := errors.Join(causes...)
	if slices.Contains(causes, nil) || !errors.Is(joined, ErrMismatch) {
		return nil
	}
	return joined
}

// diagnoseServer returns why this client cannot use a server. It returns nil if it can, or if the reason stays unknown.
func (c *Client) diagnoseServer(ctx context.Context, addr string) error {
	// Each Kafka server answers ApiVersions without a login.
	_, err := peers.Request(ctx, c.openDirect, addr, diagnosisClientID, kmsg.NewPtrApiVersionsRequest())
	switch {
	case err == nil:
		err = c.checkLogin(ctx, addr)
	case c.acceptsOnlyTLS(ctx, addr, err):
		err = wire.ErrTLSOnly
	case wire.HungUp(err) && c.isShadow(ctx, addr):
		text := fmt.Sprintf("%s is a shadow (`yakt shadow`), which does not serve Kafka's protocol; %v", addr, ErrShadow)
		return &connectionError{text: text, isMismatch: true, err: ErrShadow}
	}

	if explained := c.explain(addr, err); errors.As(explained, new(*connectionError)) {
		return explained
	}
	return nil
}

// checkLogin sends a request that needs a login if the listener has SASL, and returns its error.
func (c *Client) checkLogin(ctx context.Context, addr string) error {
	request := func() error {
		_, err := peers.Request(ctx, c.Dial, addr, clientID, kmsg.NewPtrDescribeClusterRequest())
		return err
	}
	err := request()
	if c.Login != nil && DialFailed(err) && wire.HungUp(err) {
		return errLoginUnconfirmed // Such a node disconnects instead of refusing a password; see docs/design/clients.md.
	}
	if c.Login != nil || !wire.HungUp(err) {
		return err
	}

	// A listener with SASL refuses the empty mechanism. Any other one refuses the request itself.
	resp, handshakeErr := peers.Request(ctx, c.openDirect, addr, clientID, &kmsg.SASLHandshakeRequest{Version: 1})
	hasSASL := handshakeErr == nil && resp.(*kmsg.SASLHandshakeResponse).ErrorCode == kerr.UnsupportedSaslMechanism.Code

	// The request is repeated because `yakt status` shows the reason for the last failed login, which must be the real one.
	if hasSASL && wire.HungUp(request()) {
		return errLoginRequired
	}
	return err
}

// acceptsOnlyTLS reports whether ApiVersions has failed with an error because it was sent to a TLS port in plain text.
// YAKt's ports close such a connection without a TLS alert.
func (c *Client) acceptsOnlyTLS(ctx context.Context, addr string, err error) bool {
	return c.TLS == nil && wire.HungUp(err) && speaksTLS(ctx, addr)
}

// speaksTLS reports whether a server takes part in a TLS handshake. It accepts any certificate, because it sends no data.
func speaksTLS(ctx context.Context, addr string) bool {
	anyCertificate := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}
	conn, err := anyCertificate.DialContext(ctx, "tcp", addr)
	if err != nil {
		return dialer.TLSAlert(err) != nil
	}
	conn.Close()
	return true
}

// isShadow reports whether a server is a shadow, which closes all connections except those for HTTP.
func (c *Client) isShadow(ctx context.Context, addr string) bool {
	withoutLogin := &Client{TLS: c.TLS}
	body, err := withoutLogin.Get(ctx, addr, "/v1/shadow", nil)
	if err != nil {
		return false
	}
	body.Close()
	return true
}
