package source

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// notProperties lists the KAFKA_* variables that the image uses for other purposes.
var notProperties = []string{
	"KAFKA_VERSION", optsVariable, "KAFKA_HEAP_OPTS", "KAFKA_LOG4J_OPTS", "KAFKA_JMX_OPTS", "KAFKA_JMX_HOSTNAME",
	"KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_GC_LOG_OPTS", "KAFKA_LOG4J_ROOT_LOGLEVEL", "KAFKA_LOG4J_LOGGERS",
	"KAFKA_TOOLS_LOG4J_LOGLEVEL",
}

// serviceLink matches the variables that Kubernetes adds for each Service. They begin with KAFKA_ if
// its name does.
var serviceLink = regexp.MustCompile(`^\w+_(SERVICE_(HOST|PORT\w*)=|PORT_\d+_(TCP|UDP|SCTP)\w*=|PORT=(tcp|udp|sctp)://)`)

// addVariables adds the KAFKA_* variables. The image appends each as a line to the properties file,
// so backslashes, line breaks and the encoding count as they do there.
func (l *List) addVariables() error {
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(l.env)) {
		key, ok := strings.CutPrefix(name, "KAFKA_")
		if !ok || slices.Contains(notProperties, name) || serviceLink.MatchString(name+"="+l.env[name]) {
			continue
		}
		key = strings.ReplaceAll(strings.ToLower(key), "_", ".")
		key = strings.ReplaceAll(strings.ReplaceAll(key, "...", "-"), "..", "_")
		n, err := l.addProperties([]byte(key+"="+l.env[name]), Origin{Kind: Variable, Name: name})
		problems = append(problems, err)
		if n > 1 {
			l.warn("%s has several lines, and each is read as a property; "+
				"for one value, end each line but the last with a backslash", name)
		}
	}
	return errors.Join(problems...)
}
