package printed

import (
	"testing"
	"time"
)

func TestPrintedDurationsAreReadBack(t *testing.T) {
	for d, want := range map[time.Duration]string{
		10 * time.Second: "10s",
		90 * time.Second: "1m30s",
		30 * time.Minute: "30m",
		70 * time.Minute: "1h10m",
		48 * time.Hour:   "48h",
	} {
		if got := Duration(d); got != want {
			t.Errorf("%v is printed as %q, want %q", d, got, want)
		}
		if got, err := ParseDuration(want); err != nil || got != d {
			t.Errorf("%q is read as %v, %v; want %v", want, got, err, d)
		}
	}
}

func TestDurationsMayHaveDaysAndWeeks(t *testing.T) {
	for text, hours := range map[string]time.Duration{"2d": 48, "1d12h": 36, "1.5d": 36, "1w": 168} {
		if got, err := ParseDuration(text); err != nil || got != hours*time.Hour {
			t.Errorf("%s is read as %v, %v; want %d hours", text, got, err, hours)
		}
	}
	for _, text := range []string{"", "d", "1,5d", "1y", "30", "200000d"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q is read as %v, want an error", text, got)
		}
	}
}

func TestPrintedRatesAreReadBack(t *testing.T) {
	for bytes, want := range map[int64]string{
		MinRate:       "1KiB",
		1025:          "1025B",
		5000:          "5kB",
		100 << 20:     "100MiB",
		1_500_000_000: "1500MB",
		MaxRate:       "1024GiB",
	} {
		if got := Rate(bytes); got != want {
			t.Errorf("%d bytes a second are printed as %q, want %q", bytes, got, want)
		}
		if got, err := ParseRate(want); err != nil || got != bytes {
			t.Errorf("%q is read as %d, %v; want %d", want, got, err, bytes)
		}
	}
}

func TestRatesOutsideTheLimitsOrWithUnknownUnitsAreRefused(t *testing.T) {
	for _, text := range []string{"", "100", "1023B", "1025GiB", "-1MiB", "10Mbit"} {
		if got, err := ParseRate(text); err == nil {
			t.Errorf("%q is read as %d, want an error", text, got)
		}
	}
}
