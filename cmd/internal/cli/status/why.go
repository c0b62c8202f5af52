package status

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/httpapi/health"
	"yakt/records/text/printed"
)

// Why is `yakt why`, which explains the state of a topic's partitions: why one is in trouble, since when, and what helps.
// A node computes the answer. ask.go chooses that node, and has the exit codes.
type Why struct {
	client.Flags
	cli.Format
	Topic     string  `arg:"" name:"TOPIC" help:"The name of the topic."`
	Partition *uint32 `arg:"" optional:"" name:"PARTITION" help:"The partition number (default: all unhealthy partitions)."`
}

// Help implements kong.HelpProvider. The exit codes are those of Status.
func (*Why) Help() string { return new(Status).Help() }

// Run implements cli.Command.
func (c *Why) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	if err := image.CheckTopicName(c.Topic); err != nil {
		return nil, noAnswer(fmt.Errorf("the name of the topic is invalid: %w", err))
	}
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, noAnswer(err)
	}

	path := "/v1/why/" + url.PathEscape(c.Topic)
	if c.Partition != nil {
		path += fmt.Sprintf("?partition=%d", *c.Partition)
	}
	freshness := func(w *health.Why) (bool, int64) { return w.Stale, w.Offset }
	why, err := ask(ctx, cluster, path, freshness)
	if err != nil {
		// The operator may have given a partition, such as orders-0, as the topic.
		if c.Partition == nil {
			err = client.HintAtPartition(err, "why", c.Topic)
		}
		return nil, noAnswer(err)
	}
	return explanation{why}, exitFor(why.Verdict)
}

// explanation is the result of Why.
type explanation struct{ *health.Why }

func (e explanation) Text(w io.Writer) {
	cli.Line(w, "%s: %s", strings.ToUpper(string(e.Verdict)), e.Summary)

	shown := e.Partitions[:min(len(e.Partitions), maxShown)]
	for _, p := range shown {
		leader := "none"
		if p.Leader >= 0 {
			leader = strconv.Itoa(int(p.Leader))
		}

		// The node's history of events tells since when the partition is in this state, if it goes back that far.
		since := ""
		if p.LastChange != nil {
			changedAt := formatWithAge(p.LastChange.Time, e.Time)
			since = fmt.Sprintf("%s, offset %d. %s", changedAt, p.LastChange.Offset, p.LastChange.Cause)
		} else if !e.HistoryBegins.IsZero() {
			since = "before the start of the event history at " + formatWithAge(e.HistoryBegins, e.Time) + "."
		}

		cli.Line(w, "")
		cli.Line(w, "%s-%d is %s: leader %s, replicas %v, ISR %v, ELR %v",
			p.Topic, p.Partition, p.State, leader, p.Replicas, p.ISR, p.ELR)
		printField(w, "Reason", p.Reason)
		printField(w, "Since", since)
		printField(w, "Remedy", p.Remedy)
		printField(w, "Unclean election", p.UncleanElection)
	}

	more := e.Total - len(shown)
	if more > 0 {
		cli.Line(w, "")
		cli.Line(w, "%s; pass a partition number, or use --json", printed.AndMore(more))
	}
}

// printField prints one indented line about a partition, unless its text is empty.
func printField(w io.Writer, name, text string) {
	if text != "" {
		cli.Line(w, "    %-18s%s", name+":", text)
	}
}

// formatWithAge returns a time in the local zone, with its age. A time in the future has the age zero.
func formatWithAge(t, now time.Time) string {
	age := max(now.Sub(t), 0)
	return fmt.Sprintf("%s (%v ago)", t.Local().Format(time.DateTime+" MST"), age.Round(time.Second))
}
