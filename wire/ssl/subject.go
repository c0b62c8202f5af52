package ssl

// This file writes the subject of a certificate as text, such as CN=alice,OU=ops. It uses the form of RFC 2253, exactly
// as Java's X500Principal.getName does. Mapping rules and ACLs are written for that text, so any difference would give
// a client another principal than it has with Kafka. Go's pkix.Name writes several attributes differently.

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"
)

// attributeNames has the names that Java writes, by object identifier. All other attributes appear as those numbers.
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

// textTags lists the ASN.1 types of the values that Java writes as text.
var textTags = []int{
	asn1.TagUTF8String, asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, asn1.TagGeneralString,
	asn1.TagBMPString, tagUniversalString,
}

// tagUniversalString is a type of ASN.1 for which encoding/asn1 has no constant.
const tagUniversalString = 28

// An attribute is a part of a subject, such as CN=alice. Its value keeps the certificate's own bytes.
type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// attributeSET is one level of a subject, which usually has a single attribute. The suffix of the type's name makes
// encoding/asn1 read it as a set.
type attributeSET []attribute

// subject returns the subject of a certificate as text. Commas separate its levels, and plus signs separate the
// attributes of one level.
func subject(c *x509.Certificate) string {
	var levels []attributeSET
	if _, err := asn1.Unmarshal(c.RawSubject, &levels); err != nil {
		return "" // This is impossible in a certificate that was parsed.
	}
	slices.Reverse(levels) // The certificate has the most specific level last, and the text has it first.

	var levelTexts []string
	for _, level := range levels {
		var attributeTexts []string
		for _, a := range level {
			attributeTexts = append(attributeTexts, a.String())
		}
		levelTexts = append(levelTexts, strings.Join(attributeTexts, "+"))
	}
	return strings.Join(levelTexts, ",")
}

// String returns the attribute as NAME=value. If Java has no name for it, or its value is no text, the value is its
// encoding in hexadecimal after a #.
func (a attribute) String() string {
	hexValue := "=#" + hex.EncodeToString(a.Value.FullBytes)

	name, hasName := attributeNames[a.Type.String()]
	if !hasName {
		return a.Type.String() + hexValue
	}
	if !slices.Contains(textTags, a.Value.Tag) {
		return name + hexValue
	}
	return name + "=" + escapeValue(string(a.Value.Bytes))
}

// escapeValue puts a backslash before each special character, and before the blanks and carriage returns at both ends.
// A value thus cannot pass for several attributes. A zero byte becomes \00.
func escapeValue(value string) string {
	const (
		special = `,=+<>#;"\`
		spaces  = " \r"
	)
	textStart := len(value) - len(strings.TrimLeft(value, spaces))
	textEnd := len(strings.TrimRight(value, spaces))

	var escaped strings.Builder
	for i := range len(value) {
		c := value[i]
		if c == 0 {
			escaped.WriteString(`\00`)
			continue
		}

		isSpecial := strings.IndexByte(special, c) >= 0
		isOuterSpace := i < textStart || i >= textEnd
		if isSpecial || isOuterSpace {
			escaped.WriteByte('\\')
		}
		escaped.WriteByte(c)
	}
	return escaped.String()
}
