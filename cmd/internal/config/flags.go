package config

// This file declares the flags of a node to kong, the parser of the command line. kong takes flags from the fields of a
// struct, but most of these are rows of the table in table.go. So NewFlags builds a struct type for them by reflection.
// Its fields only collect the text. Load parses that later, after the properties, which the flags override.

import (
	"cmp"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/alecthomas/kong"
)

// Flags are the flags of a node, as part of a command for kong. Create them with NewFlags. The zero value lacks the
// flags of the table, and serves a caller that only names the sources of properties.
type Flags struct {
	Config string `placeholder:"FILE" help:"Properties file of an Apache Kafka controller. Flags override it."`
	Sources
	TakeOver   onOff `env:"YAKT_TAKE_OVER" help:"Migrate from the Apache controller or combined node with these settings."`
	AcceptLoss onOff `env:"YAKT_ACCEPT_LOSS" help:"With --take-over, accept the loss of committed metadata."`

	HealthProbesOnly onOff `env:"YAKT_HEALTH_PROBES_ONLY" help:"Serve no metrics at the address of --health."`

	// BrokersToo accepts the properties of a broker, as --take-over does.
	BrokersToo bool `kong:"-"`

	// Plugins holds a pointer to one struct, which has a field for each row of flagRows, in the same order.
	kong.Plugins

	// configIsEmpty says that --config is given without a file, as happens with an unset variable in a script.
	configIsEmpty bool
}

// AfterApply is a hook of kong, which alone can tell an empty --config from a missing one.
func (f *Flags) AfterApply(ctx *kong.Context) error {
	isConfig := func(step *kong.Path) bool { return step.Flag != nil && step.Flag.Name == "config" }
	f.configIsEmpty = f.Config == "" && slices.ContainsFunc(ctx.Path, isConfig)
	return nil
}

// Sources are the flags that add properties to those of --config.
type Sources struct {
	Environment onOff    `env:"YAKT_ENVIRONMENT" help:"Read KAFKA_* and CLUSTER_ID as the apache/kafka image does."`
	Override    []string `sep:"none" placeholder:"KEY=VALUE" help:"Set a property. Overrides the file and the environment."`

	// Environ has the variables to read, in the form of os.Environ. If it is nil, those of this process count.
	Environ []string `kong:"-"`
}

// HasProperties reports whether there is any place to read properties from.
func (f Flags) HasProperties() bool {
	return f.Config != "" || bool(f.Environment) || len(f.Override) > 0
}

// onOff is a boolean flag whose variable may be empty, which is how a container unsets it.
type onOff bool

// Decode implements kong.MapperValue. A flag without a value means true, and an empty value means false.
func (o *onOff) Decode(ctx *kong.DecodeContext) error {
	text := "true"
	hasValue := ctx.Scan.Peek().Type == kong.FlagValueToken
	if hasValue {
		text = fmt.Sprint(ctx.Scan.Pop().Value)
	}
	if text == "" {
		text = "false"
	}

	on, err := strconv.ParseBool(text)
	*o = onOff(on)
	if err != nil {
		return fmt.Errorf("%q is not a boolean; use true or false", text)
	}
	return nil
}

// NewFlags returns flags for kong to fill. None of them is given yet.
func NewFlags() Flags {
	var fields []reflect.StructField
	for i, row := range flagRows(new(Settings)) {
		fields = append(fields, reflect.StructField{
			Name: fmt.Sprint("Flag", i),
			Type: row.flagFieldType(),
			Tag:  row.flagFieldTag(),
		})
	}

	tableFlags := reflect.New(reflect.StructOf(fields)).Interface()
	return Flags{Plugins: kong.Plugins{tableFlags}}
}

// flagFieldType returns the type of the field for a row's flag. Each type is nil unless the flag is given, so that an
// absent flag does not override a property.
func (r row) flagFieldType() reflect.Type {
	switch r.Value.kind {
	case booleanKind:
		return reflect.TypeFor[*bool]()
	case repeatedKind:
		return reflect.TypeFor[[]string]()
	}
	return reflect.TypeFor[*string]()
}

// flagFieldTag returns the struct tag from which kong takes the names and the help of a row's flag.
func (r row) flagFieldTag() reflect.StructTag {
	help := strings.ReplaceAll(r.Meaning, "`", "'") // The meaning is Markdown, for the reference page.
	if shown := r.shownDefault(); shown != "" {
		help = strings.TrimSuffix(help, ".") + " (default: " + shown + ")."
	}

	// Without sep:"none", kong would split the value of a repeated flag at its commas.
	short, name, placeholder := r.flagParts()
	tag := fmt.Sprintf(`name:%q placeholder:%q help:%q sep:"none"`, name, placeholder, help)
	if short != "" {
		tag += fmt.Sprintf(" short:%q", short)
	}
	return reflect.StructTag(tag)
}

// given yields the row and the text of each flag of the table that the command line has. A repeated flag comes once for
// each text. The rows are bound to the fields of s, so a caller that sets no value can pass new(Settings).
func (f Flags) given(s *Settings) iter.Seq2[row, string] {
	return func(yield func(row, string) bool) {
		if len(f.Plugins) == 0 { // These flags do not come from NewFlags.
			return
		}

		tableFlags := reflect.ValueOf(f.Plugins[0]).Elem()
		for i, row := range flagRows(s) {
			for _, text := range textsOfFlag(tableFlags.Field(i)) {
				if !yield(row, text) {
					return
				}
			}
		}
	}
}

// textsOfFlag returns what kong has stored in the field of a flag, as text. It returns nothing if the flag is not given.
func textsOfFlag(field reflect.Value) []string {
	if texts, ok := field.Interface().([]string); ok {
		return texts
	}
	if field.IsNil() {
		return nil
	}
	return []string{fmt.Sprint(field.Elem())}
}

// flagRows returns the rows that have a flag, bound to the fields of s.
func flagRows(s *Settings) []row {
	return slices.DeleteFunc(rows(s), func(r row) bool { return r.Flag == "" })
}

// flagParts splits a row's flag, such as "-i, --node-id=ID", into "i", "node-id" and "ID". A missing part is empty.
func (r row) flagParts() (short, name, placeholder string) {
	beforeLong, long, _ := strings.Cut(r.Flag, "--")
	short = strings.Trim(beforeLong, "-, ")
	name, placeholder, _ = strings.Cut(long, "=")
	return short, name, placeholder
}

// flagName returns the long name of a row's flag without dashes, or "" if the row has no flag.
func (r row) flagName() string {
	_, name, _ := r.flagParts()
	return name
}

// shownDefault returns the default as the help and the reference page show it.
func (r row) shownDefault() string { return cmp.Or(r.Default, r.DefaultNote) }
