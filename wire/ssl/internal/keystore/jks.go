package keystore

// This file reads JKS and JCEKS, the two formats of Java's own for key stores. They differ in their magic number and in
// the encryption of keys. Numbers are big-endian, and a file has this layout:
//
//	magic, version, number of entries
//	for each entry: kind, alias, time of creation, and then
//	    for a key:                 the encrypted key, the number of its certificates, the certificates
//	    for a trusted certificate: the certificate
//	a checksum that depends on the store's password

import (
	"bytes"
	"crypto/des"
	"crypto/md5"
	"crypto/sha1"
	"crypto/subtle"
	"errors"
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

// These are the first bytes of the two formats.
var (
	jksMagic   = []byte{0xFE, 0xED, 0xFE, 0xED}
	jceksMagic = []byte{0xCE, 0xCE, 0xCE, 0xCE}
)

// These are the kinds of entries.
const (
	// jksKey is a private key with its chain of certificates.
	jksKey = 1
	// jksTrusted is a trusted certificate.
	jksTrusted = 2
	// jksSecret is a symmetric key. It is a serialized Java object, which this package can neither read nor skip.
	jksSecret = 3
)

const (
	// jksTimestampSize is the length of an entry's time of creation, in bytes.
	jksTimestampSize = 8
	// jksChecksumPhrase is a fixed text that the format mixes into the checksum of each file.
	jksChecksumPhrase = "Mighty Aphrodite"
)

// jksReader reads the fields of a file. After the first one that is missing, all are empty. So a caller can read
// several fields, and check for the end of the file once.
type jksReader struct {
	// rest is the part of the file that has not been read yet.
	rest cryptobyte.String
	// version is the version of the format, from the file's header.
	version uint32
	// truncated is set once a field was missing.
	truncated bool
}

func (r *jksReader) readUint32() (n uint32) {
	if !r.truncated {
		r.truncated = !r.rest.ReadUint32(&n)
	}
	return n
}

// readString reads a text that follows its length of two bytes.
func (r *jksReader) readString() string {
	var text cryptobyte.String
	if !r.truncated {
		r.truncated = !r.rest.ReadUint16LengthPrefixed(&text)
	}
	return string(text)
}

func (r *jksReader) readBytes(n uint32) (b []byte) {
	if !r.truncated {
		r.truncated = !r.rest.ReadBytes(&b, int(n))
	}
	return b
}

// readBlob reads bytes that follow their length of four bytes.
func (r *jksReader) readBlob() []byte {
	length := r.readUint32()
	return r.readBytes(length)
}

// readCertificate returns a certificate in DER.
func (r *jksReader) readCertificate() []byte {
	if r.version > 1 {
		r.readString() // Since version 2 the type of the certificate comes first, which is X.509.
	}
	return r.readBlob()
}

// readKey reads the rest of an entry of the kind jksKey.
func (r *jksReader) readKey(alias string) Key {
	encrypted := r.readBlob()
	key := Key{Alias: alias, Open: encryptedKeyOpener(encrypted)}
	for left := r.readUint32(); left > 0 && !r.truncated; left-- {
		key.Chain = append(key.Chain, r.readCertificate())
	}
	return key
}

// readEntry reads one entry, and adds it to the store.
func (r *jksReader) readEntry(store *Store) error {
	kind := r.readUint32()
	alias := r.readString()
	r.readBytes(jksTimestampSize)

	switch kind {
	case jksKey:
		store.Keys = append(store.Keys, r.readKey(alias))
	case jksTrusted:
		store.Trusted = append(store.Trusted, r.readCertificate())
	case jksSecret:
		return errors.New("it has a secret key as a Java object; " +
			"convert it with `keytool -importkeystore -deststoretype PKCS12`")
	default:
		return errDamaged
	}
	return nil
}

// readJKS reads a file that begins with jksMagic or jceksMagic. The password only serves for the checksum, which is
// not checked without one. The keys stay encrypted.
func readJKS(content []byte, password string) (store Store, err error) {
	reader := jksReader{rest: content[len(jksMagic):]}
	reader.version = reader.readUint32()
	for left := reader.readUint32(); left > 0 && !reader.truncated; left-- {
		if err := reader.readEntry(&store); err != nil {
			return store, err
		}
	}

	beforeChecksum := content[:len(content)-len(reader.rest)]
	checksum := reader.readBytes(sha1.Size)
	if reader.truncated {
		return store, errDamaged
	}

	want := sha1.Sum(slices.Concat(utf16BigEndian(password), []byte(jksChecksumPhrase), beforeChecksum))
	if password != "" && !bytes.Equal(checksum, want[:]) {
		return store, ErrPassword
	}
	return store, nil
}

// decryptJKS decrypts a key of a JKS file. data is a salt, the encrypted key, and a checksum of the password and the
// plain key. The salt and the checksum each have the size of a digest of SHA-1.
func decryptJKS(data []byte, password string) ([]byte, error) {
	if len(data) < 2*sha1.Size {
		return nil, errDamaged
	}
	salt := data[:sha1.Size]
	encrypted := data[sha1.Size : len(data)-sha1.Size]
	checksum := data[len(data)-sha1.Size:]
	secret := utf16BigEndian(password)

	// The key is XORed with a stream of digests. Each is that of the password and the digest before. The salt
	// stands in for the digest before the first.
	key := slices.Clone(encrypted)
	digest := [sha1.Size]byte(salt)
	for block := range slices.Chunk(key, sha1.Size) {
		digest = sha1.Sum(slices.Concat(secret, digest[:]))
		subtle.XORBytes(block, block, digest[:])
	}

	want := sha1.Sum(slices.Concat(secret, key))
	if !bytes.Equal(checksum, want[:]) {
		return nil, ErrPassword
	}
	return key, nil
}

// decryptJCEKS decrypts a key of a JCEKS file, which is encrypted with Triple DES. Each half of the salt is hashed
// repeatedly with the password. The two digests together are the cipher's key and its initialization vector.
func decryptJCEKS(data []byte, password string, parameters pbeParameters) ([]byte, error) {
	const (
		saltSize = 8
		keySize  = 24
	)
	if len(parameters.Salt) != saltSize {
		return nil, errDamaged
	}

	var derived []byte
	for half := range slices.Chunk(parameters.Salt, saltSize/2) {
		digest := half
		for range parameters.Iterations {
			sum := md5.Sum(slices.Concat(digest, []byte(password)))
			digest = sum[:]
		}
		derived = append(derived, digest...)
	}

	key := derived[:keySize]
	iv := derived[keySize:]
	return decryptCBC(des.NewTripleDESCipher, key, iv, data)
}
