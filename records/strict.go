package records

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// ReadRecordStrict reads a record value and fails if no controller would write it.
//
// It fails if AppendRecord would write other bytes, although Apache's reader accepts them. Examples
// are long varints, a bool of 2, invalid UTF-8, and tags that are unsorted, repeated or of the
// wrong size. It also fails on numbers that have no meaning in their field.
func ReadRecordStrict(value []byte) (Record, int16, error) {
	r, version, err := ReadRecord(value)
	if err != nil {
		return nil, 0, err
	}
	if version < 0 {
		return nil, 0, errNoVersion(r.APIKey(), int32(version))
	}
	again, err := AppendRecord(make([]byte, 0, len(value)), r, version)
	if err != nil {
		return nil, 0, err
	}
	if !bytes.Equal(again, value) {
		at := 0
		for at < len(again) && at < len(value) && again[at] == value[at] {
			at++
		}
		return nil, 0, fmt.Errorf("records: %v version %d: byte %d: %w", r.APIKey(), version, at, errNotCanonical)
	}
	if err := checkNumbers(r); err != nil {
		return nil, 0, fmt.Errorf("records: %v: %w", r.APIKey(), err)
	}
	return r, version, nil
}

// checkNumbers checks the fields whose numbers or words have fixed meanings.
func checkNumbers(r Record) error {
	switch r := r.(type) {
	case *RegisterBroker:
		return checkEndpoints(r.EndPoints)
	case *RegisterController:
		return checkEndpoints(r.EndPoints)
	case *Partition:
		return checkRange("leaderRecoveryState", r.LeaderRecoveryState, 0, 1)
	case *PartitionChange:
		return checkRange("leaderRecoveryState", r.LeaderRecoveryState, RecoveryStateUnchanged, 1)
	case *Config:
		if !slices.Contains([]int8{2, 4, 16, 32}, r.ResourceType) {
			return fmt.Errorf("resourceType: %d is unknown", r.ResourceType)
		}
	case *BrokerRegistrationChange:
		return cmp.Or(checkRange("fenced", r.Fenced, -1, 1), checkRange("inControlledShutdown", r.InControlledShutdown, 0, 1))
	case *UserScramCredential:
		return checkRange("mechanism", r.Mechanism, 1, 2)
	case *RemoveUserScramCredential:
		return checkRange("mechanism", r.Mechanism, 1, 2)
	case *ClientQuota:
		for _, e := range r.Entity {
			if !slices.Contains([]string{"user", "client-id", "ip"}, e.Type) {
				return fmt.Errorf("entityType: %q is unknown", e.Type)
			}
		}
	case *AccessControlEntry:
		return cmp.Or(
			checkRange("resourceType", r.ResourceType, 2, 7),
			checkRange("patternType", r.PatternType, 3, 4),
			checkRange("operation", r.Operation, 2, 15),
			checkRange("permissionType", r.PermissionType, 2, 3),
		)
	}
	return nil
}

func checkEndpoints(endpoints []Endpoint) error {
	for _, e := range endpoints {
		if e.SecurityProtocol < 0 || e.SecurityProtocol > 3 {
			return fmt.Errorf("securityProtocol: %d is unknown", e.SecurityProtocol)
		}
	}
	return nil
}

func checkRange(name string, v, least, most int8) error {
	if v < least || v > most {
		return fmt.Errorf("%s: %d is unknown", name, v)
	}
	return nil
}

// decodeUTF8 returns invalid UTF-8 as a valid string, exactly as Java's decoder does, because
// Apache's brokers read the same bytes. Each incomplete character becomes one U+FFFD, and so does
// each byte that cannot begin a character. A surrogate of three bytes counts as one incomplete
// character.
func decodeUTF8(b []byte) string {
	var s strings.Builder
	for len(b) > 0 {
		r, n := utf8.DecodeRune(b)
		if r == utf8.RuneError && n == 1 {
			n = invalidRuneSize(b)
		}
		s.WriteRune(r)
		b = b[n:]
	}
	return s.String()
}

// invalidRuneSize returns the number of bytes that the invalid character at the start of b takes.
func invalidRuneSize(b []byte) int {
	more := 0 // number of further bytes that can belong to the character
	low, high := byte(0x80), byte(0xbf)
	switch first := b[0]; {
	case first >= 0xe0 && first <= 0xef:
		more = 2
		if first == 0xe0 {
			low = 0xa0
		}
	case first >= 0xf0 && first <= 0xf4:
		more = 2
		if first == 0xf0 {
			low = 0x90
		}
		if first == 0xf4 {
			high = 0x8f
		}
	}
	n := 1
	for n <= more && n < len(b) && b[n] >= low && b[n] <= high {
		n++
		low, high = 0x80, 0xbf
	}
	return n
}
