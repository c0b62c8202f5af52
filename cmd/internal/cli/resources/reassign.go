package resources

// This file has `yakt reassign`, which moves single partitions to the brokers that the operator names. The commands of
// package balance choose the brokers themselves, and throttle their moves. This file lists reassignments; reassignstart.go
// and reassigncancel.go change them.

import (
	"context"
	"fmt"
	"io"
	"net/url"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
)

const reassignmentsPath = "/v1/reassignments"

// Reassign has the subcommands of `yakt reassign`.
type Reassign struct {
	List   ListReassignments   `cmd:"" default:"withargs" help:"List the reassignments in progress. This is the default."`
	Start  StartReassignments  `cmd:"" help:"Move partitions to the given brokers, without a throttle."`
	Cancel CancelReassignments `cmd:"" help:"Cancel reassignments, and remove the replicas that they have added."`
}

// partitionName returns a name such as orders-0.
func partitionName(topic string, partition int32) string {
	return fmt.Sprintf("%s-%d", topic, partition)
}

// ListReassignments lists the reassignments in progress.
type ListReassignments struct {
	client.Flags
	cli.Format
	Topic *string `help:"Only the partitions of this topic."`
}

// Run implements cli.Command.
func (c *ListReassignments) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}
	running, err := readReassignments(ctx, cluster, c.Topic)
	if err != nil {
		return nil, err
	}
	return reassignmentList{running}, nil
}

// readReassignments returns the reassignments of a topic, or of all if it is nil.
func readReassignments(ctx context.Context, cluster *client.Client, topic *string) (list[api.Reassignment], error) {
	filter := url.Values{"totals": {"false"}}
	if topic != nil {
		filter.Set("topic", *topic)
	}
	return readList[api.Reassignment](ctx, cluster, reassignmentsPath, "reassignments", filter)
}

// reassignmentList is the result of ListReassignments.
type reassignmentList struct{ list[api.Reassignment] }

func (l reassignmentList) Text(w io.Writer) {
	l.printTable(w, "reassignments", "TOPIC\tPARTITION\tTARGET\tADDING\tREMOVING\tISR\tSTARTED-BY", func(r api.Reassignment) []any {
		startedBy := "request"
		switch {
		case r.ByBalancer == nil:
			startedBy = "unknown"
		case *r.ByBalancer:
			startedBy = "balancer"
		}
		return []any{
			r.Topic, r.Partition, joinIDs(r.Target()), joinIDs(r.AddingReplicas), joinIDs(r.RemovingReplicas), joinIDs(r.ISR), startedBy,
		}
	})
}

// parseID returns the number of a partition or a broker.
func parseID(noun, text string) (int32, error) {
	id, err := cli.Decimal(text, 32)
	if err != nil || id < 0 {
		return 0, fmt.Errorf("%.60q is not the number of a %s", text, noun)
	}
	return int32(id), nil
}
