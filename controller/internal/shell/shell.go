// Package shell prints commands that people paste into a shell.
package shell

import (
	"regexp"
	"slices"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w.,:/@=+-]+$`)

// Word quotes a text, if a shell would change it.
func Word(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// Command returns a command of yakt, such as "migrate seal", with its arguments and flags. A flag with a value
// is one text, as in "--rate=1MiB". An argument that looks like a flag, such as the topic --yes, comes after "--".
func Command(name string, args []string, flags ...string) string {
	var options []string
	for _, flag := range flags {
		switch flag, value, valued := strings.Cut(flag, "="); {
		case !valued:
			options = append(options, flag)
		case strings.HasPrefix(value, "-"):
			options = append(options, flag+"="+Word(value))
		default:
			options = append(options, flag, Word(value))
		}
	}
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = Word(arg)
	}
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		return strings.Join(slices.Concat([]string{"yakt", name}, options, []string{"--"}, words), " ")
	}
	return strings.Join(slices.Concat([]string{"yakt", name}, words, options), " ")
}
