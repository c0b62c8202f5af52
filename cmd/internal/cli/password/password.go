// Package password checks and salts the passwords of SCRAM users. Like Kafka's tools, the commands salt a password themselves, so
// it never leaves this machine. No error quotes one.
package password

import (
	"crypto/rand"
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/httpapi/api"
)

// The names of SCRAM's mechanisms.
const (
	SHA256 = "SCRAM-SHA-256"
	SHA512 = "SCRAM-SHA-512"
)

// Mechanisms has Kafka's number for each mechanism.
var Mechanisms = map[string]int8{SHA256: image.ScramSHA256, SHA512: image.ScramSHA512}

// ErrEmpty is the error for an empty password. A command may add where it takes one.
var ErrEmpty = errors.New("the password is empty")

// InFile returns the password in the text of a file or a variable.
func InFile(text string) (string, error) {
	password := strings.Trim(text, "\r\n")

	// Editors and `echo` on Windows add such spaces unseen. Keeping or dropping them could both store a wrong password.
	if password != strings.TrimSpace(password) {
		return "", errors.New("the password begins or ends with a space; remove it, or type the password at the prompt of `yakt users update NAME`")
	}
	return password, Check(password)
}

// Check refuses a text that is probably not the intended password.
func Check(password string) error {
	isInvisible := func(r rune) bool { return unicode.IsControl(r) || r == '\ufeff' }
	switch {
	case password == "":
		return ErrEmpty
	case strings.HasSuffix(password, "\n"):
		return errors.New("the password ends with a line break; remove it, as echo -n does")
	case strings.ContainsAny(password, "\r\n"):
		return errors.New("the input has several lines; give only the password")
	case strings.ContainsRune(password, utf8.RuneError): // This also finds invalid bytes.
		return errors.New("the password is not valid UTF-8; save it in that encoding")
	case strings.ContainsFunc(password, isInvisible):
		return errors.New("the password contains a control character; remove it")
	}
	return nil
}

// NewSalt returns a random salt.
func NewSalt() []byte { return []byte(rand.Text()) }

// AllowedIterations returns the nearest number of iterations that a new credential may have.
func AllowedIterations(iterations int32) int32 {
	return min(max(iterations, plan.MinScramIterations), plan.MaxScramIterations)
}

// Salt returns the credential for a password.
func Salt(password, mechanism string, salt []byte, iterations int32) (api.SaltedCredential, error) {
	salted, err := plan.SaltPassword(Mechanisms[mechanism], password, salt, iterations)
	return api.SaltedCredential{Mechanism: mechanism, Iterations: iterations, Salt: salt, SaltedPassword: salted}, err
}
