package balance

import (
	"cmp"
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
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/escape"
	"yakt/cmd/internal/peers"
	"yakt/controller/query"
)

const (
	pollInterval    = 500 * time.Millisecond // between two questions
	minLineInterval = 5 * time.Second        // between two lines that differ only in their numbers
)

// fetchProgress returns the progress. It tries for the timeout while there is no active controller, and adds
// all controllers to the client's servers, so that later calls survive the loss of one.
func fetchProgress(ctx context.Context, cluster *client.Client, path string) (p *progress, _ error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.Timeout)
	defer cancel()
	askOne := func(ctx context.Context, addr string) error {
		answer := new(progress)
		switch err := cluster.GetJSON(ctx, addr, path, answer); {
		case isRefusal(err):
			return client.Final{Err: err}
		case err != nil:
			return err
		}
		p = answer
		cluster.Prefer(append([]string{addr}, p.Controllers...)...)
		return nil
	}
	err := client.Retry(ctx, func() (again bool, _ error) {
		err := cluster.Ask(ctx, askOne)
		return !isRefusal(err) && (client.Status(err) != 0 || len(cluster.Servers) > 1), err
	})
	return p, err
}

// isRefusal reports whether the request is at fault. Unlike a change, it is repeated after any failure of a node.
func isRefusal(err error) bool { return client.Status(err) != 0 && client.Status(err) < 500 }

// waitForGoals shows the progress until the goals are reached, or will not be without the operator. It
// follows the given goals, or else those that are stored at first.
func waitForGoals(ctx context.Context, cluster *client.Client, screen io.Writer, goals []query.Goal) (*progress, error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	bar := newProgressBar(screen)
	defer bar.erase()
	p, err := fetchProgress(ctx, cluster, goalsPath+"?brokers=false")
	if err == nil && goals == nil {
		goals = p.Goals
	}
	for moved := time.Now(); ; p, err = fetchProgress(ctx, cluster, goalsPath+"?brokers=false") {
		switch {
		case ctx.Err() != nil:
			return nil, errors.New("stopped waiting; the controllers keep the goals, and `yakt goals` shows them")
		case err != nil:
			return nil, fmt.Errorf("%w\nthe progress is unknown; stored goals stay, and `yakt goals` shows them", err)
		case p.State == query.GoalsReached:
			err := p.checkVanished(ctx, cluster, goals)
			p.waited = err == nil && len(goals) > 0
			return p, err
		case p.State == query.GoalsPaused:
			return p, errors.New("the goals are paused; `yakt goals --resume` continues them")
		case p.State != query.GoalsBlocked:
			moved = time.Now()
		case time.Since(moved) >= cluster.Timeout:
			return p, fmt.Errorf("the goals have been blocked for %v; they stay, and continue once the cause is gone",
				cluster.Timeout)
		}
		bar.show(p)
		peers.Pause(ctx, pollInterval)
	}
}

// checkVanished returns an error if a goal is no longer stored, but would still mean work.
func (p *progress) checkVanished(ctx context.Context, cluster *client.Client, goals []query.Goal) error {
	for _, g := range goals {
		if slices.ContainsFunc(p.Goals, func(s query.Goal) bool { return s.String() == g.String() }) {
			continue
		}
		var rest query.Preview
		err := cluster.Change(ctx, "POST", goalsPath, goalsChange{Add: []query.Goal{g}}, &rest)
		switch problem, _ := errors.AsType[*client.Problem](err); {
		case problem != nil && problem.Name == kerr.BrokerIDNotRegistered.Message: // nothing is left of the broker
		case err != nil:
			return fmt.Errorf("the goal `%v` is gone, and may not have been reached: %w", g, err)
		case hasWork(rest):
			return fmt.Errorf("the goal `%v` is gone but not reached: somebody has undone it, or the cluster has "+
				"changed since; see `yakt events --type goal`", g)
		}
		p.uneven = cmp.Or(p.uneven, rest.Uneven)
	}
	return nil
}

// progressBar shows the progress: in one line on a terminal, and else in a line for each change.
type progressBar struct {
	to       io.Writer
	terminal bool
	state    string // what the last line said, without its numbers
	text     string
	shown    time.Time
}

func newProgressBar(to io.Writer) *progressBar {
	fmt.Fprintln(to)
	return &progressBar{to: to, terminal: cli.IsDevice(to) && os.Getenv("TERM") != "dumb"}
}

func (b *progressBar) show(p *progress) {
	const width = 20
	part, done := p.Done()
	state, text := fmt.Sprint(p.State, p.Reason, p.RateNeeded > 0), escape.Text(p.summary())
	if b.terminal {
		b.erase()
	}
	explains := p.Reason != "" || p.RateNeeded > 0 || p.State == query.GoalsBlocked
	if b.terminal && state != b.state && explains ||
		!b.terminal && (state != b.state || text != b.text && time.Since(b.shown) >= minLineInterval) {
		fmt.Fprintln(b.to, text)
		b.text, b.shown = text, time.Now()
	}
	if b.state = state; b.terminal {
		filled := int(part * width)
		// A line that wraps could not be erased, so the terminal is told to cut it off.
		fmt.Fprintf(b.to, "\x1b[?7l[%s%s] %3.0f %%  %s\x1b[?7h",
			strings.Repeat("#", filled), strings.Repeat("-", width-filled), 100*part, done)
	}
}

// erase erases the bar.
func (b *progressBar) erase() {
	if b.terminal {
		fmt.Fprint(b.to, "\r\x1b[K")
	}
}
