package wire

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/frame"
	"yakt/wire/sasl"
)

// maxResponse is far above the length of a response between controllers, except those with records.
const maxResponse = 1 << 20

// maxBrokerResponse is enough for DescribeLogDirs or ListOffsets of a broker with 50,000 topics, whatever their names.
const maxBrokerResponse = 16 << 20

// Ask sends one request and returns the response. The request keeps its version.
//
// No other request may use the connection at the same time. After an error, close the connection.
// Controllers use Ask to call each other. Clients have libraries, which also find the right node.
func Ask(ctx context.Context, conn net.Conn, clientID string, req kmsg.Request) (kmsg.Response, error) {
	if req.Key() == kmsg.DescribeLogDirs.Int16() || req.Key() == kmsg.ListOffsets.Int16() {
		return askWithLimit(ctx, conn, clientID, req, maxBrokerResponse)
	}
	return askWithLimit(ctx, conn, clientID, req, maxResponse)
}

// askWithLimit is Ask with a limit for the length of the response.
func askWithLimit(
	ctx context.Context, conn net.Conn, clientID string, req kmsg.Request, limit int,
) (resp kmsg.Response, err error) {
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	defer func() {
		stop()
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		err = fmt.Errorf("%s to %s: %w", kmsg.NameForKey(req.Key()), conn.RemoteAddr(), err)
	}()
	const correlation = 1
	out := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, correlation)
	if _, err := conn.Write(out); err != nil {
		return nil, err
	}
	return frame.ReadResponse(conn, req, correlation, limit)
}

// LogIn authenticates a new connection with SASL. The other end is then authenticated too, unless
// the mechanism is PLAIN.
func LogIn(ctx context.Context, conn net.Conn, clientID string, login sasl.Login) error {
	_, err := logIn(ctx, conn, clientID, login)
	return err
}

// LogInAtController is LogIn after LoginMagic. It returns the MuxConfig.User of the other end,
// which older nodes do not tell.
func LogInAtController(ctx context.Context, conn net.Conn, clientID string, login sasl.Login) (string, error) {
	if _, err := conn.Write([]byte(LoginMagic)); err != nil {
		return "", err
	}
	return logIn(ctx, conn, clientID, login)
}

func logIn(ctx context.Context, conn net.Conn, clientID string, login sasl.Login) (user string, err error) {
	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.Version, hello.Mechanism = 1, login.Mechanism()
	resp, err := Ask(ctx, conn, clientID, hello)
	if err != nil {
		return "", err
	}
	handshake := resp.(*kmsg.SASLHandshakeResponse)
	if err := kerr.ErrorForCode(handshake.ErrorCode); err != nil {
		enabled := strings.Join(handshake.SupportedMechanisms, ", ")
		return "", fmt.Errorf("%w; the enabled mechanisms are %s", err, enabled)
	}
	exchange, message, err := login.Start()
	for done := false; err == nil && !done; {
		var answer *kmsg.SASLAuthenticateResponse
		if answer, err = sendSASLMessage(ctx, conn, clientID, message); err != nil {
			return "", err
		}
		answer.UnknownTags.Each(func(tag uint32, value []byte) {
			if tag == userTag {
				user = string(value)
			}
		})
		message, done, err = exchange.Next(answer.SASLAuthBytes)
	}
	return user, err
}

// sendSASLMessage sends one SASL message.
func sendSASLMessage(
	ctx context.Context, conn net.Conn, clientID string, message []byte,
) (*kmsg.SASLAuthenticateResponse, error) {
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.Version, req.SASLAuthBytes = 2, message
	resp, err := Ask(ctx, conn, clientID, req)
	if err != nil {
		return nil, err
	}
	answer := resp.(*kmsg.SASLAuthenticateResponse)
	err = kerr.ErrorForCode(answer.ErrorCode)
	if err != nil && answer.ErrorMessage != nil {
		err = fmt.Errorf("%w: %s", err, *answer.ErrorMessage)
	}
	return answer, err
}
