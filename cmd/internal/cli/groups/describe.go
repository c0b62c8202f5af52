package groups

// This file has `yakt groups describe`.

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cli/brokeradmin"
)

// Describe shows one group.
type Describe struct {
	brokeradmin.Connection
	cli.Format
	Group    string        `arg:"" name:"GROUP" help:"The name of the group."`
	Watch    bool          `short:"w" help:"Print the total lag and its trend again and again, until Ctrl-C."`
	Interval time.Duration `default:"10s" help:"With --watch, the time between two lines (default: 10s)."`
	Count    int           `placeholder:"N" help:"With --watch, end after N lines."`
}

// Run implements cli.Command.
func (c *Describe) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	switch {
	case c.Interval <= 0:
		return nil, errors.New("--interval must be positive, such as 10s")
	case c.Count < 0 || (c.Count > 0 && !c.Watch):
		return nil, errors.New("--count must be positive, and needs --watch")
	}
	r, err := open(ctx, c.ReadOnly())
	if err != nil {
		return nil, err
	}
	if c.Watch {
		return cli.Stream(func(stdout io.Writer) error {
			defer r.Close()
			return c.watch(ctx, r, stdout)
		}), nil
	}
	defer r.Close()

	result, err := c.read(ctx, r)
	if err != nil {
		return nil, err
	}
	return result, result.err()
}

func (c *Describe) read(ctx context.Context, r reader) (*groupDetails, error) {
	groups, err := r.describe(ctx, c.Group)
	if err != nil {
		return nil, err
	}
	covered, err := r.coverage(ctx)
	if err != nil {
		return nil, err
	}
	return &groupDetails{groups[0], newCaveats(groups, covered.hidesTopics)}, nil
}

// groupDetails is the result of Describe.
type groupDetails struct {
	*group
	caveats
}

func (d *groupDetails) Text(w io.Writer) {
	printGroups(w, []*group{d.group})
	cli.Line(w, "Its coordinator is broker %d.", d.Coordinator)

	clients := map[string]string{}
	for _, m := range d.Members {
		clients[m.ID] = m.ClientID + "@" + m.Host
	}

	if len(d.Partitions) > 0 {
		cli.Line(w, "")
		table := cli.NewTable(w)
		cli.PrintRow(table, "TOPIC", "PARTITION", "OFFSET", "END", "LAG", "EXPIRED", "CLIENT", "MEMBER")
		for _, p := range d.Partitions {
			var readers []string
			for _, id := range p.Members {
				readers = append(readers, clients[id])
			}
			end, lag, expired := numberCell(p.End), numberCell(p.Lag), numberCell(&p.Expired)
			if p.Error != "" {
				end, lag, expired = "?", "?", "?"
			}
			cli.PrintRow(table, p.Topic, p.Partition, numberCell(p.Offset), end, lag, expired, strings.Join(readers, ","), strings.Join(p.Members, ","))
		}
		table.Flush()
	}

	for _, m := range d.Members {
		if m.Partitions == 0 {
			cli.Line(w, "The member %q of %q has no partitions.", m.ID, clients[m.ID])
		}
	}
	d.printNotes(w)
}
