package keystore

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

var (
	jksMagic   = []byte{0xFE, 0xED, 0xFE, 0xED}
	jceksMagic = []byte{0xCE, 0xCE, 0xCE, 0xCE}

	errDamaged = errors.New("the file is cut off or damaged")
)

// The kinds of entries.
const (
	jksKey     = 1
	jksTrusted = 2
	jksSecret  = 3
)

// jksReader reads the fields of a file. After the first one that is missing, all are empty.
type jksReader struct {
	rest      cryptobyte.String
	version   uint32
	truncated bool
}

func (r *jksReader) readUint32() (n uint32) {
	r.truncated = r.truncated || !r.rest.ReadUint32(&n)
	return n
}

func (r *jksReader) readString() string {
	var text cryptobyte.String
	r.truncated = r.truncated || !r.rest.ReadUint16LengthPrefixed(&text)
	return string(text)
}

func (r *jksReader) readBytes(n uint32) (b []byte) {
	r.truncated = r.truncated || !r.rest.ReadBytes(&b, int(n))
	return b
}

func (r *jksReader) readCertificate() []byte {
	if r.version > 1 {
		r.readString() // X.509
	}
	return r.readBytes(r.readUint32())
}

func readJKS(content []byte, password string) (s Store, err error) {
	r := jksReader{rest: content[len(jksMagic):]}
	r.version = r.readUint32()
	for entries := r.readUint32(); entries > 0 && !r.truncated; entries-- {
		kind, alias := r.readUint32(), r.readString()
		r.readBytes(8) // the time of its creation
		switch kind {
		case jksKey:
			key := Key{Alias: alias, Open: encryptedKeyOpener(r.readBytes(r.readUint32()))}
			for n := r.readUint32(); n > 0 && !r.truncated; n-- {
				key.Chain = append(key.Chain, r.readCertificate())
			}
			s.Keys = append(s.Keys, key)
		case jksTrusted:
			s.Trusted = append(s.Trusted, r.readCertificate())
		case jksSecret:
			return s, errors.New("it has a secret key as a Java object; " +
				"convert it with `keytool -importkeystore -deststoretype PKCS12`")
		default:
			return s, errDamaged
		}
	}
	signed := content[:len(content)-len(r.rest)]
	digest := r.readBytes(sha1.Size)
	if r.truncated {
		return s, errDamaged
	}
	want := sha1.Sum(slices.Concat(utf16BigEndian(password), []byte("Mighty Aphrodite"), signed))
	if password != "" && !bytes.Equal(digest, want[:]) {
		return s, ErrPassword
	}
	return s, nil
}

// decryptJKS decrypts a key of a JKS file: a salt, the key under a stream of digests, and a
// checksum.
func decryptJKS(data []byte, password string) ([]byte, error) {
	if len(data) < 2*sha1.Size {
		return nil, errDamaged
	}
	secret, digest := utf16BigEndian(password), [sha1.Size]byte(data)
	key := slices.Clone(data[sha1.Size : len(data)-sha1.Size])
	for part := range slices.Chunk(key, sha1.Size) {
		digest = sha1.Sum(slices.Concat(secret, digest[:]))
		subtle.XORBytes(part, part, digest[:])
	}
	if sum := sha1.Sum(slices.Concat(secret, key)); !bytes.HasSuffix(data, sum[:]) {
		return nil, ErrPassword
	}
	return key, nil
}

// decryptJCEKS decrypts a key of a JCEKS file. Each half of the salt gives half of the key and the
// initialization vector for Triple DES.
func decryptJCEKS(data []byte, password string, p pbeParameters) ([]byte, error) {
	if len(p.Salt) != 8 {
		return nil, errDamaged
	}
	var derived []byte
	for digest := range slices.Chunk(p.Salt, 4) {
		for range p.Iterations {
			sum := md5.Sum(slices.Concat(digest, []byte(password)))
			digest = sum[:]
		}
		derived = append(derived, digest...)
	}
	return decryptCBC(des.NewTripleDESCipher, derived[:24], derived[24:], data)
}
