package cli

// This file reads the text files that commands take.

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"yakt/records/properties"
)

// StandardInput is the name that stands for standard input in the place of a file.
const StandardInput = "-"

// ErrTooLarge is the error of ReadText for a file past its limit.
var ErrTooLarge = errors.New("the file is too large")

// ReadText returns the text of a file or of standard input, without a byte order mark, and converted if it is UTF-16.
func ReadText(name string, maxBytes int) (_ string, err error) {
	file := os.Stdin
	if name != StandardInput {
		if file, err = os.Open(name); err != nil {
			return "", err
		}
		defer file.Close()
	}

	content, err := io.ReadAll(io.LimitReader(file, int64(maxBytes)+1))
	if err != nil {
		return "", err
	}
	if len(content) > maxBytes {
		return "", ErrTooLarge
	}
	return properties.DecodeText(content)
}

// WithoutPath returns the cause of a file's error, for a message that names the file itself or must not name it.
func WithoutPath(err error) error {
	if failure, ok := errors.AsType[*fs.PathError](err); ok {
		return failure.Err
	}
	return err
}
