// Command yakt runs and operates a Kafka controller.
//
// `yakt server` runs a controller. `yakt quorum` shows and changes the quorum of controllers.
// `yakt dump` and `yakt export` read the metadata log of a stopped controller. `yakt migrate` moves
// a cluster between Apache's controllers and YAKt. `yakt signpost` helps if addresses change. `yakt
// backup` saves the metadata of a running cluster, and `yakt restore` starts from that.
//
//	main.go          the command line; each subcommand has its own file
//	config.go        the settings of a server, from flags, a properties file and defaults
//	properties.go    the keys of Apache Kafka's server.properties
//	node.go          start and stop of a controller with its servers
//	datadir.go       what a start finds in the data directory; diskerrors.go names remedies
//	listeners.go     the addresses of a node
//	security.go      TLS and SASL of each listener
//	controllers.go   the recognition of other controllers, and connections to them
//	users.go         the users of the cluster, for SASL
//	firstusers.go    the users of a new cluster, from --add-scram
//	httplogin.go     logins over HTTP
//	health.go        the separate address for health checks
//	handler.go       passes Kafka requests to the controller
//	registrar.go     registration of this controller with the cluster
//	metrics.go       the page /metrics, with metrics….go
//	backup.go        saves a running cluster in one file; restore.go starts from it
//	oldcontrollers.go  warns of controllers that run again after a move
//	gc.go            the pace of the garbage collector
//
// It is the only package that knows all others.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strings"

	"github.com/alecthomas/kong"

	"yakt/raftlog"
	"yakt/records"
)

// commandLine defines the subcommands and flags. Without a subcommand, yakt runs a server.
type commandLine struct {
	Server serverCmd `cmd:"" default:"withargs" help:"Run a controller. This is the default command."`
	Dump   dumpCmd   `cmd:"" help:"Print a metadata log, snapshot or record as JSON."`
	Export exportCmd `cmd:"" help:"Write the metadata log of a stopped controller as files for Apache Kafka's tools."`
	Quorum quorumCmd `cmd:"" help:"Show or change the quorum of controllers."`

	Backup  backupCmd  `cmd:"" help:"Save the metadata of a running cluster in one file."`
	Restore restoreCmd `cmd:"" help:"Write the data directory of a new controller from a backup."`
	Migrate migrateCmd `cmd:"" help:"Move a cluster from Apache's controllers to YAKt, or back."`

	Signpost signpostCmd `cmd:"" help:"Redirect brokers from the address of an old controller to the new ones."`

	Version kong.VersionFlag `help:"Print the version and exit."`
}

func main() {
	var line commandLine
	parser, err := newParser(&line)
	if err != nil {
		panic(err) // commandLine itself is invalid
	}
	command, err := parser.Parse(os.Args[1:])
	parser.FatalIfErrorf(err)
	if err := command.Run(); err != nil {
		printError(os.Stderr, commandName(command.Command()), withDiskRemedy(err))
		os.Exit(exitCode(err))
	}
}

// newParser returns the parser of the command line.
func newParser(line *commandLine) (*kong.Kong, error) {
	return kong.New(line,
		kong.Name("yakt"),
		kong.Description("YAKt is a controller for Apache Kafka brokers. It replaces Apache's KRaft controllers."),
		kong.ShortUsageOnError(),
		kong.Vars{"version": version()},
		longHelp,
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}),
	)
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
