package sasl

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"yakt/wire/shares"
)

// maxRememberedPasswords limits the passwords that a server recognizes without a new derivation.
const maxRememberedPasswords = 1024

// passwordChecker checks passwords against SCRAM credentials. Each check derives keys, which takes
// milliseconds. Therefore it remembers passwords that were correct, and takes turns for a
// processor. A flood of wrong passwords delays new ones of the same host, but nothing else.
type passwordChecker struct {
	secret []byte
	slots  *shares.Shares // for running derivations

	mu       sync.Mutex
	verified map[fingerprint]struct{}
}

// fingerprint stands for a password that was correct for a credential. It is a keyed hash of both, so that
// a changed credential ends it, and memory holds no password.
type fingerprint [sha256.Size]byte

func newPasswordChecker() *passwordChecker {
	return &passwordChecker{secret: []byte(rand.Text()), slots: shares.Processors(), verified: map[fingerprint]struct{}{}}
}

// Password authenticates a user of PLAIN or SCRAM by name and password, for one HTTP request of a
// host. If an error does not wrap ErrRefused, the client may try again.
func (s *Server) Password(ctx context.Context, host, name, password string) (Identity, error) {
	id := Identity{Principal: userPrincipal(name)}
	if s.hasPlainPassword(name, password) {
		return id, nil
	}
	if s.config.Credentials == nil || password == "" {
		return Identity{}, errWrongPassword
	}
	var candidates []candidate
	var doubt error
	for _, mechanism := range []string{ScramSHA512, ScramSHA256} {
		if !slices.Contains(s.config.Mechanisms, mechanism) {
			continue
		}
		credential, known, err := s.userCredential(ctx, mechanism, name)
		doubt = errors.Join(doubt, err)
		c := candidate{mechanism, credential, known, s.passwordChecker.fingerprint(name, password, credential)}
		if known && s.passwordChecker.remembers(c.fingerprint) {
			return id, nil
		}
		candidates = append(candidates, c)
	}
	for _, c := range candidates { // made-up credentials too, so that unknown users take the same time
		derived, err := s.passwordChecker.derive(ctx, host, c.mechanism, password, c.credential)
		if err != nil {
			return Identity{}, err
		}
		if hmac.Equal(derived.StoredKey, c.credential.StoredKey) && c.known {
			s.passwordChecker.remember(c.fingerprint)
			return id, nil
		}
	}
	return Identity{}, loginError(doubt)
}

// candidate is a credential that a password may match.
type candidate struct {
	mechanism   string
	credential  Credential
	known       bool
	fingerprint fingerprint
}

// derive returns the credential of a password, with the salt and iterations of another one. It
// waits while too many others run. Waiting hosts take turns.
func (p *passwordChecker) derive(ctx context.Context, host, mechanism, password string, like Credential) (
	Credential, error,
) {
	slots, err := p.slots.Claim(ctx, host, 1)
	if err != nil {
		return Credential{}, err
	}
	defer p.slots.Release(host, slots)
	if err := shares.TakeProcessor(ctx); err != nil {
		return Credential{}, err
	}
	defer shares.ReturnProcessor()
	client, err := hashes[mechanism].NewClientUnprepped("", password, "") // Kafka does not use SASLprep
	if err != nil {
		return Credential{}, err
	}
	derived, err := client.GetStoredCredentialsWithError(like.stored().KeyFactors)
	like.StoredKey, like.ServerKey = derived.StoredKey, derived.ServerKey
	return like, err
}

func (p *passwordChecker) fingerprint(name, password string, c Credential) (m fingerprint) {
	mac := hmac.New(sha256.New, p.secret)
	for _, field := range []string{name, password, string(c.Salt), string(c.StoredKey)} {
		mac.Write(binary.BigEndian.AppendUint64(nil, uint64(len(field))))
		mac.Write([]byte(field))
	}
	mac.Sum(m[:0])
	return m
}

func (p *passwordChecker) remembers(m fingerprint) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, ok := p.verified[m]
	return ok
}

func (p *passwordChecker) remember(m fingerprint) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for other := range p.verified {
		if len(p.verified) < maxRememberedPasswords {
			break
		}
		delete(p.verified, other)
	}
	p.verified[m] = struct{}{}
}
