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
	rest    cryptobyte.String
	version uint32
	short   bool
}

func (r *jksReader) number() (n uint32) {
	r.short = r.short || !r.rest.ReadUint32(&n)
	return n
}

func (r *jksReader) text() string {
	var text cryptobyte.String
	r.short = r.short || !r.rest.ReadUint16LengthPrefixed(&text)
	return string(text)
}

func (r *jksReader) bytes(n uint32) (b []byte) {
	r.short = r.short || !r.rest.ReadBytes(&b, int(n))
	return b
}

func (r *jksReader) certificate() []byte {
	if r.version > 1 {
		r.text() // X.509
	}
	return r.bytes(r.number())
}

func readJKS(content []byte, password string) (s Store, err error) {
	r := jksReader{rest: content[len(jksMagic):]}
	r.version = r.number()
	for entries := r.number(); entries > 0 && !r.short; entries-- {
		kind, alias := r.number(), r.text()
		r.bytes(8) // the time of its creation
		switch kind {
		case jksKey:
			key := Key{Alias: alias, Open: encryptedKey(r.bytes(r.number()))}
			for n := r.number(); n > 0 && !r.short; n-- {
				key.Chain = append(key.Chain, r.certificate())
			}
			s.Keys = append(s.Keys, key)
		case jksTrusted:
			s.Trusted = append(s.Trusted, r.certificate())
		case jksSecret:
			return s, errors.New("it has a secret key as a Java object; " +
				"convert it with `keytool -importkeystore -deststoretype PKCS12`")
		default:
			return s, errDamaged
		}
	}
	signed := content[:len(content)-len(r.rest)]
	digest := r.bytes(sha1.Size)
	if r.short {
		return s, errDamaged
	}
	want := sha1.Sum(slices.Concat(bigEndian(password), []byte("Mighty Aphrodite"), signed))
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
	secret, digest := bigEndian(password), [sha1.Size]byte(data)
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
func decryptJCEKS(data []byte, password string, p saltAndCount) ([]byte, error) {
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
