// Command mutate measures the tests of the code that keeps data safe. It plants one bug at a time, a mutant, and
// reports whether a quick test or one of the gate fails.
//
//	go run ./integration/mutate -seed 7 -size 40
//
// Run it in the root of the repository. scope.go lists the code and its tests, and mutants.go the kinds of bugs.
// The exit code is 0 if all mutants are caught, 1 if one survives, and 2 after an error.
//
// Gremlins, go-mutesting and ooze draw no seeded sample, and they compile and run whole packages for each mutant.
// This program compiles each package once, with all mutants behind switches ("mutant schemata"), through an overlay
// that leaves the working tree alone. A run without a mutant then shows which tests reach which switch,
// and only those tests run against a mutant.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"runtime"
	"slices"
	"sync"
	"time"
)

type options struct {
	seed       uint64
	size, skip int
	only       *regexp.Regexp // selects mutants
	run        *regexp.Regexp // selects tests
	budget     time.Duration
	parallel   int
	list       bool
	cache      string // the directory that keeps the unmutated runs; empty for none
}

func main() {
	o := options{only: regexp.MustCompile(""), run: regexp.MustCompile("")}
	flag.Uint64Var(&o.seed, "seed", 1, "the same seed draws the same mutants from the same code")
	flag.IntVar(&o.size, "size", 40, "the number of mutants to draw; 0 takes all")
	flag.IntVar(&o.skip, "skip", 0, "skip the first mutants of the draw, to continue an earlier sample")
	flag.TextVar(o.only, "only", o.only, "draw only mutants whose name matches this `regexp`, such as a file or FILE:LINE:")
	flag.TextVar(o.run, "run", o.run, "run only tests whose name matches this `regexp`")
	flag.DurationVar(&o.budget, "budget", 0, "leave a mutant undecided after its quickest tests of this total duration; 0 runs all")
	flag.IntVar(&o.parallel, "parallel", runtime.GOMAXPROCS(0), "the number of tests that run at once")
	flag.BoolVar(&o.list, "list", false, "print the sample, and run nothing")
	flag.StringVar(&o.cache, "cache", "", "keep the unmutated runs in this `directory`, and reuse them while the code is the same")
	flag.Parse()

	allCaught, err := measure(".", scope, o, os.Stdout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(2)
	}
	if !allCaught {
		os.Exit(1)
	}
}

// measure draws a sample from the module in root, and prints a line for each mutant and a summary.
func measure(root string, scope []part, o options, out io.Writer) (allCaught bool, err error) {
	if o.size < 0 || o.skip < 0 || o.parallel < 1 {
		return false, errors.New("-size and -skip must not be negative, and -parallel must be at least 1")
	}
	mutants, overlay, err := instrumentScope(root, scope)
	if err != nil {
		return false, err
	}
	sample := draw(mutants, o)
	if len(sample) == 0 {
		return false, fmt.Errorf("-only and -skip leave none of the %d mutants", len(mutants))
	}
	fmt.Fprintf(out, "seed %d: %d of %d mutants\n", o.seed, len(sample), len(mutants))
	if o.list {
		for _, m := range sample {
			fmt.Fprintf(out, "%s\t%s\n", m.name, m.code)
		}
		return true, nil
	}

	r, err := newRunner(root, overlay, o, out)
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(r.scratch)

	var mu sync.Mutex
	counts := map[outcome]int{}
	err = inParallel(o.parallel, sample, func(m mutant) error {
		result, evidence, err := r.try(m)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		counts[result]++
		fmt.Fprintf(out, "%s\t%s\t%s\t%s\n", result, m.name, m.code, evidence)
		return nil
	})
	if err != nil {
		return false, err
	}
	fmt.Fprintf(out, "%d caught, %d survived, %d undecided\n", counts[caught], counts[survived], counts[undecided])
	return counts[caught] == len(sample), nil
}

// draw gives each mutant the same chance. A larger sample of the same seed begins with the smaller one.
func draw(mutants []mutant, o options) []mutant {
	sample := slices.DeleteFunc(slices.Clone(mutants), func(m mutant) bool { return !o.only.MatchString(m.name) })
	random := rand.New(rand.NewPCG(o.seed, 0))
	random.Shuffle(len(sample), func(i, j int) { sample[i], sample[j] = sample[j], sample[i] })
	sample = sample[min(o.skip, len(sample)):]
	if o.size == 0 {
		return sample
	}
	return sample[:min(o.size, len(sample))]
}

// inParallel calls do for the items in their order, at most limit at once. It returns the first item's error that is not nil.
func inParallel[T any](limit int, items []T, do func(T) error) error {
	var running sync.WaitGroup
	slots := make(chan struct{}, limit)
	errs := make([]error, len(items))
	for i, item := range items {
		slots <- struct{}{}
		running.Go(func() {
			errs[i] = do(item)
			<-slots
		})
	}
	running.Wait()
	return cmp.Or(errs...)
}
