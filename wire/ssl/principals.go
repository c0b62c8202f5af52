package ssl

// This file turns the subject of a certificate, such as CN=alice,OU=ops, into the principal that ACLs name. It follows
// Kafka's SslPrincipalMapper (KIP-371). The property ssl.principal.mapping.rules is a list of rules with commas:
//
//	RULE:^CN=(.*?),OU=ops$/$1/L,DEFAULT
//
// A RULE has a pattern, a replacement, and optionally L or U for a result in lower or upper case. DEFAULT matches each
// subject, and leaves it as it is.

import (
	"crypto/x509"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// mappingRules are the parsed ssl.principal.mapping.rules. The first one that matches a whole subject
// makes the name of the principal.
type mappingRules []mappingRule

// A mappingRule is one entry of the list. The zero value is DEFAULT.
type mappingRule struct {
	// pattern finds the parts of a subject that are replaced. It is nil for DEFAULT.
	pattern *regexp.Regexp
	// whole is the same pattern, but only matches a whole subject. It decides whether the rule applies.
	whole *regexp.Regexp
	// replacement takes the place of each match of pattern.
	replacement []replacementPart
	// changeCase turns the result into lower or upper case. It is nil if the rule asks for neither.
	changeCase func(string) string
}

// A replacementPart is literal text, or a reference to a group of the pattern.
type replacementPart struct {
	literal string
	// group is the number of the group whose text is inserted, or noGroup for literal text.
	group int
}

// noGroup marks a replacementPart as literal text. Zero cannot do that, because $0 refers to the whole match.
const noGroup = -1

func literalPart(text string) replacementPart { return replacementPart{literal: text, group: noGroup} }

// rulePattern matches one rule at the start of a text, with the comma after it. Its groups are the word DEFAULT, the
// pattern, the replacement, and the letter for the case. \/ is a slash inside a pattern or a replacement.
var rulePattern = regexp.MustCompile(`^\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)

// parseRules parses the value of ssl.principal.mapping.rules. An empty value gives no rules, so no subject matches.
func parseRules(text string) (mappingRules, error) {
	rules := mappingRules{}
	rest := text
	for strings.TrimSpace(rest) != "" {
		match := rulePattern.FindStringSubmatch(rest)
		if match == nil {
			return nil, fmt.Errorf("%q is not a rule; write RULE:PATTERN/REPLACEMENT/, or DEFAULT", rest)
		}
		rest = rest[len(match[0]):]

		isDefault := match[1] != ""
		if isDefault {
			rules = append(rules, mappingRule{})
			continue
		}
		rule, err := newRule(match[2], match[3], match[4])
		if err != nil {
			return nil, err
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// newRule compiles the three parts of a RULE.
func newRule(pattern, replacement, caseLetter string) (rule mappingRule, err error) {
	rule.pattern, err = regexp.Compile(pattern)
	if err != nil {
		return rule, fmt.Errorf("%w; Go's patterns have no look-around and no back-references", err)
	}

	// A valid pattern can still fail here: after a \Q without a \E, the closing parenthesis is literal text.
	rule.whole, err = regexp.Compile(`^(?:` + pattern + `)$`)
	if err != nil {
		return rule, fmt.Errorf(`%w; end each \Q with \E`, err)
	}

	switch caseLetter {
	case "L":
		rule.changeCase = strings.ToLower
	case "U":
		rule.changeCase = strings.ToUpper
	}

	rule.replacement, err = parseReplacement(replacement, rule.pattern.NumSubexp())
	return rule, err
}

// parseReplacement reads text with references such as $1, for a pattern with a number of groups. A backslash makes the
// next character literal.
func parseReplacement(text string, groups int) (parts []replacementPart, err error) {
	rest := text
	for rest != "" {
		switch rest[0] {
		case '\\': // rulePattern does not let a replacement end with a single backslash.
			parts = append(parts, literalPart(rest[1:2]))
			rest = rest[2:]
		case '$':
			if len(rest) == 1 || !isDigit(rest[1]) {
				return nil, fmt.Errorf("the replacement %q has a $ without a number; write \\\\$ for a dollar sign",
					text)
			}
			part, length := parseReference(rest, groups)
			parts = append(parts, part)
			rest = rest[length:]
		default:
			parts = append(parts, literalPart(rest[:1]))
			rest = rest[1:]
		}
	}
	return parts, nil
}

// parseReference reads the reference with which a text begins, and returns its length. It has a dollar sign and at
// least one digit. As in Kafka, $12 means $1 and a 2 if there are fewer than 12 groups. A reference to a missing group
// is plain text.
func parseReference(text string, groups int) (part replacementPart, length int) {
	length = 2
	for length < len(text) && isDigit(text[length]) {
		withNextDigit := parseGroupNumber(text[1 : length+1])
		if withNextDigit > groups {
			break
		}
		length++
	}

	group := parseGroupNumber(text[1:length])
	if group > groups {
		return literalPart(text[:length]), length
	}
	return replacementPart{group: group}, length
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// parseGroupNumber reads digits. A number that is too large gets the largest value, which matches no group.
func parseGroupNumber(digits string) int {
	number, _ := strconv.Atoi(digits)
	return number
}

// principal returns the principal of a certificate. As in Kafka, its name may be empty.
func (rules mappingRules) principal(c *x509.Certificate) (string, error) {
	return rules.principalOf(subject(c))
}

// principalOf returns the principal for the text of a subject.
func (rules mappingRules) principalOf(subjectText string) (string, error) {
	for _, rule := range rules {
		name, ok := rule.apply(subjectText)
		if !ok {
			continue
		}
		if name == "*" { // In ACLs, User:* is every user.
			return "", fmt.Errorf("the subject %s gives the reserved name %q; correct ssl.principal.mapping.rules",
				subjectText, name)
		}
		return "User:" + name, nil
	}
	return "", fmt.Errorf("no entry of ssl.principal.mapping.rules matches the subject %q; "+
		"to accept that subject add a rule for it, or to accept all subjects add DEFAULT", subjectText)
}

// apply returns the name for a subject, or false if the rule does not match it.
func (r mappingRule) apply(subject string) (string, bool) {
	if r.pattern == nil {
		return subject, true
	}
	if !r.whole.MatchString(subject) {
		return "", false
	}

	name := r.replaceMatches(subject)
	if r.changeCase != nil {
		name = r.changeCase(name)
	}
	return name, true
}

// replaceMatches replaces every match of the pattern in a subject, as Kafka does. Although the pattern can match the
// whole subject, a lazy one matches less. The text between the matches then stays.
func (r mappingRule) replaceMatches(subject string) string {
	var result strings.Builder
	previousEnd := 0
	for _, match := range r.pattern.FindAllStringSubmatchIndex(subject, -1) {
		result.WriteString(subject[previousEnd:match[0]])
		for _, part := range r.replacement {
			result.WriteString(part.expand(subject, match))
		}
		previousEnd = match[1]
	}
	result.WriteString(subject[previousEnd:])
	return result.String()
}

// expand returns the text of a part for one match in a subject. match has the start and the end of each group.
func (p replacementPart) expand(subject string, match []int) string {
	if p.group == noGroup {
		return p.literal
	}

	start := match[2*p.group]
	end := match[2*p.group+1]
	if start < 0 {
		return "" // The group took no part in the match.
	}
	return subject[start:end]
}
