package httpapi

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
)

// On a listener with SASL, each request carries its own credentials (RFC 7617, RFC 6750). Only
// health checks and other controllers need none. The credentials never get past this file. If a
// request is forwarded, the name of its principal goes with it.

// Logins checks the credentials of the requests on one connection. A function is nil if the
// listener does not accept such credentials. The client may try again unless the error is
// WrongCredentials.
type Logins struct {
	// Password returns the principal of a user.
	Password func(ctx context.Context, name, password string) (principal string, err error)
	// Token returns the principal of a bearer token.
	Token func(ctx context.Context, token string) (principal string, err error)
	// Cleartext refuses all passwords, because others could read them on the network.
	Cleartext bool
}

// WrongCredentials is the error for credentials that are not valid. The client gets its text.
type WrongCredentials struct{ Err error }

// Error implements error.
func (w WrongCredentials) Error() string { return w.Err.Error() }

const (
	authorizationHeader = "Authorization"
	// refusalDelay slows down a client that guesses passwords.
	refusalDelay = 100 * time.Millisecond
	// authTimeout limits the wait while others authenticate.
	authTimeout = 10 * time.Second
)

// requireAuthentication passes on the requests whose sender is known. It adds the principal to the others,
// or refuses them.
func (s *Server) requireAuthentication(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		logins := senderOf(r).Logins
		public := isPublic(r.URL.Path)
		// This comes first, because the node may catch up during authentication.
		outdated := !public && s.config.Outdated != nil && s.config.Outdated()
		if logins != nil && !public {
			principal, err := s.authenticate(r, logins)
			if err != nil {
				logins.addChallenges(w.Header())
				s.writeError(w, r, err, newProblem(http.StatusServiceUnavailable,
					"This node cannot authenticate requests right now. Ask another node of the quorum, or retry in a moment."))
				return
			}
			ctx := context.WithValue(r.Context(), senderKey{}, Sender{Principal: principal})
			r = r.WithContext(context.WithValue(ctx, loginRecheckKey{}, s.newLoginRecheck(r, logins)))
		}
		if outdated && s.needsCurrentACLs(r, logins != nil) {
			writeProblem(w, newProblem(http.StatusServiceUnavailable,
				"This node may lack the newest users and ACLs. Ask another node of the quorum, or retry in a moment."))
			return
		}
		r.Header.Del(authorizationHeader)
		next.ServeHTTP(w, r)
	})
}

// isPublic reports whether a path needs no credentials.
func isPublic(path string) bool { return path == livezPath || path == readyzPath }

// loginRecheckKey is the key of the result of loginAgain in the context of a request.
type loginRecheckKey struct{}

// newLoginRecheck returns a function that fails once the credentials of a request are no longer valid.
func (s *Server) newLoginRecheck(r *http.Request, logins *Logins) func() error {
	again := r.WithContext(r.Context())
	again.Header = http.Header{authorizationHeader: r.Header[authorizationHeader]}
	return func() error {
		_, err := s.authenticate(again, logins)
		return err
	}
}

// needsCurrentACLs reports whether an outdated node has to refuse a request. The leader believes
// the principal of a forwarded change, so a deleted user must not get that far.
func (s *Server) needsCurrentACLs(r *http.Request, authenticated bool) bool {
	if r.URL.Path == metricsPath || isPage(r.URL.Path) {
		return false // operators need both most while the quorum has no leader
	}
	from := senderOf(r)
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	return authenticated && !reads ||
		!s.config.Authorizer.Trusts(access.Caller{Principal: from.Principal, Internal: from.Controller})
}

// authenticate returns the principal of a request. An error is a problem unless the client may try
// again.
func (s *Server) authenticate(r *http.Request, logins *Logins) (principal string, err error) {
	ctx, cancel := context.WithTimeout(r.Context(), authTimeout)
	defer cancel()
	name, password, isBasic := r.BasicAuth()
	scheme, token, _ := strings.Cut(r.Header.Get(authorizationHeader), " ")
	switch {
	case logins.Cleartext && (isBasic || logins.Token == nil):
		return "", newProblem(http.StatusForbidden, "Others could read a password on this connection. "+
			"Use TLS, or set yakt.allow.cleartext.passwords=true on this node.")
	case isBasic && logins.Password != nil:
		principal, err = logins.Password(ctx, name, password)
	case strings.EqualFold(scheme, "Bearer") && logins.Token != nil:
		principal, err = logins.Token(ctx, strings.TrimSpace(token))
	default:
		return "", unauthorized("This request has no credentials. " + logins.advice())
	}
	var wrong WrongCredentials
	if !errors.As(err, &wrong) {
		return principal, err
	}
	s.config.Logger.Warn("authentication failed", "peer", r.RemoteAddr, "err", err)
	select {
	case <-time.After(refusalDelay):
	case <-ctx.Done():
	}
	reason := strings.TrimPrefix(wrong.Error(), "authentication failed: ")
	return "", unauthorized("Authentication failed: " + reason + ". " + logins.advice())
}

func unauthorized(detail string) *problem { return kafkaProblem(kerr.SaslAuthenticationFailed, detail) }

// advice tells a client how to authenticate.
func (l *Logins) advice() string {
	var ways []string
	if l.Password != nil && !l.Cleartext {
		ways = append(ways, "a user and a password (curl -u USER)")
	}
	if l.Token != nil {
		ways = append(ways, "a token (Authorization: Bearer TOKEN)")
	}
	return "Send " + strings.Join(ways, " or ") + "."
}

// addChallenges names the accepted schemes.
func (l *Logins) addChallenges(h http.Header) {
	if l.Password != nil && !l.Cleartext {
		h.Add("WWW-Authenticate", `Basic realm="YAKt", charset="UTF-8"`)
	}
	if l.Token != nil {
		h.Add("WWW-Authenticate", `Bearer realm="YAKt"`)
	}
}
