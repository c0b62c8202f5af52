package config_test

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
)

// inDirWith moves the test to a new working directory with some folders.
func inDirWith(t *testing.T, folders ...string) {
	t.Chdir(t.TempDir())
	for _, path := range folders {
		if err := os.MkdirAll(path, 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

// advisedLine returns the first line that an error advises to write.
func advisedLine(t *testing.T, err error) string {
	t.Helper()
	if err == nil {
		t.Fatal("the path is accepted")
	}
	groups := regexp.MustCompile(`write ([\w.]+=[^;(\n]*)`).FindStringSubmatch(err.Error())
	if groups == nil {
		t.Fatalf("the error has no line to paste: %v", err)
	}
	return strings.TrimSpace(groups[1])
}

func TestPathWithOneReadingIsAccepted(t *testing.T) {
	inDirWith(t)
	for file, want := range map[string]string{
		"log.dirs=J\xfcrgen":                "Jürgen",
		"\uFEFFlog.dirs=Jürgen/数据":          "Jürgen/数据",
		`log.dirs=J\u00fcrgen`:              "Jürgen",
		`metadata.log.dir=voil\u00c3\u00a0`: "voilÃ\u00a0",
		`log.dirs=C\:\\Kafka\ data`:         `C:\Kafka data`,
		`log.dirs=disk#1/a \#2/o'clock`:     "disk#1/a #2/o'clock",
		"log.dirs=a, b":                     "a",
	} {
		if s := cmdtest.Settings(t, file); s.DataDir != want || len(s.Values.Warnings) > 0 {
			t.Errorf("%q: the node uses %q, and warns %q", file, s.DataDir, s.Values.Warnings)
		}
	}
}

// misreadPaths has values that are not read as they look, each with the cause, Kafka's reading and the intended one.
var misreadPaths = []struct{ written, cause, read, meant string }{
	{"Jürgen", "UTF-8", "JÃ¼rgen", "Jürgen"},
	{"voilà", "UTF-8", "voilÃ\u00a0", "voilà"},
	{"meta    # fast disk", "comment", "meta    # fast disk", "meta"},
	{"meta # 元数据", "comment", "meta # å\u0085\u0083æ\u0095°æ\u008d®", "meta"},
	{`meta # \u5143`, "comment", "meta # 元", "meta"},
	{`Users\Jürgen\kafka`, "backslashes", "UsersJÃ¼rgenkafka", "Users/Jürgen/kafka"},
	{`Users\J\u00fcrgen\kafka`, "backslashes", "UsersJürgenkafka", "Users/Jürgen/kafka"},
	{"meta\u00a0", "no-break space", "metaÂ\u00a0", "meta"},
	{"meta\xa0", "no-break space", "meta\u00a0", "meta"},
	{`meta\u00c2\u00a0`, "no-break space", "metaÂ\u00a0", "meta"},
	{"\u200bmeta", "invisible", "â\u0080\u008bmeta", "meta"},
	{`"my meta"`, "quotes", `"my meta"`, "my meta"},
}

func TestAdviceForAMisreadPathLeadsToTheIntendedOne(t *testing.T) {
	inDirWith(t)
	for _, path := range misreadPaths {
		for _, key := range []string{"metadata.log.dir", "log.dirs", "log.dir"} {
			_, err := cmdtest.ParseSettings(t, key+"="+path.written)
			cmdtest.CheckRefused(t, err, ":1: "+key, path.cause)
			if path.cause != "UTF-8" && strings.Contains(err.Error(), "8859") {
				t.Errorf("%q is called a problem of encoding: %v", path.written, err)
			}
			if s := cmdtest.Settings(t, advisedLine(t, err)); s.DataDir != path.meant || len(s.Values.Warnings) > 0 {
				t.Errorf("after the advice in %v, the node uses %q and warns %q", err, s.DataDir, s.Values.Warnings)
			}
		}
	}
}

func TestAdviceForAVariableSurvivesAShell(t *testing.T) {
	inDirWith(t)
	load := func(variable string) (config.Settings, error) {
		flags := config.NewFlags()
		flags.Environment, flags.Environ = true, []string{variable}
		return config.Load(flags)
	}
	for _, path := range misreadPaths {
		_, err := load("KAFKA_LOG_DIRS=" + path.written)
		name, value, _ := strings.Cut(advisedLine(t, err), "=")
		if !strings.HasPrefix(value, "'") { // A shell keeps backslashes and blanks only between quotes.
			value = strings.ReplaceAll(strings.Fields(value)[0], `\`, "")
		}
		if s, again := load(name + "=" + strings.Trim(value, "'")); again != nil || s.DataDir != path.meant {
			t.Errorf("after the advice in %v, the node uses %q: %v", err, s.DataDir, again)
		}
	}
}

func TestNodeWithDataInAMisreadPathStaysThere(t *testing.T) {
	for _, path := range misreadPaths {
		if runtime.GOOS == "windows" && path.cause == "quotes" {
			continue // No folder can have that name there.
		}
		for _, content := range []string{"/raft", "/meta.properties"} {
			inDirWith(t, path.read+content)
			s := cmdtest.Settings(t, "metadata.log.dir="+path.written)
			if s.DataDir != path.read || !strings.Contains(strings.Join(s.Values.Warnings, "\n"), path.cause) {
				t.Errorf("%q: the node uses %q, and warns %q", path.written, s.DataDir, s.Values.Warnings)
			}
		}
	}
}

func TestDataDecidesBetweenTwoReadings(t *testing.T) {
	for _, test := range []struct {
		line    string
		present []string
		// want is the node's directory. If isRefused, the node gets there only by following the advice.
		want      string
		isRefused bool
	}{
		{`log.dirs=\u00e4`, []string{"ä/raft", "Ã¤/raft"}, "ä", false},
		{`log.dirs=\u00e4`, []string{"ä/raft", "Ã¤/meta.properties"}, "ä", false},
		{`log.dirs=\u00e4`, []string{"Ã¤/raft"}, "Ã¤", true},
		{`log.dirs=\u00e4`, []string{"Ã¤/meta.properties"}, "Ã¤", true},
		{`log.dirs=\u00e4`, []string{"\uFFFD/raft"}, "\uFFFD", true},
		{`log.dirs=\u00c3\u00a4`, []string{"ä/raft"}, "ä", true},
		{`log.dirs=\u00c3\u00a4`, []string{"Ã¤/meta.properties", "ä/yakt/raft"}, "ä", true},
		{"\uFEFFlog.dirs=ä", []string{"Ã¤/meta.properties"}, "Ã¤", true},
		{"log.dirs=Ju00fcrgen", []string{"Jürgen/raft"}, "Jürgen", true},
		{"log.dirs=ä", []string{"ä/raft"}, "ä", true},
		{"log.dirs=ä", []string{"ä/raft", "Ã¤/raft"}, "ä", true},
		{"log.dirs=a # b", []string{"a/raft", "a # b/raft"}, "a # b", false},
		{"log.dirs=a # b", []string{"a/raft", "a # b/meta.properties"}, "a", true},
		{`metadata.log.dir=a\u00a0`, []string{"a/raft"}, "a", false},
		{"log.dirs=a,b # for brokers", nil, "a", false},
		{"log.dirs=ä\nmetadata.log.dir=a", nil, "a", false},
	} {
		inDirWith(t, test.present...)
		s, err := cmdtest.ParseSettings(t, test.line)
		if test.isRefused {
			s, err = cmdtest.ParseSettings(t, advisedLine(t, err))
		}
		if err != nil || filepath.Clean(s.DataDir) != test.want {
			t.Errorf("%+v: the node uses %q: %v", test, s.DataDir, err)
		}
	}

	if s := cmdtest.Settings(t, "log.dirs=ä # b", "-d", "other"); s.DataDir != "other" {
		t.Errorf("with -d, the node uses %q", s.DataDir)
	}
}

func TestMissingStoreIsExplainedByItsMisreadPath(t *testing.T) {
	inDirWith(t)
	const store = "listener.name.controller.ssl.keystore.location=Jürgen.pem # the key\n"
	_, err := cmdtest.ParseSettings(t, "listener.security.protocol.map=CONTROLLER:SSL\n"+store)
	cmdtest.CheckRefused(t, err, "comment", `ssl.keystore.location=J\u00fcrgen.pem`)

	cmdtest.Settings(t, store) // Without TLS, the key has no effect.

	inDirWith(t, "JÃ¼rgen.pem # the key")
	if _, err = cmdtest.ParseSettings(t, "listener.security.protocol.map=CONTROLLER:SSL\n"+store); strings.Contains(err.Error(), "comment") {
		t.Errorf("a path that exists is refused: %v", err)
	}
}

func TestAdviceShowsNoSwallowedPassword(t *testing.T) {
	_, err := cmdtest.ParseSettings(t, `log.dirs=C:\kafka\`+"\nplugin.password=hunter2")
	if cmdtest.CheckRefused(t, err, "backslashes"); strings.Contains(err.Error(), "hunter2") {
		t.Errorf("the error shows the password: %v", err)
	}
}
