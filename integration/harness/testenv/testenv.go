// Package testenv makes tests independent of the shell that runs them. Importing it removes YAKt's and Kafka's settings from the
// environment of the test process, exempts the tests' own servers from proxies, and gives the property tests a fixed seed.
//
// Package harness imports it. TestTestsIgnoreTheCallersSettings names any other package that has to.
package testenv

import (
	"cmp"
	"os"
	"path"
	"slices"
	"strings"
)

// settings has patterns for the variables that change what the program does. The other YAKT_ variables are for tests.
var settings = []string{
	"YAKT_SERVER", "YAKT_COMMAND_CONFIG", "YAKT_ENVIRONMENT", "YAKT_IMAGE", "YAKT_TAKE_OVER", "YAKT_HEALTH_PROBES_ONLY",
	"YAKT_SHADOW_TOKEN", "YAKT_ACCEPT_LOSS", "YAKT_OPTS", "YAKT_JAVA_*", "YAKT_EXIT_WITH_STDIN",
	"YAKT_BACKUPS", "YAKT_DEV_*", "YAKTTEST_*", "KAFKA_*", "CLUSTER_ID", "STRIMZI_*", "KUBERNETES_*", "NOTIFY_SOCKET",
	"HOMEBREW_PREFIX", "CLASSPATH", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS",
	"GOGC", "GOMEMLIMIT", "TERM", "COLUMNS", "COMP_YAKT_WORDS",
}

// testHosts has the addresses and domains of the servers that tests start or invent.
var testHosts = []string{
	"localhost", "127.0.0.1", "::1", "0.0.0.0", "127.0.0.0/8",
	"198.18.0.0/15", "10.77.0.0/16", "10.78.0.0/16", ".cluster.local", // network namespaces and pods
	"192.0.2.0/24", ".test", ".example", ".invalid",
}

func init() {
	removeSettings()
	bypassProxies()
	seedPropertyTests()
}

// Removes reports whether tests run without the caller's value of a variable.
func Removes(variable string) bool {
	return slices.ContainsFunc(settings, func(pattern string) bool {
		matches, _ := path.Match(pattern, variable) // The patterns are valid.
		return matches
	})
}

func removeSettings() {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); Removes(name) {
			os.Unsetenv(name)
		}
	}
}

// bypassProxies keeps the tests' requests away from the caller's proxies. Those stay set, because some tests download packages.
func bypassProxies() {
	existing := cmp.Or(os.Getenv("NO_PROXY"), os.Getenv("no_proxy"))
	hosts := strings.TrimPrefix(existing+","+strings.Join(testHosts, ","), ",")
	if existing == "*" { // curl and Python understand this only by itself.
		hosts = existing
	}
	os.Setenv("NO_PROXY", hosts)
	os.Setenv("no_proxy", hosts)
}
