// Package smallfile reads the files that settings name for keys, certificates and tokens. A wrong
// name could lead to a file that does not fit into memory.
package smallfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
)

// limit is far above the trust stores of operating systems.
const limit = 16 << 20

var errTooLarge = errors.New("the file is larger than 16 MiB, too large for keys or certificates; check its name")

// Read is [os.ReadFile] for at most 16 MiB.
func Read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, limit+1))
	if len(content) > limit {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errTooLarge}
	}
	return content, err
}
