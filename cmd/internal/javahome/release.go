package javahome

// This file chooses the metadata.version for a format that names none. Kafka's tool takes the newest one of its own
// release. YAKt's default may be too new for the brokers of that release, and a cluster cannot lower its version.

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"yakt/records"
)

// serverJar matches the name of the jar with Kafka's server. Its groups are the major and the minor version.
var serverJar = regexp.MustCompile(`^kafka_2\.\d+-(\d{1,4})\.(\d{1,4})\..*jar$`)

// confluentBuild matches the name of a jar of Confluent Platform, whose releases have numbers of their own.
var confluentBuild = regexp.MustCompile(`-(ccs|ce)[.-]`)

// kafkaInConfluent has the major version of Kafka for one of Confluent Platform. Their minor versions agree.
var kafkaInConfluent = map[string]string{"7": "3", "8": "4"}

// defaultMetadataVersion returns the newest version that both YAKt and the Kafka on the class path support.
func (p process) defaultMetadataVersion() (records.MetadataVersion, error) {
	jar := p.findServerJar()
	if jar == "" {
		return records.DefaultMetadataVersion, nil
	}

	groups := serverJar.FindStringSubmatch(jar)
	major, minor := groups[1], groups[2]
	if confluentBuild.MatchString(jar) {
		major = kafkaInConfluent[major]
	}

	// A release supports the versions of the earlier ones with its major version. So one that is newer than YAKt gets those.
	newest, _ := strconv.Atoi(minor)
	for earlier := newest; earlier >= 0; earlier-- {
		if version, err := records.ParseMetadataVersion(fmt.Sprintf("%s.%d", major, earlier)); err == nil {
			return min(version, records.LatestMetadataVersion), nil
		}
	}
	return 0, fmt.Errorf("cannot determine the metadata.version for %s; add --release-version with the brokers' release of "+
		"Apache Kafka, from %v to %v", jar, records.MinMetadataVersion, records.LatestMetadataVersion)
}

// findServerJar returns the name of the jar with Kafka's server, or "" if the class path has none.
func (p process) findServerJar() string {
	classPath := cmp.Or(p.line.classPath, variable(p.environ, "CLASSPATH"))
	for _, entry := range filepath.SplitList(classPath) {
		jars := []string{entry}
		if strings.HasSuffix(entry, "*") {
			jars, _ = filepath.Glob(entry) // An entry that is no valid pattern has no match.
		}
		for _, jar := range jars {
			if name := filepath.Base(jar); serverJar.MatchString(name) {
				return name
			}
		}
	}
	return ""
}
