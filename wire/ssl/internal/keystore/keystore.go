// Package keystore reads the key stores and trust stores that Kafka loads, without parsing the keys
// and certificates in them. A key store has private keys with their certificates, and a trust store has the
// certificates of CAs. Both use the same formats, and one file can be both.
//
//	keystore.go  the entries of a store
//	pem.go       PEM text
//	jks.go       Java's own formats, JKS and JCEKS
//	pkcs12.go    PKCS12
//	ber.go       the looser encoding of PKCS12 files from Bouncy Castle and Windows
//	pbe.go       encryption by a password, as in PKCS5 and PKCS12
//	kdf.go       derives the keys for that from the password
//	rc2.go       the cipher of older PKCS12 files
//
// Go's libraries for these formats read one key, or only certificates, and always need the
// password. Java does not have those limits, and people's files depend on that.
package keystore

import (
	"bytes"
	"errors"
)

// ErrPassword means that a password is wrong. A damaged file looks the same.
var ErrPassword = errors.New("the password is incorrect, or the file is damaged")

// errDamaged means that a file does not have the structure of its format.
var errDamaged = errors.New("the file is cut off or damaged")

// Store has the entries of a file. Certificates are in DER, the binary encoding of ASN.1.
type Store struct {
	// Keys has the private keys, in the order of the file.
	Keys []Key
	// Trusted has the certificates that count if the file is used as a trust store.
	Trusted [][]byte
	// Untrusted has the other certificates of a PKCS12 file. Java uses them only for the chains of
	// its keys.
	Untrusted [][]byte
	// Locked means that some entries are missing, because they need a password and none was given.
	Locked bool
}

// Key is a private key with its certificates.
type Key struct {
	// Alias is the key's name in the store. PEM text has no such names.
	Alias string
	// Chain starts with the key's own certificate. In a PKCS12 file it has only that one, if any. In PEM text it has
	// all certificates, in the order of the text.
	Chain [][]byte
	// Open decrypts the key, and returns it in DER. A key can have another password than its store.
	Open func(password string) ([]byte, error)
}

// pkcs12Start is the first byte of a PKCS12 file. It is the tag of a sequence in ASN.1.
var pkcs12Start = []byte{0x30}

// Read reads a JKS, JCEKS or PKCS12 file. As in Java, the content decides the format, and without a
// password the file's integrity is not checked.
func Read(content []byte, password string) (Store, error) {
	switch {
	case bytes.HasPrefix(content, jksMagic), bytes.HasPrefix(content, jceksMagic):
		return readJKS(content, password)
	case bytes.HasPrefix(content, pkcs12Start):
		return readPKCS12(content, password)
	}
	return Store{}, errors.New("the file is not in the format JKS, JCEKS or PKCS12")
}

// plainKeyOpener returns the function Key.Open for a key that is not encrypted. It ignores the password.
func plainKeyOpener(der []byte) func(string) ([]byte, error) {
	return func(string) ([]byte, error) { return der, nil }
}
