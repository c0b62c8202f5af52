package quorum

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/wire"
)

// Status prints the state of the quorum.
type Status struct {
	client.Flags
	cli.Format
}

// Run implements cli.Command.
func (c *Status) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	return runWithTimeout(ctx, c.Flags, c.run)
}

func (c *Status) run(ctx context.Context, cluster *client.Client) (cli.Result, error) {
	q, err := cluster.DescribeStops(ctx)
	if err != nil {
		return nil, err
	}
	findPlaintext(ctx, q)
	return quorumState{q, cluster.TLS != nil}, nil
}

// quorumState is the result of Status.
type quorumState struct {
	*client.Quorum
	usesTLS bool // this command uses TLS
}

func (q quorumState) Text(w io.Writer) {
	fmt.Fprintf(w, "cluster %s, leader %d, epoch %d, high watermark %d\n\n", q.Cluster, q.Leader, q.Epoch, q.End)
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tROLE\tLOG END\tLAG\tCAUGHT UP\tSAFE TO STOP\tDIRECTORY\tENDPOINTS\tSTATE")
	var reasons []string
	for _, m := range q.Members {
		switch m.Stop {
		case client.Harmful:
			reasons = append(reasons, fmt.Sprintf("not safe to stop node %d: %s", m.ID, m.StopReason))
		case client.Uncertain:
			reasons = append(reasons, fmt.Sprintf("perhaps not safe to stop node %d: %s", m.ID, m.StopReason))
		}
		if m.Lost {
			reasons = append(reasons, fmt.Sprintf("broker %d knows records that are lost: "+
				"stop it only as the log of node %d advises; it is waiting and gets no metadata", m.ID, q.Leader))
		}
		fmt.Fprintln(table, strings.Join([]string{
			strconv.Itoa(int(m.ID)), role(m), formatCount(m.End), formatCount(m.Lag), formatAge(m.CaughtAgo), string(m.Stop),
			m.Directory, cmp.Or(strings.Join(m.Endpoints, " "), "-"), m.State,
		}, "\t"))
	}
	if q.Brokers == nil {
		reasons = append(reasons, "if a voter is also a broker, SAFE TO STOP does not cover its partitions")
	}
	if open := q.plaintextNodes(); len(open) > 0 {
		reasons = append(reasons, "plain text is still accepted by node "+strings.Join(open, ", "))
	}
	_ = table.Flush() // w keeps the error
	if len(reasons) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(reasons, "\n"))
	}
}

func role(m client.Member) string {
	switch {
	case m.Leads:
		return "leader"
	case m.Votes:
		return "voter"
	}
	return "observer"
}

// formatCount formats a number of records. A negative number means unknown.
func formatCount(n int64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}

// formatAge formats a time in milliseconds. A negative time means never.
func formatAge(ms int64) string {
	if ms < 0 {
		return "never"
	}
	return (time.Duration(ms) * time.Millisecond).Round(10*time.Millisecond).String() + " ago"
}

// plaintextTimeout limits the question to one controller, which may be down.
const plaintextTimeout = time.Second

// findPlaintext asks all controllers at once whether they accept plain text.
func findPlaintext(ctx context.Context, q *client.Quorum) {
	ctx, cancel := context.WithTimeout(ctx, plaintextTimeout)
	defer cancel()
	accepts := peers.All(q.Members, func(m client.Member) *bool { return acceptsPlaintext(ctx, m.Endpoints) })
	for i := range q.Members {
		q.Members[i].Plaintext = accepts[i]
	}
}

// acceptsPlaintext returns whether any endpoint accepts plain text, or nil if that is unknown.
func acceptsPlaintext(ctx context.Context, endpoints []string) (accepts *bool) {
	for _, endpoint := range endpoints {
		_, addr, _ := strings.Cut(endpoint, "://")
		conn, err := security.Connect(ctx, addr, nil)
		if err != nil {
			return nil
		}
		defer conn.Close()
		answers, err := wire.AcceptsPlaintext(ctx, conn)
		if err != nil {
			return nil
		}
		if accepts = &answers; answers {
			break
		}
	}
	return accepts
}

// plaintextNodes returns the ids of the controllers that accept plain text. It returns none if the
// cluster has no TLS at all: neither this command uses it, nor does a controller demand it.
func (q quorumState) plaintextNodes() (ids []string) {
	secure := q.usesTLS
	for _, m := range q.Members {
		switch {
		case m.Plaintext == nil:
		case *m.Plaintext:
			ids = append(ids, strconv.Itoa(int(m.ID)))
		default:
			secure = true
		}
	}
	if !secure {
		return nil
	}
	return ids
}
