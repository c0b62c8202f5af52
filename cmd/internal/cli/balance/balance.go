// Package balance has the commands that set the balancer's goals and follow them: drain, rebalance,
// replicas, demote and goals, and those for its policies: policy and protect.
// The active controller plans and moves; the commands only ask it.
package balance

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/controller/query"
)

// Drain empties brokers.
type Drain struct {
	Options
	Brokers []int32 `arg:"" name:"BROKER" help:"The ids of running or dead brokers."`
}

// Run implements cli.Command.
func (c *Drain) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	return c.runForBrokers(ctx, screen, query.GoalDrain, c.Brokers)
}

// Demote takes the leaders off brokers.
type Demote struct {
	Options
	Brokers []int32 `arg:"" name:"BROKER" help:"The ids of brokers."`
}

// Run implements cli.Command.
func (c *Demote) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	return c.runForBrokers(ctx, screen, query.GoalDemote, c.Brokers)
}

// Rebalance evens out the brokers.
type Rebalance struct {
	Options
	Topics []string `placeholder:"TOPIC" help:"Move only these topics. In a name, * stands for any text and ? for one character."`
	Except []string `placeholder:"TOPIC" help:"Leave these topics alone."`
}

// Run implements cli.Command.
func (c *Rebalance) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	topics, err := joinTopicPatterns("--topics", c.Topics)
	except, other := joinTopicPatterns("--except", c.Except)
	if err := cmp.Or(err, other); err != nil {
		return nil, err
	}
	return c.run(ctx, screen, query.Goal{Kind: query.GoalRebalance, Topics: topics, Except: except})
}

// joinTopicPatterns joins names. An empty variable of a script must not stand for all topics, or for none.
func joinTopicPatterns(flag string, names []string) (string, error) {
	list := strings.Join(cli.Entries(names...), ",")
	if names != nil && list == "" {
		return "", fmt.Errorf("%s names no topic", flag)
	}
	return list, nil
}

// Replicas changes the replication factor of a topic.
type Replicas struct {
	Options
	Topic  string `arg:"" name:"TOPIC" help:"The name of the topic."`
	Factor int    `arg:"" name:"N" help:"Its new replication factor."`
}

// Run implements cli.Command.
func (c *Replicas) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	return c.run(ctx, screen, query.Goal{Kind: query.GoalReplicas, Topic: c.Topic, Replicas: c.Factor})
}

// Options are the flags of each command that sets a goal.
type Options struct {
	client.Flags
	cli.Format
	Yes  bool   `help:"Store the goal. Without this flag, the command only shows a preview."`
	Wait bool   `help:"Show the progress until all goals are reached. Ctrl-C leaves them running."`
	Undo bool   `help:"Remove the goal now, and cancel its running moves. Finished moves stay."`
	Plan string `placeholder:"FILE" help:"Write the moves for kafka-reassign-partitions (- is standard output), and change nothing."`
	Limits
}

// Limits apply to all goals together, and end with the last one.
type Limits struct {
	Rate         Rate   `json:"rate,omitempty" placeholder:"100MiB" help:"What each broker may receive a second (default: 50MiB)."`
	DiskLimit    *int32 `json:"diskLimit" type:"percent" placeholder:"PERCENT" help:"How full a move may make a disk (default: 80)."`
	AcceptStalls bool   `json:"acceptStalls" help:"Also move partitions that take no writes with acks=all while they move."`
}

// Help implements kong.HelpProvider.
func (*Options) Help() string {
	return "The preview covers this goal and all stored ones. The controllers keep a stored goal through failovers " +
		"and restarts; `yakt goals` shows its progress. " + waitHelp
}

const waitHelp = "The exit code of --wait is 1 if the goals are paused or undone, or stay blocked for --timeout."

// goalsChange is the body of POST /v1/goals.
type goalsChange struct {
	Limits
	Add       []query.Goal `json:"add,omitempty"`
	Undo      []query.Goal `json:"undo,omitempty"`
	Pause     *bool        `json:"pause"`
	ListMoves bool         `json:"listMoves"`
	Store     bool         `json:"store"`
}

const goalsPath = "/v1/goals"

func (o *Options) runForBrokers(ctx context.Context, screen io.Writer, kind query.GoalKind, ids []int32) (cli.Result, error) {
	var goals []query.Goal
	for _, id := range ids {
		goals = append(goals, query.Goal{Kind: kind, Broker: &id})
	}
	return o.run(ctx, screen, goals...)
}

// run previews, stores or removes goals.
func (o *Options) run(ctx context.Context, screen io.Writer, goals ...query.Goal) (cli.Result, error) {
	body := goalsChange{Add: goals, Limits: o.Limits, ListMoves: o.Plan != "", Store: o.Yes || o.Undo}
	switch {
	case o.Plan != "" && (body.Store || o.Wait):
		return nil, errors.New("--plan changes nothing, so it excludes --yes, --wait and --undo")
	case o.Wait && !body.Store:
		return nil, errors.New("--wait needs --yes; to follow goals that are stored already, run `yakt goals --wait`")
	case o.Undo:
		body.Add, body.Undo = nil, goals
	}
	cluster, err := o.HTTPClient()
	if err != nil {
		return nil, err
	}
	p := &preview{options: o, goals: goals}
	if err := cluster.Change(ctx, "POST", goalsPath, body, &p.Preview); err != nil {
		return nil, err
	}
	if moves := (planFile{1, append([]query.PartitionOrder{}, p.Assignments...)}); o.Plan == "-" {
		p.Text(os.Stderr) // the plan goes on to another program
		return moves, nil
	} else if o.Plan != "" {
		var text bytes.Buffer
		moves.Text(&text)
		if err := os.WriteFile(o.Plan, text.Bytes(), 0o666); err != nil {
			return nil, fmt.Errorf("--plan: %w", err)
		}
	}
	if !o.Wait {
		return p, nil
	}
	p.Text(screen)
	end, err := waitForGoals(ctx, cluster, screen, body.Add)
	return &waitResult{p.Preview, end}, err
}

// waitResult is the result of a command that has shown its preview and waited.
type waitResult struct {
	query.Preview
	Progress *progress `json:"progress,omitempty"`
}

func (o *waitResult) Text(w io.Writer) {
	if o.Progress != nil {
		o.Progress.Text(w)
	}
}

// planFile is what kafka-reassign-partitions reads.
type planFile struct {
	Version    int                    `json:"version"`
	Partitions []query.PartitionOrder `json:"partitions"`
}

func (f planFile) Text(w io.Writer) { _ = json.NewEncoder(w).Encode(f) } // the caller notices a failed write

// Goals shows the stored goals, and changes what they have in common.
type Goals struct {
	client.Flags
	cli.Format
	Wait   bool `xor:"wait" help:"Show the progress until all goals are reached. Ctrl-C leaves them running."`
	Pause  bool `xor:"wait,pause" help:"Start no further move, not even for a policy. Running moves finish."`
	Resume bool `xor:"pause" help:"Continue after --pause, a restore, a recovery or a migration."`
	Limits
}

// Help implements kong.HelpProvider.
func (*Goals) Help() string { return waitHelp }

// Run implements cli.Command.
func (c *Goals) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	cluster, err := c.HTTPClient()
	if err != nil {
		return nil, err
	}
	body := goalsChange{Limits: c.Limits, Store: true}
	if c.Pause || c.Resume {
		body.Pause = &c.Pause
	}
	if body.Pause != nil || c.Limits != (Limits{}) {
		if err := cluster.Change(ctx, "POST", goalsPath, body, new(query.Preview)); err != nil {
			return nil, err
		}
	}
	if c.Pause {
		cli.Line(screen, "No further move starts, not even for a policy, until `yakt goals --resume`.")
	}
	var p *progress
	if c.Wait {
		p, err = waitForGoals(ctx, cluster, screen, nil)
	} else {
		p, err = fetchProgress(ctx, cluster, goalsPath)
	}
	if p == nil {
		return nil, err
	}
	return p, err
}

// Rate is in bytes a second.
type Rate int64

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Rate) UnmarshalText(text []byte) error {
	bytes, err := query.ParseRate(string(text))
	*r = Rate(bytes)
	return err
}

// flag returns the rate as --rate reads it.
func (r Rate) flag() string { return "--rate=" + query.RateText(int64(r)) }
