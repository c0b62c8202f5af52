package httpapi

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/sync/semaphore"

	"yakt/wire/shares"
)

// streamBuffer is small, because thousands of clients may read their responses slowly.
const streamBuffer = 16 << 10

// stream writes a response of one JSON object, piece by piece. So the text of a million partitions
// never has to fit into memory. After an error it closes the connection. Otherwise the client could
// take a part for the whole response.
func stream(w http.ResponseWriter, write streamedObject) {
	setCommonHeaders(w, "application/json")
	turns := &turnWriter{Writer: w}
	turns.begin()
	defer turns.end()
	out := bufio.NewWriterSize(turns, streamBuffer)
	o := objectWriter{w: out, encoder: newValueEncoder(), separator: ",\n"}
	write(&o)
	o.end()
	o.writeText("\n")
	if o.err == nil {
		o.err = out.Flush()
	}
	if o.err != nil {
		panic(http.ErrAbortHandler)
	}
}

// encodingQueue is the queue of responses before shares.TakeProcessor.
var encodingQueue = semaphore.NewWeighted(shares.Processors().Limit())

// blockedWriteTime is the time after which a write is taken to wait for the client.
const blockedWriteTime = time.Millisecond

// turnWriter encodes a response in turns. A turn ends at a write, so that other work can go on
// while this response waits for the network.
type turnWriter struct {
	io.Writer
	// keepUntil keeps a turn going for as long as it has waited for other kinds of work. Their turns
	// can take seconds, and one buffer after each of them would never finish a long response.
	keepUntil time.Time
}

func (w *turnWriter) begin() {
	_ = encodingQueue.Acquire(context.Background(), 1) // only a context can fail these calls
	asked := time.Now()
	_ = shares.TakeProcessor(context.Background())
	w.keepUntil = time.Now().Add(time.Since(asked))
}

func (*turnWriter) end() {
	shares.ReturnProcessor()
	encodingQueue.Release(1)
}

func (w *turnWriter) Write(b []byte) (int, error) {
	if time.Now().Before(w.keepUntil) {
		blocked := time.AfterFunc(blockedWriteTime, w.end)
		defer func() {
			if !blocked.Stop() {
				w.begin()
			}
		}()
	} else {
		w.end()
		defer w.begin()
	}
	return w.Writer.Write(b)
}

// runInTurn runs a long computation in one turn.
func runInTurn(compute func()) {
	var turn turnWriter
	turn.begin()
	defer turn.end()
	compute()
}

// streamedObject writes the fields of an object.
type streamedObject func(*objectWriter)

// objectWriter writes one JSON object, field by field. It keeps the first error and then writes
// nothing.
type objectWriter struct {
	w         io.Writer
	encoder   *valueEncoder
	separator string // between fields and between elements
	begun     bool
	err       error
}

func (o *objectWriter) field(name string, value any) {
	o.writeName(name)
	o.writeValue(value)
}

// beginWithFields begins the object with all fields of a struct. It must have at least one.
func (o *objectWriter) beginWithFields(of any) {
	text, err := o.encoder.encode(of)
	o.begun, o.err = true, cmp.Or(o.err, err)
	o.writeText(string(bytes.TrimSuffix(text, []byte("}"))))
}

// object writes a field whose value is an object.
func (o *objectWriter) object(name string, write streamedObject) {
	o.writeName(name)
	o.writeObject(o.separator, write)
}

// writeObject writes an object as a value.
func (o *objectWriter) writeObject(separator string, write streamedObject) {
	inner := objectWriter{w: o.w, encoder: o.encoder, separator: separator, err: o.err}
	write(&inner)
	inner.end()
	o.err = inner.err
}

// writeList writes a field whose value is an array, one element at a time. Elements that are objects
// take one line each.
func writeList[T any](o *objectWriter, name string, elements iter.Seq[T]) {
	o.writeName(name)
	separator := "["
	for element := range elements {
		o.writeText(separator)
		if write, ok := any(element).(streamedObject); ok {
			o.writeObject(",", write)
		} else {
			o.writeValue(element)
		}
		separator = o.separator
		if o.err != nil {
			return
		}
	}
	if separator == "[" {
		o.writeText("[")
	}
	o.writeText("]")
}

func (o *objectWriter) writeName(name string) {
	if o.begun {
		o.writeText(o.separator)
	} else {
		o.writeText("{")
	}
	o.begun = true
	o.writeValue(name)
	o.writeText(":")
}

func (o *objectWriter) writeValue(value any) {
	if o.err != nil {
		return
	}
	var text []byte
	if text, o.err = o.encoder.encode(value); o.err == nil {
		_, o.err = o.w.Write(text)
	}
}

func (o *objectWriter) writeText(text string) {
	if o.err == nil {
		_, o.err = io.WriteString(o.w, text)
	}
}

func (o *objectWriter) end() {
	if !o.begun {
		o.writeText("{")
	}
	o.writeText("}")
}

// values encodes one value after another into the same buffer.
type valueEncoder struct {
	buffer  bytes.Buffer
	encoder *json.Encoder
}

func newValueEncoder() *valueEncoder {
	v := new(valueEncoder)
	v.encoder = json.NewEncoder(&v.buffer)
	v.encoder.SetEscapeHTML(false)
	return v
}

// encode returns a value as JSON, valid until the next call. Unlike json.Marshal, it does not
// escape <, > and &, so that names stay readable.
func (v *valueEncoder) encode(value any) ([]byte, error) {
	v.buffer.Reset()
	if err := v.encoder.Encode(value); err != nil {
		return nil, err
	}
	return escapeInvisible(bytes.TrimRight(v.buffer.Bytes(), "\n")), nil
}

// escapeInvisible escapes the characters in JSON that encoding/json leaves to a terminal: further
// control characters, and those that reorder or hide text.
func escapeInvisible(text []byte) []byte {
	if !slices.ContainsFunc(text, func(b byte) bool { return b >= unicode.MaxASCII }) {
		return text
	}
	var safe []byte
	for _, r := range string(text) {
		if r < unicode.MaxASCII || unicode.IsGraphic(r) {
			safe = utf8.AppendRune(safe, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			safe = fmt.Appendf(safe, `\u%04x`, unit)
		}
	}
	return safe
}

// encode returns a value as JSON, like values.
func encode(value any) ([]byte, error) { return newValueEncoder().encode(value) }

// mustEncode is encode for strings, events and the responses of this package, which always encode.
func mustEncode(value any) []byte {
	text, err := encode(value)
	if err != nil {
		panic(err)
	}
	return text
}

// orEmpty returns an empty list instead of nil, which would become null.
func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

func mapped[A, B any](all iter.Seq[A], f func(A) B) iter.Seq[B] {
	return func(yield func(B) bool) {
		for a := range all {
			if !yield(f(a)) {
				return
			}
		}
	}
}

func filtered[T any](all iter.Seq[T], keep func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		for one := range all {
			if keep(one) && !yield(one) {
				return
			}
		}
	}
}
