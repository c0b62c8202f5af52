// Command yakt runs and operates a Kafka controller. docs/commands.md lists its subcommands.
//
// This package only runs the process: arguments, signals, the log, the pace of the garbage
// collector and exit codes. The packages in cmd/internal do the work.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"runtime/debug"
	"strings"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/data"
	"yakt/cmd/internal/cli/migration"
	"yakt/cmd/internal/cli/quorum"
	"yakt/cmd/internal/cli/settings"
	"yakt/cmd/internal/cli/signpost"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/raftlog"
	"yakt/records"
)

// commandLine defines the subcommands and flags. Without a subcommand, yakt runs a server.
type commandLine struct {
	Server server           `cmd:"" default:"withargs" help:"Run a controller. This is the default command."`
	Config settings.Command `cmd:"" help:"Check the settings of a controller without starting it."`
	Dump   data.Dump        `cmd:"" help:"Print a metadata log, snapshot or record as JSON."`
	Export data.Export      `cmd:"" help:"Write the metadata log of a stopped controller as files for Kafka's tools."`
	Quorum quorum.Commands  `cmd:"" help:"Show or change the quorum of controllers."`

	Backup  data.Backup        `cmd:"" help:"Save the metadata of a running cluster in one file."`
	Restore data.Restore       `cmd:"" help:"Write the data directory of a new controller from a backup."`
	Migrate migration.Commands `cmd:"" help:"Migrate a cluster from Apache's controllers to YAKt, or back."`

	Signpost signpost.Command `cmd:"" help:"Redirect brokers from the address of an old controller to the new ones."`

	Version kong.VersionFlag `help:"Print the version and exit."`
}

func main() {
	parser := newParser()
	line, err := parser.Parse(os.Args[1:])
	parser.FatalIfErrorf(err)
	if err := run(line.Selected().Target); err != nil {
		printError(os.Stderr, commandName(line.Command()), datadir.WithRemedy(err))
		os.Exit(exitCode(err))
	}
}

// newParser returns the parser of the command line.
func newParser() *kong.Kong {
	line := commandLine{Server: server{config.NewFlags()}, Config: settings.Command{Flags: config.NewFlags()}}
	return kong.Must(&line,
		kong.Name("yakt"),
		kong.Description("YAKt is a controller for Apache Kafka brokers. It replaces Apache's KRaft controllers."),
		kong.ShortUsageOnError(),
		kong.Vars{"version": version(), "server_help": "Running controllers; one is enough (default: 127.0.0.1:5010)."},
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}),
	)
}

// run runs a field of commandLine. Servers have a log, and run until a signal stops them.
func run(command reflect.Value) error {
	switch c := command.Addr().Interface().(type) {
	case *server:
		return c.run()
	case *signpost.Command:
		logger := newLogger(os.Stderr, "info")
		ctx, stop := untilSignal(logger)
		defer stop()
		return c.Serve(ctx, logger, os.Stdout)
	default:
		return cli.Execute(context.Background(), c.(cli.Command), os.Stdout, os.Stderr)
	}
}

// printError prints each line of an error after the name of the failed command.
func printError(w io.Writer, name string, err error) {
	for line := range strings.SplitSeq(err.Error(), "\n") {
		fmt.Fprintf(w, "%s: %s\n", name, line)
	}
}

// commandName returns the name of a command without its arguments. The server is just "yakt".
func commandName(command string) string {
	name := "yakt"
	for _, word := range strings.Fields(command) {
		if word == "server" || strings.ContainsAny(word, "<[") {
			break
		}
		name += " " + word
	}
	return name
}

// exitCode returns 2 if a running node uses the data directory. A script can then stop the node.
func exitCode(err error) int {
	if errors.Is(err, raftlog.ErrInUse) {
		return 2
	}
	return 1
}

// version returns the version of the program with the commit and Go release that built it.
func version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "yakt, version unknown"
	}
	text := "yakt " + info.Main.Version
	for _, setting := range info.Settings {
		switch {
		case setting.Key == "vcs.revision":
			text += ", commit " + setting.Value
		case setting.Key == "vcs.time":
			text += " of " + setting.Value
		case setting.Key == "vcs.modified" && setting.Value == "true":
			text += ", modified"
		}
	}
	return fmt.Sprintf("%s, %s, metadata.version up to %v", text, info.GoVersion, records.LatestMetadataVersion)
}
