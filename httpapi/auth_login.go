package httpapi

// This file authenticates requests. On a listener with SASL, each request carries its own credentials: a password
// (RFC 7617) or a bearer token (RFC 6750). Only health checks need none, and connections that have logged in
// with SASL (docs/design/clients.md#authentication-comes-before-the-protocol). On any other listener the connection
// decides who the sender is.
//
// The credentials never get past this file. If a request is forwarded to the leader, only the name of its principal
// goes with it.

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/httpapi/internal/rest"
	"yakt/records/sleep"
)

// Logins checks the credentials of the requests on one connection. A function is nil if the
// listener does not accept such credentials. The client may try again unless the error is
// WrongCredentials.
type Logins struct {
	// Password returns the principal of a user.
	Password func(ctx context.Context, name, password string) (principal string, err error)
	// Token returns the principal of a bearer token.
	Token func(ctx context.Context, token string) (principal string, err error)
	// Session returns the principal of a connection that has logged in with SASL, as long as its credential is valid. If it is
	// set, the credentials in a request are ignored.
	Session func(ctx context.Context) (principal string, err error)
	// Cleartext refuses all passwords, because others could read them on the network.
	Cleartext bool
}

// WrongCredentials is the error for credentials that are not valid. The client gets its text. If Err is a
// slog.LogValuer, the log gets that value instead.
type WrongCredentials struct{ Err error }

// Error implements error.
func (w WrongCredentials) Error() string { return w.Err.Error() }

const (
	// authorizationHeader is the header that carries the credentials.
	authorizationHeader = "Authorization"
	// refusalDelay is the pause before wrong credentials are refused. It slows down a client that guesses passwords.
	refusalDelay = 100 * time.Millisecond
	// authTimeout limits the time for one check of credentials, which may have to wait for those of other clients.
	authTimeout = 10 * time.Second
)

// requireAuthentication passes a request on only if its sender is known, or if its path is public. Where the
// connection has not proved the sender, it checks the request's credentials and records the principal in its context.
func (s *Server) requireAuthentication(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		logins := senderOf(r).Logins
		public := isPublic(r.URL.Path)
		needsLogin := logins != nil && !public

		// This is read first, because the node may catch up during the authentication. Credentials that were
		// checked against old users would then pass for current ones.
		outdated := !public && s.isOutdated()

		if needsLogin {
			if _, _, hasPassword := r.BasicAuth(); hasPassword && s.config.BeforeLogin != nil {
				s.config.BeforeLogin(r.Context(), r.UserAgent())
			}

			principal, err := s.authenticate(r, logins)
			if err != nil {
				logins.addChallenges(w.Header())
				s.writeError(w, r, err, rest.NewProblem(http.StatusServiceUnavailable,
					"This node cannot authenticate requests right now. Ask another node of the quorum, or retry in a moment."))
				return
			}

			sender := Sender{Principal: principal, Cleartext: logins.Cleartext, Rights: senderOf(r).Rights}
			ctx := context.WithValue(r.Context(), senderKey{}, sender)
			ctx = context.WithValue(ctx, loginRecheckKey{}, s.newLoginRecheck(r, logins))
			r = r.WithContext(ctx)
		}

		if outdated && s.needsCurrentACLs(r, needsLogin) {
			rest.WriteProblem(w, rest.NewProblem(http.StatusServiceUnavailable,
				"This node cannot check permissions, because its users and ACLs may be out of date. "+
					"Ask another node of the quorum, or retry in a moment."))
			return
		}

		r.Header.Del(authorizationHeader) // Otherwise a forwarded request would take the credentials along.
		next.ServeHTTP(w, r)
	})
}

// isPublic reports whether a path needs no credentials.
func isPublic(path string) bool { return path == livezPath || path == readyzPath }

// isOutdated reports whether the users and ACLs of this node may be long out of date.
func (s *Server) isOutdated() bool { return s.config.Outdated != nil && s.config.Outdated() }

// onlyReads reports whether the method of a request is one that changes nothing.
func onlyReads(r *http.Request) bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead
}

// needsCurrentACLs reports whether a node with outdated users and ACLs has to refuse a request. loggedIn says that
// this node has checked the request's credentials.
func (s *Server) needsCurrentACLs(r *http.Request, loggedIn bool) bool {
	// Operators need the metrics and the web page most while the quorum has no leader.
	if r.URL.Path == metricsPath || isPage(r.URL.Path) {
		return false
	}

	// The leader believes the principal of a forwarded request, so a deleted user must not get that far.
	if loggedIn && (!onlyReads(r) || readsFromLeader(r)) {
		return true
	}

	// An old ACL may grant what has been revoked since. That cannot matter for a sender that needs no ACL.
	sender := senderOf(r)
	trusted := s.config.Authorizer.Trusts(access.Caller{Principal: sender.Principal, Internal: sender.Controller})
	return !trusted
}

// loginRecheckKey is the key under which the context of a request has the result of newLoginRecheck.
type loginRecheckKey struct{}

// newLoginRecheck returns a function that fails once the credentials of a request are no longer valid. A stream of
// events calls it from time to time, so that it does not outlive them.
func (s *Server) newLoginRecheck(r *http.Request, logins *Logins) func() error {
	// The copy gets a header of its own, because the credentials are about to be deleted from the original one.
	saved := r.WithContext(r.Context())
	saved.Header = http.Header{authorizationHeader: r.Header[authorizationHeader]}
	return func() error {
		_, err := s.authenticate(saved, logins)
		return err
	}
}

// authenticate returns the principal of a request's credentials. The error is a *problem if they are refused. Any
// other error means that they could not be checked, and that the client may try again.
func (s *Server) authenticate(r *http.Request, logins *Logins) (string, error) {
	ctx, cancel := context.WithTimeout(r.Context(), authTimeout)
	defer cancel()

	principal, err := logins.checkCredentials(ctx, r)
	var wrong WrongCredentials
	if !errors.As(err, &wrong) {
		return principal, err
	}

	s.config.Logger.Warn("authentication failed", "peer", r.RemoteAddr, "err", wrong.Err)
	sleep.For(ctx, refusalDelay)
	reason := strings.TrimPrefix(wrong.Error(), "authentication failed: ")
	return "", unauthorized("Authentication failed: " + reason + ". " + logins.advice())
}

// checkCredentials passes the credentials of a request to the function for their kind. It returns a *problem if the
// request has none that this connection accepts.
func (l *Logins) checkCredentials(ctx context.Context, r *http.Request) (principal string, err error) {
	name, password, hasPassword := r.BasicAuth()
	scheme, token, _ := strings.Cut(r.Header.Get(authorizationHeader), " ")
	hasToken := strings.EqualFold(scheme, "Bearer")

	// Without tokens a password is the only way in, so the client learns of the obstacle before it sends one.
	dependsOnPassword := hasPassword || l.Token == nil

	switch {
	case l.Session != nil:
		return l.Session(ctx)
	case l.Cleartext && dependsOnPassword:
		return "", cleartextPassword()
	case hasPassword && l.Password != nil:
		return l.Password(ctx, name, password)
	case hasToken && l.Token != nil:
		return l.Token(ctx, strings.TrimSpace(token))
	default:
		return "", unauthorized("This request has no credentials. " + l.advice())
	}
}

// cleartextPassword returns the response to a password on a connection that others could read.
func cleartextPassword() *rest.Problem {
	return rest.NewProblem(http.StatusForbidden, "This connection would send the password in cleartext. "+
		"Use TLS, or set yakt.allow.cleartext.passwords=true on this node.")
}

// unauthorized returns the response to missing or wrong credentials, with the status 401.
func unauthorized(detail string) *rest.Problem {
	return rest.KafkaProblem(kerr.SaslAuthenticationFailed, detail)
}

// acceptsPasswords reports whether a client can log in with a password on this connection.
func (l *Logins) acceptsPasswords() bool { return l.Password != nil && !l.Cleartext }

// advice returns a sentence that tells a client how to authenticate.
func (l *Logins) advice() string {
	if l.Session != nil {
		return "Log in again."
	}
	var ways []string
	if l.acceptsPasswords() {
		ways = append(ways, "a user and a password (curl -u USER)")
	}
	if l.Token != nil {
		ways = append(ways, "a token (Authorization: Bearer TOKEN)")
	}
	return "Send " + strings.Join(ways, " or ") + "."
}

// addChallenges names the accepted kinds of credentials in the header of a response.
func (l *Logins) addChallenges(header http.Header) {
	if l.acceptsPasswords() {
		header.Add("WWW-Authenticate", `Basic realm="YAKt", charset="UTF-8"`)
	}
	if l.Token != nil {
		header.Add("WWW-Authenticate", `Bearer realm="YAKt"`)
	}
}
