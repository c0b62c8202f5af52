package resources

// This file has what `yakt topics alter` and `yakt brokers alter` share: their flags, and the description of their edits.

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"yakt/cmd/internal/cli"
	"yakt/controller/configs"
	"yakt/controller/query"
)

// ConfigFlags are the flags that change configs.
type ConfigFlags struct {
	Set    []string `short:"s" aliases:"config" sep:"none" placeholder:"KEY=VALUE" help:"A config to set. Times and sizes may have a unit, such as 7d or 1GiB. Can be repeated."`
	Delete []string `short:"d" aliases:"delete-config" sep:"none" placeholder:"KEY" help:"A config to remove, so that its default applies. Can be repeated."`
}

// configEdits has the new value of each config by name, or nil to remove it.
type configEdits map[string]*string

// parseConfigs is parseKeyValues for the configs of a kind, such as image.ConfigTopic. It converts values with a unit.
func parseConfigs(kind int8, flag string, args []string, example string) (map[string]string, error) {
	values, err := parseKeyValues(flag, args, example)
	if err != nil {
		return nil, err
	}
	for name, value := range values {
		if values[name], err = query.ConfigWithoutUnit(kind, name, value); err != nil {
			return nil, fmt.Errorf("%s %s: %w", flag, name, err)
		}
	}
	return values, nil
}

// edits returns what the flags ask for. example is a valid value of --set.
func (f ConfigFlags) edits(kind int8, example string) (configEdits, error) {
	values, err := parseConfigs(kind, "--set", f.Set, example)
	if err != nil {
		return nil, err
	}

	edits := configEdits{}
	for name, value := range values {
		edits[name] = &value
	}
	for _, name := range cli.Entries(f.Delete...) {
		if edits[name] != nil {
			return nil, fmt.Errorf("%.200q is both set and deleted; remove one of the flags", name)
		}
		edits[name] = nil
	}
	return edits, nil
}

func (e configEdits) names() []string { return slices.Sorted(maps.Keys(e)) }

// actions describes the edits, without secret values. kind is the owner's type of configs, such as image.ConfigTopic.
func (e configEdits) actions(kind int8, owner string, stored map[string]string) []string {
	var actions []string
	for _, name := range e.names() {
		action := fmt.Sprintf("remove %s from %s", name, owner)
		if e[name] != nil {
			action = fmt.Sprintf("set %s of %s to %s", name, owner, echoConfig(kind, name, query.PublicConfig(kind, name, *e[name])))
		}

		old, isSet := stored[name]
		if isSet {
			action += " (was " + echoConfig(kind, name, old) + ")"
		}
		if isSet || e[name] != nil {
			actions = append(actions, action)
		}
	}
	return actions
}

// echoConfig quotes the value of a config. It repeats a time or a size in words, so that a wrong unit stands out.
func echoConfig(kind int8, name, value string) string {
	if words := query.ConfigInWords(kind, name, value); words != "" {
		return configs.Quote(value) + " = " + words
	}
	return configs.Quote(value)
}

// printTimesAndSizes prints a line in words for each config that is a time or a size.
func printTimesAndSizes(w io.Writer, kind int8, values map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if words := query.ConfigInWords(kind, name, values[name]); words != "" {
			cli.Line(w, "%s is %s.", name, words)
		}
	}
}
