// Package errortext formats the error messages of responses.
//
// A string of Kafka's protocol has at most 32,767 bytes. A request may contain a name of that
// length, so a message that quotes the name would make the whole response impossible to encode.
package errortext

import (
	"fmt"
	"strings"
)

// maxBytes is the length from which a message is shortened. It is far enough below the limit of the
// protocol that a caller can add a sentence.
const maxBytes = 16 << 10

// Format is fmt.Sprintf for an error message. It cuts the middle out of a long message, because the
// beginning says what failed and the end says what to do.
func Format(format string, args ...any) string {
	message := fmt.Sprintf(format, args...)
	if len(message) <= maxBytes {
		return message
	}

	beginning := message[:maxBytes/2]
	end := message[len(message)-maxBytes/2:]

	return strings.ToValidUTF8(beginning+"…"+end, "") // The cuts may have split a character.
}
