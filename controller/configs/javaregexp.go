package configs

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Only brokers evaluate the patterns of client metrics, with java.util.regex. That dialect has much
// that Go's lacks, such as lookahead and backreferences. So this file checks Java's syntax itself.

var (
	javaQuoted     = regexp.MustCompile(`(?s)\\Q(.*?)(\\E|$)|\\.`)
	javaGroup      = regexp.MustCompile(`^\((\?(<?[=!]|>|<([a-zA-Z][a-zA-Z0-9]*)>|([idmsuxUc]*)(-[idmsuxUc]*)?[:)]))?`)
	javaQuantifier = regexp.MustCompile(`^([*+?]|\{(\d+)(,(\d*))?\})[?+]?`)
	javaReference  = regexp.MustCompile(`^\\([1-9]|k<([a-zA-Z][a-zA-Z0-9]*)>)`)
	javaBoundary   = regexp.MustCompile(`^\\(b\{g\}|[bBAGZzRX])`)
	javaSet        = regexp.MustCompile(`^\\([dDsSwWhHvV]|[pP]([A-Z]|\{([^}]+)\}))`)
	javaCharacter  = regexp.MustCompile(`(?s)^\\(0([0-3][0-7]{2}|[0-7]{1,2})|` +
		`x([[:xdigit:]]{2})|x\{([[:xdigit:]]+)\}|u([[:xdigit:]]{4})|c.|N\{[^}]+\}|[tnrfae]|[^a-zA-Z0-9])`)
	// javaProperty matches the classes other than general categories. Go has no list of the scripts,
	// blocks and methods that Java knows, so any name counts after their prefixes.
	javaProperty = regexp.MustCompile(`^((Is|In|java|\w+=).+|Lower|Upper|ASCII|Alpha|Digit|Alnum|Punct|Graph|Print|` +
		`Blank|Cntrl|XDigit|Space|LD|L1|all)$`)
)

// javaPattern reads a regular expression from left to right.
type javaPattern struct {
	rest     string
	names    []string // of the groups so far
	comments bool     // the flag x is on
}

// isJavaRegexp reports whether Java can compile a regular expression.
func isJavaRegexp(pattern string) bool {
	p := javaPattern{rest: javaQuoted.ReplaceAllStringFunc(pattern, unquote)}
	return p.sequence(false) && p.rest == ""
}

// unquote replaces a section \Q…\E by escaped characters.
func unquote(section string) string {
	quoted, ok := strings.CutPrefix(section, `\Q`)
	if !ok {
		return section
	}
	var out strings.Builder
	for _, r := range strings.TrimSuffix(quoted, `\E`) {
		out.WriteString(`\x{` + strconv.FormatInt(int64(r), 16) + `}`)
	}
	return out.String()
}

// take consumes a match at the start of the rest, and returns its groups or nil.
func (p *javaPattern) take(re *regexp.Regexp) []string {
	match := re.FindStringSubmatch(p.rest)
	if match != nil {
		p.rest = p.rest[len(match[0]):]
	}
	return match
}

func (p *javaPattern) cut(prefix string) (found bool) {
	p.rest, found = strings.CutPrefix(p.rest, prefix)
	return found
}

// more skips what the flag x ignores, and reports whether anything follows.
func (p *javaPattern) more() bool {
	for p.comments {
		if p.rest = strings.TrimLeft(p.rest, " \t\n\v\f\r"); !p.cut("#") {
			break
		}
		_, p.rest, _ = strings.Cut(p.rest, "\n")
	}
	return p.rest != ""
}

// sequence reads up to the end of a group. Within a lookbehind, Java must know the greatest length.
func (p *javaPattern) sequence(behind bool) bool {
	for p.more() && p.rest[0] != ')' {
		ok, repeatable := true, true
		switch p.rest[0] {
		case '|':
			p.cut("|")
			continue
		case '*', '+', '?':
			return false
		case '{': // Java repeats the empty string
			ok = javaQuantifier.MatchString(p.rest)
		case '(':
			ok, repeatable = p.group(behind)
		case '[':
			ok = p.class()
		default:
			if ref := p.take(javaReference); ref != nil {
				ok = !behind && (ref[2] == "" || slices.Contains(p.names, ref[2]))
			} else if p.take(javaBoundary) == nil {
				_, ok = p.character()
			}
		}
		if !ok || repeatable && p.more() && !validQuantifier(p.take(javaQuantifier)) {
			return false
		}
	}
	return true
}

func validQuantifier(match []string) bool {
	if match == nil || match[2] == "" {
		return true
	}
	least, err := strconv.ParseInt(match[2], 10, 32)
	if err != nil || match[4] == "" {
		return err == nil
	}
	most, err := strconv.ParseInt(match[4], 10, 32)
	return err == nil && least <= most
}

// group reads a group, or flags such as (?i), which cannot be repeated.
func (p *javaPattern) group(behind bool) (ok, repeatable bool) {
	match := p.take(javaGroup)
	kind, name, on, off := match[2], match[3], match[4], match[5]
	if name != "" {
		if slices.Contains(p.names, name) {
			return false, false
		}
		p.names = append(p.names, name)
	}
	outside := p.comments
	p.comments = (outside || strings.Contains(on, "x")) && !strings.Contains(off, "x")
	if strings.HasSuffix(kind, ")") {
		return true, false
	}
	ahead := kind == "=" || kind == "!"
	ok = p.sequence(behind && !ahead || kind == "<=" || kind == "<!") && p.cut(")")
	p.comments = outside
	return ok, true
}

// class reads a character class, which can contain others.
func (p *javaPattern) class() bool {
	p.cut("[")
	p.cut("^")
	for first := true; p.more(); first = false {
		if !first && p.cut("]") {
			return true
		}
		if p.rest[0] == '[' {
			if !p.class() {
				return false
			}
			continue
		}
		from, ok := p.character()
		if ok && from >= 0 && !strings.HasPrefix(p.rest, "-]") && !strings.HasPrefix(p.rest, "-[") && p.cut("-") {
			to, valid := p.character()
			ok = valid && from <= to
		}
		if !ok {
			return false
		}
	}
	return false
}

// character reads a character and returns its code, or a predefined class and returns -1.
func (p *javaPattern) character() (code rune, ok bool) {
	if !strings.HasPrefix(p.rest, `\`) {
		code, size := utf8.DecodeRuneInString(p.rest)
		p.rest = p.rest[size:]
		return code, size > 0
	}
	if set := p.take(javaSet); set != nil {
		name := strings.Trim(set[2], "{}")
		return -1, name == "" || unicode.Categories[name] != nil || javaProperty.MatchString(name)
	}
	match := p.take(javaCharacter)
	if match == nil {
		return 0, false
	}
	digits, base := match[3]+match[4]+match[5], 16
	if match[2] != "" {
		digits, base = match[2], 8
	}
	if digits != "" {
		n, err := strconv.ParseInt(digits, base, 32)
		return rune(n), err == nil && n <= unicode.MaxRune
	}
	code, size := utf8.DecodeRuneInString(match[1])
	if i := strings.IndexRune("tnrfae", code); i >= 0 {
		code = rune("\t\n\r\f\a\x1b"[i])
	} else if code == 'c' {
		code = rune(match[1][size]) ^ 64
	}
	return code, true
}
