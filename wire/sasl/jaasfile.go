package sasl

// This file reads a JAAS file, where Kafka finds its login modules if the property sasl.jaas.config is not set (see its
// class JaasContext). A login module is a Java class with options, such as users and passwords. The file's modules are
// turned into a value of that property, so that all other code needs to know only that form.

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

// A section is a named list of login modules, such as KafkaServer.
type section struct {
	// line is the number of the line with the section's name.
	line    int
	modules []loginModule
}

// ParseJAASFile parses the content of a JAAS file. Its errors name a line and quote no value.
func ParseJAASFile(text string) (*JAASFile, error) {
	const byteOrderMark = "\uFEFF"

	file := &JAASFile{sections: map[string]section{}}
	scanner := &jaasScanner{rest: strings.TrimPrefix(text, byteOrderMark), bracesAreTokens: true}
	lines := lineCounter{text: text, line: 1}
	for {
		name, err := scanner.next()
		if err == nil && name.kind == endToken {
			return file, nil
		}
		if err == nil {
			err = file.addSection(scanner, name, lines.advanceTo(scanner))
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", lines.advanceTo(scanner), err)
		}
	}
}

// lineCounter follows a scanner through a text, and knows in which line it is.
type lineCounter struct {
	// text is the whole text.
	text string
	// offset is the number of bytes whose line breaks have been counted.
	offset int
	// line is the number of the line at offset.
	line int
}

// advanceTo counts the lines up to the position of the scanner, and returns the number of its line.
func (c *lineCounter) advanceTo(scanner *jaasScanner) int {
	position := len(c.text) - len(scanner.rest)
	c.line += strings.Count(c.text[c.offset:position], "\n")
	c.offset = position
	return c.line
}

// addSection reads the section whose name the scanner has just returned, and adds it to the file.
func (f *JAASFile) addSection(scanner *jaasScanner, name jaasToken, line int) error {
	if _, exists := f.sections[name.text]; exists {
		return fmt.Errorf("the section %q appears twice; merge the two", name.text)
	}

	modules, err := scanner.readSection(name)
	if err != nil {
		return err
	}
	f.sections[name.text] = section{line: line, modules: modules}
	return nil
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
		module, err := s.readModule()
		if err != nil {
			return nil, err
		}
		modules = append(modules, module)
	}

	if !s.take(';') {
		return nil, errors.New("the semicolon after a section is missing; write };")
	}
	return modules, nil
}

// take consumes the next token if it is of this kind, and reports whether it did.
func (s *jaasScanner) take(kind byte) bool {
	lookahead := *s
	token, err := lookahead.next()
	if err != nil || token.kind != kind {
		return false
	}
	*s = lookahead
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

	hasModules := func(name string) bool { return len(f.sections[name].modules) > 0 }
	index := slices.IndexFunc(sections, hasModules)
	if index < 0 {
		return "", 0, fmt.Errorf("there is no section %s; add one with %s", strings.Join(sections, " or "), class)
	}
	sectionName := sections[index]
	found := f.sections[sectionName]

	options := found.mergedOptions(class)
	if options == nil {
		return "", 0, fmt.Errorf("line %d: the section %s has no login module for %s, and YAKt cannot load "+
			"other Java classes; add %s", found.line, sectionName, mechanism, class)
	}

	words := []string{class, "required"}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		value, err := expand(options[name])
		if err != nil {
			return "", 0, fmt.Errorf("line %d: the option %q of %s: %w", found.line, name, sectionName, err)
		}
		words = append(words, quote(name)+"="+quote(value))
	}
	return strings.Join(words, " ") + ";", found.line, nil
}

// mergedOptions merges the options of the section's modules of a class, or returns nil if there is no such module. As
// in Kafka, the first module with an option wins, and the name and password to log in with may be those of another
// mechanism.
func (s section) mergedOptions(class string) map[string]string {
	var options map[string]string
	for _, module := range slices.Backward(s.modules) { // Earlier modules overwrite later ones.
		if module.class != class {
			continue
		}
		if options == nil {
			options = map[string]string{}
		}
		maps.Copy(options, module.options)
	}

	if options != nil && class != bearerModule {
		maps.Copy(options, s.loginOptions())
	}
	return options
}

// loginOptions returns the options username and password, each from the first module for PLAIN or SCRAM that has it.
func (s section) loginOptions() map[string]string {
	login := map[string]string{}
	for _, module := range slices.Backward(s.modules) { // Earlier modules overwrite later ones.
		if module.class != plainModule && module.class != scramModule {
			continue
		}
		for _, name := range []string{"username", "password"} {
			if value, ok := module.options[name]; ok {
				login[name] = value
			}
		}
	}
	return login
}

// quoter escapes the characters that cannot stand between double quotes.
var quoter = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)

// quote returns a word that jaasScanner reads as this text.
func quote(text string) string { return `"` + quoter.Replace(text) + `"` }
