// Package source collects the properties of a controller or a command from all places that Kafka
// takes them from. It knows where values come from, and little of what they mean.
//
//	source.go      the list of values: the file, then variables, then overrides
//	characters.go  warns of characters outside ASCII that are not read as they look
//	paths.go       finds damaged and ambiguous paths
//	variables.go   KAFKA_* variables, as the apache/kafka image reads them
//	references.go  replaces ${provider:path:key}
//	providers.go   Kafka's config providers
//	kubernetes.go  Strimzi's provider for Secrets
//	system.go      system properties in KAFKA_OPTS
//	java*.go       Java's options, and those for TLS among them
//	mechanisms.go  finds the SASL mechanisms in use
//	jaas.go        login modules from a JAAS file
//	mask.go        keeps resolved secrets out of errors
package source

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"yakt/controller/configs"
	"yakt/records/properties"
)

// maxWarnings limits the warnings of one list, so that a file with very many mistakes does not flood the log.
const maxWarnings = 100

// Input names the places to read.
type Input struct {
	// File is the path of a properties file. It is empty if there is none.
	File string
	// Environ is the environment, as os.Environ returns it.
	Environ []string
	// Variables says that the environment is meant for this program. Its KAFKA_* variables are then properties, and
	// whatever KAFKA_OPTS forbids is an error instead of a warning.
	Variables bool
	// Overrides are the arguments of --override, each as key=value.
	Overrides []string

	// Client says that the properties are those of a command, and not of a controller.
	Client bool
	// Listener replaces the first of controller.listener.names, unless it is empty.
	Listener string
}

// Kind is a kind of place that a value can come from.
type Kind int

const (
	// File is the properties file.
	File Kind = iota
	// Variable is a KAFKA_* variable of the environment.
	Variable
	// Override is an argument of --override.
	Override
	// SystemProperty is a -D option in KAFKA_OPTS.
	SystemProperty
	// JAASFile is the file of login modules that KAFKA_OPTS names.
	JAASFile
)

// Origin is the place where a value was written.
type Origin struct {
	Kind Kind
	// Name is the path of the file, or the name of the variable or the system property.
	Name string
	// Line is the number of the line, if the place is a file.
	Line int
}

// String returns the place as messages name it.
func (o Origin) String() string {
	switch o.Kind {
	case Variable:
		return o.Name
	case Override:
		return "--override"
	case SystemProperty:
		return "-D" + o.Name
	}
	return fmt.Sprintf("%s:%d", o.Name, o.Line)
}

// Value is a property that is in effect.
type Value struct {
	Key string
	// Text is the value as Kafka reads it, without surrounding blanks.
	Text   string
	Origin Origin
	// Secret says that the value must not be shown, as when it came through a config provider or from a JAAS file.
	Secret bool

	// written is the value as it stands in its file or variable, with its escape sequences. It is empty for any other origin.
	written string
	// substitutions has the references in the value that a provider has resolved. List.Mask hides their texts.
	substitutions []substitution
	// referenceErr says why a reference in the value cannot be resolved. List.Check reports it.
	referenceErr error
}

// List is the result of Read.
type List struct {
	// values has the value in effect for each key.
	values map[string]Value
	// Warnings are whole messages for the user, each with its remedy.
	Warnings []string

	// env has the variables of Input.Environ by name.
	env map[string]string
	// system has the Java system properties by name.
	system map[string]string
}

// Read collects the properties. It reports all mistakes at once, and returns a list even then.
//
// Callers must also call List.Check, which reports the values that cannot be used. Only they know which keys have an effect.
func Read(in Input) (*List, error) {
	l, err := collect(in)
	l.warnOfCharacters()
	l.resolveReferences(in.Client)
	return l, errors.Join(err, l.applySystemProperties(in))
}

// ReadKey returns the text of one key, or "" if it is not set. It asks no config provider for the other keys, which may
// be meant for another program.
func ReadKey(in Input, key string) (string, error) {
	l, err := collect(in)
	maps.DeleteFunc(l.values, func(other string, _ Value) bool { return other != key && !IsProviderKey(other) })
	l.resolveReferences(in.Client)
	return l.text(key), errors.Join(err, l.Check(nil))
}

// collect returns the properties as they are written, with their references.
func collect(in Input) (*List, error) {
	l := &List{values: map[string]Value{}, env: parseEnviron(in.Environ)}
	l.system = systemProperties(JavaOptions(in.Environ))

	// If several places set a key, the later one wins. errors.Join drops the nil entries of problems.
	var problems []error
	if in.File != "" {
		problems = append(problems, l.addFile(in.File))
	}
	if in.Variables {
		problems = append(problems, l.addVariables())
	}
	for _, override := range in.Overrides {
		problems = append(problems, l.addOverride(override))
	}
	return l, errors.Join(problems...)
}

// parseEnviron turns entries of the form NAME=VALUE into a map.
func parseEnviron(environ []string) map[string]string {
	env := map[string]string{}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		env[name] = value
	}
	return env
}

// Values returns all values in the order of their keys.
func (l *List) Values() []Value {
	return slices.SortedFunc(maps.Values(l.values), func(a, b Value) int { return cmp.Compare(a.Key, b.Key) })
}

// Check returns an error for each reference that could not be resolved. Pass the keys that have no effect as ignored,
// because a file that brokers share may refer to secrets that only they have.
func (l *List) Check(ignored []string) error {
	var problems []error
	for _, v := range l.Values() {
		if v.referenceErr != nil && !slices.Contains(ignored, v.Key) {
			problems = append(problems, fmt.Errorf("%v: %s: %w", v.Origin, v.Key, v.referenceErr))
		}
	}
	return errors.Join(problems...)
}

// Variable returns a variable of the environment, or "" if it is not set.
func (l *List) Variable(name string) string { return l.env[name] }

// text returns the value of a key as Kafka reads it, or "" if the key is not set.
func (l *List) text(key string) string { return l.values[key].Text }

// warn adds a warning, unless the list has the same one already, or has maxWarnings.
func (l *List) warn(format string, args ...any) {
	warning := fmt.Sprintf(format, args...)
	if len(l.Warnings) < maxWarnings && !slices.Contains(l.Warnings, warning) {
		l.Warnings = append(l.Warnings, warning)
	}
}

// addFile adds the properties in a file.
func (l *List) addFile(path string) error {
	content, err := properties.ReadFile(path)
	if err != nil {
		return err
	}
	_, err = l.addProperties(content, Origin{Kind: File, Name: path})
	return err
}

// addProperties adds text in the format of a properties file, and returns the number of properties in it.
func (l *List) addProperties(content []byte, origin Origin) (int, error) {
	parsed, err := properties.Parse(content, properties.Latin1)
	if err != nil {
		return 0, prefixLines(origin.Name, err)
	}

	for _, property := range parsed {
		if origin.Kind == File {
			origin.Line = property.Line
		}
		l.values[property.Key] = Value{
			Key:     property.Key,
			Text:    configs.Trim(property.Value), // In ISO 8859-1, strings.TrimSpace would cut the last byte of à or Å.
			Origin:  origin,
			written: property.Written,
		}
	}
	return len(parsed), nil
}

// addOverride adds one key=value. Backslashes stay as they are, because Kafka reads no escapes in its arguments.
func (l *List) addOverride(override string) error {
	key, text, found := strings.Cut(override, "=")
	key = configs.Trim(key)
	if !found || key == "" {
		return errors.New("--override needs a key and a value; write it like --override node.id=1")
	}

	text = configs.Trim(text)
	l.values[key] = Value{Key: key, Text: text, Origin: Origin{Kind: Override}}
	return nil
}

// prefixLines returns an error that has the name of a place before each line of err.
func prefixLines(place string, err error) error {
	return errors.New(place + ": " + strings.ReplaceAll(err.Error(), "\n", "\n"+place+": "))
}

// splitList returns the entries of a list with commas, without blanks around them and without empty ones.
func splitList(list string) []string {
	var entries []string
	for entry := range strings.SplitSeq(list, ",") {
		entry = configs.Trim(entry)
		if entry != "" {
			entries = append(entries, entry)
		}
	}
	return entries
}
