package migration

// This file has `yakt migrate out --server`, which hands a running quorum back to Apache's controllers. The leader first
// rehearses that on all nodes. With --yes it then commits a last entry, after which the log takes no more changes
// (docs/design/migration.md#a-last-entry-starts-the-rollback). Each node then writes the directory on which Apache's
// controller will start. If the cluster has come from combined nodes, which are broker and controller in one process,
// those get the log back instead. Package rollback does the work. This file starts it, waits, and prints the outcome.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/rollback"
	"yakt/records"
)

// handBack is Out with --server.
func (c *Out) handBack(ctx context.Context, screen io.Writer) (cli.Result, error) {
	if c.hasFlagsForStoppedNode() {
		return nil, errors.New("--server rolls back a running quorum, and cannot be combined with a " +
			"directory, --to, -c, --undo or --accept-loss")
	}
	cluster, err := c.Client()
	if err != nil {
		return nil, err
	}

	if !c.Yes {
		return c.askQuorum(ctx, cluster, screen)
	}
	return reportInterruption(ctx, "rollback", func(ctx context.Context) (cli.Result, error) {
		return c.askQuorum(ctx, cluster, screen)
	})
}

// askQuorum lets the quorum rehearse, and with --yes hand back.
func (c *Out) askQuorum(ctx context.Context, cluster *client.Client, screen io.Writer) (cli.Result, error) {
	answer, err := rollback.Start(ctx, cluster, c.Yes)
	if err != nil {
		return nil, err
	}

	// The last entry may also be that of an earlier run of the command, which then goes on from there.
	committed := answer.Entry != nil
	if committed {
		fmt.Fprintln(screen, "The rollback is committed. YAKt's quorum accepts no more changes.")
		return awaitRollback(ctx, cluster, answer)
	}

	result := rehearsedOut{Ready: answer.Plan.Ready(), Plan: answer.Plan}
	if !result.Ready {
		return result, errors.New("the quorum cannot roll back yet; nothing has changed")
	}
	return result, nil
}

// hasFlagsForStoppedNode reports whether the command has arguments that only apply without --server.
func (c *Out) hasFlagsForStoppedNode() bool {
	namesTarget := c.Dir != "" || c.To != "" || c.Controllers != ""
	return namesTarget || c.Undo || c.AcceptLoss
}

// awaitRollback waits until the nodes have done their part. answer has the quorum's last entry, and may lack a plan.
func awaitRollback(ctx context.Context, cluster *client.Client, answer rollback.Answer) (cli.Result, error) {
	lastEntry := records.ParseRollback(answer.Entry)
	result := handedBackLive{Epoch: lastEntry.Epoch, End: lastEntry.Last.EndOffset()}
	if answer.Plan != nil {
		result.Kafka = answer.Plan.Kafka
		result.Notes = answer.Plan.Notes
	}

	// The entry lists the next voters. If the node that has answered is not among them, they are the combined nodes.
	result.Combined = !lastEntry.Lists(answer.Self.ID)
	if result.Combined {
		notes, err := rollback.AwaitCombined(ctx, cluster)
		if err != nil {
			return nil, err
		}
		result.Notes = append(result.Notes, notes...)
		return result, nil
	}

	nodes, err := rollback.Await(ctx, cluster, lastEntry, answer.Plan)
	result.Nodes = nodes
	return result, err
}

// rehearsedOut is the result of Out with --server, if nothing has changed.
type rehearsedOut struct {
	// Ready says that nothing prevents the rollback.
	Ready bool `json:"ready"`
	*rollback.Plan
}

func (r rehearsedOut) Text(w io.Writer) {
	fmt.Fprintf(w, "cluster %s; the log needs Kafka %s or newer\n\n", r.Cluster, r.Kafka)
	writeNodes(w, slices.Concat(r.Nodes, r.Combined))
	for _, text := range slices.Concat(r.Problems, r.Notes) {
		fmt.Fprintln(w, "cluster:", text)
	}

	switch {
	case !r.Ready:
		fmt.Fprintln(w, "\nNOT READY.")
	case r.Combined != nil:
		fmt.Fprintln(w, "\nREADY. Nothing has changed. With --yes, the combined nodes become the voters again.")
	default:
		fmt.Fprintln(w, "\nREADY. Nothing has changed. With --yes, metadata changes pause until Apache's controllers run.")
		if len(strimziPods(r.Nodes)) > 0 {
			fmt.Fprintln(w, "Before --yes, pause Strimzi's reconciliation, and remove the JAVA_HOME that starts YAKt from the node "+
				"pool, as in docs/install/strimzi.md.")
		}
	}

	// This is no obstacle, because an emergency may need the rollback anyway. It comes last, so that READY cannot hide it.
	if r.MayLoseRecords {
		fmt.Fprintln(w, "WARNING: A rollback now can permanently delete acknowledged records. "+
			"Give the offline partitions above a leader first.")
	}
}

// handedBackLive is the result of Out with --server, once the last entry is committed.
type handedBackLive struct {
	// Epoch is the leader epoch in which Apache's controllers start.
	Epoch int32 `json:"epoch"`
	// End is the offset after the log that Apache's controllers get.
	End int64 `json:"endOffset"`
	// Kafka is the oldest release that can read the log. It is empty if this run has seen no rehearsal.
	Kafka string `json:"oldestKafka,omitempty"`
	// Nodes says how far each of YAKt's nodes has come. It is empty if Combined is set.
	Nodes []rollback.Node `json:"nodes"`
	// Notes has the rehearsal's remarks about the whole cluster.
	Notes []string `json:"notes,omitempty"`
	// Combined says that the combined nodes have the log, and lead.
	Combined bool `json:"combined,omitempty"`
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

	h.printNextStep(w)
}

// printNextStep says how to start Apache's controller on the nodes that have handed back.
func (h handedBackLive) printNextStep(w io.Writer) {
	done := slices.DeleteFunc(slices.Clone(h.Nodes), func(n rollback.Node) bool { return n.State != rollback.HandedBack })
	if len(done) == 0 {
		return
	}

	if pods := strimziPods(done); len(pods) > 0 {
		var names []string
		for _, pod := range pods {
			names = append(names, pod.Name)
		}
		// kubectl can wait forever for several pods that return under their names (Kubernetes issue 135562).
		fmt.Fprintf(w, "\nLet Strimzi update its pod set without JAVA_HOME, as in docs/install/strimzi.md. Then run\n"+
			"  kubectl delete pod -n %s %s --wait=false\nThese pods return with Apache's controller",
			pods[0].Namespace, strings.Join(names, " "))
		if h.Kafka != "" {
			fmt.Fprintf(w, ", which must be of Kafka %s or newer", h.Kafka)
		}
		fmt.Fprintln(w, ".")
		return
	}

	fmt.Fprint(w, "\nOn each node that has rolled back, stop and disable YAKt, and start Apache's controller")
	if h.Kafka != "" {
		fmt.Fprintf(w, "\nof Kafka %s or newer", h.Kafka)
	}
	fmt.Fprintln(w, ".")
}

// strimziPods returns the pods of those nodes that Strimzi runs.
func strimziPods(nodes []rollback.Node) []config.Pod {
	var pods []config.Pod
	for _, n := range nodes {
		if pod, isPod := config.StrimziPod(n.Address()); isPod {
			pods = append(pods, pod)
		}
	}
	return pods
}

// writeNodes prints a table of nodes, and below it their problems and notes.
func writeNodes(w io.Writer, nodes []rollback.Node) {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "ID\tENDPOINT\tSTATE\tAPACHE'S DIRECTORY")
	for _, n := range nodes {
		dir := n.Dir
		if dir == "" {
			dir = "-"
		}
		if n.Owner != "" {
			dir += ", for user " + n.Owner
		}
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\n", n.ID, n.Endpoint, n.State, dir)
	}
	table.Flush()

	var remarks []string
	for _, n := range nodes {
		for _, text := range slices.Concat(n.Problems, n.Notes) {
			remarks = append(remarks, fmt.Sprintf("node %d: %s\n", n.ID, text))
		}
	}
	if len(remarks) > 0 {
		fmt.Fprint(w, "\n", strings.Join(remarks, ""))
	}
}
