package keystore

// This file decrypts the keys and certificates that a store has encrypted with a password. That is called
// password-based encryption (PBE). An object identifier (OID) before the data names the algorithm, which is one of:
//
//   - PBES2 (RFC 8018), whose parameters name a key derivation and a cipher. Current tools write this.
//   - PBES1 (RFC 8018) and the schemes of PKCS12 (RFC 7292), in which the OID fixes both.
//   - Java's own algorithms for the keys in JKS and JCEKS files.
//
// Many of these are weak. They are here because existing files use them. This package never encrypts.

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/rc4"
	"crypto/sha1"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"hash"
	"slices"

	"github.com/youmark/pkcs8"
)

// These are the algorithms that are not in the table legacySchemes.
const (
	oidPBES2 = "1.2.840.113549.1.5.13"
	oidJKS   = "1.3.6.1.4.1.42.2.17.1.1"
	oidJCEKS = "1.3.6.1.4.1.42.2.19.1"
)

// legacyBlockSize is the block size of DES, Triple DES and RC2 in bytes. Their initialization vector has it too.
const legacyBlockSize = 8

// A scheme is a cipher with the length of its key.
type scheme struct {
	// newCipher returns the block cipher, which is used in CBC mode. It is nil for the stream cipher RC4.
	newCipher func(key []byte) (cipher.Block, error)
	// keyLength is in bytes.
	keyLength int
	// pbes1Hash is the hash function with which a scheme of PBES1 derives its key. It is nil for all other schemes.
	pbes1Hash func() hash.Hash
}

// legacySchemes has the algorithms of PBES1 and PKCS12 by OID. Their parameters are pbeParameters.
var legacySchemes = map[string]scheme{
	// PBES1
	"1.2.840.113549.1.5.3":  {newCipher: des.NewCipher, keyLength: 8, pbes1Hash: md5.New},
	"1.2.840.113549.1.5.6":  {newCipher: newRC2, keyLength: 8, pbes1Hash: md5.New},
	"1.2.840.113549.1.5.10": {newCipher: des.NewCipher, keyLength: 8, pbes1Hash: sha1.New},
	"1.2.840.113549.1.5.11": {newCipher: newRC2, keyLength: 8, pbes1Hash: sha1.New},

	// PKCS12
	"1.2.840.113549.1.12.1.1": {keyLength: 16}, // RC4
	"1.2.840.113549.1.12.1.2": {keyLength: 5},  // RC4
	"1.2.840.113549.1.12.1.3": {newCipher: des.NewTripleDESCipher, keyLength: 24},
	"1.2.840.113549.1.12.1.5": {newCipher: newRC2, keyLength: 16},
	"1.2.840.113549.1.12.1.6": {newCipher: newRC2, keyLength: 5},
}

// pbes2Schemes has the ciphers that the parameters of PBES2 may name, by OID.
var pbes2Schemes = map[string]scheme{
	"2.16.840.1.101.3.4.1.2":  {newCipher: aes.NewCipher, keyLength: 16},
	"2.16.840.1.101.3.4.1.22": {newCipher: aes.NewCipher, keyLength: 24},
	"2.16.840.1.101.3.4.1.42": {newCipher: aes.NewCipher, keyLength: 32},
	"1.2.840.113549.3.7":      {newCipher: des.NewTripleDESCipher, keyLength: 24},
}

// errUnsupported is wrapped by the error for an algorithm that this package lacks.
var errUnsupported = errors.New("not supported")

func unsupported(a pkix.AlgorithmIdentifier) error {
	return fmt.Errorf("the algorithm %s is %w; export it again with AES-256-CBC", a.Algorithm, errUnsupported)
}

// ciphertext is data with the algorithm that made it. PKCS8 calls this structure EncryptedPrivateKeyInfo.
type ciphertext struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

// encryptedKeyOpener returns the function Key.Open for a key that is an encoded ciphertext.
func encryptedKeyOpener(der []byte) func(string) ([]byte, error) {
	return func(password string) ([]byte, error) {
		encrypted, err := unmarshal[ciphertext](der)
		if err != nil {
			return nil, err
		}
		plain, err := encrypted.decrypt(password)

		// The library pkcs8 also knows the key derivation scrypt. If it fails too, the first error stands.
		if errors.Is(err, errUnsupported) && password != "" {
			key, _, libraryErr := pkcs8.ParsePrivateKey(der, []byte(password))
			if libraryErr == nil {
				return pkcs8.MarshalPrivateKey(key, nil, nil)
			}
		}
		return plain, err
	}
}

// decrypt returns the plain data, which must be an ASN.1 sequence. Anything else means that the password is wrong.
func (c ciphertext) decrypt(password string) ([]byte, error) {
	plain, err := c.decryptWith(password, pkcs12Password(password))

	// For PKCS12, the empty password is just a terminator. Some tools leave that out too.
	if password == "" && (err != nil || !isSequence(plain)) {
		plain, err = c.decryptWith("", nil)
	}

	if err == nil && !isSequence(plain) {
		return nil, ErrPassword
	}
	return plain, err
}

// decryptWith applies the algorithm. It gets the password in two forms: as text, and as the bytes that the schemes of
// PKCS12 take.
func (c ciphertext) decryptWith(password string, passwordForPKCS12 []byte) ([]byte, error) {
	oid := c.Algorithm.Algorithm.String()
	encodedParameters := c.Algorithm.Parameters.FullBytes
	switch oid {
	case oidJKS:
		return decryptJKS(c.Data, password)
	case oidPBES2:
		return decryptPBES2(c.Data, password, encodedParameters)
	}

	// All remaining algorithms have a salt and a number of iterations as their parameters.
	legacy, isLegacy := legacySchemes[oid]
	if !isLegacy && oid != oidJCEKS {
		return nil, unsupported(c.Algorithm)
	}
	parameters, err := unmarshal[pbeParameters](encodedParameters)
	if err != nil {
		return nil, err
	}
	if err := parameters.check(); err != nil {
		return nil, err
	}

	switch {
	case oid == oidJCEKS:
		return decryptJCEKS(c.Data, password, parameters)
	case legacy.pbes1Hash != nil:
		return legacy.decryptPBES1(c.Data, password, parameters)
	default:
		return legacy.decryptPKCS12(c.Data, passwordForPKCS12, parameters)
	}
}

// decryptPBES1 decrypts with a scheme of PBES1. One repeated digest gives the key, and then the initialization vector.
func (s scheme) decryptPBES1(data []byte, password string, parameters pbeParameters) ([]byte, error) {
	input := slices.Concat([]byte(password), parameters.Salt)
	derived := hashRepeatedly(s.pbes1Hash(), input, parameters.Iterations)

	key := derived[:s.keyLength]
	iv := derived[s.keyLength : s.keyLength+legacyBlockSize]
	return decryptCBC(s.newCipher, key, iv, data)
}

// decryptPKCS12 decrypts with a scheme of PKCS12. All of those derive their keys with SHA-1.
func (s scheme) decryptPKCS12(data, password []byte, parameters pbeParameters) ([]byte, error) {
	key := parameters.derivePKCS12(sha1.New, password, purposeKey, s.keyLength)
	if s.newCipher == nil {
		return decryptRC4(key, data)
	}

	iv := parameters.derivePKCS12(sha1.New, password, purposeIV, legacyBlockSize)
	return decryptCBC(s.newCipher, key, iv, data)
}

// decryptPBES2 decrypts with the key derivation and the cipher that the parameters name.
func decryptPBES2(data []byte, password string, encodedParameters []byte) ([]byte, error) {
	parameters, err := unmarshal[pbes2Parameters](encodedParameters)
	if err != nil {
		return nil, err
	}
	named, ok := pbes2Schemes[parameters.Scheme.Algorithm.String()]
	if !ok {
		return nil, unsupported(parameters.Scheme)
	}

	key, err := parameters.deriveKey(password, named.keyLength)
	if err != nil {
		return nil, err
	}
	iv := parameters.Scheme.Parameters.Bytes
	return decryptCBC(named.newCipher, key, iv, data)
}

// decryptRC4 decrypts with the stream cipher RC4. It has no padding, and so cannot notice a wrong key.
func decryptRC4(key, data []byte) ([]byte, error) {
	stream, err := rc4.NewCipher(key)
	if err != nil {
		return nil, err
	}
	plain := make([]byte, len(data))
	stream.XORKeyStream(plain, data)
	return plain, nil
}

// decryptCBC decrypts with a block cipher in CBC mode, and removes the padding.
func decryptCBC(newCipher func([]byte) (cipher.Block, error), key, iv, data []byte) ([]byte, error) {
	block, err := newCipher(key)
	if err != nil {
		return nil, err
	}

	// The lengths come from the file, and wrong ones would cause a panic below.
	if len(iv) != block.BlockSize() || len(data) == 0 || len(data)%len(iv) != 0 {
		return nil, errDamaged
	}
	plain := make([]byte, len(data))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, data)

	// The padding is n bytes with the value n. A wrong key rarely gives that.
	last := plain[len(plain)-1]
	padding := bytes.Repeat([]byte{last}, int(last))
	plain, padded := bytes.CutSuffix(plain, padding)
	if !padded {
		return nil, ErrPassword
	}
	return plain, nil
}
