package javahome

// This file reads the options of `kafka-storage.sh format`, in the forms that Kafka's parser accepts: -t ID, -t=ID,
// -tID, --cluster-id ID, --cluster-id=ID, the beginning of a long name, and @FILE with one argument on each line.

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"yakt/records/properties"
)

// formatOptions are the options of a format.
type formatOptions struct {
	file           string
	clusterID      string
	releaseVersion string
	// features has each NAME=LEVEL.
	features []string
	// users has each entry of --add-scram.
	users []string
	// initialControllers is a list of ID@HOST:PORT:DIRECTORY.
	initialControllers   string
	standalone           bool
	noInitialControllers bool
	ignoreFormatted      bool
	wantsHelp            bool
}

// An option is one of the options of a format. Exactly one of its pointers is set, which says what it takes.
type option struct {
	short, long string
	flag        *bool
	value       *string
	values      *[]string
}

// table returns all options, bound to the fields of o.
func (o *formatOptions) table() []option {
	return []option{
		{short: "-c", long: "--config", value: &o.file},
		{short: "-t", long: "--cluster-id", value: &o.clusterID},
		{short: "-r", long: "--release-version", value: &o.releaseVersion},
		{short: "-f", long: "--feature", values: &o.features},
		{short: "-S", long: "--add-scram", values: &o.users},
		{short: "-I", long: "--initial-controllers", value: &o.initialControllers},
		{short: "-s", long: "--standalone", flag: &o.standalone},
		{short: "-N", long: "--no-initial-controllers", flag: &o.noInitialControllers},
		{short: "-g", long: "--ignore-formatted", flag: &o.ignoreFormatted},
		{short: "-h", long: "--help", flag: &o.wantsHelp},
	}
}

// parseFormatOptions reads the arguments after the word format. It goes on after an error, to find the file. If that
// is a broker's, Kafka's own tool judges the options, and may know more of them.
func parseFormatOptions(args []string) (options formatOptions, firstErr error) {
	args, firstErr = expandArgumentFiles(args)
	for len(args) > 0 {
		var err error
		args, err = options.parseNext(args)
		firstErr = cmp.Or(firstErr, err)
	}
	return options, firstErr
}

// expandArgumentFiles replaces each @FILE by the lines of that file.
func expandArgumentFiles(args []string) (expanded []string, firstErr error) {
	for _, arg := range args {
		file, isFile := strings.CutPrefix(arg, "@")
		if !isFile {
			expanded = append(expanded, arg)
			continue
		}

		text, err := properties.ReadText(file)
		firstErr = cmp.Or(firstErr, err)
		for line := range strings.Lines(text) {
			expanded = append(expanded, strings.TrimRight(line, "\r\n"))
		}
	}
	return expanded, firstErr
}

// parseNext reads the first option with its value, and returns the arguments after them.
func (o *formatOptions) parseNext(args []string) (rest []string, err error) {
	rest = args[1:]
	if !strings.HasPrefix(args[0], "-") {
		// The argument may be a part of a password, so the error does not repeat it.
		return rest, errors.New("format: unexpected argument without an option; remove it, or quote a value that has spaces")
	}

	name, value, hasValue := splitOption(args[0])
	found, isKnown := o.find(name)
	if !isKnown {
		return rest, fmt.Errorf("format: YAKt does not support the option %s; remove it", name)
	}

	if found.flag != nil {
		if hasValue {
			return rest, fmt.Errorf("format: %s takes no value; write each option as an argument of its own", name)
		}
		*found.flag = true
		return rest, nil
	}

	if !hasValue {
		if len(rest) == 0 {
			return rest, fmt.Errorf("format: %s needs a value", name)
		}
		value = rest[0]
		rest = rest[1:]
	}
	if found.values != nil {
		*found.values = append(*found.values, value)
	} else {
		*found.value = value
	}
	return rest, nil
}

// splitOption separates the name of an option from a value in the same argument.
func splitOption(arg string) (name, value string, hasValue bool) {
	const shortLength = len("-t")
	if strings.HasPrefix(arg, "--") || len(arg) <= shortLength {
		return strings.Cut(arg, "=")
	}
	return arg[:shortLength], strings.TrimPrefix(arg[shortLength:], "="), true
}

// find returns the option with a short name, or the only one whose long name begins with this name.
func (o *formatOptions) find(name string) (found option, isKnown bool) {
	matches := 0
	for _, candidate := range o.table() {
		if name == candidate.short || strings.HasPrefix(candidate.long, name) {
			found = candidate
			matches++
		}
	}
	return found, matches == 1
}
