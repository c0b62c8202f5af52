package printed

// This file has the forms that people also write, in flags and policies. They are not rounded, so that a printed value
// can be passed to a command again.

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/xhit/go-str2duration/v2"
)

// ParseDuration reads a time such as 90s, 1h30m, 1d12h or 2w.
func ParseDuration(text string) (time.Duration, error) { return str2duration.ParseDuration(text) }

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
	ratePattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(\d{1,13}(?:\.\d+)?) ?([KMG]i?B|kB|B|)(?:/s)?$`)
	})
	// sizePattern matches a size such as 1.5GiB, with the same groups. Some configs are sizes a second.
	sizePattern = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^(\d{1,13}(?:\.\d+)?) ?([KMGT]i?B|kB|B)(?:/s)?$`)
	})
	// byteUnits has the bytes of each unit that is more than one byte.
	byteUnits = map[string]float64{
		"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40, "kB": 1e3, "KB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12,
	}
)

// ParseRate reads a rate from MinRate to MaxRate, and returns it in bytes a second.
func ParseRate(text string) (int64, error) {
	bytes, ok := scanBytes(ratePattern(), text)
	if !ok || bytes < MinRate || bytes > MaxRate {
		return 0, fmt.Errorf("%.40q is not a rate from 1KiB to 1024GiB a second; write it as 100MiB or 1.5GB", text)
	}
	return int64(bytes), nil
}

// ParseBytes reads a size with a unit, and rounds it to whole bytes.
func ParseBytes(text string) (int64, error) {
	const maxExact = 1 << 53 // A float64 has each whole number up to this one.
	bytes, ok := scanBytes(sizePattern(), text)
	isPartOfAByte := 0 < bytes && bytes < 1
	if !ok || isPartOfAByte || bytes > maxExact {
		return 0, fmt.Errorf("%.40q is not a size; give a number without a unit, or write it like 512KiB, 10MB or 1.5GiB, up to 8192TiB", text)
	}
	return int64(math.Round(bytes)), nil
}

// scanBytes returns the bytes of a text, if it matches ratePattern or sizePattern.
func scanBytes(pattern *regexp.Regexp, text string) (bytes float64, ok bool) {
	groups := pattern.FindStringSubmatch(text)
	if groups == nil {
		return 0, false
	}

	bytes, _ = strconv.ParseFloat(groups[1], 64) // The pattern has checked the number.
	if size, ok := byteUnits[groups[2]]; ok {
		bytes *= size
	}
	return bytes, true
}

// Rate returns a rate without rounding, in the first of its units that divides it.
func Rate(bytes int64) string {
	for _, name := range []string{"GiB", "MiB", "GB", "MB", "KiB", "kB"} {
		size := int64(byteUnits[name])
		if bytes%size == 0 {
			return fmt.Sprint(bytes/size, name)
		}
	}
	return fmt.Sprint(bytes, "B")
}
