package sasl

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
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512,
	jose.EdDSA,
}

// Bearer checks the tokens (JWT) of OAUTHBEARER. Any goroutine may use it.
type Bearer struct {
	keys         *keySet
	issuer       string   // empty: any
	audience     []string // empty: any
	clockSkew    time.Duration
	subjectClaim string // the claim with the name of the user
}

// answerBearer answers the only message of OAUTHBEARER (RFC 7628). SOH is the byte 1:
//
//	n,a=authorization id,SOH auth=Bearer TOKEN SOH name=value SOH SOH
func (s *Server) answerBearer(ctx context.Context, message []byte) ([]byte, *Identity, error) {
	authorization, token, ok := parseBearerMessage(string(message))
	if !ok {
		return nil, nil, refuse("the message is not valid for OAUTHBEARER")
	}
	id, err := s.BearerToken(ctx, token)
	if err != nil {
		return nil, nil, err
	}
	if authorization != "" && userPrincipal(authorization) != id.Principal {
		return nil, nil, errAuthorizationID
	}
	return nil, s.withSessionLimit(OAuthBearer, id), nil
}

var nameUnescaper = strings.NewReplacer("=2C", ",", "=3D", "=")

func parseBearerMessage(message string) (authorization, token string, ok bool) {
	header, pairs, _ := strings.Cut(message, "\x01")
	fields := strings.Split(header, ",")
	if len(fields) != 3 || fields[0] != "n" || fields[2] != "" {
		return "", "", false
	}
	if fields[1] != "" {
		authorization, ok = strings.CutPrefix(fields[1], "a=")
		if !ok || authorization == "" {
			return "", "", false
		}
	}
	for pair := range strings.SplitSeq(pairs, "\x01") {
		if value, found := strings.CutPrefix(pair, "auth="); found {
			scheme, token, _ := strings.Cut(value, " ")
			return nameUnescaper.Replace(authorization), strings.TrimLeft(token, " "), strings.EqualFold(scheme, "bearer")
		}
	}
	return "", "", false
}

// BearerToken authenticates the token of one HTTP request. If an error does not wrap ErrRefused,
// the client may try again.
func (s *Server) BearerToken(ctx context.Context, token string) (Identity, error) {
	if s.config.Bearer == nil {
		return Identity{}, refuse("tokens are not enabled")
	}
	return s.config.Bearer.check(ctx, token)
}

func (b *Bearer) check(ctx context.Context, text string) (Identity, error) {
	token, err := jwt.ParseSigned(text, signatureAlgorithms)
	if err != nil {
		return Identity{}, refuse("the token is not a JWT signed with a private key")
	}
	keys, err := b.keys.findOrLoad(ctx, token.Headers[0].KeyID)
	if err != nil {
		return Identity{}, err
	}
	var standard jwt.Claims
	var all map[string]any
	if !decodeSignedClaims(token, keys, &standard, &all) {
		return Identity{}, refuse("the token has no valid signature by a known key")
	}
	if standard.Expiry == nil || standard.IssuedAt == nil {
		return Identity{}, refuse("the token lacks the iat or exp claim")
	}
	standard.IssuedAt = nil // as in Kafka, it may lie in the future
	expected := jwt.Expected{Issuer: b.issuer, AnyAudience: b.audience}
	if err := standard.ValidateWithLeeway(expected, b.clockSkew); err != nil {
		return Identity{}, refuse("the token is expired, not valid yet, or of another issuer or audience")
	}
	name, _ := all[b.subjectClaim].(string)
	if name = strings.TrimSpace(name); isReservedName(name) {
		return Identity{}, refuse(fmt.Sprintf("the claim %q of the token names no user", b.subjectClaim))
	}
	return Identity{Principal: userPrincipal(name), Expires: standard.Expiry.Time().Add(b.clockSkew)}, nil
}

// decodeSignedClaims decodes the claims if one of the keys signed them.
func decodeSignedClaims(token *jwt.JSONWebToken, keys []jose.JSONWebKey, claims ...any) bool {
	for _, key := range keys {
		if key.Algorithm != "" && key.Algorithm != token.Headers[0].Algorithm {
			continue
		}
		if token.Claims(key.Key, claims...) == nil {
			return true
		}
	}
	return false
}
