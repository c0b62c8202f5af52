package stored

// This file has the format of a page of claims, which lists objects of one owner (package owners):
//
//	subject   KIND.OWNER.NUMBER
//	value     ID ID:PART,PART
//
// The parts are escaped as in the query string of a URL.

import (
	"bytes"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"yakt/records"
)

// ClaimKind is the type of the objects on a page.
type ClaimKind string

// The comments say what the id and the parts of a claim are.
const (
	// TopicClaims have the topic's id, and the names of configs.
	TopicClaims ClaimKind = "topic"
	// UserClaims have a hash of the user's name, and the names of SCRAM mechanisms.
	UserClaims ClaimKind = "user"
	// QuotaClaims have a hash of the entity, and the names of quotas.
	QuotaClaims ClaimKind = "quota"
	// ACLClaims have the ACL's id, and no parts.
	ACLClaims ClaimKind = "acl"
)

// Claims has the sorted parts that an owner has listed of each of some objects.
type Claims map[records.UUID][]string

// ClaimPage is what the key of a page says.
type ClaimPage struct {
	Kind  ClaimKind
	Owner string
	// Number tells apart the pages that agree in all else.
	Number int
}

var (
	claimPageFormat = &format[ClaimPage]{encode: ClaimPage.encode, decode: decodeClaimPage}
	claimsFormat    = &format[Claims]{encode: Claims.encode, decode: decodeClaims}
)

func (p ClaimPage) encode() string { return fmt.Sprintf("%s.%s.%d", p.Kind, p.Owner, p.Number) }

func decodeClaimPage(text string) (ClaimPage, bool) {
	kind, rest, _ := strings.Cut(text, ".")
	lastDot := strings.LastIndexByte(rest, '.') // The owner's name may contain dots.
	if lastDot < 1 {
		return ClaimPage{}, false
	}
	number, err := strconv.Atoi(rest[lastDot+1:])
	return ClaimPage{Kind: ClaimKind(kind), Owner: rest[:lastDot], Number: number}, err == nil
}

// IDs returns the objects in the order in which a page lists them.
func (c Claims) IDs() []records.UUID {
	return slices.SortedFunc(maps.Keys(c), func(a, b records.UUID) int { return bytes.Compare(a[:], b[:]) })
}

// Entry returns the text of one claim on a page.
func (c Claims) Entry(id records.UUID) string {
	entry := id.String()
	separator := ":"
	for _, part := range c[id] {
		entry += separator + url.QueryEscape(part)
		separator = ","
	}
	return entry
}

func (c Claims) encode() string {
	var entries []string
	for _, id := range c.IDs() {
		entries = append(entries, c.Entry(id))
	}
	return strings.Join(entries, " ")
}

// decodeClaims skips what it does not understand.
func decodeClaims(text string) (_ Claims, valid bool) {
	claims := make(Claims, strings.Count(text, " ")+1)
	for entry := range strings.FieldsSeq(text) {
		idText, escapedParts, _ := strings.Cut(entry, ":")
		id, err := records.ParseUUID(idText)
		if err != nil {
			continue
		}

		var parts []string
		for escaped := range strings.SplitSeq(escapedParts, ",") {
			if part, _ := url.QueryUnescape(escaped); part != "" {
				parts = append(parts, part)
			}
		}
		claims[id] = parts
	}
	return claims, true
}
