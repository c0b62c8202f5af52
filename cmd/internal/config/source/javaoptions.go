package source

// This file collects the options that a JVM gets through variables, and through the files that those name.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"yakt/records/properties"
)

// scriptVariables are those that Kafka's scripts put on Java's command line, in this order.
var scriptVariables = []string{
	"KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_GC_LOG_OPTS", "KAFKA_JMX_OPTS", "KAFKA_LOG4J_OPTS", optsVariable, "EXTRA_ARGS",
}

// optionVariables are all variables with options for Java. Later ones override earlier ones.
var optionVariables = slices.Concat([]string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS"}, scriptVariables, []string{"_JAVA_OPTIONS"})

// JavaOptions returns the options of a JVM that Kafka's scripts start with these variables. Later ones override earlier ones.
// An option that names a file with further options is replaced by those, unless the file cannot be read.
func JavaOptions(environ []string) (options []string) {
	env := parseEnviron(environ)
	for _, variable := range optionVariables {
		options = append(options, optionsIn(variable, env[variable])...)
	}
	return options
}

// commentLine matches a comment in a file of options.
var commentLine = regexp.MustCompile(`(?m)(^|\s)#.*$`)

// optionsIn returns the options in the text of one variable.
func optionsIn(variable, text string) (options []string) {
	split := splitQuoted
	if slices.Contains(scriptVariables, variable) {
		split = strings.Fields // The scripts remove no quotes.
	}

	for _, option := range split(text) {
		if file, isFile := optionFile(option); isFile {
			if content, err := properties.ReadText(file); err == nil {
				options = append(options, splitQuoted(commentLine.ReplaceAllString(content, ""))...)
				continue
			}
		}
		options = append(options, option)
	}
	return options
}

// optionFile returns the file that an option names, if that has further options.
func optionFile(option string) (file string, isFile bool) {
	if file, isFile = strings.CutPrefix(option, "@"); isFile {
		return file, true
	}
	return strings.CutPrefix(option, "-XX:VMOptionsFile=")
}

// checkOptionFiles returns an error for the first file with options that has not been read. It may have some for TLS.
func (l *List) checkOptionFiles() error {
	for _, variable := range optionVariables {
		for _, option := range optionsIn(variable, l.env[variable]) {
			if _, isFile := optionFile(option); isFile {
				return fmt.Errorf("%s: %w %s: the file is unreadable, or named in another such file; put its options into the variable",
					variable, ErrJavaOption, option)
			}
		}
	}
	return nil
}

// variableWith returns the variable whose value for a system property counts.
func (l *List) variableWith(property string) string {
	for _, variable := range slices.Backward(optionVariables) {
		if _, isSet := systemProperties(optionsIn(variable, l.env[variable]))[property]; isSet {
			return variable
		}
	}
	return optsVariable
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
