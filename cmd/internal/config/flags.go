package config

import (
	"cmp"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// Flags are the flags of the table, as part of a command for kong. Create them with NewFlags.
type Flags struct {
	Config string `placeholder:"FILE" help:"Properties file of an Apache Kafka controller. Flags override it."`
	Sources
	TakeOver   onOff `env:"YAKT_TAKE_OVER" help:"Continue the log of Apache's controller, or of the combined node, with that file."`
	AcceptLoss onOff `env:"YAKT_ACCEPT_LOSS" help:"With --take-over, go on although committed records are missing."`

	// BrokersToo accepts the properties of a broker, as --take-over does.
	BrokersToo bool `kong:"-"`

	kong.Plugins // one struct, with a field for each flag
}

// NewFlags returns flags of which none is given.
func NewFlags() Flags {
	var fields []reflect.StructField
	for _, row := range flagRows(new(Settings)) {
		short, name, placeholder := row.flag()
		help := strings.ReplaceAll(row.Meaning, "`", "'")
		if otherwise := row.shownDefault(); otherwise != "" {
			help = strings.TrimSuffix(help, ".") + " (default: " + otherwise + ")."
		}
		tag := fmt.Sprintf(`name:%q placeholder:%q help:%q sep:"none"`, name, placeholder, help)
		if short != "" {
			tag += fmt.Sprintf(" short:%q", short)
		}
		kind := reflect.TypeFor[*string]() // nil unless the flag is given
		switch row.Value.kind {
		case booleanKind:
			kind = reflect.TypeFor[*bool]()
		case repeatedKind:
			kind = reflect.TypeFor[[]string]()
		}
		fields = append(fields, reflect.StructField{
			Name: fmt.Sprint("Flag", len(fields)), Type: kind, Tag: reflect.StructTag(tag),
		})
	}
	return Flags{Plugins: kong.Plugins{reflect.New(reflect.StructOf(fields)).Interface()}}
}

// given yields each flag that the command line has, with its text.
func (f Flags) given(s *Settings) iter.Seq2[row, string] {
	return func(yield func(row, string) bool) {
		if len(f.Plugins) == 0 {
			return
		}
		fields := reflect.ValueOf(f.Plugins[0]).Elem()
		for i, row := range flagRows(s) {
			field := fields.Field(i)
			texts, isList := field.Interface().([]string)
			if !isList && !field.IsNil() {
				texts = []string{fmt.Sprint(field.Elem())}
			}
			for _, text := range texts {
				if !yield(row, text) {
					return
				}
			}
		}
	}
}

func flagRows(s *Settings) []row {
	return slices.DeleteFunc(rows(s), func(r row) bool { return r.Flag == "" })
}

// flag returns the parts of a row's flag, without dashes.
func (r row) flag() (short, name, placeholder string) {
	short, long, _ := strings.Cut(r.Flag, "--")
	name, placeholder, _ = strings.Cut(long, "=")
	return strings.Trim(short, "-, "), name, placeholder
}

func (r row) shownDefault() string { return cmp.Or(r.Default, r.Otherwise) }
