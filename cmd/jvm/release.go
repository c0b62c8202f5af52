package jvm

// This file finds the jars of a release of Kafka, and the metadata.version that it supports.

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"yakt/records"
)

const (
	// oldestRelease is the oldest release of Kafka whose brokers work with YAKt.
	oldestRelease = "3.9"
	// downloadRemedy ends each error about a missing or unsupported release.
	downloadRemedy = "unpack a binary release of Kafka 3.9 or 4 and name its folder, or download one with `yakt get-kafka` and name its version"
)

var (
	// serverJar matches the name of the jar with Kafka's server. Its groups are the whole, the major and the minor version.
	serverJar = regexp.MustCompile(`^kafka_2\.\d+-((\d{1,4})\.(\d{1,4})\..*)\.jar$`)
	// extraJar matches the jars that Kafka's scripts leave off the class path.
	extraJar = regexp.MustCompile(`-(test|test-sources|sources|src|scaladoc|javadoc)\.jar$`)
	// confluentBuild matches the name of a jar of Confluent Platform, whose releases have numbers of their own.
	confluentBuild = regexp.MustCompile(`-(ccs|ce)[.-]`)
	// confluentServer matches that of its commercial broker, which needs Confluent's own controller.
	confluentServer = regexp.MustCompile(`-ce[.-]`)
	// breaksClassPath matches what keeps Java from reading the jars in a folder: the separator of a class path, that of a URL
	// into a jar, and characters beyond 16 bits, such as emoji.
	breaksClassPath = regexp.MustCompile(string(filepath.ListSeparator) + `|![/\\]|[^\x00-\x{FFFF}]`)
)

// kafkaInConfluent has the major version of Kafka for one of Confluent Platform. Their minor versions agree.
var kafkaInConfluent = map[string]string{"7": "3", "8": "4"}

// jarFolders has the places of the jars in a release of Apache, a folder of jars, Homebrew's package and Confluent's archive.
var jarFolders = []string{"libs", ".", "libexec/libs", "share/java/kafka"}

// A Release is an unpacked release of Kafka.
type Release struct {
	// Home is the absolute path of its folder.
	Home string
	// Version is a text such as 4.4.0.
	Version string
	// MetadataVersion is the newest one that both the release and YAKt support.
	MetadataVersion records.MetadataVersion
	// jars has the absolute paths, sorted by name.
	jars []string
}

// ClassPath returns the value for the option -cp.
func (r Release) ClassPath() string { return strings.Join(r.jars, string(filepath.ListSeparator)) }

// FindRelease returns the release in a folder. It refuses one whose brokers do not work with YAKt.
func FindRelease(home string) (Release, error) {
	info, err := os.Stat(home)
	if err != nil {
		return Release{}, fmt.Errorf("cannot find Kafka: %w; %s", err, downloadRemedy)
	}
	if !info.IsDir() {
		return Release{}, fmt.Errorf("%s is a file; %s", home, downloadRemedy)
	}
	absolute, err := filepath.Abs(home)
	if err != nil {
		return Release{}, err
	}
	if obstacle := breaksClassPath.FindString(absolute + string(filepath.Separator)); obstacle != "" {
		return Release{}, fmt.Errorf("a class path cannot contain %s, because of the %q; rename the folder", absolute, obstacle)
	}

	for _, folder := range jarFolders {
		dir := filepath.Join(absolute, folder)
		jars := jarsIn(dir)
		servers := slices.DeleteFunc(slices.Clone(jars), func(name string) bool { return !IsServerJar(name) })
		if len(servers) > 1 {
			return Release{}, fmt.Errorf("%s mixes several releases of Kafka (%s); unpack each into its own folder", dir, strings.Join(servers, ", "))
		}
		if len(servers) == 1 {
			return newRelease(absolute, dir, servers[0], jars)
		}
	}
	return Release{}, fmt.Errorf("%s contains no Kafka: neither it nor its folder libs has a jar like kafka_2.13-4.4.0.jar; %s", home, downloadRemedy)
}

// jarsIn returns the sorted names of the jars that belong on the class path. A folder that cannot be read has none.
func jarsIn(dir string) (names []string) {
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if name := entry.Name(); strings.HasSuffix(name, ".jar") && !extraJar.MatchString(name) {
			names = append(names, name)
		}
	}
	return names
}

func newRelease(home, dir, server string, jars []string) (Release, error) {
	release := Release{Home: home, Version: serverJar.FindStringSubmatch(server)[1]}
	level, isKnown := MetadataVersionOf(server)
	oldest, _ := records.ParseMetadataVersion(oldestRelease)
	if !isKnown || level < oldest || confluentServer.MatchString(server) {
		return Release{}, fmt.Errorf("%s has Kafka %s, which YAKt does not support; %s", dir, release.Version, downloadRemedy)
	}

	release.MetadataVersion = level
	for _, name := range jars {
		release.jars = append(release.jars, filepath.Join(dir, name))
	}
	return release, nil
}

// IsServerJar reports whether a file name is that of the jar with Kafka's server.
func IsServerJar(name string) bool { return serverJar.MatchString(name) }

// MetadataVersionOf returns the newest version that both YAKt and the release of a server's jar support. The name must
// satisfy IsServerJar.
func MetadataVersionOf(jar string) (version records.MetadataVersion, isKnown bool) {
	groups := serverJar.FindStringSubmatch(jar)
	major, minor := groups[2], groups[3]
	if confluentBuild.MatchString(jar) {
		major = kafkaInConfluent[major]
	}

	// A release supports the versions of the earlier ones with its major version. So one that is newer than YAKt gets those.
	newest, _ := strconv.Atoi(minor)
	for earlier := newest; earlier >= 0; earlier-- {
		if version, err := records.ParseMetadataVersion(fmt.Sprintf("%s.%d", major, earlier)); err == nil {
			return min(version, records.LatestMetadataVersion), true
		}
	}
	return 0, false
}
