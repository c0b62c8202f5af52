package config

// Strimzi starts each node with a properties file in a fixed place of its pod. This file lets commands find it there.

import (
	"os"
	"slices"
	"strings"
)

// strimziFile is where the start script of Strimzi's image puts the node's properties.
const strimziFile = "/tmp/strimzi.properties"

// StrimziFile returns the properties file of the node if a process with these variables runs in one of Strimzi's pods.
// Otherwise it returns "". Anybody can write to /tmp, so the file alone proves nothing.
func StrimziFile(environ []string) string {
	setByStrimzi := func(entry string) bool { return strings.HasPrefix(entry, "STRIMZI_KAFKA_GC_LOG_ENABLED=") }
	if !slices.ContainsFunc(environ, setByStrimzi) {
		return ""
	}
	if _, err := os.Stat(strimziFile); err != nil {
		return ""
	}
	return strimziFile
}
