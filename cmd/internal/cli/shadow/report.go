package shadow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/shadow/judge"
	"yakt/raftlog/store"
	"yakt/records/properties"
	"yakt/records/text/printed"
	"yakt/wire/minrate"
)

// Report is `yakt shadow report`.
type Report struct {
	Dir    *string `arg:"" optional:"" help:"Analyze this log directory of an Apache controller or broker, read-only, instead of asking a shadow."`
	Config string  `placeholder:"FILE" help:"Properties file of the controllers that wrote the log in that directory."`

	client.Flags `set:"server_help=A running shadow (default: $YAKT_SERVER, or 127.0.0.1:5090)."`
	cli.Format
}

// Run implements cli.Command.
func (c *Report) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	get := c.askShadow
	if c.Dir != nil {
		get = c.judgeDirectory
	}
	found, err := get(ctx)
	if err != nil {
		return nil, err
	}
	return report(found), nil
}

func (c *Report) askShadow(ctx context.Context) (found judge.Report, err error) {
	if c.Config != "" {
		return found, errors.New("--config needs a directory; a running shadow asks the controllers for their settings")
	}
	flags := c.OrVariable()
	flags.Server = cmp.Or(flags.Server, defaultAddr)
	shadow, err := flags.HTTPClient()
	if err != nil {
		return found, err
	}
	if len(shadow.Servers) > 1 {
		return found, errors.New("a report covers only one shadow; set --server to one address")
	}

	ctx, cancel := minrate.WithTimeout(ctx, shadow.Timeout)
	defer cancel()
	addr := shadow.Servers[0]
	err = shadow.GetJSON(ctx, addr, "/v1/shadow", &found)
	switch {
	case errors.Is(err, client.ErrNoRoute):
		err = fmt.Errorf("%s is not a shadow; set --server to the address that `yakt shadow` has printed", addr)
	case client.Unanswered(err):
		err = fmt.Errorf("%w\nno shadow answers; start `yakt shadow`, check --server, or name a log directory", err)
	}
	return found, err
}

func (c *Report) judgeDirectory(ctx context.Context) (judge.Report, error) {
	switch {
	case c.Server != "":
		return judge.Report{}, errors.New("name either a directory or --server")
	case *c.Dir == "":
		return judge.Report{}, errors.New("the directory argument is an empty string")
	}
	settings, err := c.readSettings()
	if err != nil {
		return judge.Report{}, fmt.Errorf("--config: %w", err)
	}

	dir := filepath.Clean(*c.Dir)
	if filepath.Base(dir) == store.MetadataDir {
		dir = filepath.Dir(dir)
	}
	found, err := judge.Directory(ctx, dir, settings)
	if settings == nil && found.Total.Differs+found.Total.NotJudged > 0 {
		found.Warnings = append(found.Warnings, "Kafka's default settings are assumed; add --config with the controllers' file")
	}
	return found, err
}

// readSettings returns the properties of --config, or nil without that flag.
func (c *Report) readSettings() (map[string]string, error) {
	if c.Config == "" {
		return nil, nil
	}
	content, err := properties.ReadFile(c.Config)
	if err != nil {
		return nil, err
	}
	list, err := properties.Parse(content, properties.Latin1)
	settings := map[string]string{}
	for _, p := range list {
		settings[p.Key] = p.Value
	}
	return settings, err
}

// report is the result of the command.
type report judge.Report

func (r report) Text(w io.Writer) {
	for _, warning := range r.Warnings {
		cli.Line(w, "warning: %s", warning)
	}
	r.printIncidents(w)

	cli.Line(w, "%s", r.Summary)
	if r.BookkeepingSummary != "" {
		cli.Line(w, "%s", r.BookkeepingSummary)
	}
	if r.To > r.From {
		cli.Line(w, "This covers offsets %d to %d of %s, from %s to %s.",
			r.From, r.To-1, clusterName(r.ClusterID), r.Since.Format(time.RFC3339), r.Until.Format(time.RFC3339))
	}

	if r.Guarantee != "" {
		cli.Line(w, "\n%s", r.Guarantee)
	}
	if r.Defaults != "" {
		cli.Line(w, "\n%s", r.Defaults)
	}

	r.printCounts(w)
	printReasons(w, "Not judged, because:", r.Doubts)
	printFindings(w, "The latest differences without a known reason; please report them:", r.Differing)

	if r.Missed > 0 {
		cli.Line(w, "\nThe counts are missing %s:", printed.Amount(int(r.Missed), "record"))
		for _, gap := range r.Gaps {
			cli.Line(w, "  offsets %d to %d: %s", gap.From, gap.To-1, gap.Reason)
		}
	}

	cli.Line(w, "\nWhat this report cannot prove:")
	for _, limit := range r.Limits {
		cli.Line(w, "  %s", limit)
	}
}

// printIncidents prints the most harmful incidents first, and among those the latest.
func (r report) printIncidents(w io.Writer) {
	if r.IncidentSummary == "" {
		return
	}
	cli.Line(w, "%s\n", r.IncidentSummary)

	incidents := slices.Clone(r.Incidents)
	slices.Reverse(incidents)
	slices.SortStableFunc(incidents, func(a, b judge.Incident) int { return cmp.Compare(a.Rank, b.Rank) })
	for _, incident := range incidents {
		when := incident.Time.Format(time.RFC3339)
		if until := incident.Until.Format(time.RFC3339); until != when {
			when += " to " + until
		}
		cli.Line(w, "%s", incident.Title)
		if incident.Harm != "" {
			printField(w, "Harm:", incident.Harm)
		}
		printField(w, "Time:", when)
		printField(w, "Topics:", incident.Scope)
		printField(w, "Apache:", incident.Apache)
		printField(w, "YAKt:", incident.YAKt)
		printField(w, "Consequence:", incident.Consequence)
		cli.Line(w, "")
	}
}

// printField prints a label, and beside it a text in lines that fit a terminal.
func printField(w io.Writer, label, text string) {
	const row, width = "  %-12s %s", 100
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && len(line)+len(word) >= width {
			cli.Line(w, row, label, line)
			label = ""
			line = ""
		}
		line = strings.TrimSpace(line + " " + word)
	}
	cli.Line(w, row, label, line)
}

func (r report) printCounts(w io.Writer) {
	const row = "%-24s %10v %10v %10v %11v"
	if len(r.Kinds) > 0 {
		cli.Line(w, "\n"+row, "KIND", "SAME", "BY DESIGN", "DIFFERS", "NOT JUDGED")
	}
	for _, kind := range slices.Sorted(maps.Keys(r.Kinds)) {
		c := r.Kinds[kind]
		cli.Line(w, row, kind, c.Same, c.ByDesign, c.Differs, c.NotJudged)
	}

	var names []string
	for _, kind := range r.NeverSeen {
		names = append(names, string(kind))
	}
	cli.Line(w, "\nNever seen: %s.", cli.List(names))
}

func printReasons(w io.Writer, heading string, counts map[string]int64) {
	if len(counts) > 0 {
		cli.Line(w, "\n%s", heading)
	}
	for _, reason := range slices.Sorted(maps.Keys(counts)) {
		cli.Line(w, "%8d  %s", counts[reason], reason)
	}
}

func printFindings(w io.Writer, heading string, findings []judge.Finding) {
	if len(findings) > 0 {
		cli.Line(w, "\n%s", heading)
	}
	for _, f := range slices.Backward(findings) {
		cli.Line(w, "  %s at offset %d, %s", f.Kind, f.Offset, f.Time.Format(time.RFC3339))
		for _, d := range f.Differences {
			cli.Line(w, "    %s\n      Apache: %s\n      YAKt:   %s", d.Subject, d.Apache, d.YAKt)
		}
		if more := f.Total - len(f.Differences); more > 0 {
			cli.Line(w, "    %s", printed.AndMore(more))
		}
	}
}
