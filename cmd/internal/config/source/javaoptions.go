package source

// This file collects the options that a JVM gets through variables.

import (
	"regexp"
	"slices"
	"strings"
)

// JavaOptions returns the options of a JVM that Kafka's scripts start with these variables. Later ones override earlier ones.
func JavaOptions(environ []string) []string {
	env := parseEnviron(environ)
	return slices.Concat(
		splitQuoted(env["JAVA_TOOL_OPTIONS"]),
		splitQuoted(env["JDK_JAVA_OPTIONS"]),
		strings.Fields(env[optsVariable]), // The scripts split this one, and remove no quotes.
		splitQuoted(env["_JAVA_OPTIONS"]),
	)
}

var (
	// quotedPart matches text in either kind of quotes. One of its two groups has that text.
	quotedPart = regexp.MustCompile(`"([^"]*)"|'([^']*)'`)
	// javaOption matches an option, which has white space only within quotes.
	javaOption = regexp.MustCompile(`(?:` + quotedPart.String() + `|\S)+`)
)

// splitQuoted splits one of Java's own variables into options, and removes their quotes.
func splitQuoted(text string) (options []string) {
	for _, option := range javaOption.FindAllString(text, -1) {
		options = append(options, quotedPart.ReplaceAllString(option, "$1$2"))
	}
	return options
}
