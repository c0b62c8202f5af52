package lint

// This file finds names that can be right, but usually mean something else than their author thinks. Only a request gets
// these warnings. In `yakt status`, they would never end for a cluster in which the name is right.

import (
	"fmt"
	"regexp"
	"strings"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// Ambiguities returns how the names of an ACL are read, if they were probably meant otherwise. It repeats no finding of [ACL].
func Ambiguities(acl *records.AccessControlEntry) []string {
	return nonEmpty(ambiguousResource(acl), ambiguousPrincipal(acl.Principal))
}

func ambiguousResource(acl *records.AccessControlEntry) string {
	name := acl.ResourceName
	isUser := access.ResourceType(acl.ResourceType) == access.UserType
	switch {
	case name == wildcard || checkPattern(acl) != "":
		return ""
	case IsQuoted(name):
		return QuotesAreLiteral(name)
	case isUser && acl.PatternType == image.ACLLiteral && !strings.HasPrefix(name, userPrefix):
		return fmt.Sprintf("A resource of type USER is a whole principal; for that user, write %.200q.", userPrefix+name)
	case looksLikeList(name):
		return fmt.Sprintf("%.200q is one name, not a list; name each resource separately.", name)
	case strings.Contains(name, wildcard):
		return fmt.Sprintf("The * in %.200q is not a wildcard; use a whole name or a prefix.", name)
	case hasOuterSpace(name):
		return fmt.Sprintf("The white space around %.200q is part of the name; remove it, unless the resource has it too.", name)
	}
	return ""
}

// emailInDN matches an attribute that Java writes as an object identifier with a value in hexadecimal.
var emailInDN = regexp.MustCompile(`(?i)(^|,)emailAddress=`)

// lowerCaseDN matches a subject that begins with an attribute in lower case, as LDAP tools write it.
var lowerCaseDN = regexp.MustCompile(`^(cn|ou|o|c|dc|uid)=`)

func ambiguousPrincipal(principal string) string {
	principalType, name, _ := strings.Cut(principal, ":")
	switch {
	case name == wildcard || checkPrincipal(principal) != "":
		return ""
	case IsQuoted(principal) || IsQuoted(name):
		return QuotesAreLiteral(principal)
	case !strings.HasPrefix(principal, userPrefix):
		return fmt.Sprintf("The principal %.200q has the type %.200q, which only a plug-in of the brokers can produce; "+
			"for a user of that name, write %.200q.", principal, principalType, userPrefix+principal)
	case looksLikeList(name):
		return fmt.Sprintf("%.200q is one principal, not a list; name each principal separately.", principal)
	case strings.Contains(name, wildcard):
		return fmt.Sprintf("The * in %.200q is not a wildcard; it matches only a name that has a * there.", principal)
	case emailInDN.MatchString(name):
		return "Kafka writes a subject's emailAddress as 1.2.840.113549.1.9.1=#HEX; copy the principal from a broker's log."
	case lowerCaseDN.MatchString(name):
		return "Kafka writes a subject's attributes in upper case, like CN=app,O=Shop, unless ssl.principal.mapping.rules changes that."
	}
	return ""
}

// QuotesAreLiteral returns the warning for a name for which [IsQuoted] holds.
func QuotesAreLiteral(name string) string {
	return fmt.Sprintf("The quotes in %.200q are part of the name; remove them, unless clients send them too.", name)
}

// looksLikeList reports whether a name has separators, other than the commas in the subject of a certificate.
func looksLikeList(name string) bool {
	if strings.Contains(name, "=") {
		return strings.Contains(name, ","+userPrefix) || strings.Contains(name, ";"+userPrefix)
	}
	return strings.ContainsAny(name, ",;")
}
