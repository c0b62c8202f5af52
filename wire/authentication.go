package wire

// This file is the server's side of SASL. Package sasl has the mechanisms. A client authenticates in one of
// two places, with the same requests and the same session:
//
//   - A Kafka client does so within Kafka's protocol, on a conn.
//   - A client of raft or HTTP sends LoginMagic, authenticates on a muxConn, and then speaks its own
//     protocol. See docs/design/clients.md#authentication-comes-before-the-protocol.
//
// The client sends SaslHandshake with a mechanism (KIP-43), and then its messages in SaslAuthenticate
// (KIP-152). A Kafka client may do so again before its session ends (KIP-368).

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records/sleep"
	"yakt/wire/internal/frame"
	"yakt/wire/sasl"
)

const (
	// maxAuthFrame limits the length of requests before authentication. So an unauthenticated client never
	// takes a part of Config.MaxReceiveBytes from others. Kafka allows 512 KiB, because of Kerberos.
	maxAuthFrame = frame.MaxUnreserved
	// authTimeout is the time that a new Kafka client has for all SASL messages and their responses.
	authTimeout = 10 * time.Second
	// refusalDelay slows down clients that repeat a wrong password, as in Kafka
	// (connection.failed.authentication.delay.ms). See also sasl.Server.Delay.
	refusalDelay = 100 * time.Millisecond
	// userTag is the tagged field in which the last SaslAuthenticate response tells MuxConfig.User. Only
	// exchanges after LoginMagic get it.
	userTag = 10_000
)

// authFailedMessage is the warning for a failed authentication. It shows operators that somebody may be
// guessing passwords.
const authFailedMessage = "connection closed: authentication failed"

var (
	// errAuthFailed is the reason to close a connection whose client has not followed the steps of SASL.
	errAuthFailed = errors.New("authentication failed")
	// errRevoked is the reason to close a connection whose credential has turned out to be outdated.
	errRevoked = fmt.Errorf("%w: the credential has been deleted or changed", sasl.ErrRefused)
)

// isAuthFailure reports whether a connection ended because authentication failed.
func isAuthFailure(err error) bool {
	return errors.Is(err, errAuthFailed) || errors.Is(err, sasl.ErrRefused) || errors.Is(err, sasl.ErrUnconfirmed)
}

// causeForLog returns what the log says about a failed authentication. That can be more than the client was told.
func causeForLog(err error) any {
	var detailed slog.LogValuer
	if errors.As(err, &detailed) {
		return detailed.LogValue()
	}
	return err
}

// isSASL reports whether an API key is that of SaslHandshake or SaslAuthenticate.
func isSASL(key int16) bool {
	return key == int16(kmsg.SASLHandshake) || key == int16(kmsg.SASLAuthenticate)
}

// beginsSCRAM reports whether a request is the SaslHandshake of SCRAM, the only mechanism whose users can change.
func beginsSCRAM(req kmsg.Request) bool {
	handshake, ok := req.(*kmsg.SASLHandshakeRequest)
	return ok && (handshake.Mechanism == sasl.ScramSHA256 || handshake.Mechanism == sasl.ScramSHA512)
}

// allowedBeforeAuth reports whether a client may send a request while it is unauthenticated.
func allowedBeforeAuth(key int16) bool {
	return key == keyAPIVersions || isSASL(key)
}

// session is the SASL state of one connection.
type session struct {
	server *sasl.Server
	// network is the client's host, see NetworkOf. Failed logins delay the next ones from there.
	network string
	// refusePlain is set if the mechanism PLAIN would show the password to others on the network.
	refusePlain bool

	// exchange is the authentication in progress. While it is nil, SaslHandshake has to come next.
	exchange *sasl.Exchange
	// exchangeMechanism is the mechanism of the latest exchange.
	exchangeMechanism string

	// identity is who the client has proved to be. It is nil until the first exchange has succeeded.
	identity *sasl.Identity
	// identityMechanism is the mechanism with which the client has proved that.
	identityMechanism string
	// identityExchange is the exchange in which it has done so. It is nil for a login after LoginMagic.
	identityExchange *sasl.Exchange
}

// newSession returns the session for a connection, or nil if the connection has no SASL. It continues a
// login that the peer has made after LoginMagic.
func newSession(peer Peer) *session {
	if peer.saslServer == nil {
		return nil
	}
	return &session{
		server:            peer.saslServer,
		network:           peer.network,
		refusePlain:       peer.Cleartext() && !peer.allowPlain,
		identity:          peer.Login,
		identityMechanism: peer.Mechanism,
	}
}

// valid reports whether the client has authenticated, and its session has not ended.
func (s *session) valid() bool {
	if s.identity == nil {
		return false
	}
	neverExpires := s.identity.Expires.IsZero()
	return neverExpires || time.Now().Before(s.identity.Expires)
}

// answer handles one SASL request. An error closes the connection after the response, if
// there is one.
func (s *session) answer(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	switch req := req.(type) {
	case *kmsg.SASLHandshakeRequest:
		return s.handshake(ctx, req)
	case *kmsg.SASLAuthenticateRequest:
		return s.authenticate(ctx, req)
	}
	return nil, fmt.Errorf("%s before authentication", kmsg.NameForKey(req.Key()))
}

// handshake answers SaslHandshake, and begins an exchange if the client's mechanism is accepted.
func (s *session) handshake(ctx context.Context, req *kmsg.SASLHandshakeRequest) (kmsg.Response, error) {
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	resp.SupportedMechanisms = s.mechanisms()

	// After version 0, the client would send its messages without headers, instead of in SaslAuthenticate.
	if req.GetVersion() == 0 {
		resp.ErrorCode = kerr.UnsupportedVersion.Code
		return resp, fmt.Errorf("%w: SaslHandshake version 0 is not supported; use a newer client", errAuthFailed)
	}

	// Failed logins from the client's network delay this one, which slows down the guessing of passwords. A
	// client that only renews its session does not wait.
	if s.identity == nil {
		if err := s.server.Delay(ctx, s.network); err != nil {
			return nil, err
		}
	}

	if !slices.Contains(resp.SupportedMechanisms, req.Mechanism) {
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return resp, fmt.Errorf("%w: the mechanism %.20q is not enabled", errAuthFailed, req.Mechanism)
	}

	s.exchangeMechanism = req.Mechanism
	s.exchange, _ = s.server.Begin(req.Mechanism) // This only fails for a mechanism that is not enabled.
	return resp, nil
}

// mechanisms returns the mechanisms that this client may use.
func (s *session) mechanisms() []string {
	enabled := s.server.Mechanisms() // This is a copy, so it may be changed.
	if !s.refusePlain {
		return enabled
	}
	return slices.DeleteFunc(enabled, func(name string) bool { return name == sasl.Plain })
}

// authenticate answers SaslAuthenticate, which has the next message of the exchange. After the last one,
// the session has the client's identity.
func (s *session) authenticate(ctx context.Context, req *kmsg.SASLAuthenticateRequest) (kmsg.Response, error) {
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	if s.exchange == nil {
		resp.ErrorCode = kerr.IllegalSaslState.Code
		resp.ErrorMessage = kmsg.StringPtr("Send SaslHandshake first.")
		return resp, fmt.Errorf("%w: SaslAuthenticate before SaslHandshake", errAuthFailed)
	}

	reply, identity, err := s.exchange.Next(ctx, req.SASLAuthBytes)
	if err != nil {
		return s.refuse(ctx, resp, err)
	}
	if identity == nil { // The mechanism needs another message.
		resp.SASLAuthBytes = reply
		return resp, nil
	}
	if err := s.accept(identity); err != nil {
		return s.refuse(ctx, resp, err)
	}

	resp.SASLAuthBytes = reply
	if !identity.Expires.IsZero() {
		// The lifetime is at least 1, because 0 would tell the client that its session never ends.
		lifetime := time.Until(identity.Expires)
		resp.SessionLifetimeMillis = max(lifetime.Milliseconds(), 1)
	}
	return resp, nil
}

// accept ends a successful exchange, and stores its identity. As in Kafka, a client that authenticates again
// must keep its principal and its mechanism.
func (s *session) accept(identity *sasl.Identity) error {
	exchange := s.exchange
	s.exchange = nil

	if s.identity != nil {
		unchanged := s.identity.Principal == identity.Principal && s.identityMechanism == s.exchangeMechanism
		if !unchanged {
			return fmt.Errorf("%w: re-authentication cannot change the principal or the mechanism", sasl.ErrRefused)
		}
	}

	s.identity = identity
	s.identityMechanism = s.exchangeMechanism
	s.identityExchange = exchange
	return nil
}

// refuse ends an exchange that has failed with err. If the credential was the reason, it counts the failure
// and waits for refusalDelay. It returns resp with the refusal, or nil if the client is to get no response.
func (s *session) refuse(ctx context.Context, resp *kmsg.SASLAuthenticateResponse, err error) (kmsg.Response, error) {
	unconfirmed := errors.Is(err, sasl.ErrUnconfirmed)
	wrongCredential := unconfirmed || errors.Is(err, sasl.ErrRefused)
	if !wrongCredential {
		return nil, err
	}

	s.server.Failed(s.network)
	if !sleep.For(ctx, refusalDelay) {
		return nil, ctx.Err()
	}

	// A node that has not replayed its log may not know a new user yet. It only disconnects, because a
	// client gives up after a refusal. See docs/design/clients.md#without-a-leader-a-nodes-own-log-decides-on-access.
	if unconfirmed {
		return nil, err
	}

	resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
	resp.ErrorMessage = kmsg.StringPtr(err.Error())
	return resp, err
}

// mustAuthenticate reports whether a Kafka client has to authenticate before its next request, for the first
// time or because its session has ended. A peer that has proved to be a controller does not.
func (c *conn) mustAuthenticate() bool {
	return c.session != nil && !c.caller.Controller && !c.session.valid()
}

// awaitsFirstLogin reports whether a Kafka client has to authenticate, and has not done so on this conn yet.
func (c *conn) awaitsFirstLogin() bool { return c.authTimer != nil }

// answerSASL answers a SASL request of a Kafka client. Once the client has authenticated, its later requests
// have the new principal. Only the reader calls it.
func (c *conn) answerSASL(next call, req kmsg.Request) {
	// A first login can take long, and must not hold memory that other clients wait for. maxAuthFrame limits
	// its request instead.
	if c.awaitsFirstLogin() {
		next.memory.release()
		next.memory = pendingClaim{}
	}

	// With no earlier request in progress, the reader answers this one itself. So the session is up to date
	// when answerOrQueue returns.
	c.finishCalls()
	next.finish = func() (kmsg.Response, error) {
		resp, err := c.session.answer(c.ctx, req)
		if isAuthFailure(err) {
			c.setCloseReason(err) // The client still gets its response, and the log tells of the failure.
		}
		if before := c.server.config.BeforeLogin; before != nil && err == nil && beginsSCRAM(req) && !c.kafkaNode {
			before(c.ctx, c.caller.ClientID)
		}
		return resp, err
	}
	c.answerOrQueue(next, true)

	identity := c.session.identity
	if identity == nil {
		return
	}
	c.caller.Principal = identity.Principal
	c.caller.Token = identity.Token
	c.caller.exchange = c.session.identityExchange
	c.caller.Controller = false // A login within Kafka's protocol never counts as that of a controller.

	// After its first login, the client moves from the new connections of the Mux to those of the Server. If
	// the Mux has just evicted it, the next read fails.
	if c.awaitsFirstLogin() {
		c.authTimer.Stop()
		c.authTimer = nil
		c.slot.Leave()
		c.takeSlot()
	}
}

// begin passes a request to the Handler, and returns what Handler.Begin returns. It refuses the request if
// the client's credential has been revoked.
func (c *conn) begin(req kmsg.Request) (finish func() (kmsg.Response, error), ready bool) {
	loggedIn := c.session != nil && c.session.identity != nil
	if loggedIn && c.session.identity.Provisional() {
		return c.beginProvisional(req, c.session.identity)
	}
	return c.server.config.Handler.Begin(c.ctx, c.caller, req)
}

// beginProvisional is begin for a client that has authenticated while this node had not caught up. The
// node then only knew the users of its own log, so a deleted user could otherwise keep its session.
// See docs/design/clients.md#without-a-leader-a-nodes-own-log-decides-on-access.
//
// The node may catch up while the request waits. So the credential is checked before the request begins,
// before its finish function runs, and before its response is sent.
func (c *conn) beginProvisional(req kmsg.Request, identity *sasl.Identity) (func() (kmsg.Response, error), bool) {
	refuse := func() (kmsg.Response, error) {
		c.setCloseReason(errRevoked)
		return nil, errRevoked
	}
	if identity.Revoked(c.ctx) {
		return refuse, true
	}

	finish, ready := c.server.config.Handler.Begin(c.ctx, c.caller, req)
	checkedFinish := func() (kmsg.Response, error) {
		if identity.Revoked(c.ctx) {
			return refuse()
		}
		resp, err := finish()
		if identity.Revoked(c.ctx) {
			return refuse()
		}
		return resp, err
	}
	return checkedFinish, ready
}

// authenticate answers the SASL requests that follow LoginMagic, and stores the client's identity in the
// Peer. A connection may do that only once.
func (c *muxConn) authenticate(ctx context.Context) error {
	s := newSession(c.peer)
	if s == nil || s.identity != nil {
		return frame.Malformed("SASL authentication, which this listener does not expect")
	}

	for s.identity == nil {
		header, req, err := c.readSASLRequest()
		if err != nil {
			return err
		}

		resp, refusal := s.answer(ctx, req)
		if s.identity != nil {
			c.addNodeUser(resp)
		}

		// A refusal can have a response too, which tells the client the reason.
		if resp != nil {
			if err := c.writeSASLResponse(header, resp); err != nil {
				return err
			}
		}
		if refusal != nil {
			return refusal
		}
	}

	c.peer.Login = s.identity
	c.peer.Mechanism = s.identityMechanism
	return nil
}

// addNodeUser puts MuxConfig.User into the last response of an exchange. Another controller learns from it
// which user answers at this address. See docs/design/raft-quorum.md#who-counts-as-a-controller.
func (c *muxConn) addNodeUser(resp kmsg.Response) {
	last, ok := resp.(*kmsg.SASLAuthenticateResponse)
	if ok && c.peer.nodeUser != "" {
		last.UnknownTags.Set(userTag, []byte(c.peer.nodeUser))
	}
}

// readSASLRequest reads one SASL request. It reads no byte after it, since that may belong to the next protocol.
func (c *muxConn) readSASLRequest() (frame.Header, kmsg.Request, error) {
	request, err := frame.Read(c.Conn, frame.MinRequestSize, maxAuthFrame, nil)
	if err != nil {
		return frame.Header{}, nil, err
	}

	header, rest := frame.ParseHeader(request)
	if !isKnownSASLRequest(header) {
		problem := fmt.Sprintf("%s version %d during SASL authentication", apiName(header.Key), header.Version)
		return header, nil, frame.Malformed(problem)
	}

	req, body, err := header.NewRequest(rest)
	if err != nil {
		return header, req, err
	}
	return header, req, frame.DecodeRequest(req, body)
}

// isKnownSASLRequest reports whether a header is that of a SASL request, in a version that kmsg can decode.
func isKnownSASLRequest(header frame.Header) bool {
	if !isSASL(header.Key) {
		return false
	}
	maxVersion := kmsg.RequestForKey(header.Key).MaxVersion()
	return 0 <= header.Version && header.Version <= maxVersion
}

// writeSASLResponse sends the response to the SASL request with this header.
func (c *muxConn) writeSASLResponse(header frame.Header, resp kmsg.Response) error {
	out, err := frame.EncodeResponse(nil, header, resp)
	if err != nil {
		return err
	}
	_, err = c.Conn.Write(out.Head) // These responses have no long field, so Head is all of the frame.
	return err
}
