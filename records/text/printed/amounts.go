package printed

import (
	"fmt"
	"strconv"
)

// Amount returns a number with its noun, such as "1 partition" or "2 partitions".
func Amount(n int, noun string) string { return strconv.Itoa(n) + " " + inflect(n, noun) }

// LargeAmount is Amount with grouped digits, such as "1,200 partitions".
func LargeAmount(n int, noun string) string { return GroupDigits(n) + " " + inflect(n, noun) }

// inflect returns the singular or the plural of a regular noun, for n things.
func inflect(n int, noun string) string {
	if n == 1 {
		return noun
	}
	return noun + "s"
}

// GroupDigits returns a number with commas between its groups of three digits.
func GroupDigits(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", GroupDigits(n/1000), n%1000)
}
