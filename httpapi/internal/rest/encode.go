package rest

// This file encodes the JSON of all responses. People read it in a terminal, and it contains names that others have
// chosen. So it differs from json.Marshal in two ways: <, > and & stay readable, and each character that a terminal
// would act on or hide is escaped.

import (
	"bytes"
	"encoding/json"
	"net/http"

	"yakt/records/text/escape"
)

// WriteJSON writes a response that fits into memory.
func WriteJSON(w http.ResponseWriter, status int, body any) {
	text := MustEncode(body)
	SetCommonHeaders(w, "application/json")
	w.WriteHeader(status)
	w.Write(append(text, '\n')) // An error means that the client has left.
}

// SetCommonHeaders sets the headers that all responses have. They forbid caching, and guessing the type of content.
func SetCommonHeaders(w http.ResponseWriter, contentType string) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
}

// Encode returns a value as JSON, in a buffer of its own.
func Encode(value any) ([]byte, error) { return NewValueEncoder().Encode(value) }

// MustEncode is encode for strings, events and the responses of the API, which always encode.
func MustEncode(value any) []byte {
	text, err := Encode(value)
	if err != nil {
		panic(err)
	}
	return text
}

// ValueEncoder encodes one value after another into the same buffer.
type ValueEncoder struct {
	// buffer holds the JSON of the last value.
	buffer bytes.Buffer
	// encoder writes into the buffer.
	encoder *json.Encoder
}

// NewValueEncoder returns an encoder with an empty buffer.
func NewValueEncoder() *ValueEncoder {
	v := new(ValueEncoder)
	v.encoder = json.NewEncoder(&v.buffer)
	v.encoder.SetEscapeHTML(false)
	return v
}

// Encode returns a value as JSON. The result is valid until the next call.
func (v *ValueEncoder) Encode(value any) ([]byte, error) {
	v.buffer.Reset()
	if err := v.encoder.Encode(value); err != nil {
		return nil, err
	}
	text := bytes.TrimRight(v.buffer.Bytes(), "\n") // The encoder ends each value with a line break.
	return escape.JSON(text), nil
}
