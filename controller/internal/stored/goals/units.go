package goals

// This file converts between the numbers that goals and policies store, and what people write: 85%, 30m or 100MiB.

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"yakt/records/text/printed"
)

// unit converts the values of one kind of policy.
type unit struct {
	// example is a valid text, which an error message shows.
	example string
	parse   func(string) (int64, error)
	format  func(int64) string
}

var (
	number  = unit{example: "3", parse: parseNumber, format: numberText}
	percent = unit{example: "85%", parse: parsePercent, format: percentText}
	rate    = unit{example: "100MiB", parse: printed.ParseRate, format: printed.Rate}
	// moment is a time in milliseconds since 1970. Nobody writes one, so it is only printed.
	moment = unit{format: momentText}
)

// duration returns the unit of a time in milliseconds. The ranges of such policies differ, so each has its own example.
func duration(example string) unit {
	return unit{example: example, parse: parseMillis, format: millisText}
}

func parseNumber(text string) (int64, error) {
	return strconv.ParseInt(strings.TrimSpace(text), 10, 64)
}

func numberText(n int64) string { return strconv.FormatInt(n, 10) }

func parsePercent(text string) (int64, error) { return parseNumber(strings.TrimSuffix(text, "%")) }

func percentText(n int64) string { return fmt.Sprint(n, "%") }

func parseMillis(text string) (int64, error) {
	d, err := printed.ParseDuration(text)
	return d.Milliseconds(), err
}

func millisText(ms int64) string { return printed.Duration(time.Duration(ms) * time.Millisecond) }

func momentText(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }
