package main

// This file checks that a printed command reaches the cluster that has printed it, whatever the shell's default is.

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// parsePasted parses a command line as the program does if it is pasted into a shell.
func parsePasted(t *testing.T, line string) *kong.Context {
	t.Helper()
	out, err := exec.Command("sh", "-c", `printf '%s\0' `+line).Output()
	if err != nil {
		t.Fatalf("the shell refuses %s: %v", line, err)
	}
	words := strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")

	parsed, err := parseAndCheck(newParser(), words[1:])
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return parsed
}

// paste runs a command line, and returns its output with any error.
func paste(t *testing.T, line string) (output string, err error) {
	t.Helper()
	var out strings.Builder
	if err = execute(t.Context(), parsePasted(t, line).Selected().Target, &out, &out); err != nil {
		fmt.Fprintln(&out, err)
	}
	return out.String(), err
}

// flagOf returns the value of a flag, or "".
func flagOf(line *kong.Context, name string) string {
	for _, flag := range line.Flags() {
		if flag.Name == name {
			return flag.Target.String()
		}
	}
	return ""
}

// pastable matches a command in backticks or on a line of its own.
var pastable = regexp.MustCompile("(?m)(?:`|^ *)(yakt [^`\n]*)")

func commandsInOutput(output string) (commands []string) {
	for _, match := range pastable.FindAllStringSubmatch(output, -1) {
		commands = append(commands, match[1])
	}
	return commands
}

func TestPrintedCommandsHaveTheServerAndTheClientFile(t *testing.T) {
	tier.Gate(t)
	cluster := cmdtest.NewCluster(t, 3)
	server := cluster.Nodes[0].Addr()
	file := filepath.Join(t.TempDir(), "the user's file")
	if err := os.WriteFile(file, []byte("security.protocol=PLAINTEXT"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"topics create orders gone -p 3 -r 2", "topics create single -p 3 -r 1", "topics delete gone --yes",
		"protect orders"} {
		mustRunLine(t, server, "yakt "+line)
	}
	cluster.Send("PUT", "/broker_registration_change", `{"brokerId":103,"fenced":true}`)
	awaitOutput(t, server, "yakt events --recreate", "yakt topics create gone")

	check := func(t *testing.T, flags string) {
		for _, line := range []string{
			"status", "status --wait --timeout 1s", "why orders-0", "can-stop 101", "demote 102", "drain 102 --wait",
			"topics delete orders --yes", "unregister 103", "events --recreate",
		} {
			var commands []string
			harness.Eventually(t, time.Minute, line, func() error { // A stall can use up a timeout of one second.
				output, _ := paste(t, "yakt "+line+flags)
				if commands = commandsInOutput(output); len(commands) == 0 {
					return fmt.Errorf("it prints no command:\n%s", output)
				}
				return nil
			})
			for _, command := range commands {
				parsed := parsePasted(t, numberPlaceholder.ReplaceAllString(command, "1"))
				if flagOf(parsed, "server") != server || flagOf(parsed, "command-config") != file {
					t.Errorf("%s prints `%s`", line, command)
				}
			}
		}
	}

	t.Run("flags", func(t *testing.T) { check(t, fmt.Sprintf(" --server %s --command-config %q", server, file)) })
	t.Run("variables", func(t *testing.T) {
		t.Setenv("YAKT_SERVER", server)
		t.Setenv("YAKT_COMMAND_CONFIG", file)
		check(t, "")
	})
}

func TestAdviceInJSONIsCompletedButDataIsNot(t *testing.T) {
	tier.Gate(t)
	cluster := cmdtest.NewCluster(t, 3)
	server := cluster.Nodes[0].Addr()
	cluster.Send("PUT", "/broker_registration_change", `{"brokerId":103,"fenced":true}`)

	var status struct {
		Server string
		Checks []struct{ Remedy string }
	}
	output, _ := paste(t, "yakt status --json --server "+server)
	if err := json.NewDecoder(strings.NewReader(output)).Decode(&status); err != nil {
		t.Fatal(err)
	}
	if want := "`yakt unregister 103 --server " + server + "`"; status.Server != server || !strings.Contains(status.Checks[0].Remedy, want) {
		t.Errorf("want the server and %s, got %+v", want, status)
	}

	const name = "`yakt status`"
	if output, err := paste(t, "yakt quotas set --client-id '"+name+"' producer_byte_rate=1MiB --yes --server "+server); err != nil {
		t.Fatal(output)
	}
	for _, line := range []string{"yakt quotas list", "yakt quotas list --json"} {
		if output, err := paste(t, line+" --server "+server); err != nil || !strings.Contains(output, name) {
			t.Errorf("%s: want the client id %s, got %s", line, name, output)
		}
	}
}

func TestCommandsAreCompletedWhereverTheyStand(t *testing.T) {
	flags := client.Flags{Server: "b:1", CommandConfig: "f"}
	const added = " --server b:1 --command-config f"
	for _, text := range []string{
		"Run `yakt drain 101 --yes+` and then `yakt unregister 101+`.",
		"To start:\n\n    yakt drain 101 --yes+\n",
		`See "A page", and run ` + "`yakt goals+`" + `; see "Another".`,
		"`yakt topics delete --yes+ -- --server`",
		"`yakt acls create --allow-principal 'User:a`b -- '\\''c' --yes+`",
		"`yakt status --server a:1 --command-config=-f`",
		"`yakt quorum recover DIR`, `yakt server --take-over` or `yakt --dummy-brokers 3`",
		"The user \"`yakt status`\" does not exist.",
		"yakt status: failed\n",
	} {
		if got, want := flags.CompleteCommands(strings.ReplaceAll(text, "+", "")), strings.ReplaceAll(text, "+", added); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}

	if local := "yakt backup FILE --dir DIR"; flags.CompleteCommand(local) != local {
		t.Errorf("a backup of local files refuses --server, but gets it: %s", flags.CompleteCommand(local))
	}
	if got := flags.CompleteCommand("yakt backup FILE --server a:1"); got != "yakt backup FILE --server a:1 --command-config f" {
		t.Errorf("a command with a server of its own becomes %s", got)
	}
}

func TestExactlyTheCommandsForAClusterGetItsAddress(t *testing.T) {
	// With these, --server names one node or another program, or selects another operation.
	hasOtherMeaning := []string{"signpost", "shadow follow", "migrate in", "migrate out", "migrate take-over", "migrate broker"}

	script, err := os.ReadFile("../../httpapi/internal/page/files/parts.js")
	if err != nil {
		t.Fatal(err)
	}
	pageSkips := regexp.MustCompile(regexp.MustCompile(`needsNoServer = /(.*)/;`).FindStringSubmatch(string(script))[1])

	for _, command := range newParser().Model.Leaves(false) {
		hasServer := slices.ContainsFunc(command.Flags, func(flag *kong.Flag) bool { return flag.Name == "server" })
		want := hasServer && !slices.Contains(hasOtherMeaning, command.Path())

		line := "yakt " + command.Path()
		if got := (client.Flags{Server: "b:1"}).CompleteCommand(line) != line; got != want {
			t.Errorf("`%s` gets --server: %t; correct needsNoServer in package client", line, got)
		}
		if got := !pageSkips.MatchString(line); got != want {
			t.Errorf("`%s` gets --server on the web page: %t; correct needsNoServer in parts.js", line, got)
		}
		if hasServer && !command.Target.FieldByName("CommandConfig").IsValid() {
			t.Errorf("`%s` must embed client.Flags, or the commands that it prints lack --server", line)
		}
	}
}
