package sasl

import (
	"maps"
	"strings"
	"testing"
)

func TestLoginModulesFollowJavasRules(t *testing.T) {
	for text, want := range map[string]map[string]string{
		`required;`:                                 {},
		`REQUIRED username="a" password='b c';`:     {"username": "a", "password": "b c"},
		"required\n username=a\n\tpassword = b ;\n": {"username": "a", "password": "b"},
		`required password="a\"b\\c\n\101\7x\q";`:   {"password": "a\"b\\c\nA\ax" + "q"},
		`required password="\3777\4000";`:           {"password": "ÿ7 00"},
		`required password="it's;=/*x*/ ok";`:       {"password": "it's;=/*x*/ ok"},
		`required /* x */ a=b // c=d;` + "\n;":      {"a": "b"},
		`required password="pässwörd€";`:            {"password": "pässwörd€"},
		`required a="1" a="2";`:                     {"a": "2"},
		`optional "user_x"="";`:                     {"user_x": ""},
	} {
		m, err := parseModule(Plain, plainModule+" "+text)
		if err != nil || !maps.Equal(m.options, want) {
			t.Errorf("%s: got %q, %v; want %q", text, m.options, err, want)
		}
	}
}

func TestInvalidLoginModulesAreRefused(t *testing.T) {
	const user = ` username="a" password="hunter2"`
	for text, want := range map[string]string{
		"":                                                       "missing",
		plainModule:                                              "missing",
		plainModule + ";":                                        "missing",
		plainModule + user + ";":                                 "not a flag",
		plainModule + " required" + user:                         "semicolon",
		plainModule + " required password=;":                     "no value",
		plainModule + " required password;":                      "no value",
		plainModule + ` required a="hunter2`:                     "does not end",
		plainModule + ` required a=hunter/2;`:                    "semicolon",
		plainModule + ` required /* hunter2;`:                    "does not end",
		plainModule + " required; x required;":                   "only one",
		scramModule + " required" + user + ";":                   "not for PLAIN",
		"com.sun.security.auth.module.Krb5LoginModule required;": "cannot load",
	} {
		_, err := Users(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter") {
			t.Errorf("%s: got %v, not %q", text, err, want)
		}
	}
	for _, options := range []string{`username="a"`, `password="a"`, `username="" password="a"`} {
		if _, err := ParseLogin(Plain, plainModule+" required "+options+";"); err == nil {
			t.Errorf("%s was accepted", options)
		}
	}
	if _, err := ParseLogin("GSSAPI", plainModule+" required;"); err == nil {
		t.Error("GSSAPI was accepted")
	}
	if _, err := ParseLogin("", plainModule+" required;"); err == nil || !strings.Contains(err.Error(), "mechanism is missing") {
		t.Errorf("a login without a mechanism gets the error %v", err)
	}
	if _, err := Users(plainModule + ` required user_a="";`); err == nil {
		t.Error("an empty password was accepted")
	}
}

func TestAPasswordIsRefusedForOAuthBearer(t *testing.T) {
	l, err := ParseLogin(OAuthBearer, bearerModule+` required username="a" password="b";`)
	if err == nil {
		t.Errorf("got a login by %s", l.Mechanism())
	}
}

func TestUsersOfPlainComeFromTheirModule(t *testing.T) {
	text := plainModule + ` required username="k" password="x" user_k="x" user_alice="secret" user_a.b="c";`
	users, err := Users(text)
	if err != nil || !maps.Equal(users, map[string]string{"k": "x", "alice": "secret", "a.b": "c"}) {
		t.Fatalf("got %q, %v", users, err)
	}
	l, err := ParseLogin(Plain, text)
	if err != nil {
		t.Fatal(err)
	}
	id, err := login(t, newServer(t, Config{Mechanisms: []string{Plain}, Passwords: users}), l)
	if err != nil || id.Principal != "User:k" {
		t.Errorf("got %v, %v", id, err)
	}
}
