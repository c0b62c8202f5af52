package config

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"yakt/integration/harness"
	"yakt/wire/sasl"
	"yakt/wire/ssl"
)

func TestReferencePageIsTheTable(t *testing.T) {
	var page strings.Builder
	page.WriteString(`# Settings

The flags of ` + "`yakt server`" + ` and the keys of its properties file. [Configuration](configuration.md)
explains how they work together. This page is generated from ` + "`cmd/internal/config/table.go`" + `.
`)
	page.WriteString("\n## Sources and take-over\n\n| flag | variable | meaning |\n| --- | --- | --- |\n")
	for _, f := range kong.Must(new(Flags), kong.NoDefaultHelp()).Model.Flags { // without those of the table
		variables := ""
		for _, name := range f.Envs {
			variables += "`" + name + "`"
		}
		harness.WriteRow(&page, "`"+f.String()+"`", variables, strings.ReplaceAll(f.Help, "*", `\*`))
	}
	for _, section := range table(new(Settings)) {
		fmt.Fprintf(&page, "\n## %s\n\n", section.title)
		if section.intro != "" {
			fmt.Fprintf(&page, "%s\n\n", section.intro)
		}
		if section.rows[0].Value.kind == "" { // they are Kafka's, and only need their names
			var keys []string
			for _, row := range section.rows {
				keys = append(keys, "`"+row.Key+"`")
			}
			for line := range slices.Chunk(keys, 3) {
				fmt.Fprintf(&page, "%s\n", strings.Join(line, " "))
			}
			continue
		}
		page.WriteString("| key or flag | value | default | meaning |\n| --- | --- | --- | --- |\n")
		for _, row := range section.rows {
			names := slices.DeleteFunc([]string{row.Key, row.Flag}, func(name string) bool { return name == "" })
			harness.WriteRow(&page, "`"+strings.Join(names, "`, `")+"`", row.Value.kind, row.shownDefault(),
				row.Meaning)
		}
	}
	harness.CheckGenerated(t, "../../../docs/reference/settings.md", page.String(), *rewrite)
}

var rewrite = flag.Bool("rewrite", false, "write docs/reference/settings.md")

// The rows for TLS and SASL only describe keys that other packages read.
func TestRowsOfOtherPackagesHaveAnEffect(t *testing.T) {
	for _, row := range tlsSection.rows {
		if ignored, err := ssl.Check(row.Key); ignored || err != nil {
			t.Errorf("%s: ignored %t, %v", row.Key, ignored, err)
		}
	}
	for _, row := range saslSection.rows {
		if ignored, err := sasl.Check(row.Key, ""); ignored || err != nil {
			t.Errorf("%s: ignored %t, %v", row.Key, ignored, err)
		}
	}
}
