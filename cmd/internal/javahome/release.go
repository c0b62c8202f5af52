package javahome

// This file chooses the metadata.version for a format that names none. Kafka's tool takes the newest one of its own
// release. YAKt's default may be too new for the brokers of that release, and a cluster cannot lower its version.

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"yakt/cmd/jvm"
	"yakt/records"
)

// defaultMetadataVersion returns the newest version that both YAKt and the Kafka on the class path support.
func (p process) defaultMetadataVersion() (records.MetadataVersion, error) {
	jar := p.findServerJar()
	if jar == "" {
		return records.DefaultMetadataVersion, nil
	}

	if version, isKnown := jvm.MetadataVersionOf(jar); isKnown {
		return version, nil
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
			if name := filepath.Base(jar); jvm.IsServerJar(name) {
				return name
			}
		}
	}
	return ""
}
