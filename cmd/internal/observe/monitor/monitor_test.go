package monitor

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"yakt/httpapi/health"
)

// attempt is the outcome of one call of Config.Report.
type attempt func() (health.Report, error)

func finding(checks ...health.Check) attempt {
	return func() (health.Report, error) { return health.Report{Checks: checks}, nil }
}

// play runs a monitor through some attempts. The next one hangs for an hour, until the monitor stops. play returns the
// result at that time, and the log.
func play(t *testing.T, attempts ...attempt) (Result, string) {
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	m := New(Config{
		Logger:  logger,
		OnPanic: func(_, _, _ string, value any) { logger.Error("panicked", "err", value) },
		Report: func(ctx context.Context) (health.Report, error) {
			if len(attempts) == 0 {
				<-ctx.Done()
				return finding(health.Check{Code: "CUT_SHORT", Severity: "failure"})()
			}
			next := attempts[0]
			attempts = attempts[1:]
			return next()
		},
	})

	ctx, stop := context.WithCancel(t.Context())
	go m.Run(ctx)
	time.Sleep(time.Hour)
	result := m.Latest()
	stop()
	synctest.Wait()
	return result, log.String()
}

func expectLines(t *testing.T, log string, want ...string) {
	t.Helper()
	lines := strings.Split(strings.TrimSpace(log), "\n")
	if len(lines) != len(want) {
		t.Fatalf("want %d lines:\n%s", len(want), log)
	}
	for i, line := range lines {
		if !strings.Contains(line, want[i]) {
			t.Errorf("got %s, want %s", line, want[i])
		}
	}
}

func TestLogHasEachChangeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		warning := health.Check{Code: "A", Severity: "warning"}
		failure := health.Check{Code: "A", Severity: "failure"}
		note := health.Check{Code: "B", Severity: "note"}
		withoutLeader := func() (report health.Report, _ error) {
			report.Stale = true
			return report, nil
		}

		_, log := play(t, finding(warning, note), finding(warning, note), withoutLeader,
			finding(failure, warning), finding(failure, warning), finding(), finding(), finding(warning))
		expectLines(t, log,
			`WARN msg="health check began" code=A severity=warning`,
			`INFO msg="health check began" code=B severity=note`,
			`WARN msg="health check began" code=A severity=failure`,
			`INFO msg="health check ended" code=B`,
			`INFO msg="health check ended" code=A severity=failure lasted=25s`,
			`WARN msg="health check began" code=A severity=warning`)
	})
}

func TestLastReportAgesWhileChecksFailPanicOrHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fails := func() (health.Report, error) { return health.Report{}, errors.New("no facts") }
		panics := func() (health.Report, error) { panic("a bug") }

		result, log := play(t, finding(health.Check{Code: "A", Severity: "failure"}), panics, fails, fails)
		expectLines(t, log, "code=A", "a bug", "no facts")
		if len(result.Checks) != 1 || !result.Stale() || time.Since(result.At) != time.Hour {
			t.Errorf("got %+v, want the first report, stale and an hour old", result)
		}
	})
}

func TestMissingReportAgesToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		result, _ := play(t)
		if result.Report != nil || !result.Stale() || time.Since(result.At) != time.Hour {
			t.Errorf("got %+v, want no report for an hour", result)
		}
	})
}
