// Package smallfile reads the files that settings name for keys, certificates and tokens. It limits
// their size, because a wrong name could lead to a file that does not fit into memory.
package smallfile

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"yakt/records/properties"
)

// limit is the size of the largest file, in bytes. It is far above the trust stores of operating systems.
const limit = 16 << 20

var errTooLarge = errors.New("the file is larger than 16 MiB, too large for keys or certificates; check its path")

// Read is [os.ReadFile] for at most 16 MiB. A larger file is an error.
func Read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	// One more byte tells a file that is too large from one that just fits.
	content, err := io.ReadAll(io.LimitReader(file, limit+1))
	if len(content) > limit {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errTooLarge}
	}
	return content, err
}

// ReadText is Read for a text file. It drops a byte order mark and converts UTF-16 to UTF-8, as for a properties file.
func ReadText(path string) ([]byte, error) {
	content, err := Read(path)
	if err != nil {
		return nil, err
	}
	text, err := properties.DecodeText(content)
	if err != nil {
		return nil, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return []byte(text), nil
}
