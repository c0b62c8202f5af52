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

// hunt plays the rounds of a schedule. After a finding it goes on with a new cluster.
type hunt struct {
	orders
	*watch
	schedule   schedule
	resolvConf string
	// disks has one disk for each host of the network.
	disks []*harness.Disk

	start time.Time
	// lastRound is the number of the last round to deal. It is 0 if only the duration ends the hunt.
	lastRound int
	// dealt counts the rounds that were played, those of earlier shards, and those whose cluster did not start.
	dealt    int
	played   int
	findings []string
	outages  outages
	tally    *tally
}

// run runs a hunt. It must be in the sandbox.
func run(t *testing.T, o orders, catalog []*kind) {
	h, err := newHunt(t, o, catalog)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(t.Output(), "seed %d; the first pass has %d rounds\n", o.Seed, h.schedule.length(1))

	for h.goesOn() {
		logs := harness.TempDir(t)
		var last result
		worked := t.Run("cluster", func(t *testing.T) { last = h.useCluster(t, logs) })
		if last.found != nil {
			h.report(t, last, logs)
		}
		os.RemoveAll(logs)
		if !worked || last.number == 0 {
			break // The hunt itself has failed, or was skipped.
		}
	}

	h.summarize(t)
	hasFindings := len(h.findings) > 0 && !o.Apache // Apache's are for comparison.
	if h.played == 0 || hasFindings {
		t.Fail()
	}
}

func newHunt(t *testing.T, o orders, catalog []*kind) (*hunt, error) {
	h := &hunt{orders: o, watch: startWatch(t.Context()), start: time.Now(), outages: outages{}, tally: newTally()}
	var err error
	h.schedule, err = newSchedule(o, catalog)
	if err != nil {
		return nil, err
	}
	h.lastRound = o.Passes
	if o.Round == 0 {
		h.dealt, h.lastRound = o.Shard.bounds(h.schedule.length(o.Passes))
	}

	h.resolvConf, err = furnishSandbox()
	if err != nil {
		return nil, err
	}
	for range hostCount {
		disk, err := harness.NewDisk()
		if err != nil {
			return nil, err
		}
		h.disks = append(h.disks, disk)
	}
	return h, nil
}

// goesOn reports whether the orders ask for another round.
func (h *hunt) goesOn() bool {
	switch {
	case h.lastRound > 0 && h.dealt >= h.lastRound:
		return false
	case h.First && len(h.findings) > 0:
		return false
	}
	return h.Duration == 0 || h.dealt == 0 || time.Since(h.start) < h.Duration
}

func (h *hunt) nextPlan() plan { return h.schedule.round(cmp.Or(h.Round, h.dealt+1)) }

// result is how a round has ended.
type result struct {
	plan
	// booted is false if the cluster for that round did not start.
	booted bool
	found  error
	// events are the lines of the diary since the round began.
	events string
}

// useCluster starts a cluster and plays rounds in it. It returns the result of the last one.
func (h *hunt) useCluster(t *testing.T, logs string) result {
	last := result{plan: h.nextPlan()}
	c := newCluster(t, h, last.layout, logs)
	defer c.background.Wait()
	defer c.found(nil)

	var release string
	if last.some(upgrades) {
		release = last.blows[0].release
	}
	last.found = c.boot(release)
	last.booted = last.found == nil
	if !last.booted {
		h.skipLayout(last.layout)
	}

	for rounds := 1; last.found == nil; rounds++ {
		last.plan = h.nextPlan()
		h.dealt++
		h.played++
		fmt.Fprintf(t.Output(), "%6.0f s  round %d: %v\n", h.now().Seconds(), last.number, last.plan)
		last.found = c.play(last.plan)
		if rounds == roundsPerCluster || !h.goesOn() || !h.canShareCluster(last.plan, h.nextPlan()) {
			break
		}
	}

	if errors.Is(last.found, errSpent) {
		last.found = nil
	}
	last.events = c.diary.turn()
	if last.found != nil {
		c.logEvent("%v", last.found)
		c.inspect()
	} else if h.Round > 0 {
		fmt.Fprint(t.Output(), last.events)
	}
	return last
}

// canShareCluster reports whether the next round can run in the cluster of the previous one.
func (h *hunt) canShareCluster(previous, next plan) bool {
	if h.Apache && previous.some(jumps) {
		return false // Its timers stand still for an hour, which would be blamed on later faults.
	}
	return next.layout == previous.layout && !next.some(upgrades)
}

// skipLayout leaves out the rounds of a cluster that did not start.
func (h *hunt) skipLayout(l layout) {
	h.dealt++
	for skipped := 1; skipped < roundsPerCluster && h.nextPlan().layout == l; skipped++ {
		h.dealt++
	}
}

// report prints a finding, and keeps the logs of its cluster.
func (h *hunt) report(t *testing.T, r result, logs string) {
	kept := filepath.Join(h.Keep, fmt.Sprintf("finding-%d", len(h.findings)+1))
	if err := os.CopyFS(kept, os.DirFS(logs)); err != nil {
		t.Error(err)
	}

	where := fmt.Sprintf("round %d: %v", r.number, r.plan)
	if !r.booted {
		where = "the start of the cluster for " + where
	}
	text := fmt.Sprintf("FINDING with seed %d in %s\n%s%v\nlogs: %s\nrepeat: %s",
		h.Seed, where, r.events, r.found, kept, h.command(r.number))
	text = strings.ReplaceAll(text, "\n", "\n    ") + "\n"
	h.findings = append(h.findings, text)
	fmt.Fprint(t.Output(), text)
}

func (h *hunt) summarize(t *testing.T) {
	fmt.Fprintf(t.Output(), "The longest time without a change, while a majority was sound:\n\n%v\n", h.outages)
	fmt.Fprintf(t.Output(), "The checks:\n\n%v\n", h.tally)
	fmt.Fprintf(t.Output(), "seed %d: %d findings in %d rounds and %v, of which this machine stalled for %v\n%s",
		h.Seed, len(h.findings), h.played, time.Since(h.start).Round(time.Second), h.stalls().Round(time.Second),
		strings.Join(h.findings, ""))
}
