package sasl

// This file has the server's side of OAUTHBEARER (RFC 7628, KIP-768). The client shows a JSON Web Token (JWT) that an
// issuer has signed. The token's claims say who the client is, for which service the token is meant, and until when it
// is valid. The server checks the signature with the issuer's public keys.

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// signatureAlgorithms lists the accepted signatures. All of them need a private key. With HMAC, a client
// could sign with the public key, and a token without any signature proves nothing.
var signatureAlgorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512,
	jose.PS256, jose.PS384, jose.PS512,
	jose.ES256, jose.ES384, jose.ES512,
	jose.EdDSA,
}

// Bearer checks the tokens (JWT) of OAUTHBEARER. Any goroutine may use it.
type Bearer struct {
	// keys has the issuer's public keys.
	keys *keySet
	// issuer is what a token must have as its claim iss. If it is empty, any issuer is accepted.
	issuer string
	// audience has the names of which a token must have one in its claim aud. If it is empty, any audience is accepted.
	audience []string
	// clockSkew is how far the clocks of the issuer and this node may differ.
	clockSkew time.Duration
	// subjectClaim names the claim that has the name of the user.
	subjectClaim string
}

// answerBearer answers the only message of OAUTHBEARER.
func (s *Server) answerBearer(ctx context.Context, message []byte) ([]byte, *Identity, error) {
	authorizationID, token, ok := parseBearerMessage(string(message))
	if !ok {
		return nil, nil, refuse("the message is not valid for OAUTHBEARER")
	}

	id, err := s.BearerToken(ctx, token)
	if err != nil {
		return nil, nil, err
	}
	if authorizationID != "" && userPrincipal(authorizationID) != id.Principal {
		return nil, nil, errAuthorizationID
	}
	return nil, s.withSessionLimit(OAuthBearer, id), nil
}

// parseBearerMessage parses the client's message, which is a header and pairs of names and values. SOH is the byte 1:
//
//	n,a=authorization id,SOH auth=Bearer TOKEN SOH name=value SOH SOH
//
// Only the first pair with the name auth counts. The authorization id is the user for whom the client wants to act,
// and is usually left out.
func parseBearerMessage(message string) (authorizationID, token string, ok bool) {
	const separator = "\x01"

	header, pairs, _ := strings.Cut(message, separator)
	authorizationID, ok = parseBearerHeader(header)
	if !ok {
		return "", "", false
	}

	for pair := range strings.SplitSeq(pairs, separator) {
		value, isAuth := strings.CutPrefix(pair, "auth=")
		if !isAuth {
			continue
		}
		scheme, rest, _ := strings.Cut(value, " ")
		token = strings.TrimLeft(rest, " ")
		return authorizationID, token, strings.EqualFold(scheme, "bearer")
	}
	return "", "", false
}

// nameUnescaper restores the commas and equals signs in a name of the header.
var nameUnescaper = strings.NewReplacer("=2C", ",", "=3D", "=")

// parseBearerHeader accepts "n,," and "n,a=NAME,", and returns the name. The n says that the client does not bind the
// login to its TLS connection.
func parseBearerHeader(header string) (authorizationID string, ok bool) {
	fields := strings.Split(header, ",")
	if len(fields) != 3 || fields[0] != "n" || fields[2] != "" {
		return "", false
	}
	if fields[1] == "" {
		return "", true
	}

	escaped, ok := strings.CutPrefix(fields[1], "a=")
	if !ok || escaped == "" {
		return "", false
	}
	return nameUnescaper.Replace(escaped), true
}

// BearerToken authenticates the token of one HTTP request. If an error does not wrap ErrRefused,
// the client may try again.
func (s *Server) BearerToken(ctx context.Context, token string) (Identity, error) {
	if s.config.Bearer == nil {
		return Identity{}, refuse("tokens are not enabled")
	}
	return s.config.Bearer.check(ctx, token)
}

// check verifies the signature of a token and then its claims, and returns the client that it names.
func (b *Bearer) check(ctx context.Context, text string) (Identity, error) {
	token, err := jwt.ParseSigned(text, signatureAlgorithms)
	if err != nil {
		return Identity{}, refuse("the token is not a JWT signed with a private key")
	}

	keys, err := b.keys.findOrLoad(ctx, token.Headers[0].KeyID)
	if err != nil {
		return Identity{}, err // This is no refusal, because the key may become available.
	}
	var standardClaims jwt.Claims
	var allClaims map[string]any
	if !decodeSignedClaims(token, keys, &standardClaims, &allClaims) {
		return Identity{}, refuse("the token has no valid signature by a known key")
	}

	if err := b.checkClaims(standardClaims); err != nil {
		return Identity{}, err
	}

	name, _ := allClaims[b.subjectClaim].(string) // It is empty if the claim is missing, or is no string.
	name = strings.TrimSpace(name)
	if isReservedName(name) {
		return Identity{}, refuse(fmt.Sprintf("the claim %q of the token names no user", b.subjectClaim))
	}

	expires := standardClaims.Expiry.Time().Add(b.clockSkew)
	return Identity{Principal: userPrincipal(name), Expires: expires}, nil
}

// checkClaims refuses a token that is not valid now, or that is not from the expected issuer for this service.
func (b *Bearer) checkClaims(claims jwt.Claims) error {
	// The library skips the check of a missing claim. A token without exp would be valid for ever.
	if claims.Expiry == nil || claims.IssuedAt == nil {
		return refuse("the token's iat or exp claim is missing")
	}

	// As in Kafka, the time of issue may lie in the future. So it is removed from this copy of the claims.
	claims.IssuedAt = nil
	expected := jwt.Expected{Issuer: b.issuer, AnyAudience: b.audience}
	if err := claims.ValidateWithLeeway(expected, b.clockSkew); err != nil {
		return refuse("the token is expired, not valid yet, or of another issuer or audience")
	}
	return nil
}

// decodeSignedClaims decodes the token's claims into each destination, if one of the keys has signed them. It reports
// whether it did. A key that names an algorithm only counts for that one.
func decodeSignedClaims(token *jwt.JSONWebToken, keys []jose.JSONWebKey, destinations ...any) bool {
	for _, key := range keys {
		if key.Algorithm != "" && key.Algorithm != token.Headers[0].Algorithm {
			continue
		}
		if err := token.Claims(key.Key, destinations...); err == nil {
			return true
		}
	}
	return false
}
