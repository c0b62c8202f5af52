// Package balance has the commands that set the balancer's goals and follow them: drain, rebalance,
// replicas, demote and goals, and those for its policies: policy and protect.
// The active controller plans and moves; the commands only ask it.
package balance

// This file has the commands for goals. A goal is a state that the operator asks for, such as "broker 104 is empty". The
// active controller stores it, and moves replicas and leaders until it is reached. A command that sets a goal shows a
// preview of that work, and stores nothing without --yes. text.go prints the results, and wait.go has --wait.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/records/text/printed"
)

// goalsPath is the route of the HTTP API that shows the goals (GET), and previews or stores a change of them (POST).
const goalsPath = "/v1/goals"

// Drain sets the goal that some brokers have no replicas, or one log directory of a broker.
type Drain struct {
	Options
	Brokers []int32 `arg:"" name:"BROKER" help:"The ids of the brokers to decommission."`
	Partial bool    `help:"Move the partitions that can move, even if others cannot."`

	LowerReplicas bool `help:"Lower the replication factors that the controller has chosen, if too few brokers remain."`

	Dir              *string `placeholder:"PATH" help:"Empty only this log directory of the broker. It also accepts the directory's id."`
	AcceptLocalMoves bool    `xor:"local" help:"With --dir: also use the broker's other disks before Kafka 4.2, despite its bugs."`
	OtherBrokers     bool    `xor:"local" help:"With --dir: move all replicas to other brokers, and none to the broker's other disks."`
}

// Run implements cli.Command.
func (c *Drain) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	c.partial = c.Partial
	c.lowerReplicas = c.LowerReplicas
	switch {
	case c.LowerReplicas && (c.Dir != nil || c.Undo):
		return nil, errors.New("--lower-replicas cannot be combined with --dir or --undo")
	case c.Dir == nil && (c.AcceptLocalMoves || c.OtherBrokers):
		return nil, errors.New("--accept-local-moves and --other-brokers need --dir")
	case c.Dir == nil:
		return c.runForBrokers(ctx, screen, report.GoalDrain, c.Brokers)
	case *c.Dir == "": // An empty variable of a script must not stand for the whole broker.
		return nil, errors.New("--dir needs the path of a log directory")
	case len(c.Brokers) != 1:
		return nil, errors.New("--dir needs exactly one broker")
	}

	goal := report.Goal{Kind: report.GoalDrainDir, Broker: &c.Brokers[0], Dir: *c.Dir}
	if c.AcceptLocalMoves {
		goal.LocalMoves = report.LocalMovesAccepted
	}
	if c.OtherBrokers {
		goal.LocalMoves = report.LocalMovesNever
	}
	return c.run(ctx, screen, goal)
}

// Demote sets the goal that some brokers lead as few partitions as possible.
type Demote struct {
	Options
	Brokers []int32 `arg:"" name:"BROKER" help:"The ids of the brokers to demote."`
}

// Run implements cli.Command.
func (c *Demote) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	return c.runForBrokers(ctx, screen, report.GoalDemote, c.Brokers)
}

// Rebalance sets the goal that the load is spread evenly over the brokers.
type Rebalance struct {
	Options
	Topics []string `placeholder:"TOPIC" help:"Move only these topics. The wildcards * and ? are allowed."`
	Except []string `placeholder:"TOPIC" help:"Do not move these topics."`
}

// Run implements cli.Command.
func (c *Rebalance) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	topics, err := joinTopicPatterns("--topics", c.Topics)
	if err != nil {
		return nil, err
	}
	except, err := joinTopicPatterns("--except", c.Except)
	if err != nil {
		return nil, err
	}
	return c.run(ctx, screen, report.Goal{Kind: report.GoalRebalance, Topics: topics, Except: except})
}

// joinTopicPatterns joins the values of a flag with commas. It refuses a flag that is given, but names nothing:
// an empty variable of a script must not stand for all topics, or for none.
func joinTopicPatterns(flag string, names []string) (string, error) {
	list := strings.Join(cli.Entries(names...), ",")
	flagGiven := names != nil
	if flagGiven && list == "" {
		return "", fmt.Errorf("%s needs at least one topic", flag)
	}
	return list, nil
}

// Replicas sets the goal that a topic has another replication factor.
type Replicas struct {
	Options
	Topic  string `arg:"" name:"TOPIC" help:"The name of the topic."`
	Factor int    `arg:"" name:"N" help:"The new replication factor."`
}

// Run implements cli.Command.
func (c *Replicas) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	return c.run(ctx, screen, report.Goal{Kind: report.GoalReplicas, Topic: c.Topic, Replicas: c.Factor})
}

// Options are the flags of each command that sets a goal.
type Options struct {
	client.Flags
	cli.Format
	cli.DryRunFlag
	Yes  bool   `help:"Store the goal, which starts the work. Otherwise only show a preview."`
	Wait bool   `help:"Show the progress until all goals are reached. Ctrl-C cancels nothing."`
	Undo bool   `help:"Remove the goal, and cancel its running moves. Finished moves stay."`
	Plan string `placeholder:"FILE" help:"Only write the plan as JSON for kafka-reassign-partitions (- is standard output)."`
	Limits

	// partial and lowerReplicas are the flags that only a drain has.
	partial, lowerReplicas bool
}

// Limits apply to all goals together, and end once the last one is reached.
type Limits struct {
	Rate         Rate   `placeholder:"100MiB" help:"Replication throttle per receiving broker, in bytes/s (default: 50MiB)."`
	DiskLimit    *int32 `type:"percent" placeholder:"PERCENT" help:"Highest disk usage that a move may cause (default: at most 80%)."`
	AcceptStalls bool   `help:"Also move partitions that will reject acks=all writes during the move."`
}

// Help implements kong.HelpProvider.
func (*Options) Help() string {
	return "A goal is a request that the controller stores and carries out by reassignments, even across failovers. " +
		"The preview includes the earlier goals, which `yakt goals` shows. " + waitHelp
}

// waitHelp is a part of the help of each command that has --wait.
const waitHelp = "The exit code of --wait is 1 if the goals are paused, removed, impossible, or blocked for --timeout."

// request returns a request that sets the limits.
func (l Limits) request() api.GoalsRequest {
	request := api.GoalsRequest{DiskLimit: l.DiskLimit, AcceptStalls: &l.AcceptStalls}
	if l.Rate != 0 {
		request.Rate = new(int64(l.Rate))
	}
	return request
}

// runForBrokers is run with one goal of the same kind for each broker.
func (o *Options) runForBrokers(ctx context.Context, screen io.Writer, kind report.GoalKind, ids []int32) (cli.Result, error) {
	var goals []report.Goal
	for _, id := range ids {
		goals = append(goals, report.Goal{Kind: kind, Broker: &id})
	}
	return o.run(ctx, screen, goals...)
}

// run previews, stores or removes goals. Afterwards it writes the file of --plan, or waits for --wait.
func (o *Options) run(ctx context.Context, screen io.Writer, goals ...report.Goal) (cli.Result, error) {
	if err := o.CheckUndo(o.Undo); err != nil {
		return nil, err
	}
	o.Yes = o.Confirms(o.Yes)
	o.Wait = o.Wait && !o.DryRun

	request, err := o.newRequest(goals)
	if err != nil {
		return nil, err
	}
	cluster, err := o.HTTPClient()
	if err != nil {
		return nil, err
	}

	result := &preview{options: o, goals: goals}
	if err := cluster.Change(ctx, "POST", goalsPath, request, &result.Preview); err != nil {
		return nil, err
	}
	if o.Plan != "" {
		return o.exportPlan(result)
	}
	if o.DryRun && result.Refusal != "" {
		return result, &client.Problem{Detail: result.Refusal}
	}
	if !o.Wait {
		return result, nil
	}

	result.Text(screen)
	last, err := waitForGoals(ctx, cluster, screen, request.Add)
	return &waitResult{Preview: result.Preview, Progress: last}, err
}

// newRequest returns the request for some goals. It refuses flags that contradict each other.
func (o *Options) newRequest(goals []report.Goal) (api.GoalsRequest, error) {
	wantsPlan := o.Plan != ""
	stores := o.Yes || o.Undo // --yes consents to a new goal. An undo sets none, so it takes effect at once.
	if wantsPlan && (stores || o.Wait) {
		return api.GoalsRequest{}, errors.New("--plan changes nothing, and cannot be combined with --yes, --wait or --undo")
	}
	if o.Wait && !stores {
		return api.GoalsRequest{}, errors.New("--wait needs --yes; to follow goals that are stored already, run `yakt goals --wait`")
	}

	request := o.Limits.request()
	request.ListMoves = &wantsPlan
	request.Store = &stores
	if o.partial {
		request.Partial = new(true)
	}
	if o.lowerReplicas {
		request.LowerReplicas = new(true)
	}
	if o.Undo {
		request.Undo = goals
	} else {
		request.Add = goals
	}
	return request, nil
}

// planOnStdout is the value of --plan that stands for standard output.
const planOnStdout = "-"

// exportPlan writes the moves of a preview to the file of --plan, and returns the result of the command.
func (o *Options) exportPlan(result *preview) (cli.Result, error) {
	plan := planFile{api.NewPlanFile(result.Assignments)}

	// Another program reads the plan from standard output, so the preview goes to standard error.
	if o.Plan == planOnStdout {
		result.Text(os.Stderr)
		return plan, nil
	}

	var text bytes.Buffer
	plan.Text(&text)
	if err := os.WriteFile(o.Plan, text.Bytes(), 0o666); err != nil {
		return nil, fmt.Errorf("--plan: %w", err)
	}
	return result, nil
}

// waitResult is the result of a command that has shown its preview and waited.
type waitResult struct {
	report.Preview
	// Progress is the state of the goals at the end of the wait. It is nil if that is unknown.
	Progress *progress `json:"progress,omitempty"`
}

// Text leaves out the preview, which the command has printed before the wait.
func (r *waitResult) Text(w io.Writer) {
	if r.Progress != nil {
		r.Progress.Text(w)
	}
}

// planFile is the file that Kafka's tool kafka-reassign-partitions reads.
type planFile struct{ api.ReassignmentsRequest }

// Text writes JSON too, since that is the format of the file.
func (f planFile) Text(w io.Writer) {
	_ = json.NewEncoder(w).Encode(f) // cli.Result has no error to return. exportPlan checks its own write to a file.
}

// Goals is `yakt goals`. It shows the stored goals, and changes what they have in common: the limits and the pause.
type Goals struct {
	client.Flags
	cli.Format
	Wait   bool `xor:"wait" help:"Show the progress until all goals are reached. Ctrl-C cancels nothing."`
	Pause  bool `xor:"wait,pause" help:"Stop starting new moves, including those of policies. Running moves finish."`
	Resume bool `xor:"pause" help:"Resume the moves that --pause, a restore, a recovery or a migration paused."`
	Limits
}

// Help implements kong.HelpProvider.
func (*Goals) Help() string { return waitHelp }

// Run implements cli.Command.
func (c *Goals) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	flags := c.Flags
	if !c.changesGoals() {
		flags = flags.ReadOnly()
	}
	cluster, err := flags.HTTPClient()
	if err != nil {
		return nil, err
	}
	if err := c.storeChanges(ctx, cluster); err != nil {
		return nil, err
	}

	var result *progress
	if c.Wait {
		result, err = waitForGoals(ctx, cluster, screen, nil)
	} else {
		result, err = fetchProgress(ctx, cluster, goalsPath)
	}
	if result == nil {
		return nil, err // As a cli.Result, the nil pointer would not be nil.
	}

	if c.Pause {
		cli.Line(screen, "%s", describePause(result))
	}
	return result, err
}

// describePause says what --pause has achieved.
func describePause(p *progress) string {
	if len(p.Goals) == 0 && !p.PoliciesPaused {
		return "There is nothing to pause: no goal is set, and no policy moves replicas. A later drain or rebalance will start immediately."
	}
	return "No new reassignment starts, not even an automatic one, until you run `yakt goals --resume`."
}

// changesGoals reports whether the command has a limit, --pause or --resume.
func (c *Goals) changesGoals() bool { return c.Pause || c.Resume || c.Limits != Limits{} }

// storeChanges sends the limits, --pause and --resume to the controller. Without these flags it sends nothing.
func (c *Goals) storeChanges(ctx context.Context, cluster *client.Client) error {
	if !c.changesGoals() {
		return nil
	}

	// This request never has acceptStalls. That withdraws no earlier consent; only a new goal does.
	request := c.Limits.request()
	request.Store = new(true)
	if c.Pause || c.Resume {
		request.Pause = &c.Pause // It is false with --resume.
	}
	return cluster.Change(ctx, "POST", goalsPath, request, new(report.Preview))
}

// Rate is the value of --rate, in bytes a second.
type Rate int64

// UnmarshalText implements encoding.TextUnmarshaler, with which kong reads a rate such as 100MiB.
func (r *Rate) UnmarshalText(text []byte) error {
	bytesPerSecond, err := printed.ParseRate(string(text))
	*r = Rate(bytesPerSecond)
	return err
}

// flag returns the flag --rate with this value, for a command that the operator can paste.
func (r Rate) flag() string { return "--rate=" + printed.Rate(int64(r)) }
