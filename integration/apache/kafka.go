package apache

// This file downloads Kafka's jars through Maven, once per version.

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"yakt/cmd/jvm"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// Current is the version of Kafka that YAKt follows. All tests use its brokers and tools, except
// those with olderBrokers.
const Current = "4.4.0"

// latestLevel is the metadata.version with which Apache's tools of the version Current start a
// cluster.
const latestLevel = "4.4-IV2"

// kafka39 is the version with which the tests check the oldest release that YAKt supports.
const kafka39 = "3.9.1"

// olderBrokers lists further versions whose brokers work with YAKt, and the highest
// metadata.version of each. Earlier versions lack features that YAKt requires.
var olderBrokers = []struct{ version, level string }{
	{"4.0.2", "4.0-IV3"},
	{"4.1.2", "4.1-IV1"},
	{"4.2.2", "4.2-IV1"},
	{"4.3.2", "4.3-IV0"},
	{kafka39, "3.9-IV0"},
}

// fetchTimeout limits a download of 60 MB. It ends before the default timeout of `go test`. Maven
// keeps the jars that it got, so the next attempt continues.
const fetchTimeout = 5 * time.Minute

// installs remembers the result of fetch for each version, so that a process calls it only once.
var installs sync.Map // version → func() (string, error)

// needJava fails a quick test, and skips one that cannot start a JVM. Each start of a JVM calls it.
// A test calls it earlier if much happens before that.
func needJava(t testing.TB) {
	t.Helper()
	tier.NotQuick(t)
	if _, err := findJava(); err != nil {
		tier.Lacks(t, tier.Program, "the tests with Apache Kafka need Java: %v", err)
	}
}

var findJava = sync.OnceValues(func() (jvm.Java, error) { return jvm.FindJava(context.Background()) })

// Classpath returns the classpath of the version Current.
func Classpath(t testing.TB) string { return classpath(t, Current) }

// classpath returns Kafka's classpath and downloads Kafka if necessary.
func classpath(t testing.TB, version string) string {
	t.Helper()
	needJava(t)
	install, _ := installs.LoadOrStore(version, sync.OnceValues(func() (string, error) { return fetch(version) }))
	libs, err := install.(func() (string, error))()
	if err != nil {
		tier.Lacks(t, tier.Program, "the download of Apache Kafka %s needs Maven and its repository: %v", version, err)
	}
	return filepath.Join(libs, "*")
}

// Download returns the directory of the jars that a Maven POM depends on, and downloads them if
// necessary. The name is for the cache and for messages.
func Download(t testing.TB, name string, pom []byte) string {
	t.Helper()
	needJava(t)
	libs, err := download(fmt.Sprintf("%s-%08x", name, crc32.ChecksumIEEE(pom)), pom)
	if err != nil {
		tier.Lacks(t, tier.Program, "the download of Apache Kafka %s needs Maven and its repository: %v", name, err)
	}
	return libs
}

// fetch returns the directory of Kafka's jars and downloads them if necessary.
func fetch(version string) (libs string, err error) {
	description, err := pom(version)
	if err != nil {
		return "", err
	}
	return download(version, description)
}

// download fills a directory of the cache, unless it exists. If several processes call it at once,
// one downloads and the others wait. The directory gets its final name only when it is complete.
func download(name string, description []byte) (libs string, err error) {
	cache, err := cacheDir()
	if err != nil {
		return "", err
	}
	home := filepath.Join(cache, name)
	libs = filepath.Join(home, "libs")
	if err := os.MkdirAll(cache, 0o755); err != nil {
		return "", err
	}
	lock, err := harness.LockFile(home + ".lock")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if _, err := os.Stat(libs); err == nil {
		return libs, nil
	}

	work, err := os.MkdirTemp(cache, name+".part-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }() // after a success, work has its final name
	if err := os.WriteFile(filepath.Join(work, "pom.xml"), description, 0o644); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	mvn := exec.CommandContext(ctx, "mvn", "-q", "-B", "dependency:copy-dependencies",
		"-DoutputDirectory="+filepath.Join(work, "libs"))
	mvn.Dir, mvn.WaitDelay = work, time.Second
	if output, err := mvn.CombinedOutput(); err != nil {
		return "", fmt.Errorf("mvn dependency:copy-dependencies: %w\n%s", err, output)
	}
	if err := os.Rename(work, home); err != nil {
		return "", err
	}
	return libs, nil
}

// cacheDir returns the directory that keeps Kafka between test runs.
func cacheDir() (string, error) {
	if dir := os.Getenv("YAKT_KAFKA_CACHE"); dir != "" {
		return filepath.Abs(dir)
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("%w; set YAKT_KAFKA_CACHE to a directory", err)
	}
	return filepath.Join(dir, "yakt", "kafka"), nil
}

// project is the part of a Maven POM that copy-dependencies needs.
type project struct {
	XMLName      xml.Name     `xml:"http://maven.apache.org/POM/4.0.0 project"`
	ModelVersion string       `xml:"modelVersion"`
	GroupID      string       `xml:"groupId"`
	ArtifactID   string       `xml:"artifactId"`
	Version      string       `xml:"version"`
	Packaging    string       `xml:"packaging"`
	Dependencies []dependency `xml:"dependencies>dependency"`
}

type dependency struct {
	GroupID    string     `xml:"groupId"`
	ArtifactID string     `xml:"artifactId"`
	Version    string     `xml:"version"`
	Exclusions []artifact `xml:"exclusions>exclusion"`
}

type artifact struct {
	GroupID    string `xml:"groupId"`
	ArtifactID string `xml:"artifactId"`
}

// pom returns a Maven POM that depends on Kafka's server and tools, and on a logger. Only Current
// has the shell, because Maven's repository lacks that of some other versions.
func pom(version string) ([]byte, error) {
	const log4j = "2.24.3"
	// Kafka 3.9 brings another logger. The JVM might choose that one, and the brokers' logs would be empty.
	otherLogger := []artifact{{"org.slf4j", "slf4j-reload4j"}}
	dependencies := []dependency{
		{"org.apache.kafka", "kafka_2.13", version, otherLogger},
		{"org.apache.kafka", "kafka-tools", version, otherLogger},
		{"org.apache.logging.log4j", "log4j-slf4j-impl", log4j, nil},
		{"org.apache.logging.log4j", "log4j-core", log4j, nil},
	}
	if version == Current {
		dependencies = append(dependencies, dependency{"org.apache.kafka", "kafka-shell", version, nil})
	}
	return xml.MarshalIndent(project{
		ModelVersion: "4.0.0", GroupID: "yakt", ArtifactID: "kafka", Version: version, Packaging: "pom",
		Dependencies: dependencies,
	}, "", "  ")
}
