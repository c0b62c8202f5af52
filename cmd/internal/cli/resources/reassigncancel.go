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
	"yakt/records/text/escape"
	"yakt/records/text/printed"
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
	LogDirs   bool    `help:"Instead cancel all moves between disks that the log_dirs of plans have asked for."`
}

// Run implements cli.Command.
func (c *CancelReassignments) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	if c.LogDirs && (c.All || c.Topic != nil) {
		return nil, errors.New("--log-dirs applies to all topics, and cannot be combined with a topic or --all")
	}
	if !c.LogDirs && c.All == (c.Topic != nil) {
		return nil, errors.New("give either a topic, with an optional partition, or --all")
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}
	if c.LogDirs {
		return c.cancelLogDirs(ctx, cluster)
	}
	selected, err := c.selectRunning(ctx, cluster)
	if err != nil {
		return nil, err
	}

	var previewed cancellations
	ch := change{
		validate: func() (_ response, err error) {
			previewed, err = sendCancellations(selected, func(body, result any) error {
				return validateOnly(ctx, cluster, "POST", cancellationsPath, body, result)
			})
			return previewWith(previewed.Risks), err
		},
		apply: func() (response, error) {
			done, err := sendCancellations(selected, func(body, result any) error {
				return cluster.ChangeOnce(ctx, "POST", cancellationsPath, body, result)
			})
			return response{}, done.failure("cancelled", len(selected), err)
		},
	}
	for _, r := range selected {
		action := fmt.Sprintf("cancel the reassignment of %s, which keeps %s", partitionName(r.Topic, r.Partition), joinIDs(r.Original()))
		ch.actions = append(ch.actions, action)
	}
	result, err := c.carryOut(ch)
	if err == nil && c.DryRun {
		err = previewed.failure("would cancel", len(selected), nil)
	}
	return result, err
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

// cancellationsBody returns the body for cancellationsPath.
func cancellationsBody(selected []api.Reassignment) (body api.CancellationsRequest) {
	for _, r := range selected {
		body.Partitions = append(body.Partitions, api.Cancellation{Topic: r.Topic, Partition: r.Partition})
	}
	return body
}

// cancellations sums up the responses to all requests of the command.
type cancellations api.CancelledReassignments

// sendCancellations passes the reassignments to send, in as few requests as possible. It goes on after the refusal of a
// partition. After an error, the result covers the requests before it.
func sendCancellations(selected []api.Reassignment, send func(body, result any) error) (all cancellations, _ error) {
	for chunk := range slices.Chunk(selected, cancellationsPerRequest) {
		var result api.CancelledReassignments
		if err := send(cancellationsBody(chunk), &result); err != nil {
			return all, err
		}
		all.Cancelled += result.Cancelled
		all.Failed += result.Failed
		all.Failures = append(all.Failures, result.Failures...)
		all.Risks = append(all.Risks, result.Risks...)
	}
	return all, nil
}

// failure returns the error of the command if a partition was refused, or a request has failed with requestErr.
func (c cancellations) failure(verb string, total int, requestErr error) error {
	if c.Failed == 0 && requestErr == nil {
		return nil
	}
	var reasons []error
	for _, reason := range c.Failures {
		reasons = append(reasons, errors.New(escape.Text(reason)))
	}
	if unlisted := c.Failed - len(c.Failures); unlisted > 0 {
		reasons = append(reasons, fmt.Errorf("%s are refused", printed.AndMore(unlisted)))
	}
	return fmt.Errorf("%s %d of %s; see `yakt reassign list`\n%w",
		verb, c.Cancelled, printed.Amount(total, "reassignment"), errors.Join(append(reasons, requestErr)...))
}
