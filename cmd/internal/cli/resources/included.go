package resources

// This file reads and prints what only the brokers know about a topic or a broker: sizes and effective configs.

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
	"yakt/records/text/printed"
)

const (
	// includeParameter is the parameter of the routes that asks for them, and the others are its values.
	includeParameter = "include"
	includeSizes     = "sizes"
	includeDisks     = "disks"
	includeConfigs   = "effectiveConfigs"
)

// omissions says why a description lacks its sizes or its effective configs. A field is empty if that part is there.
type omissions struct{ sizes, configs string }

// readDescription reads an object with its sizes and effective configs. If the controller refuses a part, it reads the
// object without that part. configsOf names the resource on which the configs need their permission. sizes is
// includeSizes, or includeDisks for more.
func readDescription(ctx context.Context, cluster *client.Client, path, sizes, configsOf string, response any) (omissions, error) {
	noSizes := "you need the Describe permission on the cluster"
	noConfigs := "you need the DescribeConfigs permission on the " + configsOf
	readWith := func(parts ...string) error {
		return read(ctx, cluster, withQuery(path, url.Values{includeParameter: {strings.Join(parts, ",")}}), response)
	}
	isDenied := func(err error) bool { return client.Status(err) == forbidden }

	err := readWith(sizes, includeConfigs)
	if !isDenied(err) {
		return omissions{}, err
	}
	if err := readWith(includeConfigs); !isDenied(err) {
		return omissions{sizes: noSizes}, err
	}
	if err := readWith(sizes); !isDenied(err) {
		return omissions{configs: noConfigs}, err
	}
	return omissions{sizes: noSizes, configs: noConfigs}, read(ctx, cluster, path, response)
}

// warn prints the omissions for --json, whose result has no place for them.
func (o omissions) warn(screen io.Writer) {
	if o.sizes != "" {
		cli.Line(screen, "Sizes are not shown: %s.", o.sizes)
	}
	if o.configs != "" {
		cli.Line(screen, "Effective configs are not shown: %s.", o.configs)
	}
}

// bytesCell returns the cell for a size. It has no space, so that a script can count the columns.
func bytesCell(bytes *api.NumberOrNull) string {
	if bytes == nil {
		return "unknown"
	}
	return strings.ReplaceAll(printed.Bytes(**bytes), " ", "")
}

// printSizesOrigin writes the lines below the sizes, if there is anything to say.
func printSizesOrigin(w io.Writer, o api.SizesOrigin) {
	if o.SizesAgeMs != nil {
		age := time.Duration(**o.SizesAgeMs) * time.Millisecond
		cli.Line(w, "The sizes were collected %v ago.", age.Round(time.Second))
	}
	if o.WhySizesUnknown != "" {
		cli.Line(w, "Some sizes are unknown. %s", o.WhySizesUnknown)
	}
}

// sizedList is a list that may have sizes.
type sizedList[Fields any] struct {
	list[Fields]
	// origin is nil unless the list has sizes.
	origin *api.SizesOrigin
}

// readSizedList is readList, with sizes if withSizes is set. Their origin has the highest age, and the reasons of all pages.
func readSizedList[Fields any](
	ctx context.Context, cluster *client.Client, path, name string, filter url.Values, withSizes bool,
) (sizedList[Fields], error) {
	if withSizes {
		filter.Set(includeParameter, includeSizes)
	}
	all, err := readList[Fields](ctx, cluster, path, name, filter)
	if err != nil || !withSizes {
		return sizedList[Fields]{list: all}, err
	}

	var origin api.SizesOrigin
	var reasons []string
	for _, page := range all.pageFields {
		// A missing or malformed field leaves its value unknown.
		var age *int64
		var reason string
		_ = json.Unmarshal(page["sizesAgeMs"], &age)
		_ = json.Unmarshal(page["whySizesUnknown"], &reason)

		if age != nil && (origin.SizesAgeMs == nil || *age > **origin.SizesAgeMs) {
			origin.SizesAgeMs = &age
		}
		if reason != "" && !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
	}
	origin.WhySizesUnknown = strings.Join(reasons, " ")
	return sizedList[Fields]{list: all, origin: &origin}, nil
}

// MarshalJSON implements json.Marshaler.
func (l sizedList[Fields]) MarshalJSON() ([]byte, error) {
	fields := map[string]any{l.name: l.entries}
	if l.origin != nil {
		fields["sizesAgeMs"] = l.origin.SizesAgeMs
		if l.origin.WhySizesUnknown != "" {
			fields["whySizesUnknown"] = l.origin.WhySizesUnknown
		}
	}
	return json.Marshal(fields)
}

// printOrigin writes the lines below the table of a list with sizes.
func (l sizedList[Fields]) printOrigin(w io.Writer) {
	if l.origin != nil && len(l.entries) > 0 {
		fmt.Fprintln(w)
		printSizesOrigin(w, *l.origin)
	}
}

// The sources of a config that the table treats specially.
const (
	defaultSource = "DEFAULT_CONFIG"
	unknownSource = "UNKNOWN"
)

// allValues returns the most common value, and then those of the other brokers.
func allValues(c api.AppliedConfig) []api.AppliedValue {
	return slices.Concat([]api.AppliedValue{c.AppliedValue}, c.OtherValues)
}

// isOverridden reports whether anybody has set the config, or its default differs between brokers.
func isOverridden(c api.AppliedConfig) bool {
	isSet := c.Source != defaultSource && c.Source != unknownSource && (c.Value != nil || c.Sensitive)
	return isSet || len(c.OtherValues) > 0
}

// configCell returns the text for one of a config's values.
func configCell(c api.AppliedConfig, v api.AppliedValue) string {
	switch {
	case c.Sensitive:
		return "hidden"
	case v.Source == unknownSource:
		return "unknown"
	case v.Value == nil:
		return ""
	default:
		return *v.Value
	}
}

// printEffectiveConfigs writes that section of a description. Unless all is set, it has only the overridden configs and the
// important ones. omission says why the controller has sent none, or is empty.
func printEffectiveConfigs(table io.Writer, e api.AppliedConfigs, important []string, all bool, omission string) {
	cli.Line(table, "\nEFFECTIVE CONFIGS")
	if omission != "" {
		cli.Line(table, "Not shown: %s.", omission)
		return
	}

	shown := slices.DeleteFunc(slices.Clone(e.EffectiveConfigs), func(c api.AppliedConfig) bool {
		return !all && !isOverridden(c) && !slices.Contains(important, c.Name)
	})
	if len(shown) > 0 {
		cli.Line(table, "KEY\tVALUE\tSOURCE\tBROKERS")
	}
	var disputed []string
	for _, c := range shown {
		for _, v := range allValues(c) {
			printRow(table, c.Name, configCell(c, v), v.Source, joinIDs(v.Brokers))
		}
		if c.BrokersDisagree {
			disputed = append(disputed, c.Name)
		}
	}

	if len(disputed) > 0 {
		cli.Line(table, "The brokers disagree about %s, so each replica follows its own broker.", cli.List(disputed))
	}
	if e.WhyConfigsUnknown != "" {
		cli.Line(table, "Some values are unknown. %s", e.WhyConfigsUnknown)
	}
	if more := len(e.EffectiveConfigs) - len(shown); more > 0 {
		cli.Line(table, "Add --all-configs to show %d more.", more)
	}
}
