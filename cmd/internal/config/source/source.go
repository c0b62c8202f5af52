// Package source collects the properties of a controller or a command from all places that Kafka
// takes them from. It knows where values come from, and little of what they mean.
//
//	source.go      the list of values: the file, then variables, then overrides
//	references.go  replaces ${provider:path:key}
//	providers.go   Kafka's config providers
//	system.go      system properties in KAFKA_OPTS
//	jaas.go        login modules from a JAAS file
//	mask.go        keeps resolved secrets out of errors
package source

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"yakt/records/properties"
)

// Input names the places to read.
type Input struct {
	File      string   // empty: none
	Environ   []string // as os.Environ returns it
	Variables bool     // KAFKA_* variables are properties, and KAFKA_OPTS may restrict them
	Overrides []string // key=value

	Client   bool   // the properties are those of a command
	Listener string // replaces the first of controller.listener.names, unless it is empty
}

// Kind is a kind of place.
type Kind int

// The places that a value can come from.
const (
	File Kind = iota
	Variable
	Override
	SystemProperty
	JAASFile
)

// Origin is the place of a value.
type Origin struct {
	Kind Kind
	Name string // of the file or the variable
	Line int    // in a file
}

func (o Origin) String() string {
	switch o.Kind {
	case Variable:
		return o.Name
	case Override:
		return "--override"
	case SystemProperty:
		return optsVariable
	}
	return fmt.Sprintf("%s:%d", o.Name, o.Line)
}

// Value is a property that is in effect.
type Value struct {
	Key  string
	Text string // as Kafka reads it, without surrounding blanks
	// UTF8 is the text if its bytes are read as UTF-8, not as ISO 8859-1. For ASCII it equals Text.
	UTF8   string
	Origin Origin
	Secret bool // it came through a config provider or from a JAAS file, and must not be shown

	resolved []substitution
	problem  error // see List.Check
}

// List is the result of Read.
type List struct {
	values   map[string]Value
	Warnings []string // each is a whole message, with its remedy

	env    map[string]string
	system map[string]string // the system properties in KAFKA_OPTS
}

// Read collects the properties. It reports all mistakes at once, and returns a list even then.
// Callers must also call Check.
func Read(in Input) (*List, error) {
	l := &List{values: map[string]Value{}, env: map[string]string{}}
	for _, entry := range in.Environ {
		name, value, _ := strings.Cut(entry, "=")
		l.env[name] = value
	}
	l.system = systemProperties(l.env[optsVariable])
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
	l.resolve(in.Client)
	problems = append(problems, l.applySystemProperties(in))
	return l, errors.Join(problems...)
}

// Values returns all values in the order of their keys.
func (l *List) Values() []Value {
	return slices.SortedFunc(maps.Values(l.values), func(a, b Value) int { return cmp.Compare(a.Key, b.Key) })
}

// Check returns an error for each reference that could not be resolved. It skips the keys without
// an effect, because a file that brokers share may refer to secrets that only they have.
func (l *List) Check(ignored []string) error {
	var problems []error
	for _, v := range l.Values() {
		if v.problem != nil && !slices.Contains(ignored, v.Key) {
			problems = append(problems, fmt.Errorf("%v: %s: %w", v.Origin, v.Key, v.problem))
		}
	}
	return errors.Join(problems...)
}

// Variable returns a variable of the environment, or "".
func (l *List) Variable(name string) string { return l.env[name] }

func (l *List) text(key string) string { return l.values[key].Text }

const maxWarnings = 100

func (l *List) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); len(l.Warnings) < maxWarnings && !slices.Contains(l.Warnings, text) {
		l.Warnings = append(l.Warnings, text)
	}
}

func (l *List) addFile(path string) error {
	content, err := properties.ReadFile(path)
	if err != nil {
		return err
	}
	_, err = l.addProperties(content, Origin{Kind: File, Name: path})
	return err
}

// addProperties adds text in the format of a properties file, and returns the number of its keys.
func (l *List) addProperties(content []byte, origin Origin) (int, error) {
	all, err := properties.Parse(content, properties.Latin1)
	if err != nil {
		return 0, within(origin.Name, err)
	}
	inUTF8, _ := properties.Parse(content, properties.UTF8) // has the same lines and the same mistakes
	for i, p := range all {
		if origin.Kind == File {
			origin.Line = p.Line
		}
		l.values[p.Key] = Value{
			Key: p.Key, Text: trim(p.Value), UTF8: strings.TrimSpace(inUTF8[i].Value), Origin: origin,
		}
	}
	return len(all), nil
}

// addOverride takes the text as it is: Kafka reads no escapes in its arguments.
func (l *List) addOverride(override string) error {
	key, text, found := strings.Cut(override, "=")
	if key = trim(key); !found || key == "" {
		return errors.New("--override needs a key and a value; write it like --override node.id=1")
	}
	l.values[key] = Value{Key: key, Text: trim(text), UTF8: trim(text), Origin: Origin{Kind: Override}}
	return nil
}

// within names a place on each line of an error.
func within(place string, err error) error {
	return errors.New(place + ": " + strings.ReplaceAll(err.Error(), "\n", "\n"+place+": "))
}

// trim removes what Java's trim removes. strings.TrimSpace would also cut the last byte of à or Å,
// when these are read as ISO 8859-1.
func trim(text string) string { return strings.TrimFunc(text, func(r rune) bool { return r <= ' ' }) }

// split returns the entries of a list with commas.
func split(list string) (entries []string) {
	for entry := range strings.SplitSeq(list, ",") {
		if entry = trim(entry); entry != "" {
			entries = append(entries, entry)
		}
	}
	return entries
}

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
