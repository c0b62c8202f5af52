package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/migration/handback"
	"yakt/records"
)

// handBack is Out with --server.
func (c *Out) handBack(ctx context.Context, screen io.Writer) (cli.Result, error) {
	if c.Dir != "" || c.To != "" || c.Controllers != "" || c.Undo || c.AcceptLoss {
		return nil, errors.New("--server hands back a running quorum, whose nodes know their directories; " +
			"remove either it, or the directory, --to, -c, --undo and --accept-loss")
	}
	cluster, err := c.Client()
	if err != nil {
		return nil, err
	}
	a, err := handback.Start(ctx, cluster, c.Yes)
	switch {
	case err != nil:
		return nil, err
	case a.Entry == nil && a.Plan.Ready():
		return rehearsedOut{true, a.Plan}, nil
	case a.Entry == nil:
		return rehearsedOut{false, a.Plan}, errors.New("the quorum cannot hand back yet; nothing has changed")
	}
	fmt.Fprintln(screen, "The quorum has committed its last entry, and accepts no more changes.")
	last := records.ParseHandBack(a.Entry)
	done := handedBackLive{Epoch: last.Epoch, End: last.Last.EndOffset()}
	if a.Plan != nil {
		done.Kafka, done.Notes = a.Plan.Kafka, a.Plan.Notes
	}
	if done.Combined = !last.Lists(a.Self.ID); done.Combined {
		if err := handback.AwaitCombined(ctx, cluster); err != nil {
			return nil, err
		}
		return done, nil
	}
	done.Nodes, err = handback.Await(ctx, cluster, last, a.Plan)
	return done, err
}

// rehearsedOut is the result of Out with --server, if nothing has changed.
type rehearsedOut struct {
	Ready bool `json:"ready"`
	*handback.Plan
}

func (r rehearsedOut) Text(w io.Writer) {
	fmt.Fprintf(w, "cluster %s; the log needs Kafka %s or newer\n\n", r.Cluster, r.Kafka)
	writeNodes(w, slices.Concat(r.Nodes, r.Combined))
	for _, text := range slices.Concat(r.Problems, r.Notes) {
		fmt.Fprintln(w, "cluster:", text)
	}
	if r.Ready && r.Combined != nil {
		fmt.Fprintln(w, "\nREADY. Nothing has changed. With --yes, the combined nodes become the voters again.")
	} else if r.Ready {
		fmt.Fprintln(w, "\nREADY. Nothing has changed. With --yes, changes wait until Apache's controllers run.")
	} else {
		fmt.Fprintln(w, "\nNOT READY.")
	}
}

// handedBackLive is the result of Out with --server, once the last entry is committed.
type handedBackLive struct {
	Epoch int32           `json:"epoch"`
	End   int64           `json:"endOffset"`
	Kafka string          `json:"oldestKafka,omitempty"`
	Nodes []handback.Node `json:"nodes"`
	Notes []string        `json:"notes,omitempty"`

	Combined bool `json:"combined,omitempty"` // the combined nodes have the log, and lead
}

func (h handedBackLive) Text(w io.Writer) {
	fmt.Fprintln(w)
	if h.Combined {
		fmt.Fprintln(w, "The combined nodes lead again. Stop and disable YAKt's nodes.")
	} else {
		writeNodes(w, h.Nodes)
	}
	for _, text := range h.Notes {
		fmt.Fprintln(w, "cluster:", text)
	}
	if !slices.ContainsFunc(h.Nodes, func(n handback.Node) bool { return n.State == handback.HandedBack }) {
		return
	}
	fmt.Fprint(w, "\nOn each node that has handed back, stop and disable YAKt, and start Apache's controller")
	if h.Kafka != "" {
		fmt.Fprintf(w, "\nof Kafka %s or newer", h.Kafka)
	}
	fmt.Fprintln(w, ".")
}

func writeNodes(w io.Writer, nodes []handback.Node) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "ID\tENDPOINT\tSTATE\tAPACHE'S DIRECTORY")
	var remarks []string
	for _, n := range nodes {
		dir := cmp.Or(n.Dir, "-")
		if n.Owner != "" {
			dir += ", for user " + n.Owner
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\n", n.ID, n.Endpoint, n.State, dir)
		for _, text := range slices.Concat(n.Problems, n.Notes) {
			remarks = append(remarks, fmt.Sprintf("node %d: %s\n", n.ID, text))
		}
	}
	table.Flush()
	if len(remarks) > 0 {
		fmt.Fprint(w, "\n", strings.Join(remarks, ""))
	}
}
