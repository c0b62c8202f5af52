package resources

// This file has `yakt reassign cancel`. Its requests name each partition, because all=true would also cancel reassignments that
// have started since the risks were checked.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
	"yakt/httpapi/risks"
	"yakt/records/text/escape"
)

const (
	cancellationsPath = reassignmentsPath + "/cancellations"
	// cancellationsPerRequest keeps a body below the controller's limit of 1 MiB, even with the longest names of topics.
	cancellationsPerRequest = 3500
)

// CancelReassignments cancels the reassignments of a partition, a topic or the cluster.
type CancelReassignments struct {
	client.Flags
	cli.Format
	Consent
	Topic     *string `arg:"" optional:"" name:"TOPIC" help:"The topic."`
	Partition *string `arg:"" optional:"" name:"PARTITION" help:"The number of a partition (default: all of the topic)."`
	All       bool    `help:"Cancel the reassignments of all topics."`
}

// Run implements cli.Command.
func (c *CancelReassignments) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	if c.All == (c.Topic != nil) {
		return nil, errors.New("give either a topic, with an optional partition, or --all")
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}
	selected, err := c.selectRunning(ctx, cluster)
	if err != nil {
		return nil, err
	}

	ch := change{
		validate: func() (response, error) { return previewCancellations(ctx, cluster, selected) },
		apply:    func() (response, error) { return response{}, cancelAll(ctx, cluster, selected) },
	}
	for _, r := range selected {
		action := fmt.Sprintf("cancel the reassignment of %s, which keeps %s", partitionName(r.Topic, r.Partition), joinIDs(r.Original()))
		ch.actions = append(ch.actions, action)
	}
	return c.carryOut(ch)
}

// selectRunning returns the reassignments that the arguments name. Only --all may find none.
func (c *CancelReassignments) selectRunning(ctx context.Context, cluster *client.Client) ([]api.Reassignment, error) {
	running, err := readReassignments(ctx, cluster, c.Topic)
	if err != nil {
		return nil, err
	}
	selected := running.fields()
	if c.Partition != nil {
		partition, err := parseID("partition", *c.Partition)
		if err != nil {
			return nil, err
		}
		selected = slices.DeleteFunc(selected, func(r api.Reassignment) bool { return r.Partition != partition })
	}
	if len(selected) == 0 && !c.All {
		return nil, errors.New("no such reassignment is in progress; see the topics and partitions in `yakt reassign list`")
	}
	return selected, nil
}

// previewCancellations asks the controller for the risks of all cancellations.
func previewCancellations(ctx context.Context, cluster *client.Client, selected []api.Reassignment) (response, error) {
	var found []risks.Risk
	for chunk := range slices.Chunk(selected, cancellationsPerRequest) {
		var judgement responseFields
		if err := validateOnly(ctx, cluster, "POST", cancellationsPath, cancellationsBody(chunk), &judgement); err != nil {
			return response{}, err
		}
		found = append(found, judgement.Risks...)
	}
	return previewWith(found), nil
}

// cancellationsBody returns the body for cancellationsPath.
func cancellationsBody(selected []api.Reassignment) (body api.CancellationsRequest) {
	for _, r := range selected {
		body.Partitions = append(body.Partitions, api.Cancellation{Topic: r.Topic, Partition: r.Partition})
	}
	return body
}

// cancelAll cancels some reassignments, and goes on after the refusal of a partition.
func cancelAll(ctx context.Context, cluster *client.Client, selected []api.Reassignment) error {
	var failures []error
	cancelled := 0
	for chunk := range slices.Chunk(selected, cancellationsPerRequest) {
		var result api.CancelledReassignments
		err := cluster.ChangeOnce(ctx, "POST", cancellationsPath, cancellationsBody(chunk), &result)
		cancelled += result.Cancelled
		for _, reason := range result.Failures {
			failures = append(failures, errors.New(escape.Text(reason)))
		}
		if err != nil {
			failures = append(failures, err)
			break
		}
	}
	if len(failures) > 0 {
		return fmt.Errorf("cancelled %d of %s; see `yakt reassign list`\n%w",
			cancelled, cli.Amount(len(selected), "reassignment"), errors.Join(failures...))
	}
	return nil
}
