package httpapi

// This file writes long JSON responses piece by piece, so that the text of a million partitions never has to fit into
// memory. A route names the fields one after another, and passes each long list as an iterator.

import (
	"bufio"
	"bytes"
	"io"
	"iter"
	"net/http"

	"yakt/httpapi/internal/rest"
)

const (
	// streamBuffer is the size of a response's buffer. It is small, because thousands of clients may read their
	// responses slowly.
	streamBuffer = 16 << 10

	// lineSeparator gives each field and each element of a list a line of its own.
	lineSeparator = ",\n"
	// inlineSeparator keeps an object with all its parts on one line.
	inlineSeparator = ","
)

// A streamedObject is a JSON object in the form of a function that writes its fields.
type streamedObject func(*objectWriter)

// stream writes a response of one JSON object, with the status 200. It shares the processors with other work, as
// response_turns.go explains.
func stream(w http.ResponseWriter, writeFields streamedObject) {
	rest.SetCommonHeaders(w, "application/json")
	turns := &turnWriter{client: w}
	turns.begin()
	defer turns.end()

	buffered := bufio.NewWriterSize(turns, streamBuffer)
	o := objectWriter{out: buffered, encoder: rest.NewValueEncoder(), separator: lineSeparator}
	writeFields(&o)
	o.end()
	o.writeText("\n")
	if o.err == nil {
		o.err = buffered.Flush()
	}

	// The status may have been sent already. This panic makes net/http close the connection, so that the client
	// cannot take a part for the whole response.
	if o.err != nil {
		panic(http.ErrAbortHandler)
	}
}

// objectWriter writes one JSON object, field by field.
type objectWriter struct {
	// out receives the text.
	out io.Writer
	// encoder encodes the names and the values. All objects of one response share it.
	encoder *rest.ValueEncoder
	// separator goes between two fields, and between two elements of a list.
	separator string
	// begun says that the opening brace and a field have been written.
	begun bool
	// err is the first error. Once it is set, nothing more is written.
	err error
}

// field writes a field whose value is encoded in one piece.
func (o *objectWriter) field(name string, value any) {
	o.writeName(name)
	o.writeValue(value)
}

// object writes a field whose value is an object that is streamed too.
func (o *objectWriter) object(name string, writeFields streamedObject) {
	o.writeName(name)
	o.writeObject(o.separator, writeFields)
}

// beginWithFields begins the object with all fields of a struct, which must have at least one.
func (o *objectWriter) beginWithFields(of any) {
	text, err := o.encoder.Encode(of)
	if o.err == nil {
		o.err = err
	}

	stillOpen := bytes.TrimSuffix(text, []byte("}"))
	o.writeText(string(stillOpen))
	o.begun = true
}

// writeList writes a field whose value is an array, one element at a time. Elements that are objects take one line
// each. It is no method of objectWriter, because a method cannot have a type parameter.
func writeList[T any](o *objectWriter, name string, elements iter.Seq[T]) {
	o.writeName(name)
	o.writeText("[")

	separator := "" // The first element needs none.
	for element := range elements {
		o.writeText(separator)
		separator = o.separator

		if writeFields, ok := any(element).(streamedObject); ok {
			o.writeObject(inlineSeparator, writeFields)
		} else {
			o.writeValue(element)
		}
		if o.err != nil {
			return
		}
	}
	o.writeText("]")
}

// writeName writes all of a field that comes before its value.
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

// writeObject writes a streamed object as a value inside this one.
func (o *objectWriter) writeObject(separator string, writeFields streamedObject) {
	inner := objectWriter{out: o.out, encoder: o.encoder, separator: separator, err: o.err}
	writeFields(&inner)
	inner.end()
	o.err = inner.err
}

// writeValue writes a value as JSON.
func (o *objectWriter) writeValue(value any) {
	if o.err != nil {
		return
	}

	text, err := o.encoder.Encode(value)
	if err != nil {
		o.err = err
		return
	}
	_, o.err = o.out.Write(text)
}

// writeText writes punctuation, or other text that is JSON already.
func (o *objectWriter) writeText(text string) {
	if o.err == nil {
		_, o.err = io.WriteString(o.out, text)
	}
}

// end closes the object.
func (o *objectWriter) end() {
	if !o.begun {
		o.writeText("{")
	}
	o.writeText("}")
}

// mapped returns a sequence that converts each element of another one when it is needed.
func mapped[A, B any](all iter.Seq[A], convert func(A) B) iter.Seq[B] {
	return func(yield func(B) bool) {
		for element := range all {
			if !yield(convert(element)) {
				return
			}
		}
	}
}

// filtered returns the sequence of those elements for which keep returns true.
func filtered[T any](all iter.Seq[T], keep func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		for element := range all {
			if !keep(element) {
				continue
			}
			if !yield(element) {
				return
			}
		}
	}
}
