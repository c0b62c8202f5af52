package client

// This file makes a printed command reach the cluster that has printed it. Without --server, a pasted remedy would change
// whichever cluster is the shell's default. No message adds such flags itself: the controllers do not know how the user
// has reached them, and the program passes all advice through CompleteCommands.

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"

	"yakt/records/text/shell"
)

// connection has the values of --server and --command-config with which another command reaches the same cluster.
type connection struct{ server, commandConfig string }

// TrackConnection lets CompleteCommands learn whether a client of these flags falls back to the packaged controller.
func (f *Flags) TrackConnection() { f.fallback = &connection{} }

// connection also has what comes from variables, because those may be set for one command only.
func (f Flags) connection() connection {
	f = f.OrVariable()
	if f.CheckServer() != nil {
		return connection{} // A URL may contain a password.
	}
	fallback := cmp.Or(f.fallback, &connection{})
	return connection{
		server:        cmp.Or(f.Server, fallback.server),
		commandConfig: cmp.Or(f.CommandConfig, strings.TrimSpace(os.Getenv(commandConfigVariable)), fallback.commandConfig),
	}
}

// commandWord is the pattern of one word of shell.Command.
const commandWord = `(?:[^\s'\\` + "`" + `]|\\'|'[^'\n]*')+`

var (
	commandWords = regexp.MustCompile(commandWord)

	// commandInText matches a command in backticks or on an indented line. It also matches a text in double quotes, so as to
	// skip it: that is how messages quote their users.
	commandInText = regexp.MustCompile(`(?m)\B"(?:[^"\\\n]|\\.)*"` +
		"|`(yakt(?: " + commandWord + ")+)`" +
		`|^  +(yakt(?: ` + commandWord + `)+)\n`)

	// needsNoServer matches the commands that have no --server, or for which that flag does not just name the cluster.
	// The web page has the same pattern.
	needsNoServer = regexp.MustCompile(`^yakt (-|(server|dev|get-kafka|yakttest-brokers|config|probe|idle|restore|dump|export|signpost|completion|man|help|version|` +
		`quorum recover|migrate (in|out|seal|take-over|broker))( |$)|shadow($| -| follow)|backup .*--dir[ =])`)
)

// CompleteCommands passes each command in a text through CompleteCommand.
func (f Flags) CompleteCommands(text string) string {
	if !strings.Contains(text, "yakt ") || f.connection() == (connection{}) {
		return text
	}

	var completed strings.Builder
	copied := 0
	for _, match := range commandInText.FindAllStringSubmatchIndex(text, -1) {
		start, end := max(match[2], match[4]), max(match[3], match[5]) // A group that has not matched is at -1.
		if start >= 0 {
			completed.WriteString(text[copied:start])
			completed.WriteString(f.CompleteCommand(text[start:end]))
			copied = end
		}
	}
	return completed.String() + text[copied:]
}

// CompleteCommand adds --server and --command-config to a command of shell.Command, unless it has them already.
func (f Flags) CompleteCommand(command string) string {
	words := commandWords.FindAllString(command, -1)
	endOfFlags := slices.Index(words, "--")
	if endOfFlags < 0 {
		endOfFlags = len(words)
	}
	has := func(flag string) bool {
		return slices.ContainsFunc(words[:endOfFlags], func(word string) bool { return word == flag || strings.HasPrefix(word, flag+"=") })
	}

	namesServer := has("--server")
	if !namesServer && needsNoServer.MatchString(command) {
		return command
	}

	var added []string
	used := f.connection()
	if used.server != "" && !namesServer {
		added = append(added, shell.Flag("--server="+used.server))
	}
	if used.commandConfig != "" && !has("--command-config") {
		added = append(added, shell.Flag("--command-config="+used.commandConfig))
	}
	return strings.Join(slices.Insert(words, endOfFlags, added...), " ")
}
