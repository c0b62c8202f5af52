package httpapi

// This file encodes the JSON of all responses. People read it in a terminal, and it contains names that others have
// chosen. So it differs from json.Marshal in two ways: <, > and & stay readable, and each character that a terminal
// would act on or hide is escaped.

import (
	"bytes"
	"encoding/json"
	"net/http"

	"yakt/records/text/escape"
)

// writeJSON writes a response that fits into memory. Longer ones use stream.
func writeJSON(w http.ResponseWriter, status int, body any) {
	text := mustEncode(body)
	setCommonHeaders(w, "application/json")
	w.WriteHeader(status)
	w.Write(append(text, '\n')) // An error means that the client has left.
}

// setCommonHeaders sets the headers that all responses have. They forbid caching, and guessing the type of content.
func setCommonHeaders(w http.ResponseWriter, contentType string) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
}

// encode returns a value as JSON, in a buffer of its own.
func encode(value any) ([]byte, error) { return newValueEncoder().encode(value) }

// mustEncode is encode for strings, events and the responses of this package, which always encode.
func mustEncode(value any) []byte {
	text, err := encode(value)
	if err != nil {
		panic(err)
	}
	return text
}

// valueEncoder encodes one value after another into the same buffer.
type valueEncoder struct {
	// buffer holds the JSON of the last value.
	buffer bytes.Buffer
	// encoder writes into the buffer.
	encoder *json.Encoder
}

func newValueEncoder() *valueEncoder {
	v := new(valueEncoder)
	v.encoder = json.NewEncoder(&v.buffer)
	v.encoder.SetEscapeHTML(false)
	return v
}

// encode returns a value as JSON. The result is valid until the next call.
func (v *valueEncoder) encode(value any) ([]byte, error) {
	v.buffer.Reset()
	if err := v.encoder.Encode(value); err != nil {
		return nil, err
	}
	text := bytes.TrimRight(v.buffer.Bytes(), "\n") // The encoder ends each value with a line break.
	return escape.JSON(text), nil
}

// orEmpty returns an empty list instead of nil, which would become null in JSON.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
