package cli

// This file reads lists and numbers on the command line, so that all commands accept the same spellings.

import (
	"strconv"
	"strings"
	"unicode"
)

// Entries returns the entries of a list on the command line, which commas or spaces separate. The list may span
// several arguments. Empty entries are left out.
func Entries(args ...string) []string {
	isSeparator := func(r rune) bool { return r == ',' || unicode.IsSpace(r) }
	return strings.FieldsFunc(strings.Join(args, ","), isSeparator)
}

// Decimal reads a number on the command line that fits into so many bits. A leading zero never means octal.
func Decimal(text string, bits int) (int64, error) {
	return strconv.ParseInt(strings.TrimSpace(text), 10, bits)
}
