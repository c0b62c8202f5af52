package wire

// This file is a small client of Kafka's protocol. It sends one request at a time on a connection that the
// caller has opened, and can log in with SASL there. It does not negotiate versions, retry, or look for
// the right node.

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/frame"
	"yakt/wire/minrate"
	"yakt/wire/sasl"
)

const (
	// maxResponse limits the length of a response, so that the other end cannot fill this node's memory. It
	// is far above the length of a response between controllers, except those with records.
	maxResponse = 1 << 20
	// maxBrokerResponse is the limit for DescribeLogDirs, ListOffsets and Fetch. It is enough for a broker with
	// 50,000 topics, whatever their names.
	maxBrokerResponse = 16 << 20

	// askCorrelationID is the correlation id of each request. One is enough, since requests never overlap.
	askCorrelationID = 1

	// saslHandshakeVersion is the first version after which the messages go in SaslAuthenticate.
	saslHandshakeVersion = 1
	// saslAuthenticateVersion is the first version with tagged fields, which userTag needs.
	saslAuthenticateVersion = 2
)

// An error of Ask wraps one of these if the other end has answered in another protocol.
var (
	// ErrTLSOnly is for a TLS alert, with which Kafka's TLS ports answer plain text.
	ErrTLSOnly error = frame.ErrTLSOnly
	// ErrHTTPOnly is for an HTTP response, as from a proxy.
	ErrHTTPOnly error = frame.ErrHTTPOnly
	// ErrNotKafka is for any other text, such as the greeting of an SSH server.
	ErrNotKafka error = frame.ErrNotKafka
)

// Ask sends one request and returns the response. The request keeps its version.
//
// No other request may use the connection at the same time. After an error, close the connection.
// Controllers use Ask to call each other. Clients have libraries, which also find the right node.
func Ask(ctx context.Context, conn net.Conn, clientID string, req kmsg.Request) (kmsg.Response, error) {
	limit := maxResponse
	switch kmsg.Key(req.Key()) {
	case kmsg.DescribeLogDirs, kmsg.ListOffsets, kmsg.Fetch:
		limit = maxBrokerResponse
	}
	return askWithLimit(ctx, conn, clientID, req, limit)
}

// askWithLimit is Ask with a limit for the length of the response. Its errors name the API and the other end.
func askWithLimit(
	ctx context.Context, conn net.Conn, clientID string, req kmsg.Request, limit int,
) (kmsg.Response, error) {
	resp, err := roundTrip(ctx, conn, clientID, req, limit)
	if err == nil {
		return resp, nil
	}

	// The end of ctx shows as a timeout of the connection. Report the real cause instead.
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	return nil, fmt.Errorf("%s to %s: %w", kmsg.NameForKey(req.Key()), conn.RemoteAddr(), err)
}

// roundTrip writes a request and reads its response. If ctx ends first, it interrupts both with a deadline,
// which stays on the connection. The bytes of both count as progress within ctx.
func roundTrip(
	ctx context.Context, conn net.Conn, clientID string, req kmsg.Request, limit int,
) (kmsg.Response, error) {
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(pastDeadline) })
	defer stop()

	request := encodeRequest(clientID, req, askCorrelationID)
	if _, err := minrate.MeterWriter(ctx, conn).Write(request); err != nil {
		return nil, err
	}
	return frame.ReadResponse(minrate.MeterReader(ctx, conn), req, askCorrelationID, limit)
}

// encodeRequest returns the frame of a request.
func encodeRequest(clientID string, req kmsg.Request, correlationID int32) []byte {
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))
	return formatter.AppendRequest(nil, req, correlationID)
}

// LogIn authenticates a new connection with SASL. The other end is then authenticated too, unless
// the mechanism is PLAIN.
func LogIn(ctx context.Context, conn net.Conn, clientID string, login sasl.Login) error {
	_, err := logIn(ctx, conn, clientID, login)
	return err
}

// LogInAtController sends LoginMagic and then authenticates as LogIn does, so that any protocol of the Mux may
// follow. It returns the MuxConfig.User of the other end. That is empty for a node without a login of its own.
func LogInAtController(ctx context.Context, conn net.Conn, clientID string, login sasl.Login) (string, error) {
	if _, err := conn.Write([]byte(LoginMagic)); err != nil {
		return "", err
	}
	return logIn(ctx, conn, clientID, login)
}

// logIn runs a whole SASL exchange. It returns the user name that the other end has told in userTag, if any.
func logIn(ctx context.Context, conn net.Conn, clientID string, login sasl.Login) (user string, err error) {
	if err := sendSASLHandshake(ctx, conn, clientID, login.Mechanism()); err != nil {
		return "", err
	}
	exchange, message, err := login.Start()
	if err != nil {
		return "", err
	}

	for {
		resp, err := sendSASLMessage(ctx, conn, clientID, message)
		if err != nil {
			return "", err
		}
		resp.UnknownTags.Each(func(tag uint32, value []byte) {
			if tag == userTag {
				user = string(value)
			}
		})

		nextMessage, done, err := exchange.Next(resp.SASLAuthBytes)
		if done || err != nil {
			return user, err
		}
		message = nextMessage
	}
}

// sendSASLHandshake asks the other end for a mechanism. A refusal names the mechanisms that it accepts.
func sendSASLHandshake(ctx context.Context, conn net.Conn, clientID, mechanism string) error {
	req := kmsg.NewPtrSASLHandshakeRequest()
	req.Version = saslHandshakeVersion
	req.Mechanism = mechanism
	answer, err := Ask(ctx, conn, clientID, req)
	if err != nil {
		return err
	}

	resp := answer.(*kmsg.SASLHandshakeResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		enabled := strings.Join(resp.SupportedMechanisms, ", ")
		return fmt.Errorf("%w; the enabled mechanisms are %s", err, enabled)
	}
	return nil
}

// sendSASLMessage sends one message of a SASL exchange, and returns the response. A refusal is an error.
func sendSASLMessage(
	ctx context.Context, conn net.Conn, clientID string, message []byte,
) (*kmsg.SASLAuthenticateResponse, error) {
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.Version = saslAuthenticateVersion
	req.SASLAuthBytes = message
	answer, err := Ask(ctx, conn, clientID, req)
	if err != nil {
		return nil, err
	}

	resp := answer.(*kmsg.SASLAuthenticateResponse)
	err = kerr.ErrorForCode(resp.ErrorCode)
	if err != nil && resp.ErrorMessage != nil {
		err = fmt.Errorf("%w: %s", err, *resp.ErrorMessage)
	}
	return resp, err
}
