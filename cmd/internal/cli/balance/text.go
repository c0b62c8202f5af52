package balance

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/escape"
	"yakt/controller/query"
)

// preview is the result of a command that sets a goal.
type preview struct {
	query.Preview
	options *Options
	goals   []query.Goal // of one kind
}

// command returns the command for the goals.
func (p *preview) command(flags ...string) string {
	var args, own []string
	for _, g := range p.goals {
		more, scope := g.Words()
		args, own = append(args, more...), scope
	}
	return query.Command(string(p.goals[0].Kind), args, append(own, flags...)...)
}

func hasWork(p query.Preview) bool { return p.Moves+p.Drops+p.LeaderChanges+p.Blocked.Count > 0 }

func (p *preview) Text(w io.Writer) {
	o := p.options
	if o.Undo {
		cli.Line(w, "The goal `%s` is undone. Its running moves are cancelled, and finished ones stay.",
			strings.TrimPrefix(p.command(), "yakt "))
		return
	}
	if hasWork(p.Preview) {
		cli.Line(w, "Replicas to copy:  %d", p.Moves)
	} else {
		cli.Line(w, "Nothing has to move.")
	}
	if p.Sized && p.Moves > 0 {
		cli.Line(w, "Data to copy:      %s", query.BytesText(p.Bytes))
		cli.Line(w, "Expected time:     about %s at %s/s for each broker", query.Roughly(p.Seconds), query.BytesText(p.Rate))
	} else if p.Moves > 0 {
		cli.Line(w, "Rate:              %s/s for each broker", query.BytesText(p.Rate))
	}
	if p.Drops > 0 {
		cli.Line(w, "Replicas to drop:  %d", p.Drops)
	}
	if p.LeaderChanges > 0 {
		cli.Line(w, "Leaders to change: %d", p.LeaderChanges)
	}
	printBrokers(w, p.Brokers, p.Sized)
	printPartitions(w, "Cannot move now", p.Blocked)
	printPartitions(w, "No writes with acks=all while moving", p.Stalling)
	for _, note := range p.Notes {
		cli.Line(w, "\nNote: %s", note)
	}
	switch {
	case o.Wait:
	case p.Stored:
		cli.Line(w, "\nThe goal is stored. To follow it:\n\n    %s",
			query.Command("goals", nil, append([]string{"--wait"}, o.connectionFlags()...)...))
	case o.Plan == "-":
	case o.Plan != "" && len(p.Assignments) == 0:
		cli.Line(w, "\n%s has no partition, so do not pass it to kafka-reassign-partitions.", o.Plan)
	case o.Plan != "":
		cli.Line(w, "\nNothing has changed. %s has the new replicas of %s.", o.Plan, cli.Amount(len(p.Assignments), "partition"))
	case !hasWork(p.Preview) && p.goals[0].Broker == nil: // only those of brokers count once they are reached
	default:
		flags := o.connectionFlags()
		if o.Rate != 0 {
			flags = append(flags, o.Rate.flag())
		}
		if o.DiskLimit != nil {
			flags = append(flags, fmt.Sprint("--disk-limit=", *o.DiskLimit))
		}
		if p.Stalling.Count > 0 {
			flags = append(flags, "--accept-stalls")
		}
		aim := "start"
		if !hasWork(p.Preview) {
			aim = "keep it that way"
		}
		cli.Line(w, "\nNothing has changed. To %s:\n\n    %s", aim, p.command(append(flags, "--yes", "--wait")...))
	}
}

// connectionFlags returns the flags with which a further command reaches the same cluster.
func (o *Options) connectionFlags() (flags []string) {
	if o.Server != "" {
		flags = append(flags, "--server="+o.Server)
	}
	if o.CommandConfig != "" {
		flags = append(flags, "--command-config="+o.CommandConfig)
	}
	return flags
}

// progress is the response of GET /v1/goals.
type progress struct {
	query.Progress
	Brokers     []query.BrokerLoad `json:"brokers"`
	Controllers []string           `json:"controllers"`
	Offset      int64              `json:"offset"`

	uneven string // what a rebalance that has ended could not change
	waited bool   // for goals, which may have ended with their work
}

func (p *progress) Text(w io.Writer) {
	var goals []string
	for _, g := range p.Goals {
		goals = append(goals, g.String())
	}
	switch {
	case p.State == query.GoalsReached && p.uneven != "":
		cli.Line(w, "The balancer has done what it can, and no throttle remains. %s", p.uneven)
	case p.State == query.GoalsReached && p.waited:
		cli.Line(w, "All goals are reached, and no throttle remains.")
	case p.State == query.GoalsReached && goals == nil:
		cli.Line(w, "There are no goals.")
	default:
		cli.Line(w, "Goals: %s", cli.List(goals))
		cli.Line(w, "State: %s", p.summary())
	}
	if p.State != query.GoalsReached {
		cli.Line(w, "Rate:  %s/s for each broker", query.BytesText(p.Rate))
	}
	printBrokers(w, p.Brokers, slices.ContainsFunc(p.Brokers, func(b query.BrokerLoad) bool { return b.Now.Bytes > 0 }))
	printPartitions(w, "Cannot move now", p.Blocked)
	printPartitions(w, "Slow or waiting", p.Slow())
	if p.State == query.GoalsReached && goals != nil {
		cli.Line(w, "\nThese goals stay until you add --undo to their command, or unregister the broker: %s.", cli.List(goals))
	}
	if slices.ContainsFunc(p.Goals, func(g query.Goal) bool { return g.Kind == query.GoalDrain && g.Policy != "" }) {
		cli.Line(w, "The drain of a policy ends by itself if its broker returns.")
	}
}

// summary returns the state in one line.
func (p *progress) summary() string {
	text := string(p.State)
	if _, done := p.Done(); p.State != query.GoalsReached && p.State != query.GoalsPlanning {
		text += fmt.Sprintf(", %s, %d running", done, len(p.Running))
	}
	if p.Blocked.Count > 0 {
		text += fmt.Sprintf(", %d blocked", p.Blocked.Count)
	}
	if text += "."; p.Reason != "" {
		text += " " + p.Reason
	}
	if p.RateNeeded > 0 {
		text += " A move cannot catch up; run `" + query.Command("goals", nil, Rate((p.RateNeeded>>20+1)<<20).flag()) + "`."
	}
	return text
}

func printBrokers(w io.Writer, brokers []query.BrokerLoad, sized bool) {
	if len(brokers) == 0 {
		return
	}
	change := func(now, goal string) string {
		if now == goal {
			return now
		}
		return now + " → " + goal
	}
	table := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "\nbroker\track\treplicas\tleaders"+map[bool]string{true: "\tdata"}[sized])
	for _, b := range brokers {
		rack, data := "-", ""
		if b.Rack != "" {
			rack = escape.Text(b.Rack)
		}
		if sized {
			data = "\t" + change(query.BytesText(b.Now.Bytes), query.BytesText(b.Goal.Bytes))
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s%s\n", b.Broker, rack,
			change(fmt.Sprint(b.Now.Replicas), fmt.Sprint(b.Goal.Replicas)),
			change(fmt.Sprint(b.Now.Leaders), fmt.Sprint(b.Goal.Leaders)), data)
	}
	table.Flush()
}

// maxShownPartitions limits the partitions of a list on a terminal.
const maxShownPartitions = 10

func printPartitions(w io.Writer, title string, all query.NamedPartitions) {
	if all.Count == 0 {
		return
	}
	cli.Line(w, "\n%s: %s", title, cli.Amount(all.Count, "partition"))
	shown := all.First[:min(len(all.First), maxShownPartitions)]
	for _, p := range shown {
		cli.Line(w, "    %s-%d: %s", p.Topic, p.Partition, p.Reason)
	}
	if more := all.Count - len(shown); more > 0 {
		cli.Line(w, "    and %d more", more)
	}
}
