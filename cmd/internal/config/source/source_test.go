package source

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func write(t testing.TB, dir, name, content string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return filepath.ToSlash(path)
}

// read reads a file with this content, and returns all errors.
func read(t testing.TB, content string, in Input) (*List, error) {
	t.Helper()
	in.File = write(t, t.TempDir(), "f", content)
	l, err := Read(in)
	return l, errors.Join(err, l.Check(nil))
}

func texts(l *List) map[string]string {
	all := map[string]string{}
	for _, v := range l.Values() {
		all[v.Key] = v.Text
	}
	return all
}

// says fails unless a message has all parts, and no secret of these tests.
func says(t *testing.T, message string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(message, part) || strings.Contains(strings.ToLower(message), "hunter") {
			t.Errorf("got %s\nwant %q, and no secret", message, part)
		}
	}
}

func TestLaterPlacesWinAndKeepTheirOrigin(t *testing.T) {
	in := Input{
		Environ: []string{"KAFKA_B=variable", "KAFKA_C=variable", `KAFKA_A_B__C___D= a\tb `, "KAFKA_HEAP_OPTS=x",
			"D=x"},
		Overrides: []string{"c=first", `c=x=\t`, "e="},
		Variables: true,
	}
	l, err := read(t, "a=1\n\na=2 \nb=file\nc=file", in)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, v := range l.Values() {
		got = append(got, fmt.Sprintf("%s=%s from %s", v.Key, v.Text, filepath.Base(v.Origin.String())))
	}
	const want = "a=2 from f:3|a.b_c-d=a\tb from KAFKA_A_B__C___D|b=variable from KAFKA_B|" +
		`c=x=\t from --override|e= from --override`
	if got := strings.Join(got, "|"); got != want {
		t.Errorf("got %q", got)
	}
	in.Variables, in.Overrides = false, nil
	if l, err := read(t, "b=file", in); err != nil || !maps.Equal(texts(l), map[string]string{"b": "file"}) {
		t.Errorf("without the switch: %q, %v", texts(l), err)
	}
}

func TestValuesAreReadAsKafkaReadsThem(t *testing.T) {
	l, err := read(t, "a=voilà\nb=\xe4\nc=\\u00e4", Input{
		Environ: []string{"KAFKA_D=ä"}, Variables: true, Overrides: []string{"e=ä"},
	})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"a": "voilÃ\u00a0", "b": "ä", "c": "ä", "d": "Ã¤", "e": "ä"}
	if !maps.Equal(texts(l), want) {
		t.Errorf("got %q, want %q", texts(l), want)
	}
	if len(l.Warnings) != 2 {
		t.Errorf("expected a warning for each of a and d: %q", l.Warnings)
	}
}

func TestAllMistakesAreReportedAtOnce(t *testing.T) {
	_, err := read(t, "a=\\uhunter\nb=\\u", Input{
		Environ: []string{`KAFKA_C=\uhunter`, "KAFKA_SSL_KEY_PASSWORD=${env:X}"}, Variables: true,
		Overrides: []string{"hunter2"},
	})
	says(t, fmt.Sprint(err), `f: line 1: \u`, `f: line 2: \u`, `KAFKA_C: line 1: \u`,
		"--override needs a key and a value",
		"KAFKA_SSL_KEY_PASSWORD: ssl.key.password: cannot resolve ${env:X}")
}

const providers = "config.providers=env,file, dir,vault\n" +
	"config.providers.env.class=" + providerPackage + "EnvVarConfigProvider\n" +
	"config.providers.file.class=" + providerPackage + "FileConfigProvider\n" +
	"config.providers.dir.class=" + providerPackage + "DirectoryConfigProvider\n" +
	"config.providers.vault.class=com.example.Vault\n"

// secrets returns a directory with files for providers, and variables.
func secrets(t *testing.T) (string, Input) {
	dir := filepath.ToSlash(t.TempDir())
	write(t, dir, "in/secrets", "pw=hunter\\\r\n  ä\r\nloop=${env:LOOP}\nchain=${env:PW}")
	write(t, dir, "in/pw", "hunter\\3\n")
	write(t, dir, "inside/pw", "pw=hunter4")
	write(t, dir, "large", strings.Repeat("x", 1<<20))
	return dir, Input{Environ: []string{
		"PW=hunter2", "EMPTY=", "SELF=hunter${env:SELF}", "LOOP=${file:" + dir + "/in/secrets:loop}",
	}}
}

func TestProvidersResolveReferences(t *testing.T) {
	dir, in := secrets(t)
	for text, want := range map[string]string{
		"${env:PW}":                            "hunter2",
		`\u00e4 ${env::PW}${env:EMPTY} ${x} $`: "ä hunter2 ${x} $",
		"${file:DIR/in/secrets:pw}":            "hunterä",
		"${dir:DIR/in:pw}":                     `hunter\3`,
		"${dir:DIR/inside/../in:pw}":           `hunter\3`,
		"${env:PW}\nconfig.providers.env.param.allowlist.pattern=A|P.":              "hunter2",
		"${env:PW}\nconfig.providers.env.param.allowlist.pattern=^(?!(A|B)_).*":     "hunter2",
		"${dir:DIR/in:pw}\nconfig.providers.dir.param.allowed.paths=DIR/in/,DIR/in": `hunter\3`,
	} {
		l, err := read(t, providers+"ssl.key.password="+strings.ReplaceAll(text, "DIR", dir), in)
		if v := l.values["ssl.key.password"]; err != nil || v.Text != want || !v.Secret || len(l.Warnings) > 0 {
			t.Errorf("%s: got %+v, %v, %q", text, v, err, l.Warnings)
		}
	}
}

func TestUnresolvedReferenceIsNeverAPassword(t *testing.T) {
	dir, in := secrets(t)
	const env, file = "\nconfig.providers.env.param.allowlist.pattern=", "\nconfig.providers.file.param.allowed.paths="
	type outcome struct {
		message    string
		kafkaStops bool
	}
	cases := map[string]outcome{
		"${env:NO}":                                  {"the variable is not set", false},
		"${other:PW}":                                {`there is no provider "other"`, false},
		"${env:PW}" + env + "P":                      {"the variable is not allowed", false},
		"${env:PW}" + env:                            {"the variable is not allowed", false},
		"${env:PW}" + env + "(?!P).*":                {"the variable is not allowed", false},
		"${file:DIR/in/secrets:no}":                  {"the file has no such key", false},
		"${file:pw}":                                 {"the path is missing", false},
		"${file:DIR/inside/pw:pw}" + file + "DIR/in": {"is not allowed; add it to", false},
		"${file:DIR/in/../inside/pw:pw}" + file + "DIR/in": {"is not allowed; add it to", false},
		"${dir:DIR/in:../inside/pw}":                       {"the directory has no such file", false},
		"${dir:DIR:in}":                                    {"the directory has no such file", false},
		"${file:DIR/in/secrets:chain}":                     {"another reference", false},
		"${vault:a:b}":                                     {"cannot load the Java class com.example.Vault", true},
		"${env:PW:default}":                                {"${PROVIDER:VARIABLE}", true},
		"${env:PW}" + env + "a)|(b":                        {"RE2's syntax", true},
		"${file:DIR/no:pw}":                                {"open " + dir + "/no", true},
		"${file:DIR/in:pw}":                                {"is a directory", true},
		"${file:DIR/in/secrets:pw}" + file + "in":          {"is relative", true},
		"${file:${env:PW}:pw}":                             {"cannot be nested", true},
		"${env:SELF}":                                      {errCycle.Error(), true},
		"${env:LOOP}":                                      {errCycle.Error(), true},
		"${env:PW}" + env + "${file:/a:b}" + file + "${env:PW}": {"cannot contain references", true},
		strings.Repeat("${dir:DIR:large}", 5000):                {"more than 8 MiB", true},
	}
	if os.Symlink(dir+"/inside/pw", dir+"/in/link") == nil {
		cases["${file:DIR/in/link:pw}"+file+"DIR/in"] = outcome{"is not allowed; add it to", false}
	}
	for text, want := range cases {
		text = strings.ReplaceAll(text, "DIR", dir)
		l, err := read(t, providers+"ssl.key.password="+text, in)
		says(t, fmt.Sprint(err), "f:6: ssl.key.password: cannot resolve ${", want.message)
		if err := l.Check([]string{"ssl.key.password"}); err != nil {
			t.Errorf("%.80s in a key without an effect: %v", text, err)
		}
		l, err = read(t, providers+"broker.rack="+text, in)
		if (err != nil) != want.kafkaStops || !want.kafkaStops && !strings.HasPrefix(l.text("broker.rack"), "${") {
			t.Errorf("%.80s in another key: %.80q, %v", text, l.text("broker.rack"), err)
		}
		says(t, fmt.Sprint(err, l.Warnings), want.message)
	}
}

func TestPasswordMayLookLikeAReference(t *testing.T) {
	for _, content := range []string{"ssl.key.password=${a:b}", providers + "ssl.key.password=x${a:b}"} {
		if l, err := read(t, content, Input{}); err != nil || !strings.HasSuffix(l.text("ssl.key.password"), "${a:b}") {
			t.Errorf("got %q, %v", l.text("ssl.key.password"), err)
		}
	}
	_, err := read(t, `sasl.jaas.config=M required password="${file:/a:b}";`+"\nlog.dirs=${env:DATA}", Input{})
	says(t, fmt.Sprint(err), `there is no provider "file"; list it in config.providers`, "log.dirs: cannot resolve")
}

func TestOnlyClientsNeedTheirProviderAllowed(t *testing.T) {
	in := Input{Environ: []string{"PW=hunter2", "KAFKA_OPTS=-D" + allowedProvidersProperty + "=none"}}
	if l, err := read(t, providers+"a=${env:PW}", in); err != nil || l.text("a") != "hunter2" {
		t.Errorf("a server: %q, %v", l.text("a"), err)
	}
	in.Client = true
	_, err := read(t, providers+"a=${env:PW}", in)
	says(t, fmt.Sprint(err), "EnvVarConfigProvider is not allowed; add it to "+allowedProvidersProperty)
	in.Environ[1] += "," + providerPackage + "EnvVarConfigProvider"
	if l, err := read(t, providers+"a=${env:PW}", in); err != nil || l.text("a") != "hunter2" {
		t.Errorf("an allowed provider: %q, %v", l.text("a"), err)
	}
}

func TestMaskHidesResolvedTextInErrors(t *testing.T) {
	l, err := read(t, providers+"node.id=${env:ID}\nlist=${env:LIST}", Input{
		Environ: []string{"ID=1", "LIST=hunter\"2, hunter3"},
	})
	if err != nil {
		t.Fatal(err)
	}
	err = l.Mask(fmt.Errorf("f:1: node.id: 1 is not 10\nuse 1 listener\n%q is not /a/%s.b", `hunter"2`, "HUNTER3"))
	const want = "f:1: node.id: [value of ${env:ID}] is not 10\nuse 1 listener\n" +
		`"[value of ${env:LIST}]" is not /a/[value of ${env:LIST}].b`
	if err.Error() != want {
		t.Errorf("got %v", err)
	}
}
