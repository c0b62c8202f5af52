package balance

// This file prints the two answers of the balancer for people: the preview of the work that a goal would mean, and the
// progress of the stored goals. A goal is a state that the operator has asked for, such as "broker 104 is empty".

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"yakt/cmd/internal/cli"
	"yakt/controller/report"
	"yakt/httpapi/api"
	"yakt/records/text/escape"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// preview is the result of a command that sets or removes a goal.
type preview struct {
	report.Preview
	// options has the flags of that command.
	options *Options
	// goals has the goals that the command names. There is at least one, and all are of the same kind.
	goals []report.Goal
}

// command returns the command line that sets the goals, with some more flags.
func (p *preview) command(moreFlags ...string) string {
	// Only a command for brokers has several goals, one for each argument. Their flags are the same.
	var args, goalFlags []string
	for _, goal := range p.goals {
		var goalArgs []string
		goalArgs, goalFlags = goal.Words()
		args = append(args, goalArgs...)
	}
	return shell.Command(p.goals[0].Kind.Command(), args, append(goalFlags, moreFlags...)...)
}

// hasWork reports whether a preview has anything to do, including what is blocked for now.
func hasWork(p report.Preview) bool { return p.Moves+p.Drops+p.LeaderChanges+p.Blocked.Count > 0 }

func (p *preview) Text(w io.Writer) {
	// The preview of an undo still counts the moves that it cancels, so its numbers would mislead.
	if p.options.Undo {
		p.printUndo(w)
		return
	}

	p.printTotals(w)
	printBrokers(w, p.Brokers, p.Sized)
	printPartitions(w, "Cannot move now", p.Blocked)
	printPartitions(w, "Will reject acks=all writes while moving", p.Stalling)
	for _, note := range p.Notes {
		cli.Line(w, "\nNote: %s", note)
	}
	p.printNextStep(w)
}

// printUndo says what an undo has changed. It cannot end a policy's demotion, so it must not claim that such a broker leads again.
func (p *preview) printUndo(w io.Writer) {
	removed := strings.TrimPrefix(p.command(), "yakt ")
	staysDemoted := func(g report.Goal) bool {
		return g.Kind == report.GoalDemote && *g.Broker == p.AutomaticDemotion.Broker
	}
	if p.AutomaticDemotion == nil || !slices.ContainsFunc(p.goals, staysDemoted) {
		work := "reassignments"
		if p.goals[0].Kind == report.GoalDrainDir {
			work = "moves, except those within a broker before Kafka 4.2,"
		}
		cli.Line(w, "The goal `%s` is undone. Its running %s are cancelled; finished ones are not reverted.", removed, work)
		return
	}

	cli.Line(w, "The goal `%s` is no longer stored, but broker %d is still demoted.", removed, p.AutomaticDemotion.Broker)
	printAutomaticDemotion(w, p.AutomaticDemotion)
}

// printAutomaticDemotion prints the demotion of a sick broker, and how it ends. For nil it prints nothing.
func printAutomaticDemotion(w io.Writer, d *report.AutomaticDemotion) {
	if d == nil {
		return
	}
	cli.Line(w, "\nThe policy %s has demoted broker %d, because %s. That ends once the broker has been healthy for a while, "+
		"or when the policy is turned off. `yakt status` has the details.", d.Policy, d.Broker, d.Reason)
}

// printTotals prints how much work there is. The bytes and the time are only known if the brokers have told their sizes.
func (p *preview) printTotals(w io.Writer) {
	if hasWork(p.Preview) {
		cli.Line(w, "Replicas to copy:  %d", p.Moves)
	} else {
		cli.Line(w, "Nothing has to move.")
	}

	if p.LocalMoves > 0 {
		cli.Line(w, "Within a broker:   %d", p.LocalMoves)
	}
	if p.Moves > 0 {
		rate := printed.ExactBytes(p.Rate)
		if p.Sized {
			cli.Line(w, "Data to copy:      %s", printed.Bytes(p.Bytes))
			cli.Line(w, "Expected time:     about %s at %s/s for each broker", printed.Roughly(p.Seconds), rate)
		} else {
			cli.Line(w, "Rate:              %s/s for each broker", rate)
		}
	}
	if p.Drops > 0 {
		cli.Line(w, "Replicas to drop:  %d", p.Drops)
	}
	if p.LeaderChanges > 0 {
		cli.Line(w, "Leaders to change: %d", p.LeaderChanges)
	}
}

// printNextStep says what the command has changed, and how the operator can go on.
func (p *preview) printNextStep(w io.Writer) {
	planPath := p.options.Plan
	switch {
	case p.options.Wait:
		// The progress follows.
	case p.Stored && p.Endless != "":
		cli.Line(w, "\nThe goal is stored.") // A note says why there is nothing to wait for.
	case p.Stored:
		cli.Line(w, "\nThe goal is stored. To follow it:\n\n    %s", shell.Command("goals", nil, "--wait"))
	case planPath == planOnStdout:
		// The plan follows.
	case planPath != "" && len(p.Assignments) == 0:
		cli.Line(w, "\nThe plan in %s is empty, so do not pass it to kafka-reassign-partitions.", planPath)
	case planPath != "":
		cli.Line(w, "\nNothing has changed. "+
			"The file %s has the reassignment plan for %s.", planPath, printed.Amount(len(p.Assignments), "partition"))
	case p.Endless != "":
		cli.Line(w, "\nNothing has changed.")
	default:
		p.printHowToStore(w)
	}
}

// printHowToStore prints the command that stores the goals, unless that would have no effect.
func (p *preview) printHowToStore(w io.Writer) {
	aim := "start"
	if !hasWork(p.Preview) {
		// Only the goals for brokers stay in force once they are reached.
		staysInForce := p.goals[0].Broker != nil
		if !staysInForce {
			return
		}
		aim = "keep it that way"
	}

	var flags []string
	if p.options.Rate != 0 {
		flags = append(flags, p.options.Rate.flag())
	}
	if p.options.DiskLimit != nil {
		flags = append(flags, fmt.Sprint("--disk-limit=", *p.options.DiskLimit))
	}
	if p.Stalling.Count > 0 {
		flags = append(flags, "--accept-stalls")
	}
	if p.options.partial {
		flags = append(flags, "--partial")
	}
	if p.options.lowerReplicas {
		flags = append(flags, "--lower-replicas")
	}
	flags = append(flags, "--yes", "--wait")
	cli.Line(w, "\nNothing has changed. To %s:\n\n    %s", aim, p.command(flags...))
}

// progress is the response of GET /v1/goals.
type progress struct {
	api.GoalProgress

	// uneven says what a rebalance that has ended could not change. Only --wait sets it.
	uneven string
	// waited says that --wait has seen its goals reached. The field Goals may be empty all the same, because the
	// controller removes some kinds of goals once their work is done.
	waited bool
}

func (p *progress) Text(w io.Writer) {
	var goals, ofOperators []string
	for _, goal := range p.Goals {
		goals = append(goals, goal.String())
		if goal.Policy == "" && goal.Kind != report.GoalDrainDir {
			ofOperators = append(ofOperators, goal.String())
		}
	}

	reached := p.State == report.GoalsReached
	switch {
	case reached && p.uneven != "":
		cli.Line(w, "The balancer cannot improve the balance further, and has removed its throttles. %s", p.uneven)
	case reached && p.waited:
		cli.Line(w, "All goals are reached, and the balancer has removed its throttles.")
	case reached && len(goals) == 0:
		cli.Line(w, "There are no goals.")
	default:
		cli.Line(w, "Goals: %s", cli.List(goals))
		cli.Line(w, "State: %s", p.summary())
	}
	if !reached {
		cli.Line(w, "Rate:  %s/s for each broker", printed.ExactBytes(p.Rate))
	}
	if p.BySteadyISR > 0 && (p.waited || len(goals) > 0) {
		cli.Line(w, "For %s the balancer has relied on a steady ISR, because the brokers did not report their log end offsets in time. "+
			"Records with acks=1 may be lost there.", printed.Amount(p.BySteadyISR, "partition"))
	}

	hasSizes := slices.ContainsFunc(p.Brokers, func(b report.BrokerLoad) bool { return b.Now.Bytes > 0 })
	printBrokers(w, p.Brokers, hasSizes)
	printPartitions(w, "Cannot move now", p.Blocked)
	printPartitions(w, "Slow or waiting", p.Slow())

	if reached && len(ofOperators) > 0 {
		cli.Line(w, "\nThe balancer keeps enforcing these goals until you repeat their command with --undo, or unregister the broker: "+
			"%s.", cli.List(ofOperators))
	}
	for _, goal := range p.Goals {
		if reached && goal.Kind == report.GoalDrainDir {
			cli.Line(w, "\n%s", goal.HowToEndDiskDrain())
		}
		if isDrainByPolicy(goal) {
			cli.Line(w, "\nA drain that a policy started ends automatically if the broker returns. If broker %d is permanently gone, "+
				"run `yakt unregister %[1]d` once it has no replicas.", *goal.Broker)
		}
	}
	printAutomaticDemotion(w, p.AutomaticDemotion)
	printPolicyHolds(w, p.PoliciesHeldUntil, p.PoliciesPaused)
}

// isDrainByPolicy reports whether a goal is the drain of a dead broker that the controller has set by itself.
func isDrainByPolicy(goal report.Goal) bool {
	return goal.Kind == report.GoalDrain && goal.Policy != ""
}

// summary returns the state in one line.
func (p *progress) summary() string {
	text := string(p.State)
	if p.State != report.GoalsReached && p.State != report.GoalsPlanning {
		_, doneText := p.Done()
		text += fmt.Sprintf(", %s, %d running", doneText, len(p.Running))
	}
	if p.Blocked.Count > 0 {
		text += fmt.Sprintf(", %d blocked", p.Blocked.Count)
	}
	text += "."

	if p.Reason != "" {
		text += " " + p.Reason
	}
	if p.RateNeeded > 0 {
		raiseRate := shell.Command("goals", nil, nextWholeMiB(p.RateNeeded).flag())
		text += " The throttle is too low for a new replica to catch up; run `" + raiseRate + "`."
	}
	return text
}

// nextWholeMiB returns the lowest rate in whole MiB that exceeds a positive number of bytes a second.
func nextWholeMiB(bytesPerSecond int64) Rate {
	const mib = 1 << 20
	return Rate((bytesPerSecond/mib + 1) * mib)
}

// printBrokers prints a table with the load of each broker, now and at the goal. Only with sizes has it a column for data.
func printBrokers(w io.Writer, brokers []report.BrokerLoad, hasSizes bool) {
	if len(brokers) == 0 {
		return
	}

	table := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	header := "\nbroker\track\treplicas\tleaders"
	if hasSizes {
		header += "\tdata"
	}
	fmt.Fprintln(table, header)

	for _, b := range brokers {
		rack := "-"
		if b.Rack != "" {
			rack = escape.Text(b.Rack)
		}
		replicas := formatChange(fmt.Sprint(b.Now.Replicas), fmt.Sprint(b.Goal.Replicas))
		leaders := formatChange(fmt.Sprint(b.Now.Leaders), fmt.Sprint(b.Goal.Leaders))
		dataColumn := ""
		if hasSizes {
			dataColumn = "\t" + formatChange(printed.Bytes(b.Now.Bytes), printed.Bytes(b.Goal.Bytes))
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s%s\n", b.Broker, rack, replicas, leaders, dataColumn)
	}
	table.Flush()
}

// formatChange returns a cell such as "4 → 0", or only one value if it stays the same.
func formatChange(now, goal string) string {
	if now == goal {
		return now
	}
	return now + " → " + goal
}

// maxShownPartitions limits the partitions of a list on a terminal.
const maxShownPartitions = 10

// printPartitions prints the first partitions of a list below a title, each with its reason. For none it prints nothing.
func printPartitions(w io.Writer, title string, all report.NamedPartitions) {
	if all.Count == 0 {
		return
	}

	cli.Line(w, "\n%s: %s", title, printed.Amount(all.Count, "partition"))
	shown := all.First[:min(len(all.First), maxShownPartitions)]
	for _, p := range shown {
		cli.Line(w, "    %s-%d: %s", p.Topic, p.Partition, p.Reason)
	}

	more := all.Count - len(shown)
	if more > 0 {
		cli.Line(w, "    %s", printed.AndMore(more))
	}
}
