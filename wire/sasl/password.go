package sasl

// This file checks the name and password that come with an HTTP request. The users of SCRAM have no stored password,
// only keys that were derived from it. So the server derives the keys from the given password, and compares those.

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"yakt/wire/shares"
)

// maxRememberedPasswords limits the passwords that a server recognizes without a new derivation.
const maxRememberedPasswords = 1024

// passwordChecker checks passwords against SCRAM credentials. Each check derives keys, which takes
// milliseconds. Therefore it remembers passwords that were correct, and lets hosts take turns for a
// processor. A flood of wrong passwords delays new ones of the same host, but nothing else.
type passwordChecker struct {
	// secret is the random key of the fingerprints.
	secret []byte
	// slots limits the derivations that run at once, and divides them between hosts.
	slots *shares.Shares

	// mu guards verified.
	mu sync.Mutex
	// verified has the fingerprints of passwords that were correct.
	verified map[fingerprint]struct{}
}

// A fingerprint stands for a password together with the credential that it was checked against. It is a keyed hash of
// both. So an old password is no longer recognized once the credential has changed, and the memory holds no password.
type fingerprint [sha256.Size]byte

// A candidate is a credential that a password may match. A user can have one for each mechanism of SCRAM.
type candidate struct {
	mechanism  string
	credential Credential
	// known is false if the user has no usable credential for the mechanism. The field credential then has a decoy,
	// which is a made-up one that no password matches.
	known bool
	// fingerprint is that of the given password with this credential.
	fingerprint fingerprint
}

func newPasswordChecker() *passwordChecker {
	return &passwordChecker{
		secret:   []byte(rand.Text()),
		slots:    shares.Processors(),
		verified: map[fingerprint]struct{}{},
	}
}

// Password authenticates a user of PLAIN or SCRAM by name and password, for one HTTP request of a
// host. If an error does not wrap ErrRefused, the client may try again.
func (s *Server) Password(ctx context.Context, host, name, password string) (Identity, error) {
	id := Identity{Principal: userPrincipal(name)}
	if s.hasPlainPassword(name, password) {
		return id, nil
	}

	if s.config.Credentials == nil || password == "" {
		return Identity{}, s.wrongPassword()
	}
	if err := s.checkScramPassword(ctx, host, name, password); err != nil {
		return Identity{}, err
	}
	return id, nil
}

// checkScramPassword returns nil if a password matches the user's credential for one of the enabled mechanisms of
// SCRAM. It remembers such a password.
func (s *Server) checkScramPassword(ctx context.Context, host, name, password string) error {
	checker := s.passwordChecker

	// All credentials are looked up before the first derivation, so that a remembered password never waits for one.
	var candidates []candidate
	var outdatedErr error
	for _, mechanism := range []string{ScramSHA512, ScramSHA256} {
		if !slices.Contains(s.config.Mechanisms, mechanism) {
			continue
		}
		credential, known, err := s.userCredential(ctx, mechanism, name)
		outdatedErr = errors.Join(outdatedErr, err)

		c := candidate{
			mechanism:   mechanism,
			credential:  credential,
			known:       known,
			fingerprint: checker.fingerprint(name, password, credential),
		}
		if known && checker.remembers(c.fingerprint) {
			return nil
		}
		candidates = append(candidates, c)
	}

	// Decoys get a derivation too. Otherwise a quick refusal would show that a user does not exist.
	for _, c := range candidates {
		derived, err := checker.derive(ctx, host, c.mechanism, password, c.credential)
		if err != nil {
			return err
		}
		if hmac.Equal(derived.StoredKey, c.credential.StoredKey) && c.known {
			checker.remember(c.fingerprint)
			return nil
		}
	}
	if outdatedErr != nil {
		return loginError(outdatedErr)
	}
	return s.wrongPassword()
}

// wrongPassword returns the refusal of a password. HTTP negotiates no mechanism, so the password may be right for one that
// this listener lacks. The text is the same for all users, and a SASL handshake shows the mechanisms to anybody.
func (s *Server) wrongPassword() error {
	return fmt.Errorf("%w, or the user has none of this listener's mechanisms (%s)", errWrongPassword, strings.Join(s.config.Mechanisms, ", "))
}

// derive returns the credential of a password, with the salt and iterations of like. It
// waits while too many other derivations run. Waiting hosts take turns.
func (p *passwordChecker) derive(ctx context.Context, host, mechanism, password string, like Credential) (
	Credential, error,
) {
	slots, err := p.slots.Claim(ctx, host, 1)
	if err != nil {
		return Credential{}, err
	}
	defer p.slots.Release(host, slots)

	// Derivations also share one budget with other costly work, such as TLS handshakes. Together they could otherwise
	// take all processors.
	if err := shares.TakeProcessor(ctx); err != nil {
		return Credential{}, err
	}
	defer shares.ReturnProcessor()

	// Kafka does not normalize passwords with SASLprep, so this must not either.
	client, err := hashes[mechanism].NewClientUnprepped("", password, "")
	if err != nil {
		return Credential{}, err
	}
	keys, err := client.GetStoredCredentialsWithError(like.stored().KeyFactors)
	return Credential{
		Salt:       like.Salt,
		Iterations: like.Iterations,
		StoredKey:  keys.StoredKey,
		ServerKey:  keys.ServerKey,
	}, err
}

// fingerprint returns the fingerprint of a user's password with a credential.
func (p *passwordChecker) fingerprint(name, password string, c Credential) fingerprint {
	mac := hmac.New(sha256.New, p.secret)
	for _, field := range []string{name, password, string(c.Salt), string(c.StoredKey)} {
		// Without the lengths, the user "ab" with the password "c" would look like "a" with "bc".
		length := binary.BigEndian.AppendUint64(nil, uint64(len(field)))
		mac.Write(length)
		mac.Write([]byte(field))
	}

	var sum fingerprint
	mac.Sum(sum[:0]) // Sum appends, and so fills the array.
	return sum
}

// remembers reports whether the password with this fingerprint was correct before.
func (p *passwordChecker) remembers(f fingerprint) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, ok := p.verified[f]
	return ok
}

// remember records that the password with this fingerprint is correct. At the limit, it forgets an arbitrary other one.
func (p *passwordChecker) remember(f fingerprint) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for other := range p.verified {
		if len(p.verified) < maxRememberedPasswords {
			break
		}
		delete(p.verified, other)
	}
	p.verified[f] = struct{}{}
}
