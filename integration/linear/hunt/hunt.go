//go:build linux

package hunt

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
)

// roundsPerCluster keeps the ledger and the number of partitions small.
const roundsPerCluster = 20

// orders say what to hunt. The flags of the test explain them.
type orders struct {
	Seed     uint64
	Faults   string
	Single   bool
	Round    int
	Passes   int
	Duration time.Duration
	First    bool
	Commit   string
	Apache   bool
	Keep     string
	Programs programs
}

func (o orders) schedule() (schedule, error) { return newSchedule(o.Seed, o.Faults, o.Single) }

// command returns the command that repeats one round alone.
func (o orders) command(round int) string {
	command := fmt.Sprintf("YAKT_HUNT=1 go test -v -timeout 0 ./integration/linear/hunt -run TestHunt -seed %d -round %d",
		o.Seed, round)
	if o.Faults != "" {
		command += " -faults " + o.Faults
	}
	if o.Single {
		command += " -single"
	}
	if o.Commit != "" {
		command += " -commit " + o.Commit
	}
	if o.Apache {
		command += " -apache"
	}
	return command
}

// hunt plays the rounds of a schedule. After a finding it goes on with a new cluster.
type hunt struct {
	orders
	*watch
	schedule   schedule
	resolvConf string
	disks      []*harness.Disk // of controllers and spares

	start    time.Time
	dealt    int // rounds that were played or do not apply
	played   int
	findings []string
	outages  outages
}

// run runs a hunt. It must be in the sandbox.
func run(t *testing.T, o orders) {
	h := &hunt{orders: o, watch: startWatch(t.Context()), start: time.Now(), outages: outages{}}
	var err, err2 error
	h.schedule, err = o.schedule()
	h.resolvConf, err2 = furnishSandbox()
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	for range 6 {
		disk, err := harness.NewDisk()
		if err != nil {
			t.Fatal(err)
		}
		h.disks = append(h.disks, disk)
	}
	fmt.Fprintf(t.Output(), "seed %d; a pass has %d rounds\n", o.Seed, h.schedule.length())
	for ok := true; ok && h.goesOn(); {
		logs := harness.TempDir(t)
		var last result
		ok = t.Run("cluster", func(t *testing.T) { last = h.useCluster(t, logs) })
		if last.found != nil {
			h.report(t, last, logs)
		}
		ok = ok && last.number > 0 // or no cluster starts at all
		os.RemoveAll(logs)
	}
	fmt.Fprintf(t.Output(), "The longest time without a change, while a majority was sound:\n\n%v\n", h.outages)
	fmt.Fprintf(t.Output(), "seed %d: %d findings in %d rounds and %v, of which this machine stalled for %v\n%s",
		o.Seed, len(h.findings), h.played, time.Since(h.start).Round(time.Second), h.stalls().Round(time.Second),
		strings.Join(h.findings, ""))
	if h.played == 0 || len(h.findings) > 0 && !o.Apache { // Apache's are for comparison
		t.Fail()
	}
}

// goesOn reports whether the orders ask for another round.
func (h *hunt) goesOn() bool {
	rounds := h.Passes * h.schedule.length()
	if h.Round > 0 {
		rounds = h.Passes
	}
	return (rounds == 0 || h.dealt < rounds) && !(h.First && len(h.findings) > 0) &&
		(h.Duration == 0 || h.played == 0 || time.Since(h.start) < h.Duration)
}

// result is how a round has ended. Its number is 0 for the start of a cluster.
type result struct {
	plan
	found  error
	events string // from the diary
}

// useCluster starts a cluster and plays rounds in it. It returns the result of the last one.
func (h *hunt) useCluster(t *testing.T, logs string) (last result) {
	c := newCluster(t, h, logs)
	defer c.background.Wait()
	defer c.found(nil)
	last.found = c.boot()
	for n := 0; last.found == nil && n < roundsPerCluster && (n == 0 || h.goesOn()); n++ {
		h.dealt++
		if last.plan = h.schedule.round(cmp.Or(h.Round, h.dealt)); h.Apache && last.some(yaktOnly) {
			continue
		}
		h.played++
		fmt.Fprintf(t.Output(), "%6.0f s  round %d: %v\n", h.now().Seconds(), last.number, last.plan)
		last.found = c.play(last.plan)
		if h.Apache && last.some(jumps) {
			break // its timers stand still for an hour, which would be blamed on later faults
		}
	}
	if errors.Is(last.found, errSpent) {
		last.found = nil
	}
	if last.events = c.diary.turn(); last.found != nil {
		c.note("%v", last.found)
		c.inspect()
	}
	return last
}

// report prints a finding, and keeps the logs of its cluster.
func (h *hunt) report(t *testing.T, r result, logs string) {
	kept := filepath.Join(h.Keep, fmt.Sprintf("finding-%d", len(h.findings)+1))
	if err := os.CopyFS(kept, os.DirFS(logs)); err != nil {
		t.Error(err)
	}
	where := "the start of a cluster"
	if r.number > 0 {
		where = fmt.Sprintf("round %d: %v", r.number, r.plan)
	}
	text := fmt.Sprintf("FINDING with seed %d in %s\n%s%v\nlogs: %s\nrepeat: %s",
		h.Seed, where, r.events, r.found, kept, h.command(max(r.number, 1)))
	text = strings.ReplaceAll(text, "\n", "\n    ") + "\n"
	h.findings = append(h.findings, text)
	fmt.Fprint(t.Output(), text)
}
