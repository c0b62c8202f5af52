package cli

// This file passes what a command prints through a Completer, so that the commands in its advice can be pasted.

import (
	"encoding/json"
	"io"
	"regexp"
	"strings"
)

// A Completer returns a text in which each command reaches the cluster that the running command talks to.
type Completer func(text string) string

// Verbatim is the Completer of a command that talks to no cluster.
func Verbatim(text string) string { return text }

// completingWriter completes the commands in each write.
type completingWriter struct {
	to       io.Writer
	complete Completer
}

func (w completingWriter) Write(text []byte) (int, error) {
	if _, err := io.WriteString(w.to, w.complete(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}

// completedError replaces the text of an error, which still decides the exit code.
type completedError struct {
	text  string
	cause error
}

func (e completedError) Error() string { return e.text }
func (e completedError) Unwrap() error { return e.cause }

func (complete Completer) inError(err error) error {
	if err == nil {
		return nil
	}
	return completedError{complete(err.Error()), err}
}

var (
	// jsonString matches a string in encoded JSON, with the colon that follows the name of a field.
	jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*":?`)
	// adviceField matches the names of the fields with sentences. Any other field may have a user's data, which must not change.
	adviceField = regexp.MustCompile(`^"(cause|detail|endless|errors?|headline|message|next|notes|problem|reason|remedy|risks|` +
		`step|summary|uncleanElection|wait|warnings?|why\w*)":$`)
)

// inJSON completes the commands in the sentences of encoded JSON.
func (complete Completer) inJSON(encoded string) string {
	if !strings.Contains(encoded, "yakt ") {
		return encoded
	}

	field := ""
	return jsonString.ReplaceAllStringFunc(encoded, func(literal string) string {
		if strings.HasSuffix(literal, ":") {
			field = literal
			return literal
		}
		if !strings.Contains(literal, "yakt ") || !adviceField.MatchString(field) {
			return literal
		}

		var text string
		_ = json.Unmarshal([]byte(literal), &text) // The encoder has written it.
		completed, _ := json.Marshal(complete(text))
		return string(completed)
	})
}

// WriteJSON is the function WriteJSON for a value with advice.
func (complete Completer) WriteJSON(w io.Writer, value any, indent string) error {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetIndent("", indent)
	if err := encoder.Encode(value); err != nil {
		return err
	}

	_, err := io.WriteString(SafeJSON{To: w}, complete.inJSON(text.String()))
	return err
}
