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
	"yakt/cmd/internal/client"
	"yakt/controller/image"
	"yakt/httpapi"
)

// Why explains the state of a topic's partitions.
type Why struct {
	client.Flags
	cli.Format
	Topic     string  `arg:"" name:"TOPIC" help:"The name of the topic."`
	Partition *uint32 `arg:"" optional:"" name:"PARTITION" help:"Its number (default: all that are in trouble)."`
}

// Help implements kong.HelpProvider.
func (*Why) Help() string { return new(Status).Help() }

// Run implements cli.Command.
func (c *Why) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	if err := image.CheckTopicName(c.Topic); err != nil {
		return nil, noAnswer(fmt.Errorf("the name of the topic is invalid: %w", err))
	}
	cluster, err := c.HTTPClient()
	if err != nil {
		return nil, noAnswer(err)
	}
	path := "/v1/why/" + url.PathEscape(c.Topic)
	if c.Partition != nil {
		path += fmt.Sprintf("?partition=%d", *c.Partition)
	}
	why, err := ask(ctx, cluster, path, func(w *httpapi.Why) (bool, int64) { return w.Stale, w.Offset })
	if err != nil {
		if c.Partition == nil {
			err = client.HintAtPartition(err, "why", c.Topic)
		}
		return nil, noAnswer(err)
	}
	return explanation{why}, exitFor(why.Verdict)
}

// explanation is the result of Why.
type explanation struct{ *httpapi.Why }

func (e explanation) Text(w io.Writer) {
	cli.Line(w, "%s: %s", strings.ToUpper(string(e.Verdict)), e.Summary)
	shown := e.Partitions[:min(len(e.Partitions), maxShown)]
	for _, p := range shown {
		field := func(name, text string) {
			if text != "" {
				cli.Line(w, "    %-18s%s", name+":", text)
			}
		}
		leader := "none"
		if p.Leader >= 0 {
			leader = strconv.Itoa(int(p.Leader))
		}
		cli.Line(w, "")
		cli.Line(w, "%s-%d is %s: leader %s, replicas %v, ISR %v, ELR %v",
			p.Topic, p.Partition, p.State, leader, p.Replicas, p.ISR, p.ELR)
		field("Reason", p.Reason)
		if change := p.LastChange; change != nil {
			field("Since", fmt.Sprintf("%s, offset %d. %s", formatWithAge(change.Time, e.Time), change.Offset, change.Cause))
		} else if !e.HistoryBegins.IsZero() {
			field("Since", "longer than the history, which begins at "+formatWithAge(e.HistoryBegins, e.Time)+".")
		}
		field("Remedy", p.Remedy)
		field("Unclean election", p.UncleanElection)
	}
	if more := e.Total - len(shown); more > 0 {
		cli.Line(w, "")
		cli.Line(w, "and %d more; add the number of a partition, or --json", more)
	}
}

// formatWithAge returns a time with its age.
func formatWithAge(t, now time.Time) string {
	return fmt.Sprintf("%s (%v ago)", t.Local().Format(time.DateTime+" MST"), max(now.Sub(t), 0).Round(time.Second))
}
