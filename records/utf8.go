package records

// This file replaces invalid UTF-8 in the strings of records. Go and Java both use U+FFFD for that, but not the same
// number of times. YAKt follows Java, because Apache's brokers read the same bytes and must get the same string.

import (
	"strings"
	"unicode/utf8"
)

// A character in UTF-8 is a lead byte, which tells its size, followed by continuation bytes (RFC 3629).
const (
	// A continuation byte is in this range.
	minContinuation = 0x80
	maxContinuation = 0xbf

	// minLeadOfThree is the lowest lead byte of a character with three bytes.
	minLeadOfThree = 0xe0
	// minLeadOfFour is the lowest lead byte of a character with four bytes. It follows the highest one for three.
	minLeadOfFour = 0xf0
	// maxLeadOfFour is the highest lead byte of all.
	maxLeadOfFour = 0xf4
)

// decodeUTF8 returns invalid UTF-8 as a valid string, exactly as Java's decoder does. Each incomplete character
// becomes one U+FFFD, and so does each byte that cannot begin a character. A surrogate of three bytes counts as one
// incomplete character.
func decodeUTF8(data []byte) string {
	var decoded strings.Builder
	for len(data) > 0 {
		r, size := utf8.DecodeRune(data)
		invalid := r == utf8.RuneError && size == 1 // A U+FFFD that is in the data has the size 3.
		if invalid {
			size = invalidRuneSize(data)
		}
		decoded.WriteRune(r)
		data = data[size:]
	}
	return decoded.String()
}

// invalidRuneSize returns the number of bytes that the invalid character at the start of data takes: its first byte,
// and those after it that could be a part of the same character.
func invalidRuneSize(data []byte) int {
	lead := data[0]
	leadsThreeOrFour := lead >= minLeadOfThree && lead <= maxLeadOfFour
	if !leadsThreeOrFour {
		// The byte begins no character at all, or one of two bytes that lacks its second one.
		return 1
	}

	if len(data) < 2 || !canFollow(lead, data[1]) {
		return 1
	}
	if len(data) < 3 || !isContinuation(data[2]) {
		return 2
	}
	// This is a surrogate, or a character of four bytes without its last one.
	return 3
}

// canFollow reports whether a byte can be the second one of a character that begins with lead.
func canFollow(lead, second byte) bool {
	if !isContinuation(second) {
		return false
	}

	// As in Java, the second byte of a surrogate (lead 0xed) passes here, so that one replacement covers all of it.
	switch lead {
	case minLeadOfThree:
		return second >= 0xa0 // A lower one would begin a character that fits into two bytes.
	case minLeadOfFour:
		return second >= 0x90 // A lower one would begin a character that fits into three bytes.
	case maxLeadOfFour:
		return second <= 0x8f // A higher one would begin a character above U+10FFFF.
	}
	return true
}

// isContinuation reports whether a byte can be in a character after its lead byte.
func isContinuation(b byte) bool { return b >= minContinuation && b <= maxContinuation }
