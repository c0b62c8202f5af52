package testenv

import (
	"cmp"
	_ "embed"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
)

// checkedInSeed is in a file of its own, because the scripts in .ci read it too.
//
//go:embed seed.txt
var checkedInSeed string

// Seed returns the seed for a test's random choices: YAKT_SEED, or else the checked-in one.
func Seed() uint64 {
	text := cmp.Or(os.Getenv("YAKT_SEED"), strings.TrimSpace(checkedInSeed))
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil || seed == 0 {
		panic(fmt.Sprintf("YAKT_SEED=%s: use a number from 1 on", text))
	}
	return seed
}

// Rand returns a new generator that starts from [Seed].
func Rand() *rand.Rand { return rand.New(rand.NewPCG(Seed(), 0)) }

// seedPropertyTests replaces the random default of -rapid.seed. If the tests use that library, its flag exists by now, because
// Go initializes independent packages in the order of their paths.
func seedPropertyTests() {
	if seed := flag.Lookup("rapid.seed"); seed != nil && seed.Value.String() == "0" {
		seed.Value.Set(fmt.Sprint(Seed()))
	}
}
