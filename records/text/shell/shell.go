// Package shell prints commands that people paste into a shell. Their words may come from anywhere, such as the
// name of a topic. So neither the shell nor yakt's own parser may take one for something else.
package shell

import (
	"regexp"
	"slices"
	"strings"
)

// plainWord matches a text that has no character with a special meaning for a shell.
var plainWord = regexp.MustCompile(`^[\w.,:/@=+-]+$`)

// Word quotes a text, if a shell would change it.
func Word(text string) string {
	if plainWord.MatchString(text) {
		return text
	}

	// Between single quotes, only a single quote is special. So each one closes the quotes, stands behind a backslash,
	// and opens them again.
	escaped := strings.ReplaceAll(text, "'", `'\''`)
	return "'" + escaped + "'"
}

// Command returns a command of yakt, such as "migrate seal", with its arguments and flags. A flag with a value
// is one text, as in "--rate=1MiB". An argument that looks like a flag, such as the topic --yes, comes after "--".
func Command(name string, args []string, flags ...string) string {
	var flagWords []string
	for _, flag := range flags {
		flagWords = append(flagWords, Flag(flag))
	}

	argWords := make([]string, len(args))
	for i, arg := range args {
		argWords[i] = Word(arg)
	}

	words := []string{"yakt", name}
	if slices.ContainsFunc(args, looksLikeFlag) {
		words = slices.Concat(words, flagWords, []string{"--"}, argWords)
	} else {
		words = slices.Concat(words, argWords, flagWords)
	}
	return strings.Join(words, " ")
}

// Flag returns a flag as it is printed. Its value, if any, is quoted and becomes a word of its own. But a value
// that looks like a flag stays attached with "=", so that it is not taken for one.
func Flag(flag string) string {
	name, value, hasValue := strings.Cut(flag, "=")
	switch {
	case !hasValue:
		return name
	case looksLikeFlag(value):
		return name + "=" + Word(value)
	default:
		return name + " " + Word(value)
	}
}

func looksLikeFlag(text string) bool { return strings.HasPrefix(text, "-") }
