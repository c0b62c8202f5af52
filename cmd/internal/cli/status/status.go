package status

// This file has `yakt status`. A node runs the health checks of docs/health.md, and answers with a verdict and the
// problems that it has found. The command prints that once, waits until all is well (--wait), or prints each change
// (--watch). ask.go chooses the node, and has the exit codes.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/report"
	"yakt/httpapi/health"
	"yakt/records/sleep"
	"yakt/records/text/escape"
	"yakt/records/text/printed"
)

// healthPath is the route of the HTTP API that answers with the health of the cluster.
const healthPath = "/v1/health"

// pollInterval is the time between two questions of --watch and --wait.
const pollInterval = time.Second

// Status prints the health of a cluster.
type Status struct {
	client.Flags
	cli.Format
	Watch bool `xor:"repeat" help:"Keep running, and print the status whenever it changes."`
	Wait  bool `xor:"repeat" help:"Wait until the cluster, or the node of --node, is healthy, for at most --timeout."`

	Ignore []string `placeholder:"CODE" help:"Ignore warnings from these health checks. Failures still count."`
	Node   []string `placeholder:"ID" help:"Judge only whether this broker or controller is healthy and has caught up, as after its restart. Failures still count."`

	// nodeIDs has the values of Node.
	nodeIDs []int32
}

// Help implements kong.HelpProvider.
func (*Status) Help() string {
	return "The exit code is 0 if healthy, 1 for a warning, 2 for a failure, and 3 if the check itself fails."
}

// Run implements cli.Command.
func (c *Status) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, noAnswer(err)
	}
	c.Ignore, err = parseCodes(c.Ignore)
	if err != nil {
		return nil, noAnswer(err)
	}
	c.nodeIDs, err = parseNodeIDs(c.Node)
	if err != nil {
		return nil, noAnswer(fmt.Errorf("--node: %w", err))
	}
	if c.Watch {
		return cli.Stream(func(w io.Writer) error { return c.watch(ctx, cluster, w) }), nil
	}

	latest := c.askHealth(ctx, cluster)
	if c.Wait {
		latest = c.wait(ctx, cluster, latest, screen)
	}
	if latest.err == nil {
		return latest, exitFor(latest.Verdict)
	}

	// With --json there is a result even without an answer. People only need the error.
	if c.JSON {
		return newNoAnswerReport(latest.err), noAnswer(latest.err)
	}
	return nil, noAnswer(latest.err)
}

// outcome is the result of asking for the health. If there is an answer, Status prints it.
type outcome struct {
	*health.Report
	// Ignored has the codes of the warnings that do not count, because of --ignore.
	Ignored []string `json:"ignored,omitempty"`
	// err says why there is no answer. Report is then nil.
	err error
}

// askHealth returns the health from the node that knows best.
func (c *Status) askHealth(ctx context.Context, cluster *client.Client) outcome {
	freshness := func(h *health.Report) (bool, int64) { return h.Stale, h.Offset }
	health, err := ask(ctx, cluster, healthPath, freshness)
	if err != nil {
		return outcome{err: err}
	}

	answer := outcome{Report: health}
	if len(c.nodeIDs) > 0 {
		answer.judgeNodes(c.nodeIDs)
	} else {
		answer.ignore(c.Ignore)
	}
	return answer
}

// noAnswerReport is the result of Status if no node has answered. It is printed with --json and with --watch.
type noAnswerReport struct {
	Verdict string    `json:"verdict"`
	Summary string    `json:"summary"`
	Time    time.Time `json:"time"`
}

func newNoAnswerReport(err error) noAnswerReport {
	now := time.Now().UTC().Truncate(time.Millisecond)
	return noAnswerReport{Verdict: "no-answer", Summary: err.Error(), Time: now}
}

func (r noAnswerReport) Text(w io.Writer) {
	oneLine := strings.ReplaceAll(r.Summary, "\n", "; ")
	fmt.Fprintln(w, "NO ANSWER:", escape.Text(oneLine))
}

// wait asks again until all is well, and returns the last answer. It ends early if waiting cannot help.
func (c *Status) wait(ctx context.Context, cluster *client.Client, latest outcome, screen io.Writer) outcome {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()

	printedReason := ""
	for latest.worthWaiting() {
		reason := latest.reasonToWait()
		if reason != printedReason {
			fmt.Fprintf(screen, "waiting for up to %v: %s\n", c.Timeout, escape.Text(reason))
			printedReason = reason
		}
		if !sleep.For(ctx, pollInterval) {
			break
		}

		// A request that the end of the wait has cut short says nothing about the cluster, so the one before it counts.
		next := c.askHealth(ctx, cluster)
		cutShort := next.err != nil && client.Ended(ctx)
		if !cutShort {
			latest = next
		}
	}
	return latest
}

// worthWaiting reports whether something is wrong that may pass. Wrong credentials will not.
func (r outcome) worthWaiting() bool {
	if r.err != nil {
		return !isUnauthorized(r.err)
	}
	return r.Verdict != "ok"
}

// reasonToWait says in one line what is wrong.
func (r outcome) reasonToWait() string {
	if r.err == nil {
		return r.Summary
	}
	if problem, ok := errors.AsType[*client.Problem](r.err); ok {
		return problem.Error()
	}
	if errors.Is(r.err, client.ErrMismatch) || errors.Is(r.err, client.ErrNoRoute) {
		return strings.ReplaceAll(r.err.Error(), "\n", "; ")
	}
	return "no controller answers"
}

// isUnauthorized reports whether an error is that of wrong credentials.
func isUnauthorized(err error) bool { return client.Status(err) == http.StatusUnauthorized }

// watch prints each new status. It ends when ctx does, a node refuses the credentials, or the output fails.
func (c *Status) watch(ctx context.Context, cluster *client.Client, w io.Writer) error {
	lastFingerprint := ""
	var printErr error
	for printErr == nil {
		latest := c.askHealth(ctx, cluster)
		if ctx.Err() != nil {
			return nil
		}
		if isUnauthorized(latest.err) {
			return noAnswer(latest.err)
		}

		fingerprint := latest.fingerprint()
		if fingerprint != lastFingerprint {
			printErr = c.printChange(w, latest)
			lastFingerprint = fingerprint
		}
		sleep.For(ctx, pollInterval)
	}
	return noAnswer(printErr)
}

// fingerprint returns a text that changes when the status has changed in more than details, such as its offset.
func (r outcome) fingerprint() string {
	if r.err != nil {
		return "no answer"
	}
	text := fmt.Sprint(r.Overview.Headline, r.LeaderID)
	for _, check := range r.Checks {
		text += check.Summary
	}
	return text
}

// printChange prints one status of --watch: as a line of JSON, or as text below the time.
func (c *Status) printChange(w io.Writer, latest outcome) error {
	var result cli.Result = latest
	if latest.err != nil {
		result = newNoAnswerReport(latest.err)
	}
	if c.JSON {
		return cli.Completer(c.CompleteCommands).WriteJSON(w, result, "")
	}

	var text strings.Builder
	result.Text(&text)
	_, err := fmt.Fprintf(w, "--- %s\n%s\n", time.Now().Format(time.DateTime), c.CompleteCommands(text.String()))
	return err
}

func (r outcome) Text(w io.Writer) {
	verdict := strings.ToUpper(string(r.Verdict)) + ": "
	for _, line := range r.Overview.Headline {
		cli.Line(w, "%s%s", verdict, line)
		verdict = "" // Only the first line has it.
	}
	printChecks(w, r.arrangedChecks())

	cli.Line(w, "")
	if len(r.Ignored) > 0 {
		cli.Line(w, "ignored:     %s", cli.List(r.Ignored))
	}
	r.printControllers(w)
	hasMetadata := r.Offset > 0
	if hasMetadata {
		r.printCounts(w)
	}
	if r.MetadataVersion != "" {
		cli.Line(w, "metadata:    metadata.version %s", r.MetadataVersion)
	}
	printDisks(w, r.Disks)
	if r.Shadow {
		cli.Line(w, "source:      a shadow of cluster %s, at offset %d", cmp.Or(r.ClusterID, "(unknown)"), r.Offset)
		return
	}
	cli.Line(w, "source:      node %d of cluster %s, at offset %d", r.NodeID, r.ClusterID, r.Offset)
}

// arrangedChecks returns the checks in the order of the overview, and with its remedies.
func (r outcome) arrangedChecks() (arranged []health.Check) {
	for _, section := range r.Overview.Sections {
		if section.Check >= 0 && section.Check < len(r.Checks) {
			check := r.Checks[section.Check]
			check.Remedy = section.Remedy
			arranged = append(arranged, check)
		}
	}
	return arranged
}

// printControllers prints one line that has each controller with its role, or with the reason why it has none.
func (r outcome) printControllers(w io.Writer) {
	var controllers []string
	for _, controller := range r.Controllers {
		state := controller.Role
		switch {
		case controller.Reason == "starting":
			state = "starting or waiting"
		case controller.Reason == "empty-directory":
			state = "empty directory"
		case controller.Reason == "other-directory":
			state = "other directory"
		case controller.Reason == "login-fails":
			state = "authentication fails"
		case controller.Reason == "set-aside":
			state = "quarantined"
		case !controller.Reachable:
			state = "no answer"
		}
		controllers = append(controllers, fmt.Sprintf("%d (%s)", controller.ID, state))
	}
	cli.Line(w, "controllers: %s", cli.List(controllers))
	if !r.Shadow {
		r.printVersions(w)
	}
}

// printVersions prints one line with the versions of the controllers that have answered.
func (r outcome) printVersions(w io.Writer) {
	idsOf := map[string][]string{}
	for _, controller := range r.Controllers {
		if controller.Reachable {
			version := cmp.Or(controller.Version, "not reported") // A new member tells none.
			idsOf[version] = append(idsOf[version], fmt.Sprint(controller.ID))
		}
	}

	var groups []string
	for _, version := range slices.Sorted(maps.Keys(idsOf)) {
		groups = append(groups, version+" on "+cli.List(idsOf[version]))
	}
	if len(groups) > 0 {
		cli.Line(w, "versions:    %s", strings.Join(groups, "; "))
	}
}

// printCounts prints how many brokers and partitions there are, and how many of them are well.
func (r outcome) printCounts(w io.Writer) {
	counts := r.Counts
	unknown := ""
	if counts.UnknownBrokers > 0 {
		unknown = fmt.Sprintf(", %d unknown", counts.UnknownBrokers)
	}
	dummies := ""
	switch {
	case counts.DummyBrokers == 1:
		dummies = "; 1 is a dummy, which stores no messages"
	case counts.DummyBrokers > 1:
		dummies = fmt.Sprintf("; %d are dummies, which store no messages", counts.DummyBrokers)
	}
	cli.Line(w, "brokers:     %d of %d active%s%s", counts.ActiveBrokers, counts.Brokers, unknown, dummies)

	uncertain := ""
	if counts.Uncertain > 0 {
		uncertain = fmt.Sprintf(" and %d on a broker that may be unhealthy", counts.Uncertain)
	}
	cli.Line(w, "partitions:  %d, of which %d in trouble%s", counts.Partitions, counts.Troubled, uncertain)
}

// maxShownDisks limits the log directories on a terminal.
const maxShownDisks = 12

// printDisks prints the fullest log directories of the brokers.
func printDisks(w io.Writer, disks []report.Disk) {
	fullestFirst := slices.Clone(disks)
	slices.SortStableFunc(fullestFirst, func(a, b report.Disk) int { return b.Percent - a.Percent })
	shown := fullestFirst[:min(len(disks), maxShownDisks)]

	title := "disks:"
	for _, d := range shown {
		cli.Line(w, "%-12s %d %% on broker %d (%s), %s free", title, d.Percent, d.Broker, d.Path, printed.Bytes(d.FreeBytes))
		title = "" // Only the first line has it.
	}

	more := len(disks) - len(shown)
	if more > 0 {
		cli.Line(w, "%-12s %s with lower usage; --json lists all", title, printed.AndMore(more))
	}
}

// maxShown limits the objects of a check, and the partitions of `yakt why`, on a terminal.
const maxShown = 5

// printChecks prints what each check has found: its summary, the first objects that it concerns, and the remedy.
func printChecks(w io.Writer, checks []health.Check) {
	var causes printedCauses
	for _, check := range checks {
		cli.Line(w, "")
		cli.Line(w, "[%s] %s: %s", check.Severity, check.Code, check.Summary)

		shown := check.Objects[:min(len(check.Objects), maxShown)]
		for _, object := range shown {
			cli.Line(w, "    %s %s: %s", object.Kind, object.Name, causes.shorten(check.Code, object))
		}

		// Total also counts the objects that the node has left out, because the caller has no permission to see them.
		more := check.Total - len(shown)
		allListedAreShown := len(shown) == len(check.Objects)
		switch {
		case more > 0 && allListedAreShown:
			cli.Line(w, "    %d in topics that you are not authorized to describe", more)
		case more > 0:
			cli.Line(w, "    %s", printed.AndMore(more))
		}

		if check.Remedy != "" {
			cli.Line(w, "    Remedy: %s", check.Remedy)
		}
	}
}
