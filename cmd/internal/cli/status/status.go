package status

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/escape"
	"yakt/cmd/internal/peers"
	"yakt/controller/query"
	"yakt/httpapi"
)

const healthPath = "/v1/health"

// pollInterval is the time between two questions of --watch and --wait.
const pollInterval = time.Second

// Status prints the health of a cluster.
type Status struct {
	client.Flags
	cli.Format
	Watch bool `xor:"repeat" help:"Keep running, and print the status whenever it changes."`
	Wait  bool `xor:"repeat" help:"Wait until all is well, for at most --timeout."`
}

// Help implements kong.HelpProvider.
func (*Status) Help() string {
	return "The exit code is 0 if all is well, 1 after a warning, 2 after a failure, and 3 without an answer."
}

// Run implements cli.Command.
func (c *Status) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	cluster, err := c.HTTPClient()
	switch {
	case err != nil:
		return nil, noAnswer(err)
	case c.Watch:
		return cli.Stream(func(w io.Writer) error { return c.watch(ctx, cluster, w) }), nil
	}
	r := askHealth(ctx, cluster)
	if c.Wait {
		r = c.wait(ctx, cluster, r, screen)
	}
	if r.err != nil {
		return r.failed(c.JSON), noAnswer(r.err)
	}
	return r, exitFor(r.Verdict)
}

// report is the result of Status.
type report struct {
	*httpapi.Health
	err error
}

func askHealth(ctx context.Context, cluster *client.Client) report {
	health, err := ask(ctx, cluster, healthPath, func(h *httpapi.Health) (bool, int64) { return h.Stale, h.Offset })
	return report{health, err}
}

// noAnswerReport is the JSON of a status without an answer.
type noAnswerReport struct {
	Verdict string    `json:"verdict"`
	Summary string    `json:"summary"`
	Time    time.Time `json:"time"`
}

func (s noAnswerReport) Text(w io.Writer) {
	fmt.Fprintln(w, "NO ANSWER:", escape.Text(strings.ReplaceAll(s.Summary, "\n", "; ")))
}

// failed returns the result without an answer. People only need the error.
func (r report) failed(wanted bool) cli.Result {
	if !wanted {
		return nil
	}
	return noAnswerReport{"no-answer", r.err.Error(), time.Now().UTC().Truncate(time.Millisecond)}
}

// fingerprint changes when the status has changed in more than details.
func (r report) fingerprint() string {
	if r.err != nil {
		return "no answer"
	}
	gist := fmt.Sprint(r.Summary, r.LeaderID)
	for _, check := range r.Checks {
		gist += check.Summary
	}
	return gist
}

// wait asks again until all is well, and returns the last answer. It ends early if waiting cannot
// help.
func (c *Status) wait(ctx context.Context, cluster *client.Client, r report, screen io.Writer) report {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	for said := ""; r.err == nil && r.Verdict != "ok" || r.err != nil && !isUnauthorized(r.err); {
		reason := "no controller answers"
		if r.err == nil {
			reason = r.Summary
		} else if p, ok := errors.AsType[*client.Problem](r.err); ok {
			reason = p.Error()
		}
		if reason != said {
			fmt.Fprintf(screen, "waiting for up to %v: %s\n", c.Timeout, escape.Text(reason))
			said = reason
		}
		if !peers.Pause(ctx, pollInterval) {
			break
		}
		if next := askHealth(ctx, cluster); next.err == nil || !client.Ended(ctx) {
			r = next
		}
	}
	return r
}

// isUnauthorized reports whether an error is that of wrong credentials.
func isUnauthorized(err error) bool { return client.Status(err) == http.StatusUnauthorized }

// watch prints each new status, until ctx ends.
func (c *Status) watch(ctx context.Context, cluster *client.Client, w io.Writer) (err error) {
	for last := ""; err == nil; {
		r := askHealth(ctx, cluster)
		var result cli.Result = r
		switch {
		case ctx.Err() != nil:
			return nil
		case isUnauthorized(r.err):
			return noAnswer(r.err)
		case r.err != nil:
			result = r.failed(true)
		}
		switch {
		case r.fingerprint() == last:
		case c.JSON:
			err = cli.WriteJSON(w, result, "")
		default:
			var text strings.Builder
			result.Text(&text)
			_, err = fmt.Fprintf(w, "--- %s\n%s\n", time.Now().Format(time.DateTime), &text)
		}
		last = r.fingerprint()
		peers.Pause(ctx, pollInterval)
	}
	return noAnswer(err)
}

func (r report) Text(w io.Writer) {
	cli.Line(w, "%s: %s", strings.ToUpper(string(r.Verdict)), r.Summary)
	printChecks(w, r.Checks)
	var controllers []string
	for _, c := range r.Controllers {
		state := c.Role
		switch {
		case c.Reason == "starting":
			state = "starting or waiting"
		case !c.Reachable:
			state = "no answer"
		}
		controllers = append(controllers, fmt.Sprintf("%d (%s)", c.ID, state))
	}
	cli.Line(w, "")
	cli.Line(w, "controllers: %s", cli.List(controllers))
	if n := r.Counts; r.Offset > 0 {
		unknown := ""
		if n.UnknownBrokers > 0 {
			unknown = fmt.Sprintf(", %d unknown", n.UnknownBrokers)
		}
		cli.Line(w, "brokers:     %d of %d active%s", n.ActiveBrokers, n.Brokers, unknown)
		cli.Line(w, "partitions:  %d, of which %d in trouble", n.Partitions, n.Troubled)
	}
	printDisks(w, r.Disks)
	cli.Line(w, "source:      node %d of cluster %s, at offset %d", r.NodeID, r.ClusterID, r.Offset)
}

// printDisks prints the fullest log directories.
func printDisks(w io.Writer, disks []query.Disk) {
	const most = 12
	disks = slices.SortedStableFunc(slices.Values(disks), func(a, b query.Disk) int { return b.Percent - a.Percent })
	title := "disks:"
	for _, d := range disks[:min(len(disks), most)] {
		cli.Line(w, "%-12s %d %% on broker %d (%s), %s free", title, d.Percent, d.Broker, d.Path, query.BytesText(d.FreeBytes))
		title = ""
	}
	if len(disks) > most {
		cli.Line(w, "%-12s and %d that are less full; --json has all", title, len(disks)-most)
	}
}

// maxShown limits the objects of a check on a terminal.
const maxShown = 5

func printChecks(w io.Writer, checks []httpapi.HealthCheck) {
	for _, check := range checks {
		cli.Line(w, "")
		cli.Line(w, "[%s] %s: %s", check.Severity, check.Code, check.Summary)
		shown := check.Objects[:min(len(check.Objects), maxShown)]
		for _, o := range shown {
			cli.Line(w, "    %s %s: %s", o.Kind, o.Name, o.Detail)
		}
		switch more := check.Total - len(shown); {
		case more > 0 && len(shown) == len(check.Objects):
			cli.Line(w, "    %d in topics that you may not describe", more)
		case more > 0:
			cli.Line(w, "    and %d more", more)
		}
		if check.Remedy != "" {
			cli.Line(w, "    Remedy: %s", check.Remedy)
		}
	}
}
