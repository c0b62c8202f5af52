// Command yakt runs and operates a Kafka controller. docs/reference/commands.md lists its subcommands.
//
// This package only runs the process: arguments, signals, the log, the pace of the garbage
// collector and exit codes. The packages in cmd/internal do the work.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/balance"
	"yakt/cmd/internal/cli/completion"
	"yakt/cmd/internal/cli/data"
	"yakt/cmd/internal/cli/dev"
	"yakt/cmd/internal/cli/events"
	"yakt/cmd/internal/cli/groups"
	"yakt/cmd/internal/cli/manifests"
	"yakt/cmd/internal/cli/manpage"
	"yakt/cmd/internal/cli/migration"
	"yakt/cmd/internal/cli/probe"
	"yakt/cmd/internal/cli/quorum"
	"yakt/cmd/internal/cli/remedy"
	"yakt/cmd/internal/cli/resources"
	"yakt/cmd/internal/cli/settings"
	"yakt/cmd/internal/cli/shadow"
	"yakt/cmd/internal/cli/status"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/javahome"
	"yakt/cmd/internal/version"
	"yakt/raftlog"
	"yakt/records/text/escape"
)

// These are the exit codes of a failure, unless a command chooses its own.
const (
	// exitFailure is for any error without a code of its own.
	exitFailure = 1
	// exitDirInUse says that a running node uses the data directory. A script can then stop the node.
	exitDirInUse = 2
	// exitUsage says that the command line has a mistake. kong has the same code for the mistakes that it finds.
	exitUsage = 80
)

// commandLine defines the subcommands and flags, for the parser kong. Without a subcommand, yakt runs a server.
type commandLine struct {
	Server server           `cmd:"" group:"run" default:"withargs" help:"Run a controller. This is the default command."`
	Dev    dev.Command      `cmd:"" group:"run" help:"Run a local cluster with real Apache brokers, for development."`
	Config settings.Command `cmd:"" group:"run" help:"Check the settings of a controller without starting it."`
	Probe  probe.Command    `cmd:"" group:"run" help:"Check that the controller on this machine is ready."`
	Idle   idle             `cmd:"" group:"run" help:"Keep a container running without a controller, to repair its volume."`

	GetKafka dev.GetKafka `cmd:"" group:"run" help:"Download Apache Kafka for yakt dev and yakttest."`

	Topics  resources.Topics    `cmd:"" group:"resources" help:"List, describe, create, alter or delete topics."`
	Groups  groups.Commands     `cmd:"" group:"resources" help:"List consumer groups with their lag, reset their offsets, or delete them."`
	Brokers resources.Brokers   `cmd:"" group:"resources" help:"List the registered brokers, or change their configs, log levels or certificates."`
	Disks   resources.ListDisks `cmd:"" group:"resources" help:"List the log directories of the brokers, with their state, space and replicas."`
	ACLs    resources.ACLs      `cmd:"" name:"acls" group:"resources" help:"List, create or delete ACLs."`
	Quotas  resources.Quotas    `cmd:"" group:"resources" help:"List, set or delete client quotas."`
	Users   resources.Users     `cmd:"" group:"resources" help:"List, create or delete SCRAM users, or change their passwords."`

	Features resources.Features `cmd:"" group:"resources" help:"List or change the feature levels, such as metadata.version."`
	Reassign resources.Reassign `cmd:"" group:"resources" help:"List, start or cancel the reassignments of single partitions."`

	Apply     manifests.Apply  `cmd:"" group:"files" help:"Make topics, users, ACLs and quotas follow some files, in one atomic change."`
	Diff      manifests.Diff   `cmd:"" group:"files" help:"Show how the cluster differs from the files, with the risks of an apply."`
	Manifests manifests.Export `cmd:"" group:"files" help:"Print the topics, users, ACLs and quotas of a cluster or a backup as such files."`

	Status  status.Status  `cmd:"" group:"check" help:"Show the cluster's health, with a remedy for each problem."`
	Why     status.Why     `cmd:"" group:"check" help:"Explain why partitions are offline or under-replicated."`
	CanStop status.CanStop `cmd:"" group:"check" help:"Check whether brokers and controllers are safe to stop."`
	Events  events.Command `cmd:"" group:"check" help:"Show the audit history: what changed, when, and who requested it."`

	Elect      remedy.Elect      `cmd:"" group:"repair" help:"Run a preferred leader election, or an unclean one for offline partitions."`
	Unregister remedy.Unregister `cmd:"" group:"repair" help:"Unregister a stopped broker that will not return."`
	AcceptLoss data.AcceptLoss   `cmd:"" group:"repair" help:"Go on without the metadata that only brokers have, after a restore."`

	Drain     balance.Drain     `cmd:"" group:"balance" help:"Move all replicas off live or dead brokers, or with --dir off one disk."`
	Rebalance balance.Rebalance `cmd:"" group:"balance" help:"Balance replicas, leaders and bytes across brokers, and restore rack awareness."`
	Replicas  balance.Replicas  `cmd:"" group:"balance" help:"Change the replication factor of a topic."`
	Demote    balance.Demote    `cmd:"" group:"balance" help:"Move partition leadership off brokers, without moving data."`
	Goals     balance.Goals     `cmd:"" group:"balance" help:"Show, pause or resume drains, rebalances and other balancer goals."`

	Policy  balance.Policy  `cmd:"" group:"policies" help:"Show or set the policies for self-healing, disk balancing and partition limits."`
	Protect balance.Protect `cmd:"" group:"policies" help:"Protect topics from deletion."`

	Quorum quorum.Commands `cmd:"" group:"quorum" help:"Show or change the quorum of controllers."`

	Backup  data.Backup  `cmd:"" group:"data" help:"Back up the metadata of a running cluster to one file."`
	Restore data.Restore `cmd:"" group:"data" help:"Restore the newest of some backups and nodes' directories for a new controller."`
	Dump    data.Dump    `cmd:"" group:"data" help:"Print a metadata log, snapshot or record as JSON."`
	Export  data.Export  `cmd:"" group:"data" help:"Write the metadata log of a stopped controller as files for Kafka's tools."`

	Shadow   shadow.Commands    `cmd:"" group:"migrate" help:"Evaluate YAKt read-only next to running Apache controllers."`
	Migrate  migration.Commands `cmd:"" group:"migrate" help:"Migrate a cluster from Apache controllers to YAKt, or roll it back."`
	Signpost migration.Signpost `cmd:"" group:"migrate" help:"Redirect brokers from the address of an old controller to the new ones."`

	Completion completion.Command `cmd:"" group:"shell" help:"Print a shell completion script."`
	Man        manpage.Command    `cmd:"" group:"shell" help:"Print the man page, which has the help of all commands."`

	TestBrokers dev.Agent `cmd:"" name:"yakttest-brokers" hidden:"" help:"Run the real brokers of the Go package yakttest."`

	Version kong.VersionFlag `help:"Print the version and exit."`
}

// description begins the help and the man page.
const description = `YAKt replaces Apache Kafka's KRaft controllers. To try it without Java, start a cluster,
and then create a topic and check the health from another terminal:

  yakt --dummy-brokers 3 -d trial
  yakt topics create orders
  yakt status`

// commandGroups has the heading of each group of commands in the help.
var commandGroups = kong.Groups{
	"run":       "Run a controller or a cluster:",
	"resources": "Administer a cluster:",
	"files":     "Manage a cluster from files:",
	"check":     "Check a cluster:",
	"repair":    "Repair a cluster:",
	"balance":   "Move replicas and leaders:",
	"policies":  "Set policies:",
	"quorum":    "Change the quorum:",
	"data":      "Back up and inspect the metadata:",
	"migrate":   "Migrate:",
	"shell":     "Set up your shell:",
}

func main() {
	if javahome.Invoked(os.Args[0]) {
		exitOnError("yakt", runAsJava(os.Args[1:]))
		return
	}

	args := os.Args[1:]
	parser := newParser(args...)

	// The script of `yakt completion` calls the program in this way, with the words that the user has typed.
	if len(args) > 0 && args[0] == completion.Request {
		ctx, cancel := context.WithTimeout(context.Background(), completion.Timeout)
		defer cancel()
		wholeLine := strings.Split(os.Getenv(completion.LineVariable), "\n")
		for _, word := range completion.Suggest(ctx, parser.Model.Node, args[1:], wholeLine) {
			fmt.Println(word)
		}
		return
	}

	if config.InImage(os.Environ()) {
		var err error
		args, err = imageArgs(args)
		parser.FatalIfErrorf(err)
	}
	line, err := parseAndCheck(parser, args)
	parser.FatalIfErrorf(err)

	err = run(line.Selected().Target)
	exitOnError(commandName(line.Command()), err)
}

// runAsJava carries out the command line of a JVM, with which Kafka's scripts have called the program.
func runAsJava(args []string) error {
	dumpThreadsOnSignal()
	controller, err := javahome.Run(args, os.Environ(), os.Stdout, os.Stderr)
	if controller == nil || err != nil {
		return err
	}
	settings, err := controller.Load(context.Background())
	return runServer(settings, err, controller.File, controller.LogOutput(os.Stderr), controller.EndFirstStart)
}

// exitOnError ends the process if a command has failed, and prints the error unless the log has it already.
func exitOnError(command string, err error) {
	if err == nil {
		return
	}
	if _, logged := errors.AsType[loggedError](err); !logged {
		printError(os.Stderr, command, withRemedy(err))
	}
	os.Exit(exitCode(err))
}

// newParser returns the parser for some arguments. Without any, it has all commands.
func newParser(args ...string) *kong.Kong {
	options := append(numberMappers(),
		kong.Name("yakt"),
		kong.Description(description),
		kong.ShortUsageOnError(),
		commandGroups,
		kong.Vars{"version": version.Current().String()},
		kong.Vars{"server_help": "Addresses of running controllers; one is enough (default: $YAKT_SERVER, or 127.0.0.1:5010)."},
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}),
	)
	return kong.Must(grammarFor(args), options...)
}

// parseAndCheck is parse with a check of the addresses. Each of its errors has the exit code exitUsage.
func parseAndCheck(parser *kong.Kong, args []string) (*kong.Context, error) {
	line, err := parse(parser, args)
	if err == nil {
		err = checkAddresses(line)
	}
	if err != nil {
		return nil, usageError{err}
	}
	return line, nil
}

// parse reads the arguments. It may change the parser, so each parser serves only one call.
func parse(parser *kong.Kong, args []string) (*kong.Context, error) {
	args = helpAndVersionAsFlags(args)

	beginsWithWord := len(args) > 0 && !strings.HasPrefix(args[0], "-")
	if beginsWithWord {
		if filepath.Ext(args[0]) != "" { // Kafka's script takes its file there.
			return nil, fmt.Errorf("%.200q is not a command; to start with a properties file, put --config before it", args[0])
		}
		if err := checkNoUndoCommand(parser, args[0]); err != nil {
			return nil, err
		}
	}
	dropDefaultCommands(parser.Model.Node, args)

	line, err := parser.Parse(args)
	if err != nil {
		return line, suggestServerFlag(hidePassword(err, args), args)
	}
	return line, checkRepeatedFlags(line)
}

// usageError is a mistake in the command line.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// ExitCode implements kong.ExitCoder.
func (usageError) ExitCode() int { return exitUsage }

// rewordedError replaces the text of an error of the parser, which still decides the usage and the exit code.
type rewordedError struct {
	text  string
	cause error
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.cause }

// hidePassword says how to give a password to the commands that set one. It keeps the parser from quoting a surplus
// argument, which is probably the password, into a terminal or the log of a job.
func hidePassword(err error, args []string) error {
	isPasswordFlag := func(arg string) bool { return strings.HasPrefix(arg, "--password-") }
	readsManifests := len(args) > 0 && (args[0] == "apply" || args[0] == "diff")
	if err != nil && readsManifests && slices.ContainsFunc(args, isPasswordFlag) && strings.HasPrefix(err.Error(), "unexpected argument") {
		return rewordedError{"unexpected argument; write --password-env USER=VARIABLE or --password-file USER=FILE, and -f before each path", err}
	}

	setsPassword := len(args) > 1 && args[0] == "users" && (args[1] == "create" || args[1] == "update")
	if err == nil || !setsPassword {
		return err
	}

	const advice = "a password is never an argument: give it at the prompt, on standard input or with --password-file"
	switch {
	case strings.HasPrefix(err.Error(), "unexpected argument"):
		return rewordedError{"unexpected argument after the user's name; " + advice, err}
	case strings.HasPrefix(err.Error(), "unknown flag -p"), strings.HasPrefix(err.Error(), "unknown flag --pass"):
		return rewordedError{"unknown flag; " + advice, err}
	}
	return err
}

// helpAndVersionAsFlags turns `yakt help COMMAND` into `yakt COMMAND --help`, and `yakt version` into `yakt --version`.
func helpAndVersionAsFlags(args []string) []string {
	if len(args) == 0 {
		return args
	}

	rest := args[1:]
	switch args[0] {
	case "help":
		return slices.Concat(helpAndVersionAsFlags(rest), []string{"--help"})
	case "version":
		return slices.Concat([]string{"--version"}, rest)
	}
	return args
}

// dropDefaultCommands removes the default command of a group wherever a word follows the group's name. Default commands take
// only flags, so that word must be a subcommand. kong suggests the right spelling for a wrong one only without a default.
func dropDefaultCommands(group *kong.Node, args []string) {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return
	}

	group.DefaultCmd = nil
	for _, command := range group.Children {
		if command.Name == args[0] {
			dropDefaultCommands(command, args[1:])
		}
	}
}

// suggestServerFlag adds to an error of the parser what the command takes in place of the flags of Kafka's tools or of the server.
func suggestServerFlag(err error, args []string) error {
	failure, ok := errors.AsType[*kong.ParseError](err)
	if !ok || failure.Context == nil {
		return err
	}

	flags := failure.Context.Flags()
	if command := failure.Context.Selected(); command != nil && command.DefaultCmd != nil {
		flags = command.DefaultCmd.Flags
	}

	isKafkasFlag := func(arg string) bool { return strings.HasPrefix(arg, "--bootstrap-") }
	isServerFlag := func(flag *kong.Flag) bool { return flag.Name == "server" }
	if slices.ContainsFunc(args, isKafkasFlag) && slices.ContainsFunc(flags, isServerFlag) {
		return fmt.Errorf("%w; use --server with the address of a controller", err)
	}
	isCommandConfig := func(flag *kong.Flag) bool { return flag.Name == "command-config" }
	if strings.HasPrefix(err.Error(), "unknown flag --config") && slices.ContainsFunc(flags, isCommandConfig) {
		return fmt.Errorf("%w; use --command-config with a client's file, or with the controller's own", err)
	}
	if len(args) > 0 && strings.HasPrefix(args[0], "--server") {
		return fmt.Errorf("%w; put --server after the command, as in `yakt status --server HOST:PORT`", err)
	}

	hasWordAfterShadow := len(args) > 1 && args[0] == "shadow" && !strings.HasPrefix(args[1], "-")
	if hasWordAfterShadow && strings.Contains(args[1], ":") {
		return fmt.Errorf("%w; put --server before the address", err)
	}
	if hasWordAfterShadow && args[1] == "status" {
		return fmt.Errorf("%w; run `yakt status --server HOST:PORT` with the address of the shadow", err)
	}
	return err
}

// checkNoUndoCommand refuses a word such as undrain, and names the flag that the user wants. kong would suggest
// drain, which does the opposite.
func checkNoUndoCommand(parser *kong.Kong, word string) error {
	isUndo := func(flag *kong.Flag) bool { return flag.Name == "undo" }
	for _, command := range parser.Model.Children {
		if word == "un"+command.Name && slices.ContainsFunc(command.Flags, isUndo) {
			return fmt.Errorf("there is no command %s; add --undo to `yakt %s` instead", word, command.Name)
		}
	}
	return nil
}

// run runs the selected field of commandLine. The servers have a log, and run until a signal stops them. All
// other commands print a result.
func run(field reflect.Value) error {
	switch command := field.Addr().Interface().(type) {
	case *server:
		return command.run()
	case *migration.Signpost:
		return runService(command.LogFormat, command.Serve)
	case *shadow.Follow:
		keepHeapFloor()
		return runService(command.LogFormat, command.Serve)
	default:
		return execute(context.Background(), field, os.Stdout, os.Stderr)
	}
}

// execute runs a field of commandLine that is a cli.Command. If it talks to a cluster, so do the commands that it prints.
func execute(ctx context.Context, field reflect.Value, stdout, stderr io.Writer) error {
	complete := cli.Verbatim
	if embedded := field.FieldByName("Flags"); embedded.IsValid() && embedded.Type() == reflect.TypeFor[client.Flags]() {
		flags := embedded.Addr().Interface().(*client.Flags)
		flags.TrackConnection()
		complete = flags.CompleteCommands
	}
	return cli.Execute(ctx, field.Addr().Interface().(cli.Command), stdout, stderr, complete)
}

// runService runs a signpost or a shadow with the log and the signals of a server.
func runService(logFormat string, serve func(context.Context, *slog.Logger, io.Writer) error) error {
	dumpThreadsOnSignal()
	out := newOutput(os.Stdout, os.Stderr, "info", logFormat)
	if logFormat == jsonFormat { // A collector must get nothing but JSON.
		out.stdout = logWriter{logger: out.logger}
		threadDumpLog.Store(out.logger)
	}

	ctx, stop := untilSignal(out)
	defer stop()
	err := serve(ctx, out.logger, out.stdout)
	return out.end(logFormat, err)
}

// printError prints each line of an error after the name of the failed command. What follows an empty line is an
// example. It is printed without the name, so that it can be pasted. Both parts are escaped, because an error may
// quote another node, whose text can have an empty line too.
func printError(w io.Writer, name string, err error) {
	message, example, hasExample := strings.Cut(err.Error(), "\n\n")
	for line := range strings.SplitSeq(message, "\n") {
		if line != "" { // A cli.Exit can have no message at all.
			fmt.Fprintf(w, "%s: %s\n", name, escape.Text(line))
		}
	}
	if hasExample {
		fmt.Fprintf(w, "\n%s\n", escape.Lines(example))
	}
}

// commandName turns kong's description of a command, such as "drain <broker>", into its name, such as "yakt drain".
// A default command has no name of its own, so the server is just "yakt".
func commandName(command string) string {
	name := "yakt"
	for _, word := range strings.Fields(command) {
		isPlaceholder := strings.ContainsAny(word, "<[")
		if word == "server" || word == "follow" || isPlaceholder {
			break
		}
		name += " " + word
	}
	return name
}

// exitCode returns the exit code for an error. A command chooses its own with a cli.Exit.
func exitCode(err error) int {
	if exit, ok := errors.AsType[cli.Exit](err); ok {
		return exit.Code
	}
	if errors.Is(err, raftlog.ErrInUse) {
		return exitDirInUse
	}
	return exitFailure
}
