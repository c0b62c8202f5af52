package printed

import (
	"math"
	"testing"
)

func TestSizesHaveTheLargestUnitThatTheyReach(t *testing.T) {
	for bytes, want := range map[int64]string{
		0:             "0 B",
		1023:          "1023 B",
		1024:          "1 KiB",
		1536:          "1.5 KiB",
		100 << 20:     "100 MiB",
		3 << 29:       "1.5 GiB",
		math.MaxInt64: "8 EiB",
	} {
		if got := Bytes(bytes); got != want {
			t.Errorf("%d bytes are %q, want %q", bytes, got, want)
		}
	}
}

func TestLongerTimesAreRoundedMore(t *testing.T) {
	const minute, hour = 60, 3600
	for seconds, want := range map[int64]string{
		-5:                 "1 s",
		0:                  "1 s",
		89:                 "89 s",
		90:                 "2 min",
		149:                "2 min",
		150:                "3 min",
		hour:               "1 h 0 min",
		2*hour + 10*minute: "2 h 10 min",
		48*hour - minute:   "47 h 59 min",
		48 * hour:          "2 days",
		60 * hour:          "3 days",
	} {
		if got := Roughly(seconds); got != want {
			t.Errorf("%d seconds are %q, want %q", seconds, got, want)
		}
	}
}
