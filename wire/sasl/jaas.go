package sasl

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The login modules of Kafka.
const (
	plainModule  = "org.apache.kafka.common.security.plain.PlainLoginModule"
	scramModule  = "org.apache.kafka.common.security.scram.ScramLoginModule"
	bearerModule = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
)

// moduleOf maps each mechanism to its login module.
var moduleOf = map[string]string{
	Plain: plainModule, ScramSHA256: scramModule, ScramSHA512: scramModule, OAuthBearer: bearerModule,
}

// loginModule is the value of sasl.jaas.config:
//
//	org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";
type loginModule struct {
	class   string
	options map[string]string
}

// Users returns the users of PLAIN and their passwords, from the user_NAME options of a
// sasl.jaas.config.
func Users(jaas string) (map[string]string, error) {
	m, err := parseModule(Plain, jaas)
	if err != nil {
		return nil, err
	}
	users := map[string]string{}
	for _, option := range slices.Sorted(maps.Keys(m.options)) {
		name, ok := strings.CutPrefix(option, "user_")
		if !ok {
			continue
		}
		if m.options[option] == "" {
			return nil, fmt.Errorf("%s has no password; add one", option)
		}
		users[name] = m.options[option]
	}
	return users, nil
}

// parseModule parses the sasl.jaas.config of a mechanism. Its errors quote no values, because these
// may be passwords.
func parseModule(mechanism, jaas string) (loginModule, error) {
	want, ok := moduleOf[mechanism]
	if !ok {
		return loginModule{}, unsupported(mechanism)
	}
	if jaas == "" {
		return loginModule{}, errors.New("sasl.jaas.config is missing; set it, or name a JAAS file in KAFKA_OPTS " +
			"with -Djava.security.auth.login.config=FILE")
	}
	s := &jaasScanner{rest: jaas}
	m, err := s.readModule()
	if err != nil {
		return loginModule{}, err
	}
	next, err := s.next()
	if err != nil {
		return loginModule{}, err
	}
	if next.kind != endToken {
		return loginModule{}, errors.New("only one login module is allowed; remove the others")
	}
	if m.class == want {
		return m, nil
	}
	if slices.Contains([]string{plainModule, scramModule, bearerModule}, m.class) {
		return loginModule{}, fmt.Errorf("the login module is not for %s; use %s", mechanism, want)
	}
	return loginModule{}, fmt.Errorf("the login module %q is a Java class that YAKt cannot load; use %s", m.class, want)
}

// readModule reads one login module, up to its semicolon.
func (s *jaasScanner) readModule() (loginModule, error) {
	class, err := s.next()
	if err != nil {
		return loginModule{}, err
	}
	flag, err := s.next()
	if err != nil {
		return loginModule{}, err
	}
	if class.kind != wordToken || flag.kind != wordToken {
		return loginModule{}, errors.New(`a login module and a flag are missing; write MODULE required name="value";`)
	}
	flags := []string{"required", "requisite", "sufficient", "optional"}
	if !slices.Contains(flags, strings.ToLower(flag.text)) {
		return loginModule{}, errors.New("the word after the login module is not a flag; use required")
	}
	m := loginModule{class.text, map[string]string{}}
	for {
		name, err := s.next()
		if err != nil || name.kind == ';' {
			return m, err
		}
		if name.kind != wordToken {
			return m, errors.New("the semicolon at the end is missing; quote values with special characters")
		}
		equals, err1 := s.next()
		value, err2 := s.next()
		if err := errors.Join(err1, err2); err != nil {
			return m, err
		}
		if equals.kind != '=' || value.kind != wordToken {
			return m, errors.New(`an option has no value; write name="value"`)
		}
		m.options[name.text] = value.text
	}
}

// jaasScanner splits a login module into tokens, by the rules of Java's StreamTokenizer.
type jaasScanner struct {
	rest            string
	bracesAreTokens bool // are tokens, as in a JAAS file
}

type jaasToken struct {
	kind byte // end, word, or the sign itself
	text string
}

const (
	endToken  = 0
	wordToken = 'w'
)

// next returns the next token.
func (s *jaasScanner) next() (jaasToken, error) {
	if err := s.skipSpaceAndComments(); err != nil {
		return jaasToken{}, err
	}
	if s.rest == "" {
		return jaasToken{kind: endToken}, nil
	}
	signs := ";="
	if s.bracesAreTokens {
		signs = ";={}"
	}
	switch c := s.rest[0]; {
	case strings.IndexByte(signs, c) >= 0:
		s.rest = s.rest[1:]
		return jaasToken{kind: c}, nil
	case c == '"', c == '\'':
		s.rest = s.rest[1:]
		return s.readQuoted(c)
	}
	ends := signs + `/"'`
	n := strings.IndexFunc(s.rest, func(r rune) bool { return r <= ' ' || strings.ContainsRune(ends, r) })
	if n < 0 {
		n = len(s.rest)
	}
	t := jaasToken{wordToken, s.rest[:n]}
	s.rest = s.rest[n:]
	return t, nil
}

// skipSpaceAndComments removes white space and comments. A single slash begins a comment too.
func (s *jaasScanner) skipSpaceAndComments() error {
	for {
		s.rest = strings.TrimLeftFunc(s.rest, func(r rune) bool { return r <= ' ' })
		if !strings.HasPrefix(s.rest, "/") {
			return nil
		}
		if comment, long := strings.CutPrefix(s.rest, "/*"); long {
			_, after, ok := strings.Cut(comment, "*/")
			if !ok {
				return errors.New("a comment does not end; add */")
			}
			s.rest = after
			continue
		}
		s.rest = strings.TrimLeftFunc(s.rest, func(r rune) bool { return r != '\n' && r != '\r' })
	}
}

var escapes = map[byte]byte{'a': '\a', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// readQuoted returns the text up to a closing quote. Backslashes have the same meaning as in Java.
func (s *jaasScanner) readQuoted(quote byte) (jaasToken, error) {
	var text strings.Builder
	for i := 0; i < len(s.rest); i++ {
		switch c := s.rest[i]; c {
		case quote:
			s.rest = s.rest[i+1:]
			return jaasToken{wordToken, text.String()}, nil
		case '\n', '\r':
			return jaasToken{}, errUnclosedQuote
		case '\\':
			i++
			i += writeEscaped(&text, s.rest[min(i, len(s.rest)):])
		default:
			text.WriteByte(c)
		}
	}
	return jaasToken{}, errUnclosedQuote
}

var errUnclosedQuote = errors.New("a quoted value does not end; add the quote")

// writeEscaped writes the character that follows a backslash. It returns the number of further bytes that
// belong to it.
func writeEscaped(text *strings.Builder, after string) int {
	if after == "" {
		return 0
	}
	c := after[0]
	if c < '0' || c > '7' {
		if replaced, ok := escapes[c]; ok {
			c = replaced
		}
		text.WriteByte(c)
		return 0
	}
	digits := 2 // an octal number up to 377
	if c <= '3' {
		digits = 3
	}
	code, n := rune(0), 0
	for ; n < min(digits, len(after)) && after[n] >= '0' && after[n] <= '7'; n++ {
		code = code<<3 + rune(after[n]-'0')
	}
	text.WriteRune(code)
	return n - 1
}
