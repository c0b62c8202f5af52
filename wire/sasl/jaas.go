package sasl

// This file parses the property sasl.jaas.config, in which Kafka keeps the users and passwords of SASL. Its syntax is
// that of JAAS, Java's framework for logins, and Kafka reads it in the class JaasConfig. YAKt loads no Java classes: it
// only checks that the text names Kafka's own, and takes the options.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// These are the classes of Kafka's login modules.
const (
	plainModule  = "org.apache.kafka.common.security.plain.PlainLoginModule"
	scramModule  = "org.apache.kafka.common.security.scram.ScramLoginModule"
	bearerModule = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
)

// moduleOf maps each mechanism to its login module.
var moduleOf = map[string]string{
	Plain:       plainModule,
	ScramSHA256: scramModule,
	ScramSHA512: scramModule,
	OAuthBearer: bearerModule,
}

// controlFlags are the words that may follow the class of a login module. In Java they say how several modules
// combine. Here they have no effect.
var controlFlags = []string{"required", "requisite", "sufficient", "optional"}

// loginModule is the value of sasl.jaas.config, which is a class, a control flag and options:
//
//	org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";
type loginModule struct {
	class   string
	options map[string]string
}

// BearerOptions returns the options in a sasl.jaas.config for OAUTHBEARER. An empty or malformed one has none.
func BearerOptions(jaas string) map[string]string {
	module, _ := parseModule(OAuthBearer, jaas)
	return module.options
}

// Users returns the users of PLAIN and their passwords, from the user_NAME options of a
// sasl.jaas.config.
func Users(jaas string) (map[string]string, error) {
	module, err := parseModule(Plain, jaas)
	if err != nil {
		return nil, err
	}

	users := map[string]string{}
	for _, option := range slices.Sorted(maps.Keys(module.options)) {
		name, isUser := strings.CutPrefix(option, "user_")
		if !isUser {
			continue
		}
		password := module.options[option]
		if password == "" {
			return nil, fmt.Errorf("%s has no password; add one", option)
		}
		users[name] = password
	}
	return users, nil
}

// parseModule parses the sasl.jaas.config of a mechanism. Its errors quote no values, because these
// may be passwords.
func parseModule(mechanism, jaas string) (loginModule, error) {
	wantClass, ok := moduleOf[mechanism]
	if !ok {
		return loginModule{}, unsupported(mechanism)
	}
	if jaas == "" {
		return loginModule{}, errors.New("sasl.jaas.config is missing; set it, or name a JAAS file in KAFKA_OPTS " +
			"with -Djava.security.auth.login.config=FILE")
	}

	scanner := &jaasScanner{rest: jaas}
	module, err := scanner.readModule()
	if err != nil {
		return loginModule{}, err
	}
	following, err := scanner.next()
	if err != nil {
		return loginModule{}, err
	}
	if following.kind != endToken {
		return loginModule{}, errors.New("only one login module is allowed; remove the others")
	}

	switch module.class {
	case wantClass:
		return module, nil
	case plainModule, scramModule, bearerModule:
		return loginModule{}, fmt.Errorf("the login module is not for %s; use %s", mechanism, wantClass)
	default:
		return loginModule{}, fmt.Errorf("the login module %q is a Java class that YAKt cannot load; use %s",
			module.class, wantClass)
	}
}

// readModule reads one login module, with its semicolon.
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
	if !slices.Contains(controlFlags, strings.ToLower(flag.text)) {
		return loginModule{}, errors.New("the word after the login module is not a flag of JAAS; use required")
	}

	options, err := s.readOptions()
	if err != nil {
		return loginModule{}, err
	}
	return loginModule{class: class.text, options: options}, nil
}

// readOptions reads the pairs name=value of a login module, and the semicolon after them.
func (s *jaasScanner) readOptions() (map[string]string, error) {
	options := map[string]string{}
	for {
		name, err := s.next()
		if err != nil {
			return nil, err
		}
		if name.kind == ';' {
			return options, nil
		}
		if name.kind != wordToken {
			return nil, errors.New("the semicolon at the end is missing; add it, and quote values with special characters")
		}

		equals, equalsErr := s.next()
		value, valueErr := s.next()
		if err := errors.Join(equalsErr, valueErr); err != nil {
			return nil, err
		}
		if equals.kind != '=' || value.kind != wordToken {
			return nil, errors.New(`an option has no value; write name="value"`)
		}
		options[name.text] = value.text
	}
}

// jaasScanner splits text into tokens, by the rules of Java's StreamTokenizer.
type jaasScanner struct {
	// rest is the text that has not been read yet.
	rest string
	// bracesAreTokens is set for a JAAS file, whose sections are in braces. Otherwise a brace is part of a word.
	bracesAreTokens bool
}

// A jaasToken is a word, a punctuation mark, or the end of the text.
type jaasToken struct {
	// kind is endToken, wordToken, or the punctuation mark itself.
	kind byte
	// text is the content of a word, without quotes and escapes.
	text string
}

// These are the kinds of tokens that are no punctuation marks.
const (
	// endToken is the end of the text.
	endToken = 0
	// wordToken is a bare word, or text in quotes.
	wordToken = 'w'
)

// next consumes the next token, and returns it.
func (s *jaasScanner) next() (jaasToken, error) {
	if err := s.skipSpaceAndComments(); err != nil {
		return jaasToken{}, err
	}
	if s.rest == "" {
		return jaasToken{kind: endToken}, nil
	}

	first := s.rest[0]
	switch {
	case strings.IndexByte(s.punctuation(), first) >= 0:
		s.rest = s.rest[1:]
		return jaasToken{kind: first}, nil
	case first == '"', first == '\'':
		s.rest = s.rest[1:]
		return s.readQuoted(first)
	default:
		return s.readBareWord(), nil
	}
}

// punctuation returns the characters that are tokens by themselves.
func (s *jaasScanner) punctuation() string {
	if s.bracesAreTokens {
		return ";={}"
	}
	return ";="
}

// isSpace reports whether a character is white space for Java's StreamTokenizer. That includes the control characters.
func isSpace(r rune) bool { return r <= ' ' }

// readBareWord reads a word without quotes. It ends before white space, a punctuation mark, a comment or a quote.
func (s *jaasScanner) readBareWord() jaasToken {
	delimiters := s.punctuation() + `/"'`
	length := strings.IndexFunc(s.rest, func(r rune) bool {
		return isSpace(r) || strings.ContainsRune(delimiters, r)
	})
	if length < 0 {
		length = len(s.rest)
	}

	word := s.rest[:length]
	s.rest = s.rest[length:]
	return jaasToken{kind: wordToken, text: word}
}

// skipSpaceAndComments consumes all that comes before the next token. A single slash begins a comment too.
func (s *jaasScanner) skipSpaceAndComments() error {
	for {
		s.rest = strings.TrimLeftFunc(s.rest, isSpace)
		if !strings.HasPrefix(s.rest, "/") {
			return nil
		}

		if comment, isBlock := strings.CutPrefix(s.rest, "/*"); isBlock {
			_, after, closed := strings.Cut(comment, "*/")
			if !closed {
				return errors.New("a comment does not end; add */")
			}
			s.rest = after
			continue
		}

		// Any other comment ends with its line.
		s.rest = strings.TrimLeftFunc(s.rest, func(r rune) bool { return r != '\n' && r != '\r' })
	}
}

var errUnclosedQuote = errors.New("a quoted value does not end; add the quote")

// readQuoted reads the text after an opening quote, and the closing quote, which must be on the same line. Backslashes
// have the same meaning as in Java.
func (s *jaasScanner) readQuoted(quote byte) (jaasToken, error) {
	var text strings.Builder
	for i := 0; i < len(s.rest); i++ {
		c := s.rest[i]
		switch c {
		case quote:
			s.rest = s.rest[i+1:]
			return jaasToken{kind: wordToken, text: text.String()}, nil
		case '\n', '\r':
			return jaasToken{}, errUnclosedQuote
		case '\\':
			consumed := writeEscaped(&text, s.rest[i+1:])
			i += consumed
		default:
			text.WriteByte(c)
		}
	}
	return jaasToken{}, errUnclosedQuote
}

// escapes has the letters that stand for a control character after a backslash.
var escapes = map[byte]byte{'a': '\a', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}

// writeEscaped writes the character that an escape sequence stands for. after is the text that follows the backslash.
// It returns how many bytes of that belong to the sequence.
func writeEscaped(text *strings.Builder, after string) (consumed int) {
	if after == "" {
		return 0
	}

	first := after[0]
	if isOctalDigit(first) {
		code, digits := parseOctal(after)
		text.WriteRune(code)
		return digits
	}

	if control, ok := escapes[first]; ok {
		text.WriteByte(control)
	} else {
		text.WriteByte(first)
	}
	return 1
}

// parseOctal returns the octal number with which a text begins, and the count of its digits. The number is at most
// 377, so it has a third digit only if the first is at most 3.
func parseOctal(text string) (code rune, digits int) {
	maxDigits := 2
	if text[0] <= '3' {
		maxDigits = 3
	}
	maxDigits = min(maxDigits, len(text))

	for digits < maxDigits && isOctalDigit(text[digits]) {
		code = code*8 + rune(text[digits]-'0')
		digits++
	}
	return code, digits
}

func isOctalDigit(c byte) bool { return c >= '0' && c <= '7' }
