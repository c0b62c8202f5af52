package records

// This file has the ids of topics, directories, clusters and processes. They follow Kafka's classes Uuid and
// DirectoryId.

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
)

// UUID is Kafka's 128-bit id, most significant byte first. It converts to and from [16]byte, the
// type that kmsg uses.
type UUID [16]byte

// Kafka reserves these ids for special meanings. Those for directories are from KIP-858.
var (
	// ZeroUUID stands for the absence of an id.
	ZeroUUID = UUID{}
	// MetadataTopicID is the id of the topic __cluster_metadata.
	MetadataTopicID = UUID{15: 1}

	// DirectoryMigrating marks a replica from the time before the cluster tracked directories. So for a directory,
	// the zero id does not mean "unassigned".
	DirectoryMigrating = UUID{}
	// DirectoryUnassigned marks a replica for which its broker has not reported a directory yet.
	DirectoryUnassigned = UUID{15: 1}
	// DirectoryLost marks a replica that is in some offline directory of its broker.
	DirectoryLost = UUID{15: 2}
)

const (
	// uuidTextLength is the length of a UUID as text.
	uuidTextLength = 22
	// uuidPadding is what base64 with padding adds to that text.
	uuidPadding = "=="
	// base64Dash is the value of the six bits that URL-safe base64 writes as '-'.
	base64Dash = 62
)

// String returns Kafka's text form: 22 characters of URL-safe base64 without padding.
func (u UUID) String() string { return string(u.appendText(nil)) }

// appendText appends the text that String returns.
func (u UUID) appendText(dst []byte) []byte {
	return base64.RawURLEncoding.AppendEncode(dst, u[:])
}

// MarshalText implements encoding.TextMarshaler.
func (u UUID) MarshalText() ([]byte, error) { return u.appendText(nil), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (u *UUID) UnmarshalText(text []byte) (err error) {
	*u, err = ParseUUID(string(text))
	return err
}

// ParseUUID returns the UUID of a text. Like Apache, it accepts padding and ignores the surplus
// bits of the last character.
func ParseUUID(s string) (UUID, error) {
	text := s
	padded := len(text) == uuidTextLength+len(uuidPadding) && text[uuidTextLength:] == uuidPadding
	if padded {
		text = text[:uuidTextLength]
	}

	if len(text) == uuidTextLength {
		var decoded [uuidTextLength]byte
		size, err := base64.RawURLEncoding.Decode(decoded[:], []byte(text))
		// The decoder skips line breaks. Therefore the number of bytes needs a check too.
		if err == nil && size == uuidSize {
			return UUID(decoded[:uuidSize]), nil
		}
	}
	return UUID{}, fmt.Errorf("records: %.40q is not a Kafka id; use %d characters of URL-safe base64",
		s, uuidTextLength)
}

// RandomUUID returns a version-4 UUID with random bytes from r. It is never a reserved id. Its text
// never begins with '-', which command lines would read as a flag. RandomUUID panics if r fails,
// but crypto/rand's reader never does.
func RandomUUID(r io.Reader) UUID {
	for {
		var id UUID
		if _, err := io.ReadFull(r, id[:]); err != nil {
			panic(fmt.Sprintf("records: no random bytes: %v", err))
		}

		// The upper four bits of byte 6 are the version, 4. Reserved ids have 0 there, so this is none of them.
		id[6] = (id[6] & 0x0f) | 0x40
		// The upper two bits of byte 8 are the variant of RFC 9562.
		id[8] = (id[8] & 0x3f) | 0x80

		firstSixBits := id[0] >> 2
		if firstSixBits != base64Dash {
			return id
		}
	}
}

// Compare returns -1, 0 or 1 by Kafka's order of ids: as two signed numbers of 64 bits.
func (u UUID) Compare(v UUID) int {
	uHigh, uLow := u.halves()
	vHigh, vLow := v.halves()
	if uHigh != vHigh {
		return cmp.Compare(uHigh, vHigh)
	}
	return cmp.Compare(uLow, vLow)
}

// halves returns the two signed numbers of which an id consists in Java.
func (u UUID) halves() (high, low int64) {
	return int64(binary.BigEndian.Uint64(u[:8])), int64(binary.BigEndian.Uint64(u[8:]))
}
