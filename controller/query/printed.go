package query

// This file passes on the functions that print values and commands for people. They are in the internal packages printed
// and shell, which cmd and httpapi cannot import. Packages below controller use those directly.

import (
	"time"

	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// BytesText returns a size such as "1.5 GiB".
func BytesText(bytes int64) string { return printed.Bytes(bytes) }

// ExactBytesText returns a size without rounding it, such as "10 MB" or "1,048,588 bytes".
func ExactBytesText(bytes int64) string { return printed.ExactBytes(bytes) }

// ComparedBytesText returns two sizes that stand side by side. They are rounded, unless that would hide their difference.
func ComparedBytesText(first, second int64) (string, string) {
	return printed.ComparedBytes(first, second)
}

// TimeInWords returns a time without rounding it, such as "1 hour 30 minutes".
func TimeInWords(d time.Duration) string { return printed.TimeInWords(d) }

// Roughly returns a time for people, such as "40 s" or "2 h 10 min".
func Roughly(seconds int64) string { return printed.Roughly(seconds) }

// ParseDuration reads a time such as 90s, 1h30m or 2d.
func ParseDuration(text string) (time.Duration, error) { return printed.ParseDuration(text) }

// ParseBytes reads a size with a unit, such as 1.5GiB.
func ParseBytes(text string) (int64, error) { return printed.ParseBytes(text) }

// ParseRate reads bytes a second, such as 100MiB.
func ParseRate(text string) (int64, error) { return printed.ParseRate(text) }

// RateText returns bytes a second as ParseRate reads them.
func RateText(bytes int64) string { return printed.Rate(bytes) }

// Command returns a command of yakt for a shell, whatever its arguments contain. Pass a flag with a value
// as one text, such as "--rate=1MiB".
func Command(name string, args []string, flags ...string) string {
	return shell.Command(name, args, flags...)
}

// ShellWord quotes a text for a shell, if that is necessary.
func ShellWord(text string) string { return shell.Word(text) }
