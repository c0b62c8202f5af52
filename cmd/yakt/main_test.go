package main

import (
	"errors"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/data"
	"yakt/cmd/internal/cli/shadow"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestErrorsNameTheSubcommand(t *testing.T) {
	for command, want := range map[string]string{
		"server":                       "yakt",
		"dump":                         "yakt dump",
		"dump <file>":                  "yakt dump",
		"quorum add <ID/HOST:PORT>":    "yakt quorum add",
		"quorum transfer [<ID>]":       "yakt quorum transfer",
		"quorum remove <ID>/DIRECTORY": "yakt quorum remove",
	} {
		if got := commandName(command); got != want {
			t.Errorf("%s: %q, want %q", command, got, want)
		}
	}
}

func TestVersionNamesTheGoRelease(t *testing.T) {
	var out strings.Builder
	parser := newParser()
	parser.Stdout, parser.Exit = &out, func(int) {}
	parser.Parse([]string{"--version"})
	if got := out.String(); !strings.HasPrefix(got, "yakt ") || !strings.Contains(got, "go1.") {
		t.Error(got)
	}
}

func TestServerIsTheDefaultCommand(t *testing.T) {
	line, err := parse(newParser(), []string{"-i", "7", "-a", "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	s, err := config.Load(line.Selected().Target.Interface().(server).Flags)
	if err != nil || s.NodeID != 7 || s.Addr != "127.0.0.1:0" {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestMisspeltCommandGetsASuggestion(t *testing.T) {
	for line, want := range map[string]string{
		"stauts":          `"status"`,
		"help stauts":     `"status"`,
		"quorum stauts":   `"status"`,
		"topic list":      `"topics"`,
		"topics craete t": `"create"`,
		"policy sett":     `"set"`,
		"shadow reprot":   `"report"`,
	} {
		if _, err := parse(newParser(), strings.Fields(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}

func TestHelpAndVersionAreAlsoCommands(t *testing.T) {
	output := func(line string) string {
		var out strings.Builder
		parser := newParser()
		parser.Stdout, parser.Exit = &out, func(int) {}
		parse(parser, strings.Fields(line))
		return out.String()
	}
	for line, same := range map[string]string{"help": "--help", "help quorum add": "quorum add --help", "version": "--version"} {
		if got := output(line); got == "" || got != output(same) {
			t.Errorf("yakt %s prints:\n%s", line, got)
		}
	}
}

func TestServicesIgnoreTheVariableForTheServer(t *testing.T) {
	t.Setenv("YAKT_SERVER", "not an address")

	line, err := parse(newParser(), []string{"--environment"})
	if err != nil {
		t.Fatal(err)
	}
	if s, err := config.Load(line.Selected().Target.Interface().(server).Flags); err != nil || len(s.Properties) > 0 {
		t.Errorf("a controller has the properties %v, and the error %v", s.Properties, err)
	}

	line, err = parse(newParser(), []string{"shadow"})
	if err != nil {
		t.Fatal(err)
	}
	follow := line.Selected().Target.Addr().Interface().(*shadow.Follow)
	cmdtest.CheckRefused(t, follow.Serve(t.Context(), nil, io.Discard), "add --server")
}

func TestCommandForAControllerRecognizesAShadow(t *testing.T) {
	tier.Gate(t)
	_, controller := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	follow := shadow.Follow{Flags: client.Flags{Server: controller, Timeout: time.Minute}, DataDir: t.TempDir(), Addr: harness.FreeAddr(t)}
	done := make(chan error)
	go func() { done <- follow.Serve(t.Context(), slog.New(slog.DiscardHandler), io.Discard) }()
	t.Cleanup(func() { <-done })
	harness.WaitForAnswer(t, http.DefaultClient, "GET", "http://"+follow.Addr+"/v1/shadow", "200 OK")

	runAt := func(server string, args ...string) error {
		line, err := parse(newParser(), append(args, "--server", server))
		if err != nil {
			t.Fatal(err)
		}
		return cmdtest.Execute(t, line.Selected().Target.Addr().Interface().(cli.Command), io.Discard)
	}
	for _, args := range [][]string{
		{"quorum", "status"}, {"quorum", "transfer"}, {"quorum", "remove", "1"}, {"migrate", "check"},
		{"backup", filepath.Join(t.TempDir(), "backup")},
	} {
		if err := runAt(follow.Addr, args...); !errors.Is(err, client.ErrShadow) {
			t.Errorf("%v: got %v, want client.ErrShadow", args, err)
		}
	}

	cmdtest.CheckRefused(t, runAt(follow.Addr, "topics", "delete", "gone", "--dry-run"), "This is a shadow")

	// A controller with TLS also closes the connection of a client without it.
	withTLS := cmdtest.Settings(t, cmdtest.SecureFile(t, harness.NewCA(t)))
	withTLS.DataDir = t.TempDir()
	_, secured := cmdtest.RunNode(t, withTLS)
	cmdtest.CheckRefused(t, runAt(secured, "quorum", "status"), "--command-config")
}

func TestHabitsFromOtherToolsGetASuggestion(t *testing.T) {
	for line, want := range map[string]string{
		"server.properties":                        "--config",
		"--server a:1 status":                      "after the command",
		"shadow --bootstrap-server a:1":            "use --server",
		"status --config a.properties":             "use --command-config",
		"shadow a:1":                               "--server before",
		"shadow status":                            "yakt status --server",
		"quorum status --bootstrap-controller=a:1": "use --server",
	} {
		if _, err := parse(newParser(), strings.Fields(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}

func TestPasswordAmongTheArgumentsIsNotEchoed(t *testing.T) {
	for _, line := range []string{
		"create bob hunter2", "create bob -p hunter2", "create -phunter2 bob", "create bob --password=hunter2", "update bob hunter2",
	} {
		_, err := parse(newParser(), strings.Fields("users "+line))
		if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "at the prompt") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestOppositeOfACommandLeadsToUndo(t *testing.T) {
	for _, word := range []string{"unprotect", "undrain", "undemote"} {
		if _, err := parse(newParser(), []string{word, "1"}); err == nil || !strings.Contains(err.Error(), "--undo") {
			t.Errorf("%s: %v", word, err)
		}
	}
}

func TestEachLineOfAnErrorNamesTheCommand(t *testing.T) {
	var text strings.Builder
	printError(&text, "yakt", errors.Join(errors.New("one"), errors.New("two")))
	if text.String() != "yakt: one\nyakt: two\n" {
		t.Error(&text)
	}
}

func TestDirectoryInUseHasItsOwnExitCode(t *testing.T) {
	dir := t.TempDir()
	cmdtest.RunFixedNode(t, dir)
	for _, c := range []cli.Command{
		&data.Dump{Files: []string{dir}},
		&data.Export{Dir: dir, To: filepath.Join(t.TempDir(), "out")},
		&data.Recover{Dir: dir, Yes: true},
	} {
		err := cmdtest.Execute(t, c, io.Discard)
		cmdtest.CheckRefused(t, err, "stop the node first")
		if exitCode(err) != 2 {
			t.Errorf("%v has the exit code %d", err, exitCode(err))
		}
	}
}

func TestSurplusArgumentIsNotQuotedWhereItMayBeAPassword(t *testing.T) {
	for _, line := range []string{
		"users create alice the-secret",
		"apply -f kafka --password-env alice the-secret",
		"diff -f kafka --password-file alice the-secret",
	} {
		_, err := parsed(strings.Fields(line))
		if err == nil || strings.Contains(err.Error(), "the-secret") || !strings.Contains(err.Error(), "--password-file") {
			t.Errorf("%s: got %v, want advice without the argument", line, err)
		}
	}
}
