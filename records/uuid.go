package records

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

// The reserved ids. For a directory, the zero id means MIGRATING, not "unassigned" (KIP-858).
var (
	ZeroUUID            = UUID{}
	MetadataTopicID     = UUID{15: 1}
	DirectoryMigrating  = UUID{}
	DirectoryUnassigned = UUID{15: 1}
	DirectoryLost       = UUID{15: 2}
)

// uuidTextLength is the length of a UUID as text.
const uuidTextLength = 22

// String returns Kafka's text form: 22 characters of URL-safe base64 without padding.
func (u UUID) String() string { return string(u.appendText(nil)) }

func (u UUID) appendText(b []byte) []byte {
	return base64.RawURLEncoding.AppendEncode(b, u[:])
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
	if len(text) == uuidTextLength+2 && text[uuidTextLength:] == "==" {
		text = text[:uuidTextLength]
	}
	var u UUID
	if len(text) == uuidTextLength {
		// The decoder skips line breaks. Therefore the number of bytes needs a check too.
		var b [uuidTextLength]byte
		if n, err := base64.RawURLEncoding.Decode(b[:], []byte(text)); err == nil && n == len(u) {
			return UUID(b[:len(u)]), nil
		}
	}
	return u, fmt.Errorf("records: %.40q is not a Kafka id; use %d characters of URL-safe base64", s, uuidTextLength)
}

// RandomUUID returns a version-4 UUID with random bytes from r. It is never a reserved id. Its text
// never begins with '-', which command lines would read as a flag. RandomUUID panics if r fails,
// but crypto/rand's reader never does.
func RandomUUID(r io.Reader) UUID {
	for {
		var u UUID
		if _, err := io.ReadFull(r, u[:]); err != nil {
			panic(fmt.Sprintf("records: no random bytes: %v", err))
		}
		u[6] = u[6]&0x0f | 0x40 // version 4; reserved ids have 0 here
		u[8] = u[8]&0x3f | 0x80 // the variant of RFC 9562
		if u[0]>>2 != 62 {      // '-'
			return u
		}
	}
}

// Reserved reports whether the id is one of the first hundred, which Kafka keeps for directories
// with a special meaning.
func (u UUID) Reserved() bool {
	high, low := u.halves()
	return high == 0 && uint64(low) < 100
}

// Compare returns -1, 0 or 1 by Kafka's order of ids: as two signed numbers of 64 bits.
func (u UUID) Compare(v UUID) int {
	uHigh, uLow := u.halves()
	vHigh, vLow := v.halves()
	return cmp.Or(cmp.Compare(uHigh, vHigh), cmp.Compare(uLow, vLow))
}

func (u UUID) halves() (high, low int64) {
	return int64(binary.BigEndian.Uint64(u[:8])), int64(binary.BigEndian.Uint64(u[8:]))
}
