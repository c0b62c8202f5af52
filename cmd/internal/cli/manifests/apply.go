package manifests

// This file has `yakt apply`. It asks for a preview, and then applies exactly that: the second request carries the plan of the
// first, so the controller refuses it if an object has changed in between.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/balance"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
)

const (
	applyPath   = "/v1/apply"
	previewPath = applyPath + "?validateOnly=true"

	// maxAttempts limits how often an apply begins again because others change its objects.
	maxAttempts = 5
	// maxSavedDiffBytes limits the file of --plan. The client reads no larger response.
	maxSavedDiffBytes = 256 << 20
	// maxNamesInAdvice is the most pruned topics that a message spells out as a flag.
	maxNamesInAdvice = 20
	// firstServerError is the first HTTP status that does not say that a request had no effect.
	firstServerError = 500
)

// Apply makes a cluster follow some files.
type Apply struct {
	client.Flags
	Files
	Plan        *string  `placeholder:"FILE" help:"Apply only this reviewed diff: the file of --save, or the text of its plan."`
	Yes         bool     `help:"Accept the risks, except lockouts and MANY_TOPICS_PRUNED. A change without risks needs no confirmation."`
	Accept      []string `placeholder:"CODE" help:"Accept the risks with these codes."`
	PruneTopics []string `placeholder:"TOPIC" help:"The names of all topics that --prune deletes. They accept MANY_TOPICS_PRUNED, as --plan does."`
	DryRun      bool     `help:"Show the change and its risks, and apply nothing, even with --yes."`
	Wait        bool     `help:"Show the progress until the topics have their replication factors. Ctrl-C cancels nothing."`
}

// Help implements kong.HelpProvider.
func (*Apply) Help() string {
	return "The files have Strimzi's KafkaTopic and KafkaUser, or YAKt's KafkaClient. All their changes are made together, or none is."
}

// Run implements cli.Command.
func (c *Apply) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	reviewed, err := c.reviewedPlan()
	if err != nil {
		return nil, err
	}
	j, err := c.load(c.Flags)
	if err != nil {
		return nil, err
	}
	j.request.Yes = c.Yes || c.DryRun // A dry run fails if the command with --yes would.
	j.request.PruneTopics = cli.Entries(c.PruneTopics...)
	for _, code := range cli.Entries(c.Accept...) {
		j.request.AcceptRisks = append(j.request.AcceptRisks, risks.Code(strings.ToUpper(code)))
	}

	r, err := c.attempt(ctx, j, reviewed)
	for attempts := 1; isStale(err) && reviewed == "" && attempts < maxAttempts; attempts++ {
		r, err = c.attempt(ctx, j, "")
	}
	switch {
	case isStale(err) && reviewed == "":
		return nil, fmt.Errorf("others keep changing the listed objects, so nothing has changed; repeat the command: %w", err)
	case isStale(err):
		r, err = j.afterStalePlan(ctx)
	}
	if r == nil {
		return nil, err // As a cli.Result, the nil pointer would not be nil.
	}
	if err != nil || !c.Wait || c.DryRun {
		return r, err
	}
	return j.wait(ctx, screen, r)
}

// attempt previews the request, and applies it unless something speaks against that.
func (c *Apply) attempt(ctx context.Context, j *job, reviewed string) (*result, error) {
	// A plan accepts MANY_TOPICS_PRUNED, so the preview must never carry one that the user has not given.
	j.request.Plan = reviewed
	r, err := j.preview(ctx, previewPath)
	switch {
	case err != nil:
		return nil, err
	case len(r.Refusals) > 0:
		return r, r.refusal()
	case len(r.Unaccepted) > 0:
		return r, errors.New("nothing has changed; to accept the risks above, " + r.missingConsent())
	case len(r.Changes) == 0, c.DryRun:
		return r, nil
	}

	if err := j.renewSalts(r.Changes); err != nil {
		return nil, err
	}
	j.request.Plan = r.Plan
	var committed struct {
		Offset int64 `json:"offset"`
	}
	err = j.cluster.ChangeOnce(ctx, "POST", applyPath, j.request, &committed)
	if status := client.Status(err); err != nil && (status == 0 || status >= firstServerError) {
		return nil, fmt.Errorf("%w\nthe apply was made entirely or not at all; repeat the command, which changes nothing twice", err)
	}
	if err != nil {
		return nil, err
	}
	r.Applied, r.Offset = true, committed.Offset
	return r, nil
}

// isStale reports whether a request was refused because its plan no longer holds.
func isStale(err error) bool {
	problem, ok := errors.AsType[*client.Problem](err)
	return ok && problem.Name == kerr.InvalidUpdateVersion.Message
}

// afterStalePlan returns the present diff, and the error for a plan that does not match it.
func (j *job) afterStalePlan(ctx context.Context) (*result, error) {
	j.request.Plan = ""
	r, err := j.preview(ctx, previewPath)
	if err != nil {
		return nil, err
	}
	stale := errors.New("nothing has changed, because the files, the flags or the cluster's objects differ from those of --plan; " +
		"review a new diff")
	return r, errors.Join(r.refusal(), stale)
}

// planLine matches a plan by itself, or its line in the text of a diff.
var planLine = regexp.MustCompile(`(?m)(?:\A|^Plan: )([\w-]{16,})\s*$`)

// reviewedPlan returns the plan of --plan, or "" without that flag.
func (c *Apply) reviewedPlan() (string, error) {
	arg, err := optional("--plan", c.Plan)
	if arg == "" {
		return "", err
	}
	if arg == cli.StandardInput && slices.Contains(c.Paths, cli.StandardInput) {
		return "", errors.New("--plan: standard input has the objects already; name a file")
	}

	text, err := cli.ReadText(arg, maxSavedDiffBytes)
	if errors.Is(err, fs.ErrNotExist) && planLine.MatchString(arg) {
		text, err = arg, nil
	}
	if err != nil {
		return "", fmt.Errorf("--plan: %w", err)
	}

	var saved struct {
		Plan string `json:"plan"`
	}
	if json.Unmarshal([]byte(text), &saved) == nil && saved.Plan != "" {
		return saved.Plan, nil
	}
	if match := planLine.FindStringSubmatch(text); match != nil {
		return match[1], nil
	}
	return "", fmt.Errorf("--plan: %q has no plan; save a diff that has no refusals", arg)
}

// missingConsent says which flags accept the risks that the request has not.
func (r *result) missingConsent() string {
	var flags, ordinary []string
	for _, code := range r.Unaccepted {
		switch {
		case slices.Contains(risks.Lockouts(), code):
			flags = append(flags, "--accept "+string(code))
		case code == risks.ManyTopicsPruned:
			flags = append(flags, r.consentToPrune())
		default:
			ordinary = append(ordinary, string(code))
		}
	}
	if len(ordinary) > 0 {
		flags = append(flags, "--yes (or --accept "+strings.Join(ordinary, ",")+")")
	}
	return "add " + strings.Join(flags, " and ")
}

func (r *result) consentToPrune() string {
	var names []string
	for _, change := range r.Changes {
		if change.Kind == api.KindTopic && change.Action == api.ActionDelete {
			names = append(names, change.Name)
		}
	}
	if len(names) > maxNamesInAdvice {
		return "--plan with a reviewed diff (or --prune-topics with the names of all deleted topics)"
	}
	return "--prune-topics=" + strings.Join(names, ",") + " (or --plan with a reviewed diff)"
}

// wait prints a result, and follows the goals for the factors of the listed topics. Those of an earlier apply count too, so that
// a pipeline which is repeated does not succeed early.
func (j *job) wait(ctx context.Context, screen io.Writer, r *result) (cli.Result, error) {
	stored, err := balance.StoredGoals(ctx, j.cluster)
	if err != nil {
		return r, fmt.Errorf("%w\nthe progress is unknown; `yakt goals` shows it", err)
	}
	isMoving := map[string]bool{}
	for _, goal := range stored {
		if goal.Kind == report.GoalReplicas {
			isMoving[goal.Topic] = true
		}
	}
	for _, change := range r.Changes {
		isFactor := func(f api.FieldChange) bool { return f.Name == api.FieldFactor }
		if change.Action == api.ActionUpdate && slices.ContainsFunc(change.Fields, isFactor) {
			isMoving[change.Name] = true
		}
	}

	var goals []report.Goal
	for _, t := range j.request.Topics {
		if isMoving[t.Name] && t.ReplicationFactor != nil && !t.Unmanaged {
			goals = append(goals, report.Goal{Kind: report.GoalReplicas, Topic: t.Name, Replicas: int(*t.ReplicationFactor)})
		}
	}
	if len(goals) == 0 {
		return r, nil
	}

	r.Text(screen)
	r.Progress, err = balance.Wait(ctx, j.cluster, screen, goals)
	return waited{r}, err
}

// waited is a result that was printed before the wait.
type waited struct{ *result }

func (w waited) Text(to io.Writer) {
	if w.Progress != nil {
		w.Progress.Text(to)
	}
}
