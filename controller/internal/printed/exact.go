package printed

// This file has the forms that people also write, in flags and policies. They are not rounded, so that a printed value
// can be passed to a command again.

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ParseDuration reads a time such as 90s, 1h30m or 2d.
func ParseDuration(text string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		n, err := strconv.ParseUint(days, 10, 16)
		return time.Duration(n) * 24 * time.Hour, err
	}
	return time.ParseDuration(text)
}

// zeroUnits matches the zeros at the end of 1h0m0s or 30m0s, with the unit before them.
var zeroUnits = regexp.MustCompile(`([hm])(0m)?0s$`)

// Duration returns a time as ParseDuration reads it, without its last units if they are zero.
func Duration(d time.Duration) string { return zeroUnits.ReplaceAllString(d.String(), "$1") }

const (
	// MinRate is the lowest rate, in bytes a second. A lower one is most likely a number whose unit is missing.
	MinRate = 1 << 10
	// MaxRate is the highest rate, in bytes a second.
	MaxRate = 1 << 40
)

var (
	// ratePattern matches a rate such as 1.5 GB/s. Its two groups are the number and the unit.
	ratePattern = regexp.MustCompile(`^(\d{1,13}(?:\.\d+)?) ?([KMG]i?B|kB|B|)(?:/s)?$`)
	// rateUnits has the bytes of each unit that is more than one byte.
	rateUnits = map[string]float64{
		"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "kB": 1e3, "KB": 1e3, "MB": 1e6, "GB": 1e9,
	}
)

// ParseRate reads a rate from MinRate to MaxRate, and returns it in bytes a second.
func ParseRate(text string) (int64, error) {
	bytes, ok := scanRate(text)
	if !ok || bytes < MinRate || bytes > MaxRate {
		return 0, fmt.Errorf("%.40q is not a rate from 1KiB to 1024GiB a second; write it as 100MiB or 1.5GB", text)
	}
	return int64(bytes), nil
}

// scanRate returns the bytes a second of a text, if it has the form of a rate.
func scanRate(text string) (bytes float64, ok bool) {
	groups := ratePattern.FindStringSubmatch(text)
	if groups == nil {
		return 0, false
	}

	bytes, _ = strconv.ParseFloat(groups[1], 64) // The pattern has checked the number.
	if size, ok := rateUnits[groups[2]]; ok {
		bytes *= size
	}
	return bytes, true
}

// Rate returns a rate without rounding, in the first of its units that divides it.
func Rate(bytes int64) string {
	for _, name := range []string{"GiB", "MiB", "GB", "MB", "KiB", "kB"} {
		size := int64(rateUnits[name])
		if bytes%size == 0 {
			return fmt.Sprint(bytes/size, name)
		}
	}
	return fmt.Sprint(bytes, "B")
}
