package perf

// This file turns the results of several runs into the cells of the tables in docs/reference/performance.md.

import (
	"fmt"
	"math"
	"slices"
	"strconv"
)

// figures has one measurement of each run.
type figures []float64

// median returns the middle figure, or the mean of the two in the middle. It is NaN without figures.
func (f figures) median() float64 {
	if len(f) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(f))
	return (sorted[(len(f)-1)/2] + sorted[len(f)/2]) / 2
}

// String returns the median, followed by the range if the runs differ.
func (f figures) String() string {
	if len(f) == 0 {
		return "none"
	}

	lowest, highest := rounded(slices.Min(f)), rounded(slices.Max(f))
	if lowest == highest {
		return lowest
	}
	return fmt.Sprintf("%s (%s–%s)", rounded(f.median()), lowest, highest)
}

// rounded prints a number with three significant digits, and with commas between the thousands.
func rounded(x float64) string {
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'e', 2, 64), 64)
	text := strconv.FormatFloat(x, 'f', -1, 64)
	if x < 1000 {
		return text
	}

	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}
