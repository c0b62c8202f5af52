package keystore

import (
	"bytes"
	"crypto/hmac"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"unicode/utf16"
)

// RFC 7292 defines the structures of a PKCS12 file.
const (
	oidData          = "1.2.840.113549.1.7.1"
	oidEncryptedData = "1.2.840.113549.1.7.6"
	oidKeyBag        = "1.2.840.113549.1.12.10.1.1"
	oidShroudedBag   = "1.2.840.113549.1.12.10.1.2"
	oidCertBag       = "1.2.840.113549.1.12.10.1.3"
	oidFriendlyName  = "1.2.840.113549.1.9.20"
	oidLocalKeyID    = "1.2.840.113549.1.9.21"
	oidJavaTrusted   = "2.16.840.1.113894.746875.1.1"
	oidPBMAC1        = "1.2.840.113549.1.5.14"
)

type pfx struct {
	Version int
	Content typedValue
	MAC     struct {
		Digest     ciphertext
		Salt       []byte
		Iterations int `asn1:"optional,default:1"`
	} `asn1:"optional"`
}

// typedValue is a ContentInfo, a SafeBag or a CertBag.
type typedValue struct {
	Type       asn1.ObjectIdentifier
	Value      asn1.RawValue `asn1:"tag:0"`
	Attributes []struct {
		Type   asn1.ObjectIdentifier
		Values []asn1.RawValue `asn1:"set"`
	} `asn1:"set,optional"`
}

// attribute returns the content of an attribute, or nil.
func (t typedValue) attribute(oid string) []byte {
	for _, a := range t.Attributes {
		if a.Type.String() == oid && len(a.Values) > 0 {
			return a.Values[0].Bytes
		}
	}
	return nil
}

func (t typedValue) alias() string {
	var units []uint16
	for name := t.attribute(oidFriendlyName); len(name) > 1; name = name[2:] {
		units = append(units, binary.BigEndian.Uint16(name))
	}
	return string(utf16.Decode(units))
}

type encryptedData struct {
	Version int
	Content struct {
		Type      asn1.ObjectIdentifier
		Algorithm pkix.AlgorithmIdentifier
		Data      asn1.RawValue `asn1:"tag:0"`
	}
}

func readPKCS12(content []byte, password string) (s Store, err error) {
	file, err := unmarshal[pfx](content)
	if err != nil {
		return s, err
	}
	signed, err := unmarshal[[]byte](file.Content.Value.Bytes)
	if err != nil {
		return s, err
	}
	if password != "" && file.MAC.Digest.Data != nil {
		if err := file.checkMAC(signed, password); err != nil {
			return s, err
		}
	}
	safes, err := unmarshal[[]typedValue](signed)
	if err != nil {
		return s, err
	}
	var bags []typedValue
	for _, safe := range safes {
		more, err := openSafe(safe, password)
		if password == "" && errors.Is(err, ErrPassword) {
			s.Locked = true
		} else if err != nil {
			return s, err
		}
		bags = append(bags, more...)
	}
	return s, s.addBags(bags)
}

func (f pfx) checkMAC(signed []byte, password string) error {
	algorithm := f.MAC.Digest.Algorithm
	newHash, err := hashOf(algorithm)
	var key []byte
	switch {
	case algorithm.Algorithm.String() == oidPBMAC1:
		var p pbes2Parameters
		if p, err = unmarshal[pbes2Parameters](algorithm.Parameters.FullBytes); err != nil {
			return err
		}
		if newHash, err = hashOf(p.Scheme); err == nil {
			key, err = p.deriveKey(password, 0)
		}
	case err == nil:
		p := pbeParameters{f.MAC.Salt, f.MAC.Iterations}
		if err = p.check(); err == nil {
			key = p.derivePKCS12(newHash, pkcs12Password(password), purposeMAC, newHash().Size())
		}
	}
	if err != nil {
		return err
	}
	mac := hmac.New(newHash, key)
	mac.Write(signed)
	if !hmac.Equal(mac.Sum(nil), f.MAC.Digest.Data) {
		return ErrPassword
	}
	return nil
}

// openSafe returns the bags in a part of the file.
func openSafe(safe typedValue, password string) (bags []typedValue, err error) {
	var plain []byte
	switch safe.Type.String() {
	case oidData:
		plain, err = unmarshal[[]byte](safe.Value.Bytes)
	case oidEncryptedData:
		var e encryptedData
		if e, err = unmarshal[encryptedData](safe.Value.Bytes); err != nil {
			return nil, err
		}
		data := e.Content.Data.Bytes
		if e.Content.Data.IsCompound {
			data, err = joinPieces(data)
		}
		if err == nil {
			plain, err = ciphertext{e.Content.Algorithm, data}.decrypt(password)
		}
	default:
		err = fmt.Errorf("its content of type %s is not supported; export it with a password", safe.Type)
	}
	if err != nil {
		return nil, err
	}
	return unmarshal[[]typedValue](plain)
}

// addBags sorts the bags into keys and certificates. Secret keys and revocation lists do not count.
func (s *Store) addBags(bags []typedValue) error {
	var keys, certificates []typedValue
	var all [][]byte
	for _, bag := range bags {
		switch bag.Type.String() {
		case oidKeyBag, oidShroudedBag:
			keys = append(keys, bag)
		case oidCertBag:
			inner, err := unmarshal[typedValue](bag.Value.Bytes)
			if err != nil {
				return err
			}
			der, err := unmarshal[[]byte](inner.Value.Bytes)
			if err != nil {
				return err
			}
			certificates, all = append(certificates, bag), append(all, der)
			if bag.attribute(oidJavaTrusted) != nil {
				s.Trusted = append(s.Trusted, der)
			} else {
				s.Untrusted = append(s.Untrusted, der)
			}
		}
	}
	for _, bag := range keys {
		key := Key{Alias: bag.alias(), Open: encryptedKeyOpener(bag.Value.Bytes)}
		if bag.Type.String() == oidKeyBag {
			key.Open = plainKeyOpener(bag.Value.Bytes)
		}
		for _, oid := range []string{oidLocalKeyID, oidFriendlyName} {
			want := bag.attribute(oid)
			i := slices.IndexFunc(certificates, func(c typedValue) bool { return bytes.Equal(c.attribute(oid), want) })
			if want != nil && i >= 0 {
				key.Chain = [][]byte{all[i]}
				break
			}
		}
		s.Keys = append(s.Keys, key)
	}
	return nil
}
