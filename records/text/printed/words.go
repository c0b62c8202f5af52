package printed

// This file has the forms that echo a value which somebody has written. They spell out the unit of a time, because 6m can be
// meant as months. They are not rounded, so two different values never look the same.

import (
	"fmt"
	"strings"
	"time"
)

// TimeInWords returns a time of whole milliseconds that is not negative, such as "6 minutes" or "1 day 12 hours".
func TimeInWords(d time.Duration) string {
	units := []struct {
		noun   string
		length time.Duration
	}{
		{"day", 24 * time.Hour}, {"hour", time.Hour}, {"minute", time.Minute}, {"second", time.Second}, {"millisecond", time.Millisecond},
	}

	var parts []string
	for _, unit := range units {
		if d >= unit.length {
			parts = append(parts, LargeAmount(int(d/unit.length), unit.noun))
			d %= unit.length
		}
	}
	if len(parts) == 0 {
		return "0 seconds"
	}
	return strings.Join(parts, " ")
}

// ExactBytes returns a size that is not negative, in the largest unit in which it has at most one decimal. Examples are
// "1.5 GiB", "10 MB" and "1,048,588 bytes".
func ExactBytes(bytes int64) string {
	for _, name := range []string{"TiB", "TB", "GiB", "GB", "MiB", "MB", "KiB", "kB"} {
		size := int64(byteUnits[name])
		tenfoldRest := bytes % size * 10
		if bytes >= size && tenfoldRest%size == 0 {
			number := fmt.Sprintf("%s.%d", GroupDigits(int(bytes/size)), tenfoldRest/size)
			return strings.TrimSuffix(number, ".0") + " " + name
		}
	}
	return LargeAmount(int(bytes), "byte")
}

// ComparedBytes returns two sizes that stand side by side. They are rounded, unless that would hide their difference.
func ComparedBytes(first, second int64) (string, string) {
	if first != second && Bytes(first) == Bytes(second) {
		return ExactBytes(first), ExactBytes(second)
	}
	return Bytes(first), Bytes(second)
}
