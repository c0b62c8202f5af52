package balance

// This file has `yakt policy` and `yakt protect`. A policy is a rule by which the active controller acts without being
// asked: it drains a dead broker, moves replicas off a full disk, or refuses a request. docs/operate/policies.md explains them.
// All these commands use one route of the HTTP API, and print the policies that are in force afterwards.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
	"yakt/records/text/printed"
)

// policiesPath is the route of the HTTP API that shows the policies (GET), and changes them (POST).
const policiesPath = "/v1/policies"

// Policy groups the commands below `yakt policy`.
type Policy struct {
	Show   ShowPolicies `cmd:"" default:"withargs" help:"Show the current policies. This is the default."`
	Set    SetPolicies  `cmd:"" help:"Set policies, or turn them off."`
	Try    TryPolicies  `cmd:"" help:"Dry run: show what the policies would do now, or if a broker died."`
	Exempt ExemptTopics `cmd:"" help:"Exempt topics from automatic moves."`
	Hold   HoldPolicies `cmd:"" help:"Suspend automatic reassignments for a maintenance window."`
}

// PolicyFlags are the flags of each command for policies.
type PolicyFlags struct {
	client.Flags
	cli.Format
}

// ShowPolicies prints the policies.
type ShowPolicies struct{ PolicyFlags }

// Run implements cli.Command.
func (c *ShowPolicies) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	readOnly := PolicyFlags{Flags: c.ReadOnly()}
	return readOnly.send(ctx, nil)
}

// SetPolicies changes some policies.
type SetPolicies struct {
	PolicyFlags
	Values []string `arg:"" sep:"none" name:"NAME=VALUE" help:"Policies to set, such as repair.after=30m, relieve.above=85% or max.partitions=off."`
}

// Help implements kong.HelpProvider.
func (*SetPolicies) Help() string {
	return "`yakt policy` lists the names, and docs/operate/policies.md explains them."
}

// Run implements cli.Command.
func (c *SetPolicies) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	set, err := parseValues(c.Values)
	if err != nil {
		return nil, err
	}
	if len(set) == 0 {
		return nil, errors.New("no policy is given; add one, such as repair.after=30m")
	}
	return c.send(ctx, &api.PoliciesRequest{Set: set})
}

// parseValues returns the values of arguments such as repair.after=30m, by the name of their policy.
func parseValues(args []string) (map[string]any, error) {
	set := map[string]any{}
	for _, pair := range cli.Entries(args...) {
		name, value, hasValue := strings.Cut(pair, "=")
		_, repeated := set[name]
		if !hasValue || repeated {
			return nil, fmt.Errorf("%.60q: give each policy once, as NAME=VALUE without spaces, such as repair.after=30m", pair)
		}
		set[name] = value
	}
	return set, nil
}

// ExemptTopics keeps the policies from moving some topics.
type ExemptTopics struct {
	PolicyFlags
	Topics []string `arg:"" name:"TOPIC" help:"Topic names. The wildcards * and ? are allowed."`
	Undo   bool     `help:"Remove these exemptions, written as they were added."`
}

// Run implements cli.Command.
func (c *ExemptTopics) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	topics := cli.Entries(c.Topics...)
	if len(topics) == 0 {
		return nil, errors.New("no topic is given")
	}
	if c.Undo {
		return c.send(ctx, &api.PoliciesRequest{Unexempt: topics})
	}
	return c.send(ctx, &api.PoliciesRequest{Exempt: topics})
}

// HoldPolicies keeps the policies from starting moves for some time.
type HoldPolicies struct {
	PolicyFlags
	Time string `arg:"" name:"TIME" help:"Length of the window, such as 90m, 2h or 1d; off closes it. Running moves finish."`
}

// Run implements cli.Command.
func (c *HoldPolicies) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	return c.send(ctx, &api.PoliciesRequest{Hold: &c.Time})
}

// Protect keeps topics from being deleted.
type Protect struct {
	PolicyFlags
	Topics []string `arg:"" name:"TOPIC" help:"Topic names. The wildcards * and ? are allowed."`
	Undo   bool     `help:"Remove these protections, written as they were added."`
}

// Run implements cli.Command.
func (c *Protect) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	topics := cli.Entries(c.Topics...)
	if len(topics) == 0 {
		return nil, errors.New("no topic is given")
	}
	if c.Undo {
		return c.send(ctx, &api.PoliciesRequest{Unprotect: topics})
	}
	return c.send(ctx, &api.PoliciesRequest{Protect: topics})
}

// send makes a change, and returns the policies after it. If change is nil, it only reads them.
func (f *PolicyFlags) send(ctx context.Context, change *api.PoliciesRequest) (cli.Result, error) {
	cluster, err := f.HTTPClient()
	if err != nil {
		return nil, err
	}

	result := new(policies)
	if change == nil {
		err = cluster.Change(ctx, "GET", policiesPath, nil, result)
	} else {
		result.onlyTopics = len(change.Protect) > 0 || len(change.Unprotect) > 0
		result.change = *change
		err = cluster.Change(ctx, "POST", policiesPath, change, result)
	}
	if err != nil {
		return nil, err
	}
	return result, nil
}

// policies is the response of /v1/policies, and the result of the commands in this file.
type policies struct {
	api.Policies

	// onlyTopics says that the command concerns only protected topics, so the text leaves out the other policies.
	onlyTopics bool
	// change is the request, if the command has changed something.
	change api.PoliciesRequest
}

// policyMeanings has the explanation that is printed beside each policy.
var policyMeanings = map[string]string{
	"demote.after":              "demote a broker that has been stalled for this long and answers nothing, or that its followers cannot reach",
	"max.partitions":            "maximum partitions in the cluster",
	"max.partitions.per.broker": "maximum replicas per broker",
	"max.partitions.per.topic":  "maximum partitions per topic",
	"max.shutdown.delay":        "delay a controlled shutdown that would block writes, for at most this long",
	"min.replication.factor":    "minimum replication factor of a new partition",
	"move.rate":                 "replication throttle per broker, in bytes/s",
	"relieve.above":             "move replicas off a disk above this usage",
	"repair.after":              "drain a broker that has been dead for this long",
	"warn.above":                "warn about a disk above this usage",
}

// valueInForce returns the value of a policy as it is printed. The response says "off" for each policy that is not set,
// but some have a default that applies then.
func (p *policies) valueInForce(name string) string {
	value := p.Values[name]
	if fallback, hasDefault := p.Defaults[name]; hasDefault && value == "off" {
		return fallback + " (default)"
	}
	return value
}

func (p *policies) Text(w io.Writer) {
	if !p.onlyTopics {
		table := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
		for _, name := range slices.Sorted(maps.Keys(p.Values)) {
			cli.Line(table, "%s\t%s\t%s", name, p.valueInForce(name), policyMeanings[name])
		}
		cli.Line(table, "")
		table.Flush()
		p.printTimesInWords(w)
		cli.Line(w, "Exempt from automatic moves: %s", cli.List(p.Exempt))
	}

	cli.Line(w, "Protected topics: %s", cli.List(p.Protected))
	printPolicyHolds(w, p.HeldUntil, p.Paused)
	for _, note := range p.Notes {
		cli.Line(w, "\nNote: %s", note)
	}
}

// printTimesInWords repeats the times that the command has set, so that a wrong unit stands out.
func (p *policies) printTimesInWords(w io.Writer) {
	printIfTime := func(subject, value string) {
		if duration, err := printed.ParseDuration(value); err == nil && duration > 0 {
			cli.Line(w, "%s is %s.", subject, printed.TimeInWords(duration))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.change.Set)) {
		printIfTime(name, p.Values[name])
	}
	if p.change.Hold != nil {
		printIfTime("The length of the window", *p.change.Hold)
	}
}

// printPolicyHolds says until when no policy starts a move, if an operator has held them off or they are paused.
func printPolicyHolds(w io.Writer, heldUntil time.Time, paused bool) {
	if !heldUntil.IsZero() {
		cli.Line(w, "Maintenance window: no automatic move or demotion starts before %s.", heldUntil.Local().Format(time.RFC3339))
	}
	if paused {
		cli.Line(w, "No automatic move or demotion starts until you run `yakt goals --resume`.")
	}
}
