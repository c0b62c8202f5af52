//go:build unix

package jvm

import (
	"path/filepath"
	"strings"
	"testing"
)

// javaWithLocale installs a stand-in for Java on a system that has one UTF-8 locale. With other arguments than those of
// FindJava, it prints the locale and the options that it gets.
func javaWithLocale(t *testing.T, home, version, installed string) {
	write(t, filepath.Join(home, "bin", "java"), `#!/bin/sh
[ $# = 0 ] && echo "$LC_ALL|$JAVA_TOOL_OPTIONS|$JDK_JAVA_OPTIONS|$_JAVA_OPTIONS" && exit
[ "$LC_ALL" = `+installed+` ] && echo 'sun.jnu.encoding = UTF-8' || echo 'sun.jnu.encoding = ANSI_X3.4-1968'
echo 'openjdk version "`+version+`"'
`)
}

func TestJavaGetsAUTF8LocaleAndOnlyItsOwnOptions(t *testing.T) {
	for _, name := range sharedVariables {
		t.Setenv(name, "-XX:+UseG1GC")
	}
	for _, c := range []struct{ installed, shell, options, wantEnv, wantErr string }{
		{"C.UTF-8", "", "", "C.UTF-8|||", ""},
		{"C.UTF-8", "tr_TR.UTF-8", "-Xmx2g", "C.UTF-8|||-Xmx2g", ""},
		{"en_US.UTF-8", "en_US.UTF-8", "", "en_US.UTF-8|||", ""},
		{"en_US.UTF-8", "C", "", "C|||", "set LC_ALL to a UTF-8 locale"},
	} {
		home := t.TempDir()
		javaWithLocale(t, home, "17", c.installed)
		t.Setenv("JAVA_HOME", home)
		t.Setenv("LC_ALL", c.shell)
		t.Setenv(OptionsVariable, c.options)
		java, err := FindJava(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		if env, err := java.Command(t.Context()).Output(); strings.TrimSpace(string(env)) != c.wantEnv {
			t.Errorf("%+v: the JVM gets %q: %v", c, env, err)
		}
		err = java.CheckPath("/srv/josé")
		if (err != nil) != (c.wantErr != "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%+v: a path with an accent gets %v", c, err)
		}
		if err := java.CheckPath("/srv/jose"); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
		if java.CheckPath("/srv/jos\xe9") == nil {
			t.Errorf("%+v: a path in ISO 8859-1 passes", c)
		}
	}
}

func TestHomebrewsJavaReplacesAnUnusableOneOnThePath(t *testing.T) {
	prefix, system := t.TempDir(), t.TempDir()
	javaWithLocale(t, filepath.Join(prefix, "opt", "openjdk@11"), "11", utf8Locale)
	javaWithLocale(t, filepath.Join(prefix, "opt", "openjdk@21"), "21", utf8Locale)
	t.Setenv("HOMEBREW_PREFIX", prefix)
	t.Setenv("JAVA_HOME", "")
	t.Setenv("PATH", filepath.Join(system, "bin"))
	expect := func(situation string, want int) {
		t.Helper()
		if java, err := FindJava(t.Context()); java.Version != want {
			t.Errorf("%s: got Java %d, want %d: %v", situation, java.Version, want, err)
		}
	}

	expect("nothing on the PATH", 21)
	write(t, filepath.Join(system, "bin", "java"), "#!/bin/sh\necho 'Unable to locate a Java Runtime.'; exit 1\n")
	expect("the placeholder of macOS", 21)
	javaWithLocale(t, system, "17", utf8Locale)
	expect("a usable one on the PATH", 17)
	t.Setenv("JAVA_HOME", filepath.Join(prefix, "opt", "openjdk@11"))
	expect("an old one that the user has chosen", 0)
}

func TestFolderThatBreaksAClassPathIsRefused(t *testing.T) {
	for folder, isRefused := range map[string]bool{"a:b": true, "new!": true, "😀": true, "a!b": false, "josé 张 #1%": false} {
		home := filepath.Join(folderWith(t, folder+"/kafka_2.13-4.4.0.jar"), folder)
		if _, err := FindRelease(home); (err != nil) != isRefused {
			t.Errorf("%s: %v", folder, err)
		}
	}
}
