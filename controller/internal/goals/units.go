package goals

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// unit converts between a stored number and what people write.
type unit struct {
	example string
	parse   func(string) (int64, error)
	format  func(int64) string
}

var (
	number  = unit{"3", parseNumber, func(n int64) string { return strconv.FormatInt(n, 10) }}
	percent = unit{
		"85%", func(text string) (int64, error) { return parseNumber(strings.TrimSuffix(text, "%")) },
		func(n int64) string { return fmt.Sprint(n, "%") },
	}
	duration = unit{
		"30m", func(text string) (int64, error) { d, err := ParseDuration(text); return d.Milliseconds(), err },
		func(ms int64) string { return DurationText(time.Duration(ms) * time.Millisecond) },
	}
	rate   = unit{"100MiB", ParseRate, rateText}
	moment = unit{format: func(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339) }}
)

func parseNumber(text string) (int64, error) {
	return strconv.ParseInt(strings.TrimSpace(text), 10, 64)
}

// ParseDuration reads a time such as 90s, 1h30m or 2d.
func ParseDuration(text string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		n, err := strconv.ParseUint(days, 10, 16)
		return time.Duration(n) * 24 * time.Hour, err
	}
	return time.ParseDuration(text)
}

var zeroUnits = regexp.MustCompile(`([hm])(0m)?0s$`)

// DurationText returns a time as ParseDuration reads it, without its last units if they are zero.
func DurationText(d time.Duration) string { return zeroUnits.ReplaceAllString(d.String(), "$1") }

// The limits of a rate, in bytes a second.
const MinRate, MaxRate = 1 << 10, 1 << 40

var (
	ratePattern = regexp.MustCompile(`^(\d{1,13}(?:\.\d+)?) ?([KMG]i?B|kB|B|)(?:/s)?$`)
	rateUnits   = map[string]float64{
		"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "kB": 1e3, "KB": 1e3, "MB": 1e6, "GB": 1e9,
	}
)

// ParseRate reads bytes a second. A tiny rate is a number whose unit is missing.
func ParseRate(text string) (int64, error) {
	if parts := ratePattern.FindStringSubmatch(text); parts != nil {
		n, _ := strconv.ParseFloat(parts[1], 64) // the pattern has checked it
		if n *= cmp.Or(rateUnits[parts[2]], 1); n >= MinRate && n <= MaxRate {
			return int64(n), nil
		}
	}
	return 0, fmt.Errorf("%.40q is not a rate from 1KiB to 1024GiB a second; write it as 100MiB or 1.5GB", text)
}

// rateText returns a rate without rounding.
func rateText(bytes int64) string {
	for _, name := range []string{"GiB", "MiB", "GB", "MB", "KiB", "kB"} {
		if size := int64(rateUnits[name]); bytes%size == 0 {
			return fmt.Sprint(bytes/size, name)
		}
	}
	return fmt.Sprint(bytes, "B")
}
