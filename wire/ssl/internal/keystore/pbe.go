package keystore

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/rc4"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"hash"
	"slices"

	"github.com/youmark/pkcs8"
)

const (
	oidPBES2  = "1.2.840.113549.1.5.13"
	oidPBKDF2 = "1.2.840.113549.1.5.12"
	oidJKS    = "1.3.6.1.4.1.42.2.17.1.1"
	oidJCEKS  = "1.3.6.1.4.1.42.2.19.1"

	// maxIterations is Java's limit. It keeps a damaged file from blocking a node for hours.
	maxIterations = 5_000_000
	maxKeyLength  = 128
)

// hashes has the digests and their HMACs.
var hashes = map[string]func() hash.Hash{
	"1.3.14.3.2.26": sha1.New, "1.2.840.113549.2.7": sha1.New,
	"2.16.840.1.101.3.4.2.4": sha256.New224, "1.2.840.113549.2.8": sha256.New224,
	"2.16.840.1.101.3.4.2.1": sha256.New, "1.2.840.113549.2.9": sha256.New,
	"2.16.840.1.101.3.4.2.2": sha512.New384, "1.2.840.113549.2.10": sha512.New384,
	"2.16.840.1.101.3.4.2.3": sha512.New, "1.2.840.113549.2.11": sha512.New,
	"2.16.840.1.101.3.4.2.5": sha512.New512_224, "1.2.840.113549.2.12": sha512.New512_224,
	"2.16.840.1.101.3.4.2.6": sha512.New512_256, "1.2.840.113549.2.13": sha512.New512_256,
}

// scheme is a cipher with the length of its key.
type scheme struct {
	newCipher func(key []byte) (cipher.Block, error) // nil: RC4
	keyLength int
	newHash   func() hash.Hash // of PBES1; nil: the key derivation of PKCS12
}

// legacySchemes has the algorithms of PBES1 and PKCS12, whose parameters are a saltAndCount.
var legacySchemes = map[string]scheme{
	"1.2.840.113549.1.5.3":    {des.NewCipher, 8, md5.New},
	"1.2.840.113549.1.5.6":    {newRC2, 8, md5.New},
	"1.2.840.113549.1.5.10":   {des.NewCipher, 8, sha1.New},
	"1.2.840.113549.1.5.11":   {newRC2, 8, sha1.New},
	"1.2.840.113549.1.12.1.1": {nil, 16, nil},
	"1.2.840.113549.1.12.1.2": {nil, 5, nil},
	"1.2.840.113549.1.12.1.3": {des.NewTripleDESCipher, 24, nil},
	"1.2.840.113549.1.12.1.5": {newRC2, 16, nil},
	"1.2.840.113549.1.12.1.6": {newRC2, 5, nil},
}

// pbes2Schemes has those of PBES2.
var pbes2Schemes = map[string]scheme{
	"2.16.840.1.101.3.4.1.2":  {newCipher: aes.NewCipher, keyLength: 16},
	"2.16.840.1.101.3.4.1.22": {newCipher: aes.NewCipher, keyLength: 24},
	"2.16.840.1.101.3.4.1.42": {newCipher: aes.NewCipher, keyLength: 32},
	"1.2.840.113549.3.7":      {newCipher: des.NewTripleDESCipher, keyLength: 24},
}

func unsupported(a pkix.AlgorithmIdentifier) error {
	return fmt.Errorf("the algorithm %s is %w; export it again with AES-256-CBC", a.Algorithm, errUnsupported)
}

var errUnsupported = errors.New("not supported")

func hashOf(a pkix.AlgorithmIdentifier) (func() hash.Hash, error) {
	if newHash := hashes[a.Algorithm.String()]; newHash != nil {
		return newHash, nil
	}
	return nil, unsupported(a)
}

// ciphertext is data with the algorithm that made it.
type ciphertext struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

// encryptedKeyOpener returns the Open function for an EncryptedPrivateKeyInfo.
func encryptedKeyOpener(der []byte) func(string) ([]byte, error) {
	return func(password string) ([]byte, error) {
		e, err := unmarshal[ciphertext](der)
		if err != nil {
			return nil, err
		}
		plain, err := e.decrypt(password)
		if errors.Is(err, errUnsupported) && password != "" { // the library adds scrypt
			if key, _, failed := pkcs8.ParsePrivateKey(der, []byte(password)); failed == nil {
				return pkcs8.MarshalPrivateKey(key, nil, nil)
			}
		}
		return plain, err
	}
}

// decrypt returns the plain data, which must be an ASN.1 sequence.
func (e ciphertext) decrypt(password string) ([]byte, error) {
	plain, err := e.decryptWith(password, pkcs12Password(password))
	if password == "" && (err != nil || !isSequence(plain)) { // some tools leave the terminator out
		plain, err = e.decryptWith("", nil)
	}
	if err == nil && !isSequence(plain) {
		return nil, ErrPassword
	}
	return plain, err
}

// decryptWith takes the password also in the form that PKCS12 has for it.
func (e ciphertext) decryptWith(password string, wide []byte) ([]byte, error) {
	oid, parameters := e.Algorithm.Algorithm.String(), e.Algorithm.Parameters.FullBytes
	s, isOld := legacySchemes[oid]
	switch {
	case oid == oidJKS:
		return decryptJKS(e.Data, password)
	case oid == oidPBES2:
		return decryptPBES2(e.Data, password, parameters)
	case !isOld && oid != oidJCEKS:
		return nil, unsupported(e.Algorithm)
	}
	p, err := unmarshal[pbeParameters](parameters)
	if err = cmp.Or(err, p.check()); err != nil {
		return nil, err
	}
	switch {
	case oid == oidJCEKS:
		return decryptJCEKS(e.Data, password, p)
	case s.newHash != nil:
		derived := hashRepeatedly(s.newHash(), slices.Concat([]byte(password), p.Salt), p.Iterations)
		return decryptCBC(s.newCipher, derived[:8], derived[8:16], e.Data)
	}
	key := p.derivePKCS12(sha1.New, wide, purposeKey, s.keyLength)
	if s.newCipher != nil {
		return decryptCBC(s.newCipher, key, p.derivePKCS12(sha1.New, wide, purposeIV, 8), e.Data)
	}
	stream, err := rc4.NewCipher(key)
	if err != nil {
		return nil, err
	}
	plain := make([]byte, len(e.Data))
	stream.XORKeyStream(plain, e.Data)
	return plain, nil
}

func decryptCBC(newCipher func([]byte) (cipher.Block, error), key, iv, data []byte) ([]byte, error) {
	block, err := newCipher(key)
	if err != nil {
		return nil, err
	}
	if len(iv) != block.BlockSize() || len(data) == 0 || len(data)%len(iv) != 0 {
		return nil, errDamaged
	}
	plain := make([]byte, len(data))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, data)
	last := plain[len(plain)-1:]
	plain, padded := bytes.CutSuffix(plain, bytes.Repeat(last, int(last[0])))
	if !padded {
		return nil, ErrPassword
	}
	return plain, nil
}

// pbes2Parameters has the parameters of PBES2, or of PBMAC1.
type pbes2Parameters struct{ Derivation, Scheme pkix.AlgorithmIdentifier }

func decryptPBES2(data []byte, password string, parameters []byte) ([]byte, error) {
	p, err := unmarshal[pbes2Parameters](parameters)
	if err != nil {
		return nil, err
	}
	s, ok := pbes2Schemes[p.Scheme.Algorithm.String()]
	if !ok {
		return nil, unsupported(p.Scheme)
	}
	key, err := p.deriveKey(password, s.keyLength)
	if err != nil {
		return nil, err
	}
	return decryptCBC(s.newCipher, key, p.Scheme.Parameters.Bytes, data)
}

// deriveKey derives a key. With a length of 0, the parameters have it.
func (p pbes2Parameters) deriveKey(password string, length int) ([]byte, error) {
	if p.Derivation.Algorithm.String() != oidPBKDF2 {
		return nil, unsupported(p.Derivation)
	}
	d, err := unmarshal[struct {
		Salt       []byte
		Iterations int
		Length     int                      `asn1:"optional"`
		Function   pkix.AlgorithmIdentifier `asn1:"optional"`
	}](p.Derivation.Parameters.FullBytes)
	if err = cmp.Or(err, pbeParameters{d.Salt, d.Iterations}.check()); err != nil {
		return nil, err
	}
	newHash := sha1.New
	if d.Function.Algorithm != nil {
		if newHash, err = hashOf(d.Function); err != nil {
			return nil, err
		}
	}
	return pbkdf2.Key(newHash, password, d.Salt, d.Iterations, cmp.Or(length, min(d.Length, maxKeyLength)))
}

type pbeParameters struct {
	Salt       []byte
	Iterations int
}

func (p pbeParameters) check() error {
	if p.Iterations < 1 || p.Iterations > maxIterations {
		return fmt.Errorf("it asks for %d iterations; at most %d are allowed", p.Iterations, maxIterations)
	}
	return nil
}

// pkcs12Password returns a password in the form of PKCS12.
func pkcs12Password(password string) []byte { return append(utf16BigEndian(password), 0, 0) }

// The purposes of derived bytes.
const (
	purposeKey = 1
	purposeIV  = 2
	purposeMAC = 3
)

// derivePKCS12 is the key derivation of PKCS12, from appendix B.2 of RFC 7292.
func (p pbeParameters) derivePKCS12(newHash func() hash.Hash, password []byte, purpose byte, length int) []byte {
	h := newHash()
	size := h.BlockSize()
	fill := func(b []byte) []byte { return bytes.Repeat(b, size)[:(len(b)+size-1)/size*size] }
	input := slices.Concat(fill(p.Salt), fill(password))
	var derived []byte
	for len(derived) < length {
		digest := hashRepeatedly(h, slices.Concat(fill([]byte{purpose}), input), p.Iterations)
		derived = append(derived, digest...)
		addend := fill(digest)
		for block := range slices.Chunk(input, size) {
			for i, carry := size-1, 1; i >= 0; i-- {
				carry += int(block[i]) + int(addend[i])
				block[i], carry = byte(carry), carry>>8
			}
		}
	}
	return derived[:length]
}

// hashRepeatedly hashes b, then the digest, and so on.
func hashRepeatedly(h hash.Hash, b []byte, times int) []byte {
	for range times {
		h.Reset()
		h.Write(b)
		b = h.Sum(b[:0])
	}
	return b
}
