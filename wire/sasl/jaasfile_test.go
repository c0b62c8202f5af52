package sasl

import (
	"maps"
	"strings"
	"testing"
)

const jaasSample = "\uFEFF/* for all listeners */\r\n" +
	"KafkaServer{" + scramModule + ` required username="admin" password="first";` + "\r\n" +
	plainModule + ` REQUIRED // users` + "\r\n" + `username=other user_a="a\"\\\n};" user_b=b;` + "\r\n" +
	plainModule + ` optional user_b="later" user_c="c";};` + "\r\n" +
	`controller.KafkaServer { ` + plainModule + ` required user_own="x"; };` + "\r\n" +
	`empty.KafkaServer { };` + "\r\n" +
	`Client { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true; };`

func unchanged(text string) (string, error) { return text, nil }

func TestJAASFileHasTheModuleOfEachListener(t *testing.T) {
	f, err := ParseJAASFile(jaasSample)
	if err != nil {
		t.Fatal(err)
	}
	shared := map[string]string{
		"username": "admin", "password": "first", "user_a": "a\"\\\n};", "user_b": "b", "user_c": "c",
	}
	for section, want := range map[string]struct {
		line    int
		options map[string]string
	}{
		"controller.KafkaServer": {6, map[string]string{"user_own": "x"}},
		"empty.KafkaServer":      {2, shared},
		"other.KafkaServer":      {2, shared},
	} {
		config, line, err := f.Config(Plain, []string{section, "KafkaServer"}, unchanged)
		if err != nil {
			t.Fatal(err)
		}
		if m, err := parseModule(Plain, config); err != nil || line != want.line || !maps.Equal(m.options, want.options) {
			t.Errorf("%s: line %d has %q, %v", section, line, m.options, err)
		}
	}
	for section, want := range map[string]string{
		"KafkaClient": "there is no section KafkaClient", "Client": "line 8: the section Client has no login module",
	} {
		if _, _, err := f.Config(Plain, []string{section}, unchanged); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", section, err, want)
		}
	}
}

func TestMistakesInAJAASFileNameTheirLine(t *testing.T) {
	const module = "\n" + plainModule + ` required password="hunter2"`
	for text, want := range map[string]string{
		"# hunter2\nA {};":          "line 1: a section must begin",
		"A {" + module + "\n};":     "line 3: the semicolon at the end is missing",
		"A {" + module + ";\n}":     "line 3: the semicolon after a section is missing",
		"A {" + module + ";":        "line 2: a section does not end",
		"A {};\nA {};":              `line 2: the section "A" appears twice`,
		"A {\n\nm required a=\"x\n": "line 3: a quoted value does not end",
	} {
		_, err := ParseJAASFile(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

// FuzzJAASFile checks that each login module of a file is also a valid sasl.jaas.config.
func FuzzJAASFile(f *testing.F) {
	f.Add(jaasSample)
	f.Fuzz(func(t *testing.T, text string) {
		file, err := ParseJAASFile(text)
		if err != nil {
			return
		}
		for name, section := range file.sections {
			if config, _, err := file.Config(Plain, []string{name}, unchanged); err == nil {
				if m, err := parseModule(Plain, config); err != nil || !maps.Equal(m.options, section.mergedOptions(plainModule)) {
					t.Fatalf("%q: %q, %v", config, m.options, err)
				}
			}
		}
	})
}
