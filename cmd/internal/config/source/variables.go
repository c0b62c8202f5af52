package source

// This file turns KAFKA_* variables into properties, as the apache/kafka image does: KAFKA_NODE_ID=1 is node.id=1.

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

// serviceLink matches NAME=VALUE of the variables that Kubernetes adds for each Service. If the Service is called
// kafka, they look like properties: KAFKA_SERVICE_HOST, KAFKA_PORT_9092_TCP or KAFKA_PORT=tcp://….
var serviceLink = regexp.MustCompile(`^\w+_(SERVICE_(HOST|PORT\w*)=|PORT_\d+_(TCP|UDP|SCTP)\w*=|PORT=(tcp|udp|sctp)://)`)

// addVariables adds the properties in the KAFKA_* variables.
func (l *List) addVariables() error {
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(l.env)) {
		value := l.env[name]
		key, isProperty := propertyKey(name, value)
		if !isProperty {
			continue
		}

		// The image appends each variable as a line to the properties file. So backslashes, line breaks and the
		// encoding must count as they do there.
		line := key + "=" + value
		count, err := l.addProperties([]byte(line), Origin{Kind: Variable, Name: name})
		problems = append(problems, err)
		if count > 1 {
			l.warn("%s has several lines, and each is read as a property; "+
				"for one value, end each line but the last with a backslash", name)
		}
	}
	return errors.Join(problems...)
}

// propertyKey returns the key for which a variable stands. It returns false if the variable is no property.
func propertyKey(name, value string) (string, bool) {
	key, hasPrefix := strings.CutPrefix(name, "KAFKA_")
	if !hasPrefix || slices.Contains(notProperties, name) || serviceLink.MatchString(name+"="+value) {
		return "", false
	}

	// One underscore stands for a dot, two for an underscore, and three for a dash.
	key = strings.ToLower(key)
	key = strings.ReplaceAll(key, "_", ".")
	key = strings.ReplaceAll(key, "...", "-")
	key = strings.ReplaceAll(key, "..", "_")
	return key, true
}
