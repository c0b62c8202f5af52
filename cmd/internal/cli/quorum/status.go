package quorum

// This file has `yakt quorum status`. It prints the leader's view of the voters and observers (Kafka's DescribeQuorum),
// and adds whether each is safe to stop. It also finds the controllers that still accept connections without TLS.

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/wire"
)

// Status prints the state of the quorum.
type Status struct {
	client.Flags
	cli.Format
}

// Run implements cli.Command.
func (c *Status) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	return runWithTimeout(ctx, c.ReadOnly(), c.run)
}

func (c *Status) run(ctx context.Context, cluster *client.Client) (cli.Result, error) {
	quorum, err := cluster.DescribeStops(ctx)
	if err != nil {
		return nil, err
	}
	fillInPlaintext(ctx, cluster, quorum)
	return quorumState{Quorum: quorum, usesTLS: cluster.TLS != nil}, nil
}

// quorumState is the result of Status.
type quorumState struct {
	*client.Quorum
	// usesTLS says that this command has connected with TLS.
	usesTLS bool
}

func (q quorumState) Text(w io.Writer) {
	fmt.Fprintf(w, "cluster %s, leader %d, epoch %d, high watermark %d\n\n", q.Cluster, q.Leader, q.Epoch, q.End)

	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NODE\tROLE\tLOG END\tLAG\tCAUGHT UP\tSAFE TO STOP\tDIRECTORY\tENDPOINTS\tSTATE")
	for _, member := range q.Members {
		fmt.Fprintln(table, tableRow(member))
	}
	_ = table.Flush() // Writes to w cannot fail; see cli.Result.

	remarks := q.remarks()
	if len(remarks) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(remarks, "\n"))
	}
}

// tableRow returns the cells of a member, with tabs between them.
func tableRow(m client.Member) string {
	endpoints := strings.Join(m.Endpoints, " ")
	if endpoints == "" {
		endpoints = "-"
	}

	cells := []string{
		strconv.Itoa(int(m.ID)),
		role(m),
		formatCount(m.End),
		formatCount(m.Lag),
		formatCaughtUp(m),
		string(m.Stop),
		m.Directory,
		endpoints,
		m.State,
	}
	return strings.Join(cells, "\t")
}

// remarks returns the lines below the table, which explain what needs the operator's attention.
func (q quorumState) remarks() []string {
	var remarks []string
	for _, m := range q.Members {
		switch m.Stop {
		case client.Harmful:
			remarks = append(remarks, fmt.Sprintf("not safe to stop node %d: %s", m.ID, m.StopReason))
		case client.Uncertain:
			remarks = append(remarks, fmt.Sprintf("possibly not safe to stop node %d: %s", m.ID, m.StopReason))
		}

		if m.Snapshot != nil {
			remarks = append(remarks, fmt.Sprintf("node %d %s", m.ID, m.Snapshot.Progress()))
		}

		// This broker knows committed changes that the controllers lack, as after the restore of a backup.
		if m.Lost {
			remarks = append(remarks, fmt.Sprintf("broker %d gets no metadata, because its metadata log is ahead of the quorum's; before "+
				"you stop it, read the advice in the server log of node %d", m.ID, q.Leader))
		}
	}

	// Without the leader's report on the brokers, the column only judges the quorum.
	if q.Brokers == nil {
		remarks = append(remarks, "if a voter is also a broker, SAFE TO STOP does not cover its partitions")
	}

	plaintextNodes := q.plaintextNodes()
	if len(plaintextNodes) > 0 {
		remarks = append(remarks, "plaintext is still accepted by node "+strings.Join(plaintextNodes, ", "))
	}
	return remarks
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

// formatCaughtUp says when a member last had the whole log.
func formatCaughtUp(m client.Member) string {
	if m.AgesUnknown {
		return "unknown"
	}
	if m.CaughtAgo < 0 {
		return "never"
	}
	const precision = 10 * time.Millisecond
	age := time.Duration(m.CaughtAgo) * time.Millisecond
	return age.Round(precision).String() + " ago"
}

// fillInPlaintext asks all controllers at once whether they accept plain text, and stores the answers in the members.
func fillInPlaintext(ctx context.Context, cluster *client.Client, quorum *client.Quorum) {
	ctx, cancel := context.WithTimeout(ctx, peers.ShortTimeout) // A controller may be down.
	defer cancel()

	accepts := peers.All(quorum.Members, func(m client.Member) *bool {
		if m.Votes && cluster.Skips(m.Address()) {
			return nil
		}
		return acceptsPlaintext(ctx, m.Endpoints)
	})
	for i := range quorum.Members {
		quorum.Members[i].Plaintext = accepts[i]
	}
}

// acceptsPlaintext returns whether any endpoint accepts plain text. An endpoint has the form NAME://HOST:PORT. The result
// is nil if that is unknown: there is no endpoint, or one fails before another has accepted.
func acceptsPlaintext(ctx context.Context, endpoints []string) *bool {
	if len(endpoints) == 0 {
		return nil
	}

	for _, endpoint := range endpoints {
		_, addr, _ := strings.Cut(endpoint, "://")
		conn, err := security.Connect(ctx, addr, nil) // Without a config for TLS, it connects in plain text.
		if err != nil {
			return nil
		}
		defer conn.Close()

		accepts, err := wire.AcceptsPlaintext(ctx, conn)
		if err != nil {
			return nil
		}
		if accepts {
			return new(true)
		}
	}
	return new(false)
}

// plaintextNodes returns the ids of the controllers that accept plain text. It returns none if the
// cluster has no TLS at all: neither this command uses it, nor does a controller demand it.
func (q quorumState) plaintextNodes() []string {
	var ids []string
	clusterHasTLS := q.usesTLS
	for _, m := range q.Members {
		if m.Plaintext == nil {
			continue // The answer is unknown, or the member is no controller.
		}
		if *m.Plaintext {
			ids = append(ids, strconv.Itoa(int(m.ID)))
		} else {
			clusterHasTLS = true
		}
	}

	if !clusterHasTLS {
		return nil
	}
	return ids
}
