package ssl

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

// mappingRule is one entry of the list. Without a pattern it is DEFAULT, which returns the subject itself.
type mappingRule struct {
	pattern     *regexp.Regexp
	whole       *regexp.Regexp // the pattern for a whole subject
	replacement []replacementPart
	changeCase  func(string) string // of the letters' case; nil: none
}

// replacementPart of a replacement is the text of a group, or literal text.
type replacementPart struct {
	literal string
	group   int // -1: literal
}

// rulePattern matches one rule at the start of the rest of the list. \/ is a slash inside a rule.
var rulePattern = regexp.MustCompile(`^\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)

func parseRules(text string) (mappingRules, error) {
	parsed := mappingRules{}
	for rest := text; strings.TrimSpace(rest) != ""; {
		found := rulePattern.FindStringSubmatch(rest)
		if found == nil {
			return nil, fmt.Errorf("%q is not a rule; write RULE:PATTERN/REPLACEMENT/, or DEFAULT", rest)
		}
		rest = rest[len(found[0]):]
		r, err := newRule(found[1] != "", found[2], found[3], found[4])
		if err != nil {
			return nil, err
		}
		parsed = append(parsed, r)
	}
	return parsed, nil
}

func newRule(isDefault bool, pattern, replacement, letters string) (r mappingRule, err error) {
	if isDefault {
		return mappingRule{}, nil
	}
	if r.pattern, err = regexp.Compile(pattern); err != nil {
		return r, fmt.Errorf("%w; Go's patterns have no look-around and no back-references", err)
	}
	if r.whole, err = regexp.Compile(`^(?:` + pattern + `)$`); err != nil {
		return r, fmt.Errorf(`%w; end each \Q with \E`, err)
	}
	switch letters {
	case "L":
		r.changeCase = strings.ToLower
	case "U":
		r.changeCase = strings.ToUpper
	}
	r.replacement, err = parseReplacement(replacement, r.pattern.NumSubexp())
	return r, err
}

// parseReplacement reads text with references such as $1. As in Kafka, $12 means $1 and a 2 if
// there are fewer than 12 groups. A reference to a missing group is plain text.
func parseReplacement(text string, groups int) (parts []replacementPart, err error) {
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '\\': // never the last character, see entry
			i++
			parts = append(parts, replacementPart{text[i : i+1], -1})
		case text[i] != '$':
			parts = append(parts, replacementPart{text[i : i+1], -1})
		case i+1 == len(text) || text[i+1] < '0' || text[i+1] > '9':
			return nil, fmt.Errorf("the replacement %q has a $ without a number; write \\\\$ for a dollar sign", text)
		default:
			end := i + 2
			for end < len(text) && text[end] >= '0' && text[end] <= '9' && parseGroupNumber(text[i+1:end+1]) <= groups {
				end++
			}
			if group := parseGroupNumber(text[i+1 : end]); group <= groups {
				parts = append(parts, replacementPart{"", group})
			} else {
				parts = append(parts, replacementPart{text[i:end], -1})
			}
			i = end - 1
		}
	}
	return parts, nil
}

// parseGroupNumber reads digits. A number that is too large gets the largest value, which matches no group.
func parseGroupNumber(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

// principal returns the principal of a certificate. As in Kafka, its name may be empty.
func (all mappingRules) principal(c *x509.Certificate) (string, error) {
	name := subject(c)
	for _, r := range all {
		mapped, ok := r.apply(name)
		if !ok {
			continue
		}
		if mapped == "*" { // ACLs use the asterisk for all users
			return "", fmt.Errorf("the subject %s gives the reserved name %q; correct ssl.principal.mapping.rules",
				name, mapped)
		}
		return "User:" + mapped, nil
	}
	return "", fmt.Errorf("no entry of ssl.principal.mapping.rules matches the subject %q; add DEFAULT", name)
}

// apply returns the name for a subject, or false if the rule does not match it.
func (r mappingRule) apply(subject string) (string, bool) {
	if r.pattern == nil {
		return subject, true
	}
	if !r.whole.MatchString(subject) {
		return "", false
	}
	// Kafka replaces every match of the pattern. A lazy pattern matches less than the whole.
	var b strings.Builder
	end := 0
	for _, match := range r.pattern.FindAllStringSubmatchIndex(subject, -1) {
		b.WriteString(subject[end:match[0]])
		end = match[1]
		for _, p := range r.replacement {
			switch {
			case p.group < 0:
				b.WriteString(p.literal)
			case match[2*p.group] >= 0:
				b.WriteString(subject[match[2*p.group]:match[2*p.group+1]])
			}
		}
	}
	b.WriteString(subject[end:])
	if r.changeCase != nil {
		return r.changeCase(b.String()), true
	}
	return b.String(), true
}
