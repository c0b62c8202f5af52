// Package shadowtoken stores the tokens that a shadow of a secured cluster demands. Each is in a file that only the shadow's
// account can read.
//
// The lasting token is in the data directory, for browsers and Prometheus. The commands of that account know only the shadow's
// address, and get a second token, which ends with the process. So a stranger who listens at the address of a stopped shadow
// gains nothing from a command.
package shadowtoken

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

const (
	// File is the name of the lasting token in a shadow's data directory.
	File = "token"
	// Variable gives the token to the commands of another account or machine.
	Variable = "YAKT_SHADOW_TOKEN"
)

// Lasting returns the token in a data directory, and creates it at the first start.
func Lasting(dataDir string) (string, error) {
	path := filepath.Join(dataDir, File)
	token, err := read(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && token == "" {
		return create(path)
	}
	return token, err
}

// Publish creates the token that this account's commands send to the shadow at an address. withdraw deletes its file.
func Publish(addr net.Addr) (token string, withdraw func(), err error) {
	path, err := publishedPath(addr)
	if err != nil {
		return "", nil, err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", nil, err
	}

	token, err = create(path)
	return token, func() { _ = os.Remove(path) }, err // A file that stays has a token that nobody accepts.
}

// Find returns the token that a command sends on its connection to a shadow at addr, or "" if it has none. The address is that
// of the connection and not of --server, because a stranger can listen at another address of the same name, such as [::1].
func Find(addr net.Addr) string {
	var published string
	if path, err := publishedPath(addr); err == nil {
		published, _ = read(path) // Without the file, the shadow is another account's.
	}
	return cmp.Or(strings.TrimSpace(os.Getenv(Variable)), published)
}

// publishedPath returns the file with the commands' token for the shadow at an address.
func publishedPath(addr net.Addr) (string, error) {
	dir, err := os.UserCacheDir()
	return filepath.Join(dir, "yakt", "shadow-"+url.QueryEscape(addr.String())), err
}

func read(path string) (string, error) {
	content, err := os.ReadFile(path)
	return strings.TrimSpace(string(content)), err
}

// create stores a new token. It replaces the file, so that an old one's permissions cannot expose the token.
func create(path string) (string, error) {
	file, err := os.CreateTemp(filepath.Dir(path), ".token-*")
	if err != nil {
		return "", err
	}
	defer os.Remove(file.Name())

	token := rand.Text()
	_, err = file.WriteString(token + "\n")
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return "", err
	}
	return token, os.Rename(file.Name(), path)
}
