package clients

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// commandTimeout limits one command of the README, which may have to compile the program.
const commandTimeout = 10 * time.Minute

var (
	// readmeCommand matches a command in an indented block of the README.
	readmeCommand = regexp.MustCompile(`(?m)^    ((?:\w+=\S+ )*(?:go|export|curl|\./yakt|yakt) .*)$`)
	// suggestedCommand matches a command that an output offers: at the end of a line, or in backquotes.
	suggestedCommand = regexp.MustCompile("(?m)  ((?:yakt|curl) .*)$|`((?:yakt|curl) [^`]*)`")
	// placeholder matches a word that the reader has to replace, such as HOST:PORT.
	placeholder = regexp.MustCompile(`\b[A-Z]{2,}\b`)
)

// reader follows the README in a shell.
type reader struct {
	t *testing.T
	// dir is the working directory. It has the program once that is built, and is on the PATH.
	dir string
	// exported has the variables that the reader has exported.
	exported []string
	// done has the suggested commands that were run.
	done map[string]bool
}

// TestQuickStartOfTheReadmeWorks runs the commands from the top of the README to the end of "Quick start", and each
// command of YAKt that their output suggests. Only the ports and the directories differ. Kafka's commands in the output of a
// first start are run by TestPrintedSettingsStartABroker in package apache.
func TestQuickStartOfTheReadmeWorks(t *testing.T) {
	tier.Gate(t)
	if _, err := exec.LookPath("curl"); err != nil {
		tier.Lacks(t, tier.Program, "%v", err)
	}
	readme, err := os.ReadFile(filepath.Join("..", "..", "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	top, rest, _ := strings.Cut(string(readme), "\n## Quick start\n")
	section, _, _ := strings.Cut(rest, "\n## ")
	quickStart := top + strings.ReplaceAll(section, "127.0.0.1:5040", harness.FreeAddr(t))

	r := &reader{t: t, dir: harness.TempDir(t), done: map[string]bool{}}
	var servers []*harness.Process
	for _, match := range readmeCommand.FindAllStringSubmatch(quickStart, -1) {
		command, _, _ := strings.Cut(match[1], "  #")
		switch {
		case strings.Contains(command, "go test "):
			// This test is a part of that command.
		case strings.Contains(command, "go run "):
			servers = append(servers, r.startServer(command+" -a 127.0.0.1:0 -d "+filepath.Join(r.dir, "first")))
		case strings.HasSuffix(command, " &"):
			// As in a paste, the next command does not wait for this server.
			command, _, _ = strings.Cut(command, " >")
			servers = append(servers, harness.StartProcess(t, command, r.shell(command)))
		case strings.HasPrefix(command, "export "):
			r.exported = append(r.exported, strings.TrimPrefix(command, "export "))
		default:
			r.run(command)
		}
	}

	// These come last, because the first server starts before the program is built.
	for _, server := range servers {
		r.followSuggestions(server.Output().String())
	}
	if len(servers) < 2 || len(r.done) < len(servers) {
		t.Errorf("found only %d servers, and the suggestions %v", len(servers), r.done)
	}
}

// shell returns a command line as a process. Go's commands run in the checkout, but write the program to r.dir.
func (r *reader) shell(command string) *exec.Cmd {
	// Without this option, curl succeeds after any HTTP status.
	cmd := exec.Command("sh", "-c", strings.Replace(command, "curl ", "curl --fail ", 1))
	cmd.Dir = r.dir
	cmd.Env = append(os.Environ(), "PATH="+r.dir+string(os.PathListSeparator)+os.Getenv("PATH"), "no_proxy=127.0.0.1")
	cmd.Env = append(cmd.Env, r.exported...)
	if strings.Contains(command, "./cmd/yakt") {
		cmd.Dir = filepath.Join("..", "..")
		cmd.Env = append(cmd.Env, "GOFLAGS="+os.Getenv("GOFLAGS")+" -o="+r.dir)
	}
	return cmd
}

// startServer runs a command in another terminal, and waits until it is up.
func (r *reader) startServer(command string) *harness.Process {
	server := harness.StartProcess(r.t, command, r.shell(command))
	ctx, cancel := context.WithTimeout(r.t.Context(), commandTimeout)
	defer cancel()

	isUp := func(text string) bool { return harness.BannerField(text, "try next") != "" }
	if err := server.Output().WaitFor(ctx, isUp); err != nil {
		r.t.Fatalf("%s: %v", command, err)
	}
	return server
}

// run runs a command to its end, and then the commands that it suggests.
func (r *reader) run(command string) {
	process := harness.StartProcess(r.t, command, r.shell(command))
	if err := process.Wait(commandTimeout); err != nil {
		r.t.Fatalf("%s: %v", command, err)
	}
	r.t.Logf("$ %s\n%s", command, process.Output())
	r.followSuggestions(process.Output().String())
}

// followSuggestions runs each complete command in an output, unless it has run already.
func (r *reader) followSuggestions(output string) {
	for _, match := range suggestedCommand.FindAllStringSubmatch(output, -1) {
		command := match[1] + match[2]
		if !r.done[command] && !placeholder.MatchString(command) {
			r.done[command] = true
			r.run(command)
		}
	}
}
