package image

// This file stores the SCRAM credentials of users (KIP-554), and has the type that keeps secrets out of all output.

import (
	"bytes"
	"fmt"
	"iter"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// Secret holds bytes that must not reach a log. All ways to print or marshal it return "redacted".
type Secret []byte

// redacted is the text that is printed instead of a Secret.
const redacted = "redacted"

// String implements fmt.Stringer.
func (Secret) String() string { return redacted }

// Format implements fmt.Formatter, for the verbs that do not use String.
func (Secret) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(redacted)) }

// MarshalText implements encoding.TextMarshaler, which log/slog and encoding/json use.
func (Secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }

// The mechanisms of SCRAM credentials, with their numbers in Kafka's protocol.
const (
	ScramSHA256 int8 = 1
	ScramSHA512 int8 = 2
)

// ScramMechanismName returns the name that SASL has for one of those mechanisms.
func ScramMechanismName(mechanism int8) string {
	if mechanism == ScramSHA512 {
		return "SCRAM-SHA-512"
	}
	return "SCRAM-SHA-256"
}

// ScramCredential is a user's credential for one mechanism (KIP-554). It is immutable.
type ScramCredential struct {
	User       string
	Mechanism  int8
	Salt       Secret
	StoredKey  Secret
	ServerKey  Secret
	Iterations int32
}

// ScramCredentials iterates over all credentials by user, then mechanism.
func (i *Image) ScramCredentials() iter.Seq[*ScramCredential] { return cow.Values(&i.scram) }

// ScramCredential returns a user's credential for one mechanism.
func (i *Image) ScramCredential(user string, mechanism int8) (*ScramCredential, bool) {
	return cow.Get(&i.scram, scramKey(user, mechanism))
}

// HasCredential reports whether a record only repeats the stored credential.
func (i *Image) HasCredential(r *records.UserScramCredential) bool {
	stored, exists := i.ScramCredential(r.Name, r.Mechanism)
	return exists && stored.Iterations == r.Iterations &&
		bytes.Equal(stored.Salt, r.Salt) && bytes.Equal(stored.StoredKey, r.StoredKey) && bytes.Equal(stored.ServerKey, r.ServerKey)
}

// scramKey returns the key of a credential in Image.scram. The credentials of one user are adjacent.
func scramKey(user string, mechanism int8) string {
	var buf [keyBufferSize]byte
	key := appendKeyPart(buf[:0], user)
	key = append(key, byte(mechanism))
	return string(key)
}

func (e *Edit) replayUserScramCredential(o *cow.Owner, r *records.UserScramCredential) {
	cow.Set(&e.head.scram, o, scramKey(r.Name, r.Mechanism), &ScramCredential{
		User:       r.Name,
		Mechanism:  r.Mechanism,
		Salt:       append(Secret{}, r.Salt...),
		StoredKey:  append(Secret{}, r.StoredKey...),
		ServerKey:  append(Secret{}, r.ServerKey...),
		Iterations: r.Iterations,
	})
}

func (e *Edit) replayRemoveUserScramCredential(o *cow.Owner, r *records.RemoveUserScramCredential, offset int64) {
	existed := cow.Delete(&e.head.scram, o, scramKey(r.Name, r.Mechanism))
	if !existed {
		fail(r, offset, "user %q has no credential for mechanism %d", r.Name, r.Mechanism)
	}
}

// Record returns the record that creates the credential.
func (c *ScramCredential) Record() *records.UserScramCredential {
	return &records.UserScramCredential{
		Name:       c.User,
		Mechanism:  c.Mechanism,
		Salt:       c.Salt,
		StoredKey:  c.StoredKey,
		ServerKey:  c.ServerKey,
		Iterations: c.Iterations,
	}
}
