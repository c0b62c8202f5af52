// Package settings has the command that checks the settings of a node without starting it.
package settings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/security"
)

// Command is `yakt config`. It takes the flags of the server too.
type Command struct {
	File string `arg:"" optional:"" help:"Properties file of a controller."`
	config.Flags
	cli.Format
}

type report struct {
	Settings []config.Setting `json:"settings"`
	Ignored  []string         `json:"ignored"`
	Warnings []string         `json:"warnings"`
	Errors   []string         `json:"errors"`
}

// Run implements cli.Command. It reads the stores, but opens no port and changes nothing.
func (c *Command) Run(context.Context, io.Writer) (cli.Result, error) {
	if c.Config = cmp.Or(c.File, c.Config); !c.HasProperties() {
		return nil, errors.New("there is nothing to check; name a properties file, or add --environment")
	}
	s, err := config.Load(c.Flags)
	r := report{Ignored: append([]string{}, s.Ignored...), Warnings: append([]string{}, s.Values.Warnings...)}
	r.Settings, r.Errors = []config.Setting{}, []string{}
	if len(s.Properties) > 0 || err == nil { // otherwise the file is unreadable
		r.Settings = s.Effective(c.Flags)
	}
	secure, insecure := security.Load(s)
	if insecure == nil && err == nil {
		for _, risk := range secure.Risks((*security.Listener).OnLoopback) {
			r.Warnings = append(r.Warnings, risk.Warning+"; "+risk.Advice)
		}
		isNew, obstacle := datadir.Inspect(s.DataDir) // the file may be meant for another machine
		if isNew && obstacle == nil {
			obstacle = s.CheckFirstStart()
		}
		if err := errors.Join(secure.CheckCertificates(), s.Mask(obstacle)); err != nil {
			r.Warnings = append(r.Warnings, strings.Split(err.Error(), "\n")...)
		}
	}
	logDirs, unusable := client.NewBrokerClient(s)
	if unusable == nil {
		r.Warnings = append(r.Warnings, logDirs.Warnings...)
	}
	if err = errors.Join(err, insecure, unusable); err != nil {
		r.Errors = strings.Split(err.Error(), "\n")
	}
	return r, err
}

// Text leaves out the errors, because the process prints them last.
func (r report) Text(w io.Writer) {
	if len(r.Settings) == 0 {
		return
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "SOURCE\tSETTING")
	for _, s := range r.Settings {
		fmt.Fprintf(table, "%s\t%s=%s\n", printable(s.Source), printable(s.Name), printable(s.Value))
	}
	_ = table.Flush() // w keeps the error
	for _, part := range []struct {
		title string
		lines []string
	}{{"These keys have no effect on this node", r.Ignored}, {"Warnings", r.Warnings}} {
		if len(part.lines) > 0 {
			fmt.Fprintf(w, "\n%s:\n", part.title)
		}
		for _, line := range part.lines {
			fmt.Fprintf(w, "  %s\n", printable(line))
		}
	}
	if len(r.Errors) == 0 {
		fmt.Fprintln(w, "\nYAKt accepts these settings.")
	}
}

// printable quotes text that would move the cursor or hide something on a terminal.
func printable(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}
