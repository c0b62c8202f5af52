// Package errortext formats the error messages of responses.
//
// A string of Kafka's protocol has at most 32,767 bytes. A request may contain a name of that
// length, so a message that quotes the name would make the whole response impossible to encode.
// A request may also have a million entries of a few bytes, and a sentence for each would exhaust the memory.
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

// BudgetBytes limits the messages of one response together. That is enough for over 50,000 usual ones.
const BudgetBytes = 8 << 20

// Budget counts the messages in the entries of one response. The zero value has counted none.
type Budget struct{ spent int }

// Keep counts the message of an entry, which may be nil, and returns it. Beyond BudgetBytes it returns nil. The entry then
// has only its error code, for which clients have a text of their own.
func (b *Budget) Keep(message *string) *string {
	if message == nil {
		return nil
	}

	b.spent += len(*message)
	if b.spent > BudgetBytes {
		return nil
	}
	return message
}
