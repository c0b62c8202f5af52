package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"yakt/controller/query"
)

// quorumStatusCmd prints the state of the quorum.
type quorumStatusCmd struct {
	quorumFlags
	JSON bool `help:"Print JSON."`
}

// Run implements the command for kong.
func (c *quorumStatusCmd) Run() error { return c.runWithTimeout(c.run) }

func (c *quorumStatusCmd) run(ctx context.Context, stdout io.Writer) error {
	q, err := c.describe(ctx, query.StopRisksTag)
	if err != nil {
		return err
	}
	client, err := c.client()
	if err != nil {
		return err
	}
	q.secure = client.tls != nil
	q.findPlaintext(ctx)
	if c.JSON {
		encoder := json.NewEncoder(stdout)
		encoder.SetIndent("", "  ")
		return encoder.Encode(q)
	}
	return q.print(stdout)
}

func (q *quorum) print(w io.Writer) error {
	fmt.Fprintf(w, "cluster %s, leader %d, epoch %d, high watermark %d\n\n", q.Cluster, q.Leader, q.Epoch, q.End)
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tROLE\tLOG END\tLAG\tCAUGHT UP\tSAFE TO STOP\tDIRECTORY\tENDPOINTS\tSTATE")
	var reasons []string
	for _, m := range q.Members {
		switch m.stop {
		case harmful:
			reasons = append(reasons, fmt.Sprintf("not safe to stop node %d: %s", m.ID, m.StopReason))
		case uncertain:
			reasons = append(reasons, fmt.Sprintf("perhaps not safe to stop node %d: %s", m.ID, m.StopReason))
		}
		if m.Lost {
			reasons = append(reasons, fmt.Sprintf("broker %d knows records that are lost: "+
				"stop it only as the log of node %d advises; it is waiting and gets no metadata", m.ID, q.Leader))
		}
		fmt.Fprintln(table, strings.Join([]string{
			strconv.Itoa(int(m.ID)), m.role(), count(m.End), count(m.Lag), age(m.CaughtAgo), string(m.stop),
			m.Directory, cmp.Or(strings.Join(m.Endpoints, " "), "-"), m.State,
		}, "\t"))
	}
	if q.brokers == nil {
		reasons = append(reasons, "if a voter is also a broker, SAFE TO STOP does not cover its partitions")
	}
	if open := q.plaintext(); len(open) > 0 {
		reasons = append(reasons, "plain text is still accepted by node "+strings.Join(open, ", "))
	}
	if err := table.Flush(); err != nil || len(reasons) == 0 {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%s\n", strings.Join(reasons, "\n"))
	return err
}

func (m member) role() string {
	switch {
	case m.Leads:
		return "leader"
	case m.Votes:
		return "voter"
	}
	return "observer"
}

// count formats a number of records. A negative number means unknown.
func count(n int64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}

// age formats a time in milliseconds. A negative time means never.
func age(ms int64) string {
	if ms < 0 {
		return "never"
	}
	return (time.Duration(ms) * time.Millisecond).Round(10*time.Millisecond).String() + " ago"
}
