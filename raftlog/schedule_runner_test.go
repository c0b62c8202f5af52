package raftlog

// Each schedule runs in a child process. So its seed and its trace are reported even after a panic or a deadlock, and the
// remaining seeds still run.

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

var (
	seedFlag     = flag.Uint64("seed", 0, "`seed` of the first random schedule; 0: YAKT_SEED or the checked-in one")
	runsFlag     = flag.Uint64("runs", 5, "least `number` of random schedules")
	durationFlag = flag.Duration("duration", 0, "start further random schedules for this `time`")
	tracesFlag   = flag.String("traces", "", "`folder` for the whole trace of each failed schedule")
)

const (
	// childTimeout is the real time after which a schedule counts as hung.
	childTimeout = 5 * time.Minute
	// stepMark begins the lines of the schedule itself, among those of the nodes.
	stepMark = "schedule: "
	// reportedLogLines is how many of the nodes' last lines a failure prints.
	reportedLogLines = 150
	// sampleSize is the number of schedules from which on chance cannot explain that a fault rarely hits its target.
	sampleSize = 50
)

// TestRandomSchedules runs the schedules of consecutive seeds. A seed does not fix the order of goroutines, so a failure may need
// several runs to repeat. Give each finding a directed test.
func TestRandomSchedules(t *testing.T) {
	if os.Getenv(childVariable) == oneSchedule {
		runSchedule(t, *seedFlag)
		return
	}

	runSchedules(t, cmp.Or(*seedFlag, testenv.Seed()), *runsFlag)
}

// TestManySchedules continues with the next seeds, for about two minutes.
func TestManySchedules(t *testing.T) {
	tier.Soak(t, "raftlog")
	runSchedules(t, testenv.Seed()+*runsFlag, 300)
}

func runSchedules(t *testing.T, first, leastRuns uint64) {
	began := time.Now()
	var runs, killsBeforeSync uint64
	for ; runs < leastRuns || time.Since(began) < *durationFlag; runs++ {
		seed := first + runs
		trace, err := runChild(t, seed)
		if strings.Contains(trace, killedBeforeSync) {
			killsBeforeSync++
		}
		if err != nil {
			t.Errorf("seed %d: %v\n%s\nrepeat: go test ./raftlog -run RandomSchedules -seed %[1]d -runs 1 -count 10", seed, err, abridge(trace))
			saveTrace(t, seed, trace)
		}
	}

	t.Logf("%d schedules from seed %d on; %d of them kill a leader between its early send and its sync", runs, first, killsBeforeSync)
	// About half of the schedules do. Faults that are timed by chance do so in one of 300.
	if runs >= sampleSize && killsBeforeSync < runs/10 {
		t.Error("the schedules miss the window before the leader's sync; expected such a kill in at least a tenth of them")
	}
}

func runChild(t *testing.T, seed uint64) (trace string, _ error) {
	ctx, cancel := context.WithTimeout(t.Context(), childTimeout)
	defer cancel()

	child := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestRandomSchedules$", fmt.Sprint("-seed=", seed))
	// Virtual time passes only while all goroutines wait, so further threads would mostly wake each other.
	child.Env = append(os.Environ(), childVariable+"="+oneSchedule, "GOMAXPROCS=1", "GOGC=1000")
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGQUIT) } // It prints its goroutines.
	output, err := child.CombinedOutput()
	return string(output), err
}

func saveTrace(t *testing.T, seed uint64, trace string) {
	if *tracesFlag == "" {
		return
	}
	if err := os.WriteFile(filepath.Join(*tracesFlag, fmt.Sprint(seed, ".log")), []byte(trace), 0o600); err != nil {
		t.Error(err)
	}
}

// newTrace returns the logger of a child. It shows each message to a function.
func newTrace(observe func(message string)) *slog.Logger {
	shorten := func(_ []string, a slog.Attr) slog.Attr {
		switch {
		case a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime:
			a.Value = slog.StringValue(a.Value.Time().UTC().Format("04:05.0000"))
		case a.Key == slog.LevelKey:
			return slog.Attr{}
		case a.Key == slog.MessageKey:
			observe(a.Value.String())
		}
		return a
	}
	return slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: shorten}))
}

// abridge drops the nodes' earlier lines from a trace. All steps of the schedule stay, and so does a panic.
func abridge(trace string) string {
	const logLinePrefix = slog.TimeKey + "="
	remaining := strings.Count("\n"+trace, "\n"+logLinePrefix)

	var kept strings.Builder
	for line := range strings.Lines(trace) {
		if strings.HasPrefix(line, logLinePrefix) {
			remaining--
		}
		if remaining < reportedLogLines || strings.Contains(line, stepMark) {
			kept.WriteString(line)
		}
	}
	return kept.String()
}
