package apache

import (
	"path/filepath"
	"testing"
)

// Oldest is the oldest release of Kafka that YAKt supports.
const Oldest = kafka39

// Libs returns the directory with the jars of a release of Kafka, and downloads them if necessary.
func Libs(version string) (string, error) { return fetch(version) }

// LibsFor is Libs for a test, which it skips if the machine lacks Java or Maven.
func LibsFor(t testing.TB, version string) string {
	t.Helper()
	return filepath.Dir(classpath(t, version))
}
