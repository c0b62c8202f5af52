package ssl

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// attributeNames are the names that Java writes. All others appear as numbers.
var attributeNames = map[string]string{
	"2.5.4.3":                    "CN",
	"2.5.4.6":                    "C",
	"2.5.4.7":                    "L",
	"2.5.4.8":                    "ST",
	"2.5.4.9":                    "STREET",
	"2.5.4.10":                   "O",
	"2.5.4.11":                   "OU",
	"0.9.2342.19200300.100.1.1":  "UID",
	"0.9.2342.19200300.100.1.25": "DC",
}

// textTags are the ASN.1 types that Java writes as text.
var textTags = []int{
	asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, asn1.TagGeneralString,
	asn1.TagBMPString, tagUniversalString,
}

const tagUniversalString = 28

// attribute is a part of a subject. Its value keeps the certificate's own bytes.
type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

type attributeSET []attribute

// subject returns the subject of a certificate in the form of RFC 2253, exactly as Java does. Rules
// and ACLs are written for that text, and pkix.Name writes several attributes differently.
func subject(c *x509.Certificate) string {
	var sequence []attributeSET
	if _, err := asn1.Unmarshal(c.RawSubject, &sequence); err != nil {
		return "" // impossible in a certificate that was parsed
	}
	slices.Reverse(sequence) // the most specific part comes first
	var parts []string
	for _, set := range sequence {
		var pairs []string
		for _, a := range set {
			pairs = append(pairs, a.String())
		}
		parts = append(parts, strings.Join(pairs, "+"))
	}
	return strings.Join(parts, ",")
}

func (a attribute) String() string {
	encoded := "=#" + hex.EncodeToString(a.Value.FullBytes)
	name, ok := attributeNames[a.Type.String()]
	switch {
	case !ok:
		return a.Type.String() + encoded
	case !slices.Contains(textTags, a.Value.Tag):
		return name + encoded
	}
	return name + "=" + escapeValue(string(a.Value.Bytes))
}

// escapeValue marks special characters, and spaces at both ends.
func escapeValue(value string) string {
	leading := len(value) - len(strings.TrimLeft(value, " \r"))
	trailing := len(strings.TrimRight(value, " \r"))
	var b strings.Builder
	for i := range len(value) {
		switch {
		case value[i] == 0:
			b.WriteString(`\00`)
			continue
		case strings.IndexByte(`,=+<>#;"\`, value[i]) >= 0, i < leading, i >= trailing:
			b.WriteByte('\\')
		}
		b.WriteByte(value[i])
	}
	return b.String()
}
