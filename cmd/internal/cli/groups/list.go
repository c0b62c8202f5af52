package groups

// This file has `yakt groups list`.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/brokeradmin"
)

// List lists the groups.
type List struct {
	brokeradmin.Connection
	cli.Format
	Topic []string `placeholder:"TOPIC" help:"List only the readers of these topics, with their lag in them."`
	Save  string   `placeholder:"FILE" help:"Also save the offsets of the listed groups in this new file, for a later reset."`
}

// Help implements kong.HelpProvider.
func (*List) Help() string {
	return "LAG counts the offsets that a group has yet to read, and EXPIRED those that were deleted before it has read them. " +
		"If a broker fails or the end of a partition is unknown, the command names it and exits with 3."
}

// Run implements cli.Command.
func (c *List) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	if err := checkNewFile(c.Save); err != nil {
		return nil, err
	}
	r, err := open(ctx, c.ReadOnly())
	if err != nil {
		return nil, err
	}
	defer r.Close()

	// A misspelt topic must not look like one that nobody reads.
	topics, err := r.readTopics(ctx, c.Topic, false)
	for _, name := range c.Topic {
		if err := cmp.Or(err, topics.check(name)); err != nil {
			return nil, fmt.Errorf("--topic %.250q: %w", name, err)
		}
	}

	groups, problems, err := r.findAll(ctx)
	if err != nil {
		return nil, err
	}
	covered, err := r.coverage(ctx)
	if err != nil {
		return nil, err
	}
	if covered.gap != "" {
		problems = append(problems, covered.gap)
	}

	r.readGroups(ctx, groups)
	if len(c.Topic) > 0 {
		groups = keepReaders(groups, c.Topic)
	}
	r.measure(ctx, groups)
	slices.SortStableFunc(groups, func(a, b *group) int { return cmp.Compare(b.KnownLag, a.KnownLag) })

	result := &groupList{groups, newCaveats(groups, covered.hidesTopics || !r.MayDescribe, problems...)}
	switch {
	case c.Save == "":
		return result, result.err()
	case !result.Complete:
		return result, fmt.Errorf("%w\nno offsets are saved", result.err())
	}
	return result, saveOffsets(c.Save, offsetsOf(groups))
}

// keepReaders reduces groups to their partitions in some topics, and drops those that have none. A group that could not be read
// stays, because it may be a reader.
func keepReaders(groups []*group, topics []string) []*group {
	for _, g := range groups {
		g.Partitions = slices.DeleteFunc(g.Partitions, func(p *partition) bool { return !slices.Contains(topics, p.Topic) })
	}
	return slices.DeleteFunc(groups, func(g *group) bool { return len(g.Partitions) == 0 && g.Error == "" })
}

// groupList is the result of List.
type groupList struct {
	Groups []*group `json:"groups"`
	caveats
}

func (l *groupList) Text(w io.Writer) {
	switch {
	case len(l.Groups) > 0:
		printGroups(w, l.Groups)
	case l.Complete:
		cli.Line(w, "Found no groups.")
	}
	l.printNotes(w)
}

func printGroups(w io.Writer, groups []*group) {
	table := cli.NewTable(w)
	cli.PrintRow(table, "GROUP", "TYPE", "STATE", "MEMBERS", "PARTITIONS", "LAG", "EXPIRED")
	for _, g := range groups {
		if g.Error != "" {
			cli.PrintRow(table, g.Name, g.typeCell(), g.State, "?", "?", g.lagCell(), "?")
		} else {
			cli.PrintRow(table, g.Name, g.typeCell(), g.State, len(g.Members), len(g.Partitions), g.lagCell(), g.Expired)
		}
	}
	table.Flush()
}

// hasOtherProtocol reports whether a group coordinates something else than readers, such as the workers of Kafka Connect.
func (g *group) hasOtherProtocol() bool {
	return g.Type == classicType && g.Protocol != "" && g.Protocol != consumerProtocol
}

// typeCell returns a cell such as share or classic(connect).
func (g *group) typeCell() string {
	if g.hasOtherProtocol() {
		return g.Type + "(" + g.Protocol + ")"
	}
	return g.Type
}
