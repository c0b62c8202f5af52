package sasl

// This file has the server's side of SCRAM (RFC 5802), for users and for delegation tokens (KIP-48). An exchange has
// two rounds:
//
//  1. The client sends a name and a nonce. The server answers with the salt and the iterations of that name's
//     credential, and extends the nonce.
//  2. The client proves that it knows the password. The server answers with a proof that it has the credential.
//
// The library xdg-go/scram parses the messages and checks the proof. This file chooses the credential. An unknown name
// gets a decoy, which is a made-up credential. It fails in the second round like a wrong password, so that a client
// cannot find the names of users.

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/xdg-go/scram"
)

// These are Kafka's limits for the iterations of a credential. Its tools use the lower one by default.
const (
	minIterations = 4096
	maxIterations = 16384
)

// errWrongNonce refuses a client whose second message has another nonce than the server has sent. Kafka 4 does so too.
var errWrongNonce = refuse("the client has not repeated the server's SCRAM nonce; " +
	"if it uses librdkafka, upgrade that to 2.6.1 or later")

// hashes has the hash function of each mechanism of SCRAM.
var hashes = map[string]scram.HashGeneratorFcn{ScramSHA256: scram.SHA256, ScramSHA512: scram.SHA512}

// scramExchange is the server's side of one SCRAM exchange.
type scramExchange struct {
	server    *Server
	mechanism string
	// conversation is the library's state of the exchange. It is nil before the first message.
	conversation *scram.ServerConversation
	// nonceField is the field r=NONCE of the server's first answer, which the client has to repeat.
	nonceField string

	// claimed is who the client says it is, which it has yet to prove. It is nil if the client got a decoy.
	claimed *Identity
	// outdatedErr is set if the credential may be outdated, or could not be used. A failure is then no refusal.
	outdatedErr error
	// recheck finds the credential of claimed once more.
	recheck recheckFunc
}

// next answers either message of the client, like Exchange.Next.
func (x *scramExchange) next(ctx context.Context, message []byte) ([]byte, *Identity, error) {
	if x.conversation == nil {
		reply, err := x.answerFirst(ctx, string(message))
		return reply, nil, err
	}
	return x.answerProof(string(message))
}

// answerFirst looks up the user or token that the client names, and answers with its salt.
func (x *scramExchange) answerFirst(ctx context.Context, message string) ([]byte, error) {
	// If the message is valid, the library calls this with the name in it.
	lookup := func(name string) (scram.StoredCredentials, error) {
		if usesDelegationToken(message) {
			return x.claimToken(ctx, name).stored(), nil
		}
		return x.claimUser(ctx, name).stored(), nil
	}
	server, _ := hashes[x.mechanism].NewServer(lookup) // NewServer never fails.
	x.conversation = server.WithNonceGenerator(x.server.newNonce).NewConversation()

	reply, err := x.conversation.Step(message)
	if err != nil {
		return nil, refuse("the message is not valid for " + x.mechanism)
	}

	authorizationID := x.conversation.AuthzID()
	if authorizationID != "" && authorizationID != x.conversation.Username() {
		return nil, errAuthorizationID
	}

	x.nonceField, _, _ = strings.Cut(reply, ",")
	return []byte(reply), nil
}

// answerProof checks the client's second message, which proves that it knows the password.
func (x *scramExchange) answerProof(message string) ([]byte, *Identity, error) {
	// This does not depend on the user or the password, so the precise reason reveals nothing.
	if !slices.Contains(strings.Split(message, ","), x.nonceField) {
		return nil, nil, errWrongNonce
	}

	reply, err := x.conversation.Step(message)

	// A decoy logs nobody in, whatever the library says about the proof.
	proved := err == nil && x.conversation.Valid()
	if !proved || x.claimed == nil {
		return nil, nil, loginError(x.outdatedErr)
	}

	x.claimed.stored = &storedLogin{recheck: x.recheck}
	x.claimed.stored.confirmed.Store(x.outdatedErr == nil)
	return []byte(reply), x.server.withSessionLimit(x.mechanism, *x.claimed), nil
}

// usesDelegationToken reports whether the client's first message has the extension tokenauth=true.
func usesDelegationToken(message string) bool {
	// The extensions follow the two fields of the header, the name and the nonce.
	const firstExtension = 4

	fields := strings.Split(message, ",")
	if len(fields) <= firstExtension {
		return false
	}
	for _, extension := range fields[firstExtension:] {
		value, ok := strings.CutPrefix(extension, "tokenauth=")
		if ok && strings.EqualFold(value, "true") {
			return true
		}
	}
	return false
}

// claimUser records that the client claims to be a user, and returns the credential for its proof. An unknown user gets
// a decoy.
func (x *scramExchange) claimUser(ctx context.Context, name string) Credential {
	credential, known, err := x.server.userCredential(ctx, x.mechanism, name)
	x.outdatedErr = err
	if !known {
		return credential
	}

	x.claimed = &Identity{Principal: userPrincipal(name)}
	x.recheck = func(ctx context.Context) (bool, error) {
		current, known, err := x.server.userCredential(ctx, x.mechanism, name)
		return known && hmac.Equal(current.StoredKey, credential.StoredKey), err
	}
	return credential
}

// claimToken records that the client claims to hold a delegation token, and returns the credential for its proof. It
// derives that from the token's secret. A token that cannot log in gets a decoy, which costs less time. That reveals
// nothing, because the ids of tokens are random.
func (x *scramExchange) claimToken(ctx context.Context, id string) Credential {
	// The salt must differ from that of an unknown user with this name. Otherwise a client that asks both ways would
	// recognize unknown users by their equal salts.
	decoy := x.server.decoyCredential(x.mechanism+" token", id)

	token, known, err := x.server.config.Credentials.Token(ctx, id)
	x.outdatedErr = err
	if !known || !canLogIn(token) {
		return decoy
	}

	credential, err := x.deriveFromSecret(ctx, token.HMAC, decoy)
	if err != nil {
		x.outdatedErr = err
		return decoy
	}

	x.claimed = &Identity{Principal: token.Owner, Token: true, Expires: token.Expires}
	x.recheck = func(ctx context.Context) (bool, error) {
		// The session lasts until the end that was known at the login. It would outlive a token that now ends sooner.
		current, known, err := x.server.config.Credentials.Token(ctx, id)
		return known && !current.Expires.Before(token.Expires), err
	}
	return credential
}

// canLogIn reports whether a delegation token has not expired, and has an owner whose name is not reserved.
func canLogIn(token Token) bool {
	owner := strings.TrimPrefix(token.Owner, "User:")
	return time.Now().Before(token.Expires) && !isReservedName(owner)
}

// deriveFromSecret returns the credential for a secret of a delegation token, with the salt and iterations of like.
func (x *scramExchange) deriveFromSecret(ctx context.Context, secret []byte, like Credential) (Credential, error) {
	// Derivations take turns by host. All those for tokens count as one host.
	const host = "a token"

	password := base64.StdEncoding.EncodeToString(secret)
	return x.server.passwordChecker.derive(ctx, host, x.mechanism, password, like)
}

// userCredential returns a user's credential, or a decoy for an unknown user. The error says that the result may be
// outdated, or that the stored credential cannot be used.
func (s *Server) userCredential(ctx context.Context, mechanism, name string) (c Credential, known bool, err error) {
	if !isReservedName(name) {
		c, known, err = s.config.Credentials.User(ctx, mechanism, name)
	}
	if !known {
		return s.decoyCredential(mechanism, name), false, err
	}

	// Each iteration costs time: that of a client in SCRAM, and that of this server for a password over HTTP.
	if c.Iterations < minIterations || c.Iterations > maxIterations {
		err = fmt.Errorf("the credential of %q for %s has %d iterations; set the password again",
			name, mechanism, c.Iterations)
		return s.decoyCredential(mechanism, name), false, err
	}
	return c, true, err
}

// decoyCredential returns a credential without keys, which no password matches. It is always the same for one kind of
// login and one name, and looks like those that Kafka's tools create. So a client cannot tell unknown users from
// others.
func (s *Server) decoyCredential(kind, name string) Credential {
	mac := hmac.New(sha256.New, s.decoySecret())
	mac.Write([]byte(kind + "\x00" + name))
	digest := mac.Sum(nil)

	salt := Salt([17]byte(digest)) // The conversion takes the first bytes of the digest.
	return Credential{Salt: salt, Iterations: minIterations}
}

// decoySecret returns the key for the salts of decoys: the one that all nodes share, or else this server's own.
func (s *Server) decoySecret() []byte {
	if s.config.Secret == nil {
		return s.ownSecret
	}
	shared := s.config.Secret()
	if len(shared) == 0 {
		return s.ownSecret
	}
	return shared
}

// Salt returns random bytes in the form of the salts from Kafka's tools: 130 bits in base 36.
func Salt(random [17]byte) []byte {
	const surplusBits = 6 // 17 bytes have 136 bits.

	number := new(big.Int).SetBytes(random[:])
	number.Rsh(number, surplusBits)
	return []byte(number.Text(36))
}

// stored returns the credential as the library's type.
func (c Credential) stored() scram.StoredCredentials {
	return scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(c.Salt), Iters: c.Iterations},
		StoredKey:  c.StoredKey,
		ServerKey:  c.ServerKey,
	}
}
