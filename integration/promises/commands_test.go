package promises

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness/tier"
)

var (
	helpCommand  = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*(?: [a-z-]+)?)  +[A-Z]`)
	helpFlag     = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[\w-]+)(=?)`)
	helpArgument = regexp.MustCompile(`(?m)^  \[?<`)
)

// TestReleasedCommandsAndFlagsAreAccepted gives each command of the released help all its flags and
// arguments. With --help the program parses them and runs nothing.
func TestReleasedCommandsAndFlagsAreAccepted(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	old, current := programOf(t, previous), todaysProgram(t)
	commands := helpCommand.FindAllStringSubmatch(old.run(t, "--help"), -1)
	const want = 67
	if len(commands) < want {
		t.Fatalf("found %d commands in the released help, want at least %d", len(commands), want)
	}
	if version := current.run(t, "--version"); !strings.HasPrefix(version, "yakt") {
		t.Errorf("--version prints %q", version)
	}
	for _, match := range commands {
		command := strings.Fields(match[1])
		help := old.run(t, append(command, "--help")...)
		args, shorts := commandLine(help)
		todays, stderr, err := current.try(t, slices.Concat(command, args)...)
		if err != nil || !strings.HasPrefix(todays, "Usage: yakt "+match[1]+" ") {
			t.Errorf("yakt %s %s: %v\n%s", match[1], strings.Join(args, " "), err, stderr)
			continue
		}
		_, todaysShorts := commandLine(todays)
		shorts.keptIn(t, todaysShorts, "yakt "+match[1]+" has lost the short flag")
		flags, arguments := required(help)
		todaysFlags, todaysArguments := required(todays)
		added := slices.DeleteFunc(todaysFlags, func(flag string) bool { return slices.Contains(flags, flag) })
		if len(added) > 0 || todaysArguments > arguments {
			t.Errorf("yakt %s requires more: the flags %q, %d arguments", match[1], added, todaysArguments)
		}
		if match[1] == "server" { // the default command
			current.run(t, args...)
		}
	}
}

// commandLine returns the arguments and flags of a help page, and the short flags by name.
func commandLine(help string) (args []string, shorts names) {
	args, shorts = slices.Repeat([]string{"0"}, len(helpArgument.FindAllString(help, -1))), names{}
	for _, match := range helpFlag.FindAllStringSubmatch(help, -1) {
		short, flag, hasValue := match[1], match[2], match[3] != ""
		if short != "" {
			shorts[short+" for "+flag] = true
		}
		if flag == "--version" { // it would end the program before the help
			continue
		}
		if flag == "--rate" {
			flag += "=1MiB"
		} else if hasValue {
			flag += "=0" // a valid number, duration and name
		}
		args = append(args, flag)
	}
	return args, shorts
}

// required returns what the first line of a help page has outside brackets.
func required(help string) (flags []string, arguments int) {
	usage, _, _ := strings.Cut(help, "\n")
	usage, _, _ = strings.Cut(usage, "[")
	if strings.Contains(strings.Join(strings.Fields(help), " "), "This is the default.") {
		usage = strings.Replace(usage, "<command>", "", 1) // The subcommand may be left out.
	}
	return regexp.MustCompile(`--[\w-]+`).FindAllString(usage, -1), strings.Count(usage, "<")
}
