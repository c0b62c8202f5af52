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
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/balance"
	"yakt/cmd/internal/cli/completion"
	"yakt/cmd/internal/cli/data"
	"yakt/cmd/internal/cli/events"
	"yakt/cmd/internal/cli/migration"
	"yakt/cmd/internal/cli/probe"
	"yakt/cmd/internal/cli/quorum"
	"yakt/cmd/internal/cli/remedy"
	"yakt/cmd/internal/cli/settings"
	"yakt/cmd/internal/cli/status"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/escape"
	"yakt/cmd/internal/version"
	"yakt/raftlog"
)

// commandLine defines the subcommands and flags. Without a subcommand, yakt runs a server.
type commandLine struct {
	Server server           `cmd:"" group:"run" default:"withargs" help:"Run a controller. This is the default command."`
	Config settings.Command `cmd:"" group:"run" help:"Check the settings of a controller without starting it."`
	Probe  probe.Command    `cmd:"" group:"run" help:"Check that the controller on this machine is ready."`
	Idle   idle             `cmd:"" group:"run" help:"Keep a container running without a controller, to repair its volume."`

	Status  status.Status  `cmd:"" group:"check" help:"Show whether the cluster is healthy, and what to do if it is not."`
	Why     status.Why     `cmd:"" group:"check" help:"Explain why partitions lack a leader or in-sync replicas."`
	CanStop status.CanStop `cmd:"" group:"check" help:"Check whether brokers and controllers are safe to stop."`
	Events  events.Command `cmd:"" group:"check" help:"Show what has changed, when, and at whose request."`

	Elect      remedy.Elect      `cmd:"" group:"repair" help:"Elect preferred leaders, or any leader for offline partitions."`
	Unregister remedy.Unregister `cmd:"" group:"repair" help:"Remove a stopped broker that will not return."`

	Drain     balance.Drain     `cmd:"" group:"balance" help:"Move all replicas off running or dead brokers."`
	Rebalance balance.Rebalance `cmd:"" group:"balance" help:"Fill new brokers, repair racks, and even out replicas, leaders and bytes."`
	Replicas  balance.Replicas  `cmd:"" group:"balance" help:"Change the replication factor of a topic."`
	Demote    balance.Demote    `cmd:"" group:"balance" help:"Take the leaders off brokers, and move no data."`
	Goals     balance.Goals     `cmd:"" group:"balance" help:"Show, pause or resume the work of drain, rebalance, replicas and demote."`

	Policy  balance.Policy  `cmd:"" group:"policies" help:"Show or set the rules by which the cluster repairs itself and limits new topics."`
	Protect balance.Protect `cmd:"" group:"policies" help:"Keep topics from being deleted."`

	Quorum quorum.Commands `cmd:"" group:"quorum" help:"Show or change the quorum of controllers."`

	Backup  data.Backup  `cmd:"" group:"data" help:"Save the metadata of a running cluster in one file."`
	Restore data.Restore `cmd:"" group:"data" help:"Write the data directory of a new controller from a backup."`
	Dump    data.Dump    `cmd:"" group:"data" help:"Print a metadata log, snapshot or record as JSON."`
	Export  data.Export  `cmd:"" group:"data" help:"Write the metadata log of a stopped controller as files for Kafka's tools."`

	Migrate  migration.Commands `cmd:"" group:"migrate" help:"Migrate a cluster from Apache's controllers to YAKt, or back."`
	Signpost migration.Signpost `cmd:"" group:"migrate" help:"Redirect brokers from the address of an old controller to the new ones."`

	Completion completion.Command `cmd:"" group:"shell" help:"Print the script that completes yakt's command lines in a shell."`

	Version kong.VersionFlag `help:"Print the version and exit."`
}

// commandGroups has the heading of each group of commands in the help.
var commandGroups = kong.Groups{
	"run":      "Run a controller:",
	"check":    "Check a cluster:",
	"repair":   "Repair a cluster:",
	"balance":  "Move replicas and leaders:",
	"policies": "Set policies:",
	"quorum":   "Change the quorum:",
	"data":     "Back up and inspect the metadata:",
	"migrate":  "Migrate:",
	"shell":    "Set up your shell:",
}

func main() {
	parser := newParser()
	if len(os.Args) > 1 && os.Args[1] == completion.Request {
		for _, word := range completion.Suggest(parser.Model.Node, os.Args[2:]) {
			fmt.Println(word)
		}
		return
	}
	args := os.Args[1:]
	if config.InImage(os.Environ()) {
		var err error
		args, err = imageArgs(args)
		parser.FatalIfErrorf(err)
	}
	line, err := parse(parser, args)
	parser.FatalIfErrorf(err)
	if err := run(line.Selected().Target); err != nil {
		if !errors.As(err, new(loggedError)) {
			printError(os.Stderr, commandName(line.Command()), withRemedy(err))
		}
		os.Exit(exitCode(err))
	}
}

// newParser returns the parser of the command line.
func newParser() *kong.Kong {
	line := commandLine{
		Server: server{config.NewFlags()},
		Config: settings.Command{Flags: config.NewFlags()},
		Probe:  probe.Command{Flags: config.NewFlags()},
	}
	return kong.Must(&line, append(numberMappers(),
		kong.Name("yakt"),
		kong.Description("YAKt is a controller for Apache Kafka brokers. It replaces Apache's KRaft controllers."),
		kong.ShortUsageOnError(),
		commandGroups,
		kong.Vars{"version": version.Current().String()},
		kong.Vars{"server_help": "Running controllers; one is enough (default: 127.0.0.1:5010)."},
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}),
	)...)
}

// parse reads the arguments. The server takes only flags, so a first word must be a command, and a
// misspelt one gets a suggestion. For a word such as undrain, kong would suggest the opposite.
func parse(parser *kong.Kong, args []string) (*kong.Context, error) {
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		parser.Model.DefaultCmd = nil
		for _, c := range parser.Model.Children {
			if args[0] == "un"+c.Name && slices.ContainsFunc(c.Flags, func(f *kong.Flag) bool { return f.Name == "undo" }) {
				return nil, fmt.Errorf("there is no command %s; add --undo to `yakt %s` instead", args[0], c.Name)
			}
		}
	}
	return parser.Parse(args)
}

// run runs a field of commandLine. Servers have a log, and run until a signal stops them.
func run(command reflect.Value) error {
	switch c := command.Addr().Interface().(type) {
	case *server:
		return c.run()
	case *migration.Signpost:
		out := newOutput(os.Stdout, os.Stderr, "info", c.LogFormat)
		if c.LogFormat == jsonFormat {
			out.stdout = logWriter{out.logger}
		}
		ctx, stop := untilSignal(out)
		defer stop()
		return out.end(c.LogFormat, c.Serve(ctx, out.logger, out.stdout))
	default:
		return cli.Execute(context.Background(), c.(cli.Command), os.Stdout, os.Stderr)
	}
}

// printError prints each line of an error after the name of the failed command.
func printError(w io.Writer, name string, err error) {
	text, example, hasExample := strings.Cut(err.Error(), "\n\n")
	for line := range strings.SplitSeq(text, "\n") {
		if line != "" { // see cli.Exit
			fmt.Fprintf(w, "%s: %s\n", name, escape.Text(line))
		}
	}
	if hasExample { // without the name, so that it can be pasted
		fmt.Fprintf(w, "\n%s\n", example)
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

// exitCode returns the code that a command has chosen, or 2 if a running node uses the data
// directory. A script can then stop the node.
func exitCode(err error) int {
	if exit, ok := errors.AsType[cli.Exit](err); ok {
		return exit.Code
	}
	if errors.Is(err, raftlog.ErrInUse) {
		return 2
	}
	return 1
}
