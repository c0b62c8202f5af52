package configs

// A subscription to client metrics selects clients by regular expressions, and the controller refuses invalid ones.
// Only brokers evaluate these patterns, with java.util.regex. That dialect has much that Go's lacks, such as lookahead
// and backreferences. So this file checks Java's syntax itself, with a recursive-descent parser that builds nothing.
//
// The check is an approximation. Where it cannot tell, as with the names of scripts and characters, it means to accept
// the pattern. To refuse one that Java compiles is a bug.

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// These expressions recognize the tokens of a Java pattern. The numbers in brackets are the submatches in use.
var (
	// javaQuoted matches a quoted section \Q…\E, whose end may be missing. It also matches any other escape, so that
	// the Q after an escaped backslash begins no section.
	javaQuoted = regexp.MustCompile(`(?s)\\Q(.*?)(\\E|$)|\\.`)

	// javaGroup matches the opening of a group, such as "(", "(?=", "(?<name>" or "(?i:", or flags such as "(?i-x)".
	// [2] is all that follows the "?", [3] is the name, [4] has the flags to turn on, and [5] those to turn off.
	// For "(?i-x:", [2] is "i-x:", [4] is "i", and [5] is "-x".
	javaGroup = regexp.MustCompile(`^\((\?(<?[=!]|>|<([a-zA-Z][a-zA-Z0-9]*)>|([idmsuxUc]*)(-[idmsuxUc]*)?[:)]))?`)

	// javaQuantifier matches *, +, ?, {n}, {n,} and {n,m}, also if they are lazy or possessive. [2] is n, and [4] is m.
	javaQuantifier = regexp.MustCompile(`^([*+?]|\{(\d+)(,(\d*))?\})[?+]?`)

	// javaReference matches a backreference, such as \1 or \k<name>. [2] is the name.
	javaReference = regexp.MustCompile(`^\\([1-9]|k<([a-zA-Z][a-zA-Z0-9]*)>)`)

	// javaBoundary matches the other escapes that cannot be in a character class: boundaries such as \b, the line
	// break \R and the grapheme \X.
	javaBoundary = regexp.MustCompile(`^\\(b\{g\}|[bBAGZzRX])`)

	// javaPredefinedClass matches a class such as \d, \pL or \p{Alpha}. [2] is the name after the p, with its braces.
	// So it is empty for \d, "L" for \pL, and "{Alpha}" for \p{Alpha}.
	javaPredefinedClass = regexp.MustCompile(`^\\([dDsSwWhHvV]|[pP]([A-Z]|\{([^}]+)\}))`)

	// javaCharacter matches an escape for one character. [1] is all that follows the backslash. [2] has the digits of
	// an octal code, and [3], [4] and [5] those of \xhh, \x{h…h} and \uhhhh.
	javaCharacter = regexp.MustCompile(`(?s)^\\(0([0-3][0-7]{2}|[0-7]{1,2})|` +
		`x([[:xdigit:]]{2})|x\{([[:xdigit:]]+)\}|u([[:xdigit:]]{4})|c.|N\{[^}]+\}|[tnrfae]|[^a-zA-Z0-9])`)

	// javaProperty matches the names in \p{…} other than Unicode's general categories. Go has no list of the scripts,
	// blocks and methods that Java knows, so any name counts after their prefixes.
	javaProperty = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^((Is|In|java|\w+=).+|Lower|Upper|ASCII|Alpha|Digit|Alnum|Punct|Graph|Print|` +
			`Blank|Cntrl|XDigit|Space|LD|L1|all)$`)
	})
)

// javaParser reads a regular expression from left to right. Its parse methods consume one construct each, and report
// whether it is valid.
type javaParser struct {
	// rest is the part of the pattern that has not been read yet.
	rest string
	// groupNames has the names of the groups so far.
	groupNames []string
	// commentsMode says that the flag x is on, with which Java ignores white space and comments.
	commentsMode bool
}

// isJavaRegexp reports whether a regular expression has Java's syntax, as far as this file can tell.
func isJavaRegexp(pattern string) bool {
	p := javaParser{rest: javaQuoted.ReplaceAllStringFunc(pattern, unquote)}
	if !p.parseSequence(false) {
		return false
	}
	return p.rest == "" // Otherwise the parser has stopped at a ")" that closes no group.
}

// unquote replaces a section \Q…\E by escaped characters. It returns any other escape as it is.
func unquote(section string) string {
	quoted, ok := strings.CutPrefix(section, `\Q`)
	if !ok {
		return section
	}

	var escaped strings.Builder
	for _, r := range strings.TrimSuffix(quoted, `\E`) {
		escaped.WriteString(`\x{` + strconv.FormatInt(int64(r), 16) + `}`)
	}
	return escaped.String()
}

// consumeToken consumes the next token if it is of a kind, and returns its submatches. Otherwise it returns nil.
func (p *javaParser) consumeToken(kind *regexp.Regexp) []string {
	match := kind.FindStringSubmatch(p.rest)
	if match != nil {
		p.rest = p.rest[len(match[0]):]
	}
	return match
}

// consume consumes a text if it comes next, and reports whether it did.
func (p *javaParser) consume(prefix string) (found bool) {
	p.rest, found = strings.CutPrefix(p.rest, prefix)
	return found
}

// skipToNextToken skips what the flag x ignores, and reports whether anything follows.
func (p *javaParser) skipToNextToken() bool {
	for p.commentsMode {
		p.rest = strings.TrimLeft(p.rest, " \t\n\v\f\r")
		if !p.consume("#") {
			break
		}
		_, p.rest, _ = strings.Cut(p.rest, "\n") // A comment ends with its line.
	}
	return p.rest != ""
}

// parseSequence reads alternatives and their elements, up to the end of the pattern or the ")" of the current group.
func (p *javaParser) parseSequence(inLookbehind bool) bool {
	for p.skipToNextToken() && p.rest[0] != ')' {
		if p.consume("|") {
			continue
		}

		ok, repeatable := p.parseElement(inLookbehind)
		if !ok {
			return false
		}
		if repeatable && !p.parseOptionalQuantifier() {
			return false
		}
	}
	return true
}

// parseElement reads one element of a sequence, such as a character, a class or a group. repeatable says that a
// quantifier may follow it.
func (p *javaParser) parseElement(inLookbehind bool) (ok, repeatable bool) {
	switch p.rest[0] {
	case '*', '+', '?':
		return false, false // This quantifier has nothing to repeat.
	case '{':
		// Java takes this for a quantifier that repeats the empty string. The caller reads it.
		return javaQuantifier.MatchString(p.rest), true
	case '(':
		return p.parseGroup(inLookbehind)
	case '[':
		return p.parseClass(), true
	}

	if reference := p.consumeToken(javaReference); reference != nil {
		// Within a lookbehind, Java must know the greatest length, which a backreference does not have.
		name := reference[2]
		groupKnown := name == "" || slices.Contains(p.groupNames, name)
		return groupKnown && !inLookbehind, true
	}
	if p.consumeToken(javaBoundary) != nil {
		return true, true
	}
	_, ok = p.parseCharacter()
	return ok, true
}

// parseOptionalQuantifier reads a quantifier if one comes next. It returns false if its counts do not fit Java's int,
// or are in the wrong order.
func (p *javaParser) parseOptionalQuantifier() bool {
	if !p.skipToNextToken() {
		return true
	}
	match := p.consumeToken(javaQuantifier)
	if match == nil {
		return true
	}

	leastDigits := match[2]
	if leastDigits == "" {
		return true // It is *, + or ?.
	}
	least, err := strconv.ParseInt(leastDigits, 10, 32)
	if err != nil {
		return false
	}

	mostDigits := match[4]
	if mostDigits == "" {
		return true // It is {n} or {n,}.
	}
	most, err := strconv.ParseInt(mostDigits, 10, 32)
	return err == nil && least <= most
}

// parseGroup reads a group, or flags such as (?i), which cannot be repeated.
func (p *javaParser) parseGroup(inLookbehind bool) (ok, repeatable bool) {
	opening := p.consumeToken(javaGroup)
	kind := opening[2]
	name := opening[3]
	flagsOn := opening[4]
	flagsOff := opening[5]

	if name != "" {
		if slices.Contains(p.groupNames, name) {
			return false, false
		}
		p.groupNames = append(p.groupNames, name)
	}

	outerCommentsMode := p.commentsMode
	if strings.Contains(flagsOn, "x") {
		p.commentsMode = true
	}
	if strings.Contains(flagsOff, "x") {
		p.commentsMode = false
	}
	onlyFlags := strings.HasSuffix(kind, ")")
	if onlyFlags {
		return true, false // The flags hold until the enclosing group ends.
	}

	switch kind {
	case "<=", "<!":
		inLookbehind = true
	case "=", "!":
		inLookbehind = false // A lookahead adds nothing to the length of a lookbehind around it.
	}
	ok = p.parseSequence(inLookbehind) && p.consume(")")
	p.commentsMode = outerCommentsMode
	return ok, true
}

// parseClass reads a character class in brackets, which can contain others.
func (p *javaParser) parseClass() bool {
	p.consume("[")
	p.consume("^")

	for first := true; p.skipToNextToken(); first = false {
		// A "]" in the first place is an ordinary character.
		if !first && p.consume("]") {
			return true
		}
		if !p.parseClassMember() {
			return false
		}
	}
	return false // The closing bracket is missing.
}

// parseClassMember reads one member of a class: another class, a character, or a range such as a-z.
func (p *javaParser) parseClassMember() bool {
	if p.rest[0] == '[' {
		return p.parseClass()
	}

	from, ok := p.parseCharacter()
	if !ok {
		return false
	}

	// A "-" is an ordinary character after a predefined class, and before a bracket.
	hyphenIsLiteral := from == noSingleCharacter || strings.HasPrefix(p.rest, "-]") || strings.HasPrefix(p.rest, "-[")
	if hyphenIsLiteral || !p.consume("-") {
		return true
	}
	to, ok := p.parseCharacter()
	return ok && isValidRange(from, to)
}

// isValidRange reports whether Java may accept a range between two results of parseCharacter.
func isValidRange(from, to rune) bool {
	if to == noSingleCharacter {
		return false
	}
	orderUnknown := from == namedCharacter || to == namedCharacter
	return orderUnknown || from <= to
}

// These results of parseCharacter are not the codes of characters.
const (
	// noSingleCharacter stands for a predefined class, such as \d.
	noSingleCharacter = -1
	// namedCharacter stands for \N{…}. Go has no list of Unicode's names, so any name counts, and its code is unknown.
	namedCharacter = -2
)

// parseCharacter reads a character and returns its code, or a predefined class and returns noSingleCharacter.
func (p *javaParser) parseCharacter() (code rune, ok bool) {
	if !strings.HasPrefix(p.rest, `\`) {
		literal, size := utf8.DecodeRuneInString(p.rest)
		p.rest = p.rest[size:]
		return literal, size > 0
	}

	if class := p.consumeToken(javaPredefinedClass); class != nil {
		name := strings.Trim(class[2], "{}")
		known := name == "" || unicode.Categories[name] != nil || javaProperty().MatchString(name)
		return noSingleCharacter, known
	}

	escape := p.consumeToken(javaCharacter)
	if escape == nil {
		return 0, false
	}
	return decodeEscape(escape)
}

// decodeEscape returns the character that a match of javaCharacter stands for, or false if Unicode has no such code.
func decodeEscape(match []string) (code rune, ok bool) {
	octalDigits := match[2]
	if octalDigits != "" {
		return parseCodePoint(octalDigits, 8)
	}
	hexDigits := match[3] + match[4] + match[5] // At most one of them is set.
	if hexDigits != "" {
		return parseCodePoint(hexDigits, 16)
	}

	// The escapes \t, \n and so on stand for the control character at the same index.
	const (
		controlLetters    = "tnrfae"
		controlCharacters = "\t\n\r\f\a\x1b"
	)
	afterBackslash := match[1]
	letter, size := utf8.DecodeRuneInString(afterBackslash)
	if i := strings.IndexRune(controlLetters, letter); i >= 0 {
		return rune(controlCharacters[i]), true
	}

	// The escape \cX stands for Control-X, whose code differs from that of X in one bit.
	if letter == 'c' {
		const controlBit = 64
		return rune(afterBackslash[size]) ^ controlBit, true
	}

	if letter == 'N' {
		return namedCharacter, true
	}

	// Any other escaped character stands for itself.
	return letter, true
}

// parseCodePoint returns the character with a numeric code, or false if Unicode has no such code.
func parseCodePoint(digits string, base int) (code rune, ok bool) {
	n, err := strconv.ParseInt(digits, base, 32)
	return rune(n), err == nil && n <= unicode.MaxRune
}
