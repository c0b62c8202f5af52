package keystore

// This file reads PKCS12 (RFC 7292), the format that keytool and OpenSSL write. In the words of the RFC, a file is a
// list of safes with a MAC over them. A safe is a list of bags, and may be encrypted as a whole. A bag has one key or
// one certificate, and attributes such as its name. A key is usually encrypted by itself, which the RFC calls shrouded.

import (
	"bytes"
	"crypto/hmac"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"unicode/utf16"
)

// These object identifiers are the types of safes.
const (
	oidData          = "1.2.840.113549.1.7.1"
	oidEncryptedData = "1.2.840.113549.1.7.6"
)

// These are the types of bags: a plain key, an encrypted key, and a certificate.
const (
	oidKeyBag      = "1.2.840.113549.1.12.10.1.1"
	oidShroudedBag = "1.2.840.113549.1.12.10.1.2"
	oidCertBag     = "1.2.840.113549.1.12.10.1.3"
)

// These are the attributes of bags.
const (
	// oidFriendlyName is the alias of an entry.
	oidFriendlyName = "1.2.840.113549.1.9.20"
	// oidLocalKeyID has the same value for a key and for its certificate.
	oidLocalKeyID = "1.2.840.113549.1.9.21"
	// oidJavaTrusted is Java's mark for a trusted certificate.
	oidJavaTrusted = "2.16.840.1.113894.746875.1.1"
)

// oidPBMAC1 is the algorithm of a MAC whose key is derived by PBKDF2 (RFC 8018).
const oidPBMAC1 = "1.2.840.113549.1.5.14"

// pfx is the outermost structure of a file, under its name in the RFC.
type pfx struct {
	Version int
	// Content has the encoded list of safes.
	Content typedValue
	// MAC shows that the content is intact and the password is right. A file may lack it.
	MAC struct {
		// Digest has the MAC itself, and its algorithm.
		Digest     ciphertext
		Salt       []byte
		Iterations int `asn1:"optional,default:1"`
	} `asn1:"optional"`
}

// typedValue is a value whose type says how to parse it. The RFC has three structures of this shape: a ContentInfo,
// such as a safe, a SafeBag, and the CertBag inside the bag of a certificate. Only a SafeBag has attributes.
type typedValue struct {
	Type       asn1.ObjectIdentifier
	Value      asn1.RawValue `asn1:"tag:0"`
	Attributes []struct {
		Type   asn1.ObjectIdentifier
		Values []asn1.RawValue `asn1:"set"`
	} `asn1:"set,optional"`
}

// attribute returns the content of a bag's attribute, or nil if the bag lacks it.
func (v typedValue) attribute(oid string) []byte {
	for _, attribute := range v.Attributes {
		if attribute.Type.String() == oid && len(attribute.Values) > 0 {
			return attribute.Values[0].Bytes
		}
	}
	return nil
}

// alias returns the name of a bag, which the file has in UTF-16. It is empty if the bag has none.
func (v typedValue) alias() string {
	var units []uint16
	for rest := v.attribute(oidFriendlyName); len(rest) >= 2; rest = rest[2:] {
		units = append(units, binary.BigEndian.Uint16(rest))
	}
	return string(utf16.Decode(units))
}

// encryptedData is the value of an encrypted safe.
type encryptedData struct {
	Version int
	Content struct {
		Type      asn1.ObjectIdentifier
		Algorithm pkix.AlgorithmIdentifier
		Data      asn1.RawValue `asn1:"tag:0"`
	}
}

// readPKCS12 reads a file. Without a password it does not check the MAC, and leaves out the safes that need one, as
// Java does. The keys stay encrypted.
func readPKCS12(content []byte, password string) (store Store, err error) {
	file, err := unmarshal[pfx](content)
	if err != nil {
		return store, err
	}
	encodedSafes, err := unmarshal[[]byte](file.Content.Value.Bytes)
	if err != nil {
		return store, err
	}

	hasMAC := file.MAC.Digest.Data != nil
	if password != "" && hasMAC {
		if err := file.checkMAC(encodedSafes, password); err != nil {
			return store, err
		}
	}

	safes, err := unmarshal[[]typedValue](encodedSafes)
	if err != nil {
		return store, err
	}
	var bags []typedValue
	for _, safe := range safes {
		bagsOfSafe, err := openSafe(safe, password)
		if password == "" && errors.Is(err, ErrPassword) {
			store.Locked = true
			continue
		}
		if err != nil {
			return store, err
		}
		bags = append(bags, bagsOfSafe...)
	}

	err = store.addBags(bags)
	return store, err
}

// checkMAC returns ErrPassword unless the file's MAC fits its safes and the password.
func (f pfx) checkMAC(encodedSafes []byte, password string) error {
	newHash, key, err := f.macKey(password)
	if err != nil {
		return err
	}

	mac := hmac.New(newHash, key)
	mac.Write(encodedSafes)
	if !hmac.Equal(mac.Sum(nil), f.MAC.Digest.Data) {
		return ErrPassword
	}
	return nil
}

// macKey returns the hash function of the file's MAC, and derives its key from the password.
func (f pfx) macKey(password string) (newHash func() hash.Hash, key []byte, err error) {
	algorithm := f.MAC.Digest.Algorithm
	if algorithm.Algorithm.String() == oidPBMAC1 {
		return pbmac1Key(algorithm.Parameters.FullBytes, password)
	}

	// Any other algorithm is a hash function, for the key derivation of PKCS12 and for the MAC.
	newHash, err = hashOf(algorithm)
	if err != nil {
		return nil, nil, err
	}
	parameters := pbeParameters{Salt: f.MAC.Salt, Iterations: f.MAC.Iterations}
	if err := parameters.check(); err != nil {
		return nil, nil, err
	}
	key = parameters.derivePKCS12(newHash, pkcs12Password(password), purposeMAC, newHash().Size())
	return newHash, key, nil
}

// pbmac1Key is macKey for PBMAC1, whose own parameters name the hash function and say how to derive the key.
func pbmac1Key(encodedParameters []byte, password string) (newHash func() hash.Hash, key []byte, err error) {
	parameters, err := unmarshal[pbes2Parameters](encodedParameters)
	if err != nil {
		return nil, nil, err
	}
	newHash, err = hashOf(parameters.Scheme)
	if err != nil {
		return nil, nil, err
	}
	key, err = parameters.deriveKey(password, lengthFromParameters)
	return newHash, key, err
}

// openSafe returns the bags in a safe, which it decrypts if need be.
func openSafe(safe typedValue, password string) (bags []typedValue, err error) {
	var plain []byte
	switch safe.Type.String() {
	case oidData:
		plain, err = unmarshal[[]byte](safe.Value.Bytes)
	case oidEncryptedData:
		plain, err = decryptSafe(safe, password)
	default:
		err = fmt.Errorf("its content of type %s is not supported; export it with a password", safe.Type)
	}
	if err != nil {
		return nil, err
	}
	return unmarshal[[]typedValue](plain)
}

// decryptSafe returns the encoded bags of an encrypted safe.
func decryptSafe(safe typedValue, password string) ([]byte, error) {
	encrypted, err := unmarshal[encryptedData](safe.Value.Bytes)
	if err != nil {
		return nil, err
	}

	// The data may come in pieces. unmarshal has not joined them, because the data lacks the tag of an octet string.
	data := encrypted.Content.Data.Bytes
	if encrypted.Content.Data.IsCompound {
		data, err = joinPieces(data)
		if err != nil {
			return nil, err
		}
	}
	return ciphertext{Algorithm: encrypted.Content.Algorithm, Data: data}.decrypt(password)
}

// certificateBag is a bag with the certificate that it contains.
type certificateBag struct {
	bag typedValue
	der []byte
}

// addBags sorts the bags into keys and certificates. Secret keys and revocation lists do not count.
func (s *Store) addBags(bags []typedValue) error {
	var keyBags []typedValue
	var certificates []certificateBag
	for _, bag := range bags {
		switch bag.Type.String() {
		case oidKeyBag, oidShroudedBag:
			keyBags = append(keyBags, bag)
		case oidCertBag:
			der, err := certificateIn(bag)
			if err != nil {
				return err
			}
			certificates = append(certificates, certificateBag{bag: bag, der: der})
			if bag.attribute(oidJavaTrusted) != nil {
				s.Trusted = append(s.Trusted, der)
			} else {
				s.Untrusted = append(s.Untrusted, der)
			}
		}
	}

	// The keys come last, because a key's certificate may be anywhere in the file.
	for _, bag := range keyBags {
		key := Key{Alias: bag.alias()}
		if bag.Type.String() == oidKeyBag {
			key.Open = plainKeyOpener(bag.Value.Bytes)
		} else {
			key.Open = encryptedKeyOpener(bag.Value.Bytes)
		}
		if der, ok := certificateOfKey(bag, certificates); ok {
			key.Chain = [][]byte{der}
		}
		s.Keys = append(s.Keys, key)
	}
	return nil
}

// certificateIn returns the certificate in a bag of the type oidCertBag, in DER.
func certificateIn(bag typedValue) ([]byte, error) {
	inner, err := unmarshal[typedValue](bag.Value.Bytes)
	if err != nil {
		return nil, err
	}
	return unmarshal[[]byte](inner.Value.Bytes)
}

// certificateOfKey returns the first certificate with the key's id, or else the first one with the key's alias.
func certificateOfKey(keyBag typedValue, certificates []certificateBag) (der []byte, ok bool) {
	for _, oid := range []string{oidLocalKeyID, oidFriendlyName} {
		want := keyBag.attribute(oid)
		if want == nil {
			continue
		}
		for _, certificate := range certificates {
			if bytes.Equal(certificate.bag.attribute(oid), want) {
				return certificate.der, true
			}
		}
	}
	return nil, false
}
