package keystore

// This file has the key derivation functions, which turn the password of a store into the key of a cipher or a MAC.
// Each hashes the password with a salt many times, so that guessing is slow. The store itself names the hash function,
// the salt and the number of iterations.

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/binary"
	"fmt"
	"hash"
	"slices"
	"unicode/utf16"
)

const (
	// oidPBKDF2 is the object identifier of the key derivation in RFC 8018.
	oidPBKDF2 = "1.2.840.113549.1.5.12"
	// maxIterations is Java's limit. It keeps a damaged file from blocking a node for hours.
	maxIterations = 5_000_000
	// maxKeyLength limits the bytes of a key whose length the file states. The work grows with that length too.
	maxKeyLength = 128
)

// hashes has the hash functions by object identifier. Each has two: its own, and that of the HMAC with it.
var hashes = map[string]func() hash.Hash{
	"1.3.14.3.2.26":          sha1.New,
	"2.16.840.1.101.3.4.2.4": sha256.New224,
	"2.16.840.1.101.3.4.2.1": sha256.New,
	"2.16.840.1.101.3.4.2.2": sha512.New384,
	"2.16.840.1.101.3.4.2.3": sha512.New,
	"2.16.840.1.101.3.4.2.5": sha512.New512_224,
	"2.16.840.1.101.3.4.2.6": sha512.New512_256,

	// HMACs
	"1.2.840.113549.2.7":  sha1.New,
	"1.2.840.113549.2.8":  sha256.New224,
	"1.2.840.113549.2.9":  sha256.New,
	"1.2.840.113549.2.10": sha512.New384,
	"1.2.840.113549.2.11": sha512.New,
	"1.2.840.113549.2.12": sha512.New512_224,
	"1.2.840.113549.2.13": sha512.New512_256,
}

// hashOf returns the hash function of an algorithm that is a hash function or an HMAC.
func hashOf(algorithm pkix.AlgorithmIdentifier) (func() hash.Hash, error) {
	newHash, ok := hashes[algorithm.Algorithm.String()]
	if !ok {
		return nil, unsupported(algorithm)
	}
	return newHash, nil
}

// pbeParameters are the parameters of the older key derivations: those of PBES1, PKCS12 and JCEKS.
type pbeParameters struct {
	Salt       []byte
	Iterations int
}

// check returns an error unless the number of iterations is within its limits. Call it before any derivation.
func (p pbeParameters) check() error {
	if p.Iterations < 1 || p.Iterations > maxIterations {
		return fmt.Errorf("the store hashes its password with %d iterations, but only 1 to %d are allowed; "+
			"export it again", p.Iterations, maxIterations)
	}
	return nil
}

// pbes2Parameters are the parameters of the encryption PBES2, or of the MAC PBMAC1. RFC 8018 defines both.
type pbes2Parameters struct {
	// Derivation is the key derivation, with its own parameters.
	Derivation pkix.AlgorithmIdentifier
	// Scheme is the cipher or the HMAC that uses the key.
	Scheme pkix.AlgorithmIdentifier
}

// pbkdf2Parameters are the parameters of the key derivation PBKDF2.
type pbkdf2Parameters struct {
	Salt       []byte
	Iterations int
	// Length is that of the key, in bytes.
	Length int `asn1:"optional"`
	// Function is the HMAC for the derivation. If it is missing, that is the one with SHA-1.
	Function pkix.AlgorithmIdentifier `asn1:"optional"`
}

// lengthFromParameters tells deriveKey to take the length of the key from the file.
const lengthFromParameters = 0

// deriveKey derives a key with a length in bytes. PBKDF2 is the only derivation that it supports.
func (p pbes2Parameters) deriveKey(password string, length int) ([]byte, error) {
	if p.Derivation.Algorithm.String() != oidPBKDF2 {
		return nil, unsupported(p.Derivation)
	}
	derivation, err := unmarshal[pbkdf2Parameters](p.Derivation.Parameters.FullBytes)
	if err != nil {
		return nil, err
	}
	work := pbeParameters{Salt: derivation.Salt, Iterations: derivation.Iterations}
	if err := work.check(); err != nil {
		return nil, err
	}

	newHash := sha1.New
	if derivation.Function.Algorithm != nil {
		newHash, err = hashOf(derivation.Function)
		if err != nil {
			return nil, err
		}
	}
	if length == lengthFromParameters {
		length = min(derivation.Length, maxKeyLength)
	}
	return pbkdf2.Key(newHash, password, derivation.Salt, derivation.Iterations, length)
}

// utf16BigEndian returns text in UTF-16, with the high byte of each unit first.
func utf16BigEndian(text string) (encoded []byte) {
	for _, unit := range utf16.Encode([]rune(text)) {
		encoded = binary.BigEndian.AppendUint16(encoded, unit)
	}
	return encoded
}

// pkcs12Password returns a password in the form that derivePKCS12 takes: in UTF-16, with a zero as its terminator.
func pkcs12Password(password string) []byte { return append(utf16BigEndian(password), 0, 0) }

// These are the purposes for which derivePKCS12 derives bytes. One password gives different bytes for each.
const (
	// purposeKey is the key of a cipher.
	purposeKey = 1
	// purposeIV is the initialization vector of a cipher.
	purposeIV = 2
	// purposeMAC is the key of the file's MAC.
	purposeMAC = 3
)

// derivePKCS12 is the key derivation of PKCS12. It returns length bytes. The letters in its comments are those of
// appendix B.2 of RFC 7292.
func (p pbeParameters) derivePKCS12(newHash func() hash.Hash, password []byte, purpose byte, length int) []byte {
	h := newHash()
	blockSize := h.BlockSize()
	diversifier := fillBlocks([]byte{purpose}, blockSize)                                  // D
	input := slices.Concat(fillBlocks(p.Salt, blockSize), fillBlocks(password, blockSize)) // I

	var derived []byte
	for len(derived) < length {
		digest := hashRepeatedly(h, slices.Concat(diversifier, input), p.Iterations) // A
		derived = append(derived, digest...)

		// The digest changes the input for the next round.
		addend := fillBlocks(digest, blockSize) // B
		for block := range slices.Chunk(input, blockSize) {
			addPlusOne(block, addend)
		}
	}
	return derived[:length]
}

// fillBlocks repeats data up to the next multiple of the block size. Empty data stays empty.
func fillBlocks(data []byte, blockSize int) []byte {
	blocks := (len(data) + blockSize - 1) / blockSize
	return bytes.Repeat(data, blockSize)[:blocks*blockSize]
}

// addPlusOne sets block to block + addend + 1. Both are big-endian numbers, and an overflow is dropped.
func addPlusOne(block, addend []byte) {
	carry := 1
	for i := len(block) - 1; i >= 0; i-- {
		sum := int(block[i]) + int(addend[i]) + carry
		block[i] = byte(sum)
		carry = sum >> 8
	}
}

// hashRepeatedly hashes data, then the digest, and so on. It overwrites data.
func hashRepeatedly(h hash.Hash, data []byte, times int) []byte {
	for range times {
		h.Reset()
		h.Write(data)
		data = h.Sum(data[:0])
	}
	return data
}
