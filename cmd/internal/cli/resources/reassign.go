package resources

// This file has `yakt reassign`, which moves single partitions to the brokers that the operator names. The commands of
// package balance choose the brokers themselves, and throttle their moves. This file lists reassignments; reassignstart.go
// and reassigncancel.go change them.

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"slices"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
)

const reassignmentsPath = "/v1/reassignments"

// Reassign has the subcommands of `yakt reassign`.
type Reassign struct {
	List   ListReassignments   `cmd:"" default:"withargs" help:"List the reassignments in progress. This is the default."`
	Start  StartReassignments  `cmd:"" help:"Move partitions to the given brokers, without a throttle."`
	Cancel CancelReassignments `cmd:"" help:"Cancel reassignments, and remove the replicas that they have added."`
}

// reassignment is an entry of GET /v1/reassignments, a partition of a topic, or an entry of a plan.
type reassignment struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`

	AddingReplicas   []int32 `json:"addingReplicas,omitempty"`
	RemovingReplicas []int32 `json:"removingReplicas,omitempty"`
	// ISR is nil if the caller may not see it.
	ISR        []int32 `json:"isr,omitempty"`
	ByBalancer bool    `json:"byBalancer,omitempty"`
}

func (r reassignment) name() string { return fmt.Sprintf("%s-%d", r.Topic, r.Partition) }

// original returns the replicas that remain after a cancellation, and target those that remain after the reassignment.
func (r reassignment) original() []int32 { return except(r.Replicas, r.AddingReplicas) }
func (r reassignment) target() []int32   { return except(r.Replicas, r.RemovingReplicas) }

// except returns the brokers of a list that another list lacks.
func except(ids, others []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(others, id) })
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
func readReassignments(ctx context.Context, cluster *client.Client, topic *string) (list[reassignment], error) {
	filter := url.Values{"totals": {"false"}}
	if topic != nil {
		filter.Set("topic", *topic)
	}
	return readList[reassignment](ctx, cluster, reassignmentsPath, "reassignments", filter)
}

// reassignmentList is the result of ListReassignments.
type reassignmentList struct{ list[reassignment] }

func (l reassignmentList) Text(w io.Writer) {
	l.printTable(w, "reassignments", "TOPIC\tPARTITION\tTARGET\tADDING\tREMOVING\tISR\tSTARTED-BY", func(r reassignment) []any {
		startedBy := "request"
		switch {
		case r.ByBalancer:
			startedBy = "balancer"
		case r.ISR == nil:
			startedBy = "unknown"
		}
		return []any{
			r.Topic, r.Partition, joinIDs(r.target()), joinIDs(r.AddingReplicas), joinIDs(r.RemovingReplicas), joinIDs(r.ISR), startedBy,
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
