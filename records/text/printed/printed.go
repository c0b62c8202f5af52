// Package printed is the one place that turns amounts, sizes, rates and times into text for people. So a value looks the
// same in a command's output, in an HTTP response and in an error message.
//
// This file has the forms that are rounded, and that nothing reads back. exact.go and words.go have the others, and
// amounts.go has numbers with a noun.
package printed

import (
	"fmt"
	"strings"
)

// Bytes returns a size such as "1.5 GiB", in the largest binary unit that it reaches. It has one decimal, unless that is 0.
func Bytes(bytes int64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"} // An int64 ends at 8 EiB.

	amount := float64(bytes)
	unit := 0
	for amount >= 1024 {
		amount /= 1024
		unit++
	}

	number := strings.TrimSuffix(fmt.Sprintf("%.1f", amount), ".0")
	return number + " " + units[unit]
}

const (
	secondsPerMinute = 60
	minutesPerHour   = 60
	minutesPerDay    = 24 * minutesPerHour

	// showMinutesFrom is the number of seconds from which on Roughly rounds to minutes.
	showMinutesFrom = 90
	// showDaysFrom is the number of minutes from which on Roughly rounds to days.
	showDaysFrom = 2 * minutesPerDay
)

// Roughly returns a time such as "40 s", "2 h 10 min" or "3 days". It never says less than "1 s".
func Roughly(seconds int64) string {
	if seconds < showMinutesFrom {
		return fmt.Sprintf("%d s", max(seconds, 1))
	}

	minutes := divideRounded(seconds, secondsPerMinute)
	if minutes >= showDaysFrom {
		return fmt.Sprintf("%d days", divideRounded(minutes, minutesPerDay))
	}

	text := fmt.Sprintf("%d h %d min", minutes/minutesPerHour, minutes%minutesPerHour)
	return strings.TrimPrefix(text, "0 h ")
}

// divideRounded divides two positive numbers, and rounds to the nearest whole one.
func divideRounded(n, divisor int64) int64 { return (n + divisor/2) / divisor }
