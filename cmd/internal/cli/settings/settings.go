// Package settings has the command that checks the settings of a node without starting it.
package settings

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/brokerclient"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/datadir"
)

// Command is `yakt config`. It loads the settings as the server would, and takes the flags of the server too. It prints
// each setting with its source, and what a start would complain of.
type Command struct {
	File string `arg:"" optional:"" help:"Properties file of a controller."`
	config.Flags
	cli.Format
}

// report is the result of Command. Its lists are never nil, so that the JSON has [] instead of null.
type report struct {
	Settings []config.Setting `json:"settings"`
	// Ignored has the keys that have no effect on this node.
	Ignored []string `json:"ignored"`
	// Notes says what the command has assumed about the start, and what may be intended.
	Notes []string `json:"notes"`
	// Warnings has the findings that do not make the command fail.
	Warnings []string `json:"warnings"`
	// Errors has the lines of the error with which the command fails.
	Errors []string `json:"errors"`
}

// Run implements cli.Command. It reads the key stores and trust stores, but opens no port and changes nothing.
// It goes on after an error, so that the report has the errors of all steps.
func (c *Command) Run(context.Context, io.Writer) (cli.Result, error) {
	if c.File != "" {
		c.Config = c.File // The argument takes the place of --config.
	}
	if !c.HasProperties() {
		return nil, errors.New("there is nothing to check; name a properties file, or add --environment")
	}

	settings, loadErr := config.Load(c.Flags)

	// On a nested layout the node only runs as with --take-over, which Kafka's scripts imply. So that start is checked.
	layout := datadir.Inspect(settings.DataDir)
	isNested := layout.IsNested() && settings.DataDir == settings.ApacheDir
	if isNested {
		flags := c.Flags
		flags.TakeOver = true
		settings, loadErr = config.Load(flags)
	}

	result := report{
		Settings: []config.Setting{},
		Ignored:  append([]string{}, settings.Ignored...),
		Warnings: append([]string{}, settings.Values.Warnings...),
		Errors:   []string{},
		Notes:    []string{},
	}
	if isNested {
		result.Notes = append(result.Notes, "the node keeps its data in "+layout.Data+
			", so these settings were checked for a start with kafka-server-start.sh or --take-over")
	}

	// Kafka's sample file has such a value, so it is no error, and a start does not mention it.
	if settings.MaxFrameBytes > config.MaxRequestBytes {
		result.Warnings = append(result.Warnings, fmt.Sprintf("socket.request.max.bytes is capped at %d, "+
			"because a request to YAKt must be smaller than 16 MiB", config.MaxRequestBytes))
	}

	unreadable := loadErr != nil && len(settings.Properties) == 0
	if !unreadable {
		result.Settings = settings.Effective(c.Flags)
	}

	nodeSecurity, securityErr := security.Load(settings)
	if securityErr == nil {
		securityErr = nodeSecurity.CheckControllers()
	}
	if loadErr == nil && securityErr == nil {
		result.Warnings = append(result.Warnings, startWarnings(settings, nodeSecurity)...)
		result.Notes = append(result.Notes, nodeSecurity.WrongHosts()...)
		if err := nodeSecurity.CheckAsVoter(); err != nil { // The log of a running node cannot be read for its voters.
			result.Notes = append(result.Notes, "this node only starts if it is the only voter; with more, "+err.Error())
		}
	}

	// The node also acts as a client of the brokers, with a file of its own for that.
	brokerClient, brokerClientErr := brokerclient.New(settings)
	if brokerClientErr == nil {
		result.Warnings = append(result.Warnings, brokerClient.Warnings...)
	}

	err := errors.Join(loadErr, securityErr, brokerClientErr)
	if err != nil {
		result.Errors = strings.Split(err.Error(), "\n")
	}
	return result, err
}

// startWarnings returns what a start with valid settings would complain of on this machine: risks of security, and
// problems of the address, of the certificates and of the data directory. These are only warnings, because the file may be meant for
// another machine.
func startWarnings(settings config.Settings, nodeSecurity *security.Node) []string {
	var warnings []string
	for _, risk := range nodeSecurity.Risks((*security.Listener).OnLoopback) {
		warnings = append(warnings, risk.Warning+"; "+risk.Advice)
	}
	if warning := settings.LoopbackWarning(settings.ResolveListener()); warning != "" {
		warnings = append(warnings, warning)
	}

	dir := datadir.Inspect(settings.DataDir)
	startErr := dir.CheckStart()
	if dir.Kind == datadir.New && startErr == nil {
		startErr = settings.CheckFirstStart()
	}
	otherLogs, otherDirsErr := settings.CheckOtherDirs()
	warnings = append(warnings, otherLogs...)
	certificateErr := nodeSecurity.CheckCertificates()
	if err := nodeSecurity.CheckOwnCredential(); err != nil && settings.ListsOtherControllers() {
		warnings = append(warnings, "other controllers with these TLS and SASL settings would refuse this node's connections: "+err.Error())
	}

	// The error may quote a secret from a config provider, which Mask keeps out of the output.
	if err := errors.Join(certificateErr, settings.Mask(startErr), otherDirsErr); err != nil {
		warnings = append(warnings, strings.Split(err.Error(), "\n")...)
	}
	return warnings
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
	_ = table.Flush() // Writes to w cannot fail; see cli.Result.

	printSection(w, "These keys have no effect on this node", r.Ignored)
	printSection(w, "Notes", r.Notes)
	printSection(w, "Warnings", r.Warnings)
	if len(r.Errors) > 0 {
		return
	}

	fmt.Fprintln(w, "\nYAKt accepts these settings.")
	if len(r.Notes)+len(r.Warnings) > 0 {
		fmt.Fprintln(w, "Read the notes and warnings above before you start the node.")
	}
}

// printSection prints some lines below a title. Without lines it prints nothing.
func printSection(w io.Writer, title string, lines []string) {
	if len(lines) == 0 {
		return
	}
	fmt.Fprintf(w, "\n%s:\n", title)
	for _, line := range lines {
		fmt.Fprintf(w, "  %s\n", printable(line))
	}
}

// printable quotes text that would move the cursor or hide something on a terminal.
func printable(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}
