package balance

// This file has --wait. It polls the controllers for the progress of the balancer's goals, and shows it until they are
// reached. The command only watches: if it ends early, the controllers keep the goals and go on moving replicas.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/records/sleep"
	"yakt/records/text/escape"
	"yakt/wire/minrate"
)

const (
	// pollInterval is the time between two requests for the progress.
	pollInterval = 500 * time.Millisecond
	// minLineInterval is the least time between two printed lines that differ only in their numbers.
	minLineInterval = 5 * time.Second
	// pollPath asks for the progress without the load of each broker, which is quicker.
	pollPath = goalsPath + "?brokers=false"
)

// fetchProgress returns the progress. It retries for the client's timeout while there is no active controller. It also
// adds all controllers to the client's servers, so that later calls survive the loss of one.
func fetchProgress(ctx context.Context, cluster *client.Client, path string) (*progress, error) {
	ctx, cancel := minrate.WithTimeout(ctx, cluster.Timeout)
	defer cancel()

	var result *progress
	askAt := func(ctx context.Context, addr string) error {
		answer := new(progress)
		err := cluster.GetJSON(ctx, addr, path, answer)
		if isRefusal(err) {
			return client.Final{Err: err} // The other nodes would say the same.
		}
		if err != nil {
			return err
		}

		result = answer
		cluster.Prefer(append([]string{addr}, answer.Controllers...)...)
		return nil
	}

	err := client.Retry(ctx, func() (again bool, _ error) {
		err := cluster.Ask(ctx, askAt)
		if isRefusal(err) {
			return false, err
		}

		// If the only known server does not answer at all, the command fails at once.
		answered := client.Status(err) != 0
		return answered || len(cluster.Servers) > 1, err
	})
	return result, err
}

// isRefusal reports whether a node has answered that the request itself is at fault. Any other failure is one of a
// node. Unlike a change, a read is repeated after each of those.
func isRefusal(err error) bool {
	const firstServerError = 500 // The HTTP statuses from here on are failures of the server.
	status := client.Status(err)
	return status != 0 && status < firstServerError
}

// waitForGoals shows the progress until the goals are reached, or will not be without the operator. It follows the given
// goals, or if those are nil, the ones that are stored at first. It returns the last progress, or nil if that is unknown.
func waitForGoals(ctx context.Context, cluster *client.Client, screen io.Writer, goals []report.Goal) (*progress, error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	bar := newProgressBar(screen)
	defer bar.erase()

	current, err := fetchProgress(ctx, cluster, pollPath)
	if err == nil && goals == nil {
		// Only their plan shows whether log_dirs were carried out or cancelled, so the command must not call them reached.
		isLogDirs := func(g report.Goal) bool { return g.Kind == report.GoalLogDirs }
		goals = slices.DeleteFunc(slices.Clone(current.Goals), isLogDirs)
	}

	lastUnblocked := time.Now()
	for {
		if ctx.Err() != nil {
			return nil, errors.New("stopped waiting; the controllers keep the goals, and `yakt goals` shows them")
		}
		if err != nil {
			return nil, fmt.Errorf("%w\nthe progress is unknown; stored goals stay, and `yakt goals` shows them", err)
		}

		if current.Endless != "" && current.State != report.GoalsPaused {
			return current, errors.New("stopped waiting, and the goals stay stored. " + current.Endless)
		}

		switch current.State {
		case report.GoalsReached:
			err := current.confirmReached(ctx, cluster, goals)
			return current, err
		case report.GoalsPaused:
			return current, errors.New("the goals are paused; run `yakt goals --resume` to continue")
		case report.GoalsBlocked:
			if time.Since(lastUnblocked) >= cluster.Timeout {
				return current, fmt.Errorf("the goals have been blocked for %v; they stay stored, and continue automatically once the "+
					"cause is fixed",
					cluster.Timeout)
			}
		default:
			lastUnblocked = time.Now()
		}

		bar.show(current)
		sleep.For(ctx, pollInterval)
		current, err = fetchProgress(ctx, cluster, pollPath)
	}
}

// StoredGoals returns the goals that the controllers work on.
func StoredGoals(ctx context.Context, cluster *client.Client) ([]report.Goal, error) {
	current, err := fetchProgress(ctx, cluster, pollPath)
	if err != nil {
		return nil, err
	}
	return current.Goals, nil
}

// Wait is --wait for a command of another group that has set goals. The result is the last progress, or nil.
func Wait(ctx context.Context, cluster *client.Client, screen io.Writer, goals []report.Goal) (cli.Result, error) {
	last, err := waitForGoals(ctx, cluster, screen, goals)
	if last == nil {
		return nil, err // As a cli.Result, the nil pointer would not be nil.
	}
	return last, err
}

// confirmReached checks that the goals for which the command has waited are really reached, and records that in p.
//
// The controller also reports the state "reached" if it has no goals. A goal may be gone because its work is done, but
// also because somebody has undone it. So the command asks for a preview of each goal that is gone. Otherwise --wait
// could succeed for a drain whose broker still has replicas.
func (p *progress) confirmReached(ctx context.Context, cluster *client.Client, goals []report.Goal) error {
	for _, goal := range goals {
		if p.isStored(goal) {
			continue
		}

		remaining, err := checkNoWorkLeft(ctx, cluster, goal)
		if err != nil {
			return err
		}
		if p.uneven == "" {
			p.uneven = remaining.Uneven
		}
	}

	p.waited = len(goals) > 0
	return nil
}

// isStored reports whether the controller still has a goal.
func (p *progress) isStored(goal report.Goal) bool {
	return slices.ContainsFunc(p.Goals, func(stored report.Goal) bool { return stored.String() == goal.String() })
}

// checkNoWorkLeft returns the preview of a goal that is no longer stored. It fails if the goal would still mean work.
func checkNoWorkLeft(ctx context.Context, cluster *client.Client, goal report.Goal) (report.Preview, error) {
	var remaining report.Preview
	request := api.GoalsRequest{Add: []report.Goal{goal}} // Without Store, the request changes nothing.
	err := cluster.Change(ctx, "POST", goalsPath, request, &remaining)

	problem, _ := errors.AsType[*client.Problem](err)
	subjectIsGone := problem != nil && (problem.Name == kerr.BrokerIDNotRegistered.Message || problem.Name == kerr.LogDirNotFound.Message)
	switch {
	case subjectIsGone:
		return remaining, nil
	case err != nil:
		return remaining, fmt.Errorf("the goal `%v` is no longer listed, and cannot be verified as reached: %w; "+
			"see `yakt events --type goal`", goal, err)
	case hasWork(remaining):
		return remaining, fmt.Errorf("the goal `%v` is no longer listed, but work remains: someone ran --undo, "+
			"or the cluster changed after the goal was reached; see `yakt "+
			"events --type goal`", goal)
	}
	return remaining, nil
}

// The control sequences for a terminal.
const (
	// eraseLine moves the cursor to the start of its line, and erases that line.
	eraseLine = "\r\x1b[K"
	// wrapOff makes the terminal cut off a line that is too long.
	wrapOff = "\x1b[?7l"
	// wrapOn makes it wrap such a line again.
	wrapOn = "\x1b[?7h"
)

// progressBar shows the progress. On a terminal it redraws one line. Elsewhere, as in a log file, it prints a line for
// each change.
type progressBar struct {
	to io.Writer
	// terminal says that the writer understands control sequences.
	terminal bool
	// lastState stands for what the latest progress has said, without its numbers.
	lastState string
	// lastLine is the latest line that was printed to stay.
	lastLine string
	// lastLineAt is the time at which lastLine was printed.
	lastLineAt time.Time
}

// newProgressBar prints an empty line, and returns a bar that begins below it.
func newProgressBar(to io.Writer) *progressBar {
	fmt.Fprintln(to)
	return &progressBar{to: to, terminal: cli.IsDevice(to) && os.Getenv("TERM") != "dumb"}
}

// show updates the display with the newest progress.
func (b *progressBar) show(p *progress) {
	state := fmt.Sprint(p.State, p.Reason, p.RateNeeded > 0)
	line := escape.Text(p.summary())

	b.erase()
	if b.needsLine(p, state, line) {
		fmt.Fprintln(b.to, line)
		b.lastLine = line
		b.lastLineAt = time.Now()
	}
	b.lastState = state

	if b.terminal {
		b.draw(p)
	}
}

// needsLine reports whether a progress gets a line that stays. state and line are as in lastState and lastLine.
func (b *progressBar) needsLine(p *progress, state, line string) bool {
	stateChanged := state != b.lastState

	// On a terminal the bar has the numbers. A line is only needed to explain why moves wait or are too slow.
	if b.terminal {
		explainsDelay := p.Reason != "" || p.RateNeeded > 0 || p.State == report.GoalsBlocked
		return stateChanged && explainsDelay
	}

	newNumbersDue := line != b.lastLine && time.Since(b.lastLineAt) >= minLineInterval
	return stateChanged || newNumbersDue
}

// draw prints the bar without a line break, so that erase can remove it.
func (b *progressBar) draw(p *progress) {
	const width = 20
	fraction, doneText := p.Done()
	filled := int(fraction * width)

	// A line that wraps could not be erased, so the terminal is told to cut it off.
	fmt.Fprintf(b.to, wrapOff+"[%s%s] %3.0f %%  %s"+wrapOn,
		strings.Repeat("#", filled), strings.Repeat("-", width-filled), 100*fraction, doneText)
}

// erase removes the bar from a terminal.
func (b *progressBar) erase() {
	if b.terminal {
		fmt.Fprint(b.to, eraseLine)
	}
}
