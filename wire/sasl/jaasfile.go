package sasl

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// JAASFile is a file that the system property java.security.auth.login.config names:
//
//	KafkaServer {
//	    org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";
//	};
type JAASFile struct{ sections map[string]section }

type section struct {
	line    int
	modules []loginModule
}

// ParseJAASFile parses the content of a JAAS file. Its errors name a line and quote no value.
func ParseJAASFile(text string) (*JAASFile, error) {
	f := &JAASFile{map[string]section{}}
	s := &jaasScanner{rest: strings.TrimPrefix(text, "\uFEFF"), bracesAreTokens: true}
	line, counted := 1, 0
	lineNow := func() int {
		read := len(text) - len(s.rest)
		line, counted = line+strings.Count(text[counted:read], "\n"), read
		return line
	}
	for {
		name, err := s.next()
		if err == nil && name.kind == endToken {
			return f, nil
		}
		next := section{line: lineNow()}
		if _, twice := f.sections[name.text]; err == nil && twice {
			err = fmt.Errorf("the section %q appears twice; merge the two", name.text)
		}
		if err == nil {
			next.modules, err = s.readSection(name)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", lineNow(), err)
		}
		f.sections[name.text] = next
	}
}

// readSection reads the rest of a section, after its name.
func (s *jaasScanner) readSection(name jaasToken) (modules []loginModule, err error) {
	if name.kind != wordToken || !s.take('{') {
		return nil, errors.New("a section must begin like KafkaServer {, and a comment with // or /*")
	}
	for !s.take('}') {
		if s.take(endToken) {
			return nil, errors.New("a section does not end; add };")
		}
		m, err := s.readModule()
		if err != nil {
			return nil, err
		}
		modules = append(modules, m)
	}
	if !s.take(';') {
		return nil, errors.New("the semicolon after a section is missing; write };")
	}
	return modules, nil
}

// take consumes the next token if it is of this kind.
func (s *jaasScanner) take(kind byte) bool {
	ahead := *s
	t, err := ahead.next()
	if err != nil || t.kind != kind {
		return false
	}
	*s = ahead
	return true
}

// Config returns the sasl.jaas.config of a mechanism, and the line of its section. That is the
// first of the named sections that has login modules. Each value passes through expand.
func (f *JAASFile) Config(mechanism string, sections []string, expand func(string) (string, error)) (
	config string, line int, err error,
) {
	class, ok := moduleOf[mechanism]
	if !ok {
		return "", 0, unsupported(mechanism)
	}
	i := slices.IndexFunc(sections, func(name string) bool { return len(f.sections[name].modules) > 0 })
	if i < 0 {
		return "", 0, fmt.Errorf("there is no section %s; add one with %s", strings.Join(sections, " or "), class)
	}
	found := f.sections[sections[i]]
	options := found.mergedOptions(class)
	if options == nil {
		return "", 0, fmt.Errorf("line %d: the section %s has no login module for %s, and YAKt cannot load "+
			"other Java classes; add %s", found.line, sections[i], mechanism, class)
	}
	text := []string{class, "required"}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		value, err := expand(options[name])
		if err != nil {
			return "", 0, fmt.Errorf("line %d: the option %q of %s: %w", found.line, name, sections[i], err)
		}
		text = append(text, quote(name)+"="+quote(value))
	}
	return strings.Join(text, " ") + ";", found.line, nil
}

// mergedOptions merges the options of the modules of a class, or returns nil if there is none. As in
// Kafka, the first module wins, and the name and password to log in with may be those of another
// mechanism.
func (s section) mergedOptions(class string) (options map[string]string) {
	login := map[string]string{}
	for _, m := range slices.Backward(s.modules) {
		if m.class == class {
			if options == nil {
				options = map[string]string{}
			}
			maps.Copy(options, m.options)
		}
		for _, name := range []string{"username", "password"} {
			if value, ok := m.options[name]; ok && (m.class == plainModule || m.class == scramModule) {
				login[name] = value
			}
		}
	}
	if options != nil && class != bearerModule {
		maps.Copy(options, login)
	}
	return options
}

var quoter = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)

func quote(text string) string { return `"` + quoter.Replace(text) + `"` }
