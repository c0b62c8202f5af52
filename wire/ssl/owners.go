package ssl

// This file says what a principal proves about the owner of a certificate. Mapping rules drop parts of a subject, so
// strangers can have the same principal: a rule may give everybody one name, or keep only the name of the company. The
// rules are patterns, so the way to find that out is to apply them to the subjects of made-up strangers.

import (
	"bytes"
	"crypto/x509"
	"regexp"
)

// namelessUser is the principal of a certificate whose subject is empty, or is mapped to nothing.
const namelessUser = "User:"

// These match parts of the text of a subject. A value cannot pass for an attribute, because its = is escaped.
var (
	anyValue   = regexp.MustCompile(`=(?:\\.|[^\\,+])*`)
	commonName = regexp.MustCompile(`CN=(?:\\.|[^\\,+])*`)
	// firstWord is the beginning of a common name, such as the host in node1.example.org.
	firstWord = regexp.MustCompile(`CN=[[:alnum:]]*`)
	number    = regexp.MustCompile(`[0-9]+`)
)

// NamesNobody reports whether the principal of a certificate says nothing about its owner: the name is empty, or the
// rules would also give it to a subject that has no value in common with this one.
func (t *TLS) NamesNobody(c *x509.Certificate) bool {
	rules := t.settings.rules
	principal, err := rules.principal(c)
	if err != nil || principal == namelessUser {
		return true
	}
	return rules.gives(principal, anyValue.ReplaceAllString(subject(c), "=stranger"))
}

// IsLikeOwn reports whether a valid certificate shows by itself that its owner has the same role as this side. It
// must have this side's principal, and one of these:
//
//   - this side's key;
//   - this side's subject, unless the name is empty;
//   - that subject with other numbers in the common name, such as CN=controller-2, unless the rules would also give
//     the name to a stranger. They do if they keep only the unit or the domain, which applications often share.
func (t *TLS) IsLikeOwn(c *x509.Certificate) bool {
	own := t.refreshStores().keyStore.certificate
	if own == nil {
		return false
	}
	rules := t.settings.rules
	ownSubject, otherSubject := subject(own.Leaf), subject(c)
	principal, err := rules.principalOf(ownSubject)
	if err != nil || !rules.gives(principal, otherSubject) {
		return false
	}

	switch {
	case bytes.Equal(c.RawSubjectPublicKeyInfo, own.Leaf.RawSubjectPublicKeyInfo):
		return true
	case principal == namelessUser: // Some CAs give everyone an empty subject.
		return false
	case otherSubject == ownSubject:
		return true
	}

	stranger := firstWord.ReplaceAllString(ownSubject, "CN=stranger")
	return withoutNumbers(otherSubject) == withoutNumbers(ownSubject) && !rules.gives(principal, stranger)
}

// withoutNumbers returns a subject with a zero in the place of each number in its common name.
func withoutNumbers(subject string) string {
	return commonName.ReplaceAllStringFunc(subject, func(name string) string { return number.ReplaceAllString(name, "0") })
}

// gives reports whether the rules map a subject to a principal.
func (rules mappingRules) gives(principal, subject string) bool {
	mapped, err := rules.principalOf(subject)
	return err == nil && mapped == principal
}
