package jvm

import (
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	_ "yakt/integration/harness/testenv"
	"yakt/records/properties"
)

// write creates a file and its folders.
func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

// folderWith returns a folder with some empty files.
func folderWith(t *testing.T, files ...string) string {
	dir := t.TempDir()
	for _, file := range files {
		write(t, filepath.Join(dir, file), "")
	}
	return dir
}

func TestReleaseGetsItsMetadataVersionOrIsRefused(t *testing.T) {
	for files, want := range map[string]string{
		"libs/kafka_2.13-4.4.0.jar":                                   "4.4-IV2",
		"kafka_2.13-4.1.2.jar":                                        "4.1-IV1",
		"libexec/libs/kafka_2.13-4.0.0.jar":                           "4.0-IV3",
		"libs/kafka_2.12-3.9.1.jar libs/kafka_2.12-3.9.1-sources.jar": "3.9-IV0",
		"share/java/kafka/kafka_2.13-7.9.1-ccs.jar":                   "3.9-IV0",
		"libs/kafka_2.13-4.9.0.jar":                                   "4.4-IV2",

		"libs/kafka_2.13-3.8.1.jar":                 "Kafka 3.8.1, which YAKt does not support",
		"libs/kafka_2.13-2.8.0.jar":                 "Kafka 2.8.0, which YAKt does not support",
		"libs/kafka_2.13-5.0.0.jar":                 "Kafka 5.0.0, which YAKt does not support",
		"libs/kafka_2.13-8.0.0-ce.jar":              "Kafka 8.0.0-ce, which YAKt does not support",
		"libs/kafka-clients-4.4.0.jar":              "contains no Kafka",
		"kafka_2.13-4.4.0.jar kafka_2.13-3.9.1.jar": "mixes several releases",
	} {
		release, err := FindRelease(folderWith(t, strings.Fields(files)...))
		got := release.MetadataVersion.String()
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", files, got, want)
		}
	}

	packed := filepath.Join(folderWith(t, "kafka.tgz"), "kafka.tgz")
	if _, err := FindRelease(packed); err == nil || !strings.Contains(err.Error(), "is a file; unpack") {
		t.Errorf("for an archive: %v", err)
	}
}

func TestJavaMustRunAndBeRecent(t *testing.T) {
	if runtime.GOOS == "windows" {
		return // The stand-ins for Java are shell scripts.
	}
	behind := folderWith(t, "bin/java")
	for script, want := range map[string]string{
		`echo 'openjdk version "17.0.15" 2025-04-15' >&2`:                     "bin/java",
		`echo '  java.home = ` + behind + `'; echo 'openjdk version "25-ea"'`: behind,
		`echo 'openjdk version "11.0.2" 2019-01-15' >&2`:                      "is Java 11, which is too old",
		`echo 'java version "1.8.0_402"' >&2`:                                 "is Java 8, which is too old",
		`echo hello`:                                                          "prints no version",
		`echo 'Unable to locate a Java Runtime' >&2; exit 1`:                  "Unable to locate",
	} {
		home := t.TempDir()
		write(t, filepath.Join(home, "bin", "java"), "#!/bin/sh\n"+script+"\n")
		t.Setenv("JAVA_HOME", home)
		java, err := FindJava(t.Context())
		got := java.Path
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) || (err == nil) != (java.Version >= minJava) {
			t.Errorf("%s: got %q, want %q", script, got, want)
		}
	}

	t.Setenv("PATH", t.TempDir())
	t.Setenv("HOMEBREW_PREFIX", t.TempDir())
	for home, want := range map[string]string{"": "no java on the PATH; install Java 17", t.TempDir(): "has no bin/java"} {
		t.Setenv("JAVA_HOME", home)
		if _, err := FindJava(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestFormatKeepsItsClustersDirectoryAndRefusesAnothers(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "broker", "data")
	format := func(clusterID string) (string, error) {
		err := Format(dir, clusterID, 101)
		meta, _ := os.ReadFile(filepath.Join(dir, "meta.properties"))
		return string(meta), err
	}

	first, err := format("one")
	if err != nil || !strings.Contains(first, "node.id=101\n") || !strings.Contains(first, "directory.id=") {
		t.Fatalf("the first format has written %q: %v", first, err)
	}
	if again, err := format("one"); err != nil || again != first {
		t.Errorf("the second format has written %q: %v", again, err)
	}
	if other, err := format("two"); err == nil || other != first {
		t.Errorf("the format for another cluster has written %q: %v", other, err)
	}
}

func TestPropertiesAreReadAsTheyWereWritten(t *testing.T) {
	want := map[string]string{
		"path": `C:\data\new`, "lines": "a\nlisteners=b", "text": "  grün 😀 ", "#odd key=:": "x=y", "empty": "",
	}
	list, err := properties.Parse([]byte(PropertiesText(want)), properties.Latin1)
	got := map[string]string{}
	for _, property := range list {
		got[property.Key] = property.Value
	}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q, want %q: %v", got, want, err)
	}
}
