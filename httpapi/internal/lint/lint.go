// Package lint finds ACLs and quotas that Kafka accepts, but that match no client, resource or request because of a common slip.
// The HTTP routes warn of them, and `yakt status` has a note.
//
// A finding must be right for any valid setup. So this package says nothing about a principal of an unknown type, which
// a broker's plug-in may produce, or about a name that merely does not exist yet.
//
// Each function returns one sentence for each slip, or nil. They run every few seconds for all rules of a cluster, and
// allocate nothing for a usual rule.
package lint

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

const (
	// wildcard stands for everything, but only as a whole literal name, as a whole host, and in User:*.
	wildcard = "*"
	// userPrefix begins the principals that Kafka gives its clients.
	userPrefix = "User:"
)

// ACL returns the reasons why an ACL does not apply.
func ACL(acl *records.AccessControlEntry) []string {
	return nonEmpty(checkPattern(acl), checkOperation(acl), checkPrincipal(acl.Principal), checkHost(acl.Host))
}

// Quota returns the reasons why the quotas of an entity do not apply.
func Quota(entity []records.QuotaEntity) []string {
	var user, clientID string
	for _, part := range entity {
		switch {
		case part.Name == nil: // It is the default of its type.
		case part.Type == image.QuotaUser:
			user = checkQuotaUser(*part.Name)
		case part.Type == image.QuotaClientID:
			clientID = checkQuotaName(*part.Name)
		}
	}
	return nonEmpty(user, clientID)
}

// nonEmpty returns the sentences that are not empty, each once.
func nonEmpty(sentences ...string) (all []string) {
	for _, sentence := range sentences {
		if sentence != "" && !slices.Contains(all, sentence) {
			all = append(all, sentence)
		}
	}
	return all
}

// checkPattern returns why the pattern of an ACL matches no resource, or "".
func checkPattern(acl *records.AccessControlEntry) string {
	name := acl.ResourceName
	isPrefix := acl.PatternType == image.ACLPrefixed
	switch {
	case name == wildcard && !isPrefix:
		return ""
	case name == wildcard:
		return "A * is not a wildcard in a prefix; use the pattern type LITERAL to match all resources."
	case strings.HasSuffix(name, wildcard):
		return "A * at the end of a resource name is not a wildcard; remove it, and use the pattern type PREFIXED."
	}

	// Only topics have rules for their names. The prefixes "." and ".." are no names, but can begin one.
	isDots := isPrefix && (name == "." || name == "..")
	if access.ResourceType(acl.ResourceType) == access.TopicType && !isDots && image.CheckTopicName(name) != nil {
		return "No topic can have this name; use one name or prefix with only ASCII letters, digits, '.', '_' and '-'."
	}
	return ""
}

// checkPrincipal returns why the principal of an ACL matches no client, or "".
func checkPrincipal(principal string) string {
	principalType, name, _ := strings.Cut(principal, ":")
	isUser := strings.HasPrefix(principal, userPrefix)
	switch {
	case principal == userPrefix+wildcard:
		return ""
	case !isUser && strings.EqualFold(strings.TrimSpace(principalType), "User"):
		return "The type of a principal must match exactly; write it as User:NAME."
	case strings.HasSuffix(name, wildcard):
		return "A * is a wildcard only in the principal User:*; create one ACL for each principal."
	case principalType == "" || name == "":
		return "The principal is missing its type or name; write it as User:NAME."
	case !isUser:
		return ""
	case strings.HasPrefix(name, userPrefix):
		return "The principal has its type twice; write it as User:NAME."
	}
	return checkUserName(name)
}

var (
	// spaceInDN matches a distinguished name with a space between two of its attributes, as keytool prints it.
	spaceInDN = regexp.MustCompile(`^[A-Za-z]+=.*[^\\], +[A-Za-z]+=`)
	// opensslDN matches the beginnings of OpenSSL's formats: "subject=", "O = Shop" and "/O=Shop".
	opensslDN = regexp.MustCompile(`^(subject ?=.*=|[A-Za-z]+ = |/[A-Za-z]+=)`)
)

// HasInvisibleCharacter finds what a list of names from another system leaves in a name, such as a carriage return or a BOM.
func HasInvisibleCharacter(name string) bool {
	return hasOuterSpace(name) || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) })
}

// IsQuoted finds a name with the inner quotes that some other tools need around a list or a subject.
func IsQuoted(name string) bool { return strings.HasPrefix(name, `"`) || strings.HasPrefix(name, "'") }

func hasOuterSpace(name string) bool { return name != strings.TrimSpace(name) }

// checkUserName returns why no client has a name, or "".
func checkUserName(name string) string {
	if hasOuterSpace(name) {
		return "The user name begins or ends with white space; remove it."
	}
	if IsQuoted(name) && strings.Contains(name, "=") {
		return "The quotes are part of the name, and no certificate has such a subject; remove them."
	}
	mayBeOpenSSLs := strings.Contains(name, " = ") || strings.HasPrefix(name, "/") || strings.HasPrefix(name, "subject")
	if mayBeOpenSSLs && opensslDN.MatchString(name) {
		return "Kafka writes the subject of a certificate like CN=app,O=Shop, in the reverse of OpenSSL's order; " +
			"use what follows subject= in the output of openssl x509 -noout -subject -nameopt RFC2253."
	}
	if strings.Contains(name, ", ") && spaceInDN.MatchString(name) {
		return "Kafka writes the subject of a certificate without spaces after the commas; remove the spaces."
	}
	return ""
}

// checkHost returns why the host of an ACL matches no client on some brokers, or "". Up to 4.4.0, they compare an address as text.
func checkHost(host string) string {
	if host == wildcard {
		return ""
	}
	if access.IsRange(host) {
		if _, valid := access.ParseRange(host); valid {
			return ""
		}
	}

	if addr, err := netip.ParseAddr(host); err == nil && addr.Is4() && !addr.IsUnspecified() {
		return "" // That parser accepts only one spelling.
	}

	addresses, ok := access.DeniedAddresses(host)
	if !ok || access.IsRange(host) {
		return "Host names and patterns never match a client; use one IP address, a CIDR range or *."
	}
	if addresses.Addr().IsUnspecified() {
		return "No client has this address; use * for all hosts."
	}
	withoutZone, _, _ := strings.Cut(host, "%") // Such a broker sees a link-local address with its zone.
	if spelling := access.NewHost(addresses.Addr().String()).String(); spelling != withoutZone {
		return "Only Java's address format matches on all brokers and controllers; use " + spelling + "."
	}
	return ""
}

// checkQuotaUser returns why the user of a quota matches no client, or "".
func checkQuotaUser(name string) string {
	if principalType, _, ok := strings.Cut(name, ":"); ok && strings.EqualFold(principalType, "User") {
		return "A quota takes a user name without the principal type; remove User: from the name."
	}
	if slip := checkQuotaName(name); slip != "" {
		return slip
	}
	return checkUserName(name)
}

// checkQuotaName returns why the user or client id of a quota does not stand for several clients, or "".
func checkQuotaName(name string) string {
	if strings.HasSuffix(name, wildcard) || name == "<default>" {
		return "Names in quotas have no wildcards or special values; use the exact name, or the default entity for all clients."
	}
	return ""
}
