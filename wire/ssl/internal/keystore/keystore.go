// Package keystore reads the key stores and trust stores that Kafka loads, without parsing the keys
// and certificates in them.
//
//	keystore.go  the entries of a store
//	pem.go       PEM text
//	jks.go       Java's own formats, JKS and JCEKS
//	pkcs12.go    PKCS12
//	ber.go       the looser encoding of PKCS12 files from Bouncy Castle and Windows
//	pbe.go       encryption by a password, as in PKCS5 and PKCS12
//	rc2.go       the cipher of older PKCS12 files
//
// Go's libraries for these formats read one key, or only certificates, and always need the
// password. Java does not have those limits, and people's files depend on that.
package keystore

import (
	"bytes"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"unicode/utf16"
)

// ErrPassword means that a password is wrong. A damaged file looks the same.
var ErrPassword = errors.New("the password is incorrect")

// Store has the entries of a file. Certificates are in DER.
type Store struct {
	Keys    []Key
	Trusted [][]byte
	// Untrusted has the other certificates of a PKCS12 file. Java uses them only for the chains of
	// its keys.
	Untrusted [][]byte
	// Locked means that some entries are missing, because they need a password and none was given.
	Locked bool
}

// Key is a private key with its certificates.
type Key struct {
	Alias string
	// Chain starts with the key's own certificate. In a PKCS12 file it has only that one, if any.
	Chain [][]byte
	// Open returns the key in DER.
	Open func(password string) ([]byte, error)
}

// Read reads a JKS, JCEKS or PKCS12 file. As in Java, the content decides the format, and without a
// password the file's integrity is not checked.
func Read(content []byte, password string) (Store, error) {
	switch {
	case bytes.HasPrefix(content, jksMagic), bytes.HasPrefix(content, jceksMagic):
		return readJKS(content, password)
	case bytes.HasPrefix(content, []byte{0x30}):
		return readPKCS12(content, password)
	}
	return Store{}, errors.New("the file is not in the format JKS, JCEKS or PKCS12")
}

func plainKeyOpener(der []byte) func(string) ([]byte, error) {
	return func(string) ([]byte, error) { return der, nil }
}

// utf16BigEndian returns text in UTF-16.
func utf16BigEndian(text string) (b []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		b = binary.BigEndian.AppendUint16(b, unit)
	}
	return b
}

// isSequence reports whether decrypted bytes make sense. Some ciphers cannot tell a wrong password
// otherwise.
func isSequence(b []byte) bool {
	var all []asn1.RawValue
	der, rest, err := toDER(b, 0)
	if err == nil {
		_, err = asn1.Unmarshal(der, &all)
	}
	return err == nil && len(rest) == 0
}
