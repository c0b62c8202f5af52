package printed

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness/testenv"
)

func TestTimesAreSpelledOut(t *testing.T) {
	for text, want := range map[string]string{
		"0s": "0 seconds", "1ms": "1 millisecond", "6m": "6 minutes", "36h": "1 day 12 hours", "3650d": "3,650 days",
		"24h0m1.5s": "1 day 1 second 500 milliseconds",
	} {
		d, _ := ParseDuration(text)
		if got := TimeInWords(d); got != want {
			t.Errorf("%s is %q, want %q", text, got, want)
		}
	}
	if TimeInWords(7*24*time.Hour) == TimeInWords(7*24*time.Hour-time.Millisecond) {
		t.Error("a millisecond is rounded away")
	}
}

func TestExactSizesReadBackAsTheSameNumber(t *testing.T) {
	for bytes, want := range map[int64]string{
		0: "0 bytes", 1: "1 byte", 1 << 20: "1 MiB", 1048588: "1,048,588 bytes", 10e6: "10 MB", 3 << 29: "1.5 GiB", 1000 << 20: "1,000 MiB",
	} {
		if got := ExactBytes(bytes); got != want {
			t.Errorf("%d is %q, want %q", bytes, got, want)
		}
	}

	random := rand.New(rand.NewPCG(testenv.Seed(), 0))
	asInput := strings.NewReplacer(",", "", "bytes", "B", "byte", "B")
	for range 5000 {
		bytes := random.Int64N(5000)*[]int64{1, 100, 512, 1e5, 1 << 19, 1 << 29}[random.IntN(6)] + random.Int64N(2)
		if got, err := ParseBytes(asInput.Replace(ExactBytes(bytes))); got != bytes || err != nil {
			t.Fatalf("%d is %q, which reads as %d, %v", bytes, ExactBytes(bytes), got, err)
		}
	}
}

func TestComparedSizesAreRoundedUnlessTheyWouldLookAlike(t *testing.T) {
	for sizes, want := range map[[2]int64]string{
		{1048588, 1 << 20}: "1,048,588 bytes, 1 MiB", {1048588, 1048588}: "1 MiB, 1 MiB", {1048588, 2 << 20}: "1 MiB, 2 MiB",
	} {
		if first, second := ComparedBytes(sizes[0], sizes[1]); first+", "+second != want {
			t.Errorf("%v are %q and %q, want %s", sizes, first, second, want)
		}
	}
}
