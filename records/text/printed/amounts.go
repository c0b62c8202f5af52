package printed

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
)

// Amount returns a number with its noun, such as "1 partition" or "2 partitions".
func Amount[N int | int64](n N, noun string) string {
	return fmt.Sprintf("%d %s", n, english.PluralWord(int(n), noun, ""))
}

// LargeAmount is Amount with grouped digits, such as "1,200 partitions".
func LargeAmount(n int, noun string) string { return english.Plural(n, noun, "") }

// GroupDigits returns a number with commas between its groups of three digits.
func GroupDigits(n int) string { return humanize.Comma(int64(n)) }

// List returns the first items of a list, and counts those beyond the limit, as in "a, b" or "a, b and 3 more".
func List(items []string, limit int) string {
	return ListOf(items[:min(len(items), limit)], len(items))
}

// ListOf is List for a caller that has only the first items, and the total.
func ListOf(first []string, total int) string {
	list := strings.Join(first, ", ")
	if total > len(first) {
		list += " " + AndMore(total-len(first))
	}
	return list
}

// AndMore returns the end of a list from which n items are left out.
func AndMore(n int) string { return fmt.Sprintf("and %d more", n) }
