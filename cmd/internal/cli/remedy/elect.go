// Package remedy has the commands that the health checks advise: elect and unregister. The active
// controller decides; the commands only ask it and show its answer.
package remedy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/records/sleep"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

const (
	// maxAttempts limits how often the request is sent while some preferred leaders still lack records.
	maxAttempts = 5
	// maxSlowWait is how long attempts that wait for a slow broker do not count. The slowest one needs six minutes.
	maxSlowWait = 7 * time.Minute
)

// Elect is `yakt elect`, the counterpart of Kafka's kafka-leader-election. It elects the leaders of partitions in one of
// three ways. By default the preferred leader takes over. --unclean and --restored give an offline partition a leader that
// may lack acknowledged records, so they are a dry run until the operator accepts that with --yes.
type Elect struct {
	client.Flags
	cli.Format
	cli.DryRunFlag
	Topic     *string `arg:"" optional:"" name:"TOPIC" help:"The name of the topic (default: all topics)."`
	Partition *int32  `arg:"" optional:"" name:"PARTITION" help:"The partition number (default: all partitions)."`
	Unclean   bool    `help:"Elect the live replica with the highest leader epoch, then the longest log. May lose records."`
	Broker    *int32  `placeholder:"ID" help:"With --unclean: elect this broker, even if another replica cannot be queried."`

	Restored     bool `help:"Elect the backup's leaders for the partitions that wait after a restore. May lose records."`
	IncludeEmpty bool `help:"With --restored: include the partitions that have an empty log, and may have moved."`
	Yes          bool `help:"Accept the data loss. Without this flag, --unclean and --restored only show what is at risk."`
}

// Help implements kong.HelpProvider.
func (*Elect) Help() string {
	return "The preferred leader of a partition is its first replica. It is elected once it has caught up with the current leader. The " +
		"exit code is 0 only if each partition ends up with its preferred leader, or with any leader if you pass --unclean " +
		"or --restored."
}

// Run implements cli.Command.
func (c *Elect) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	if c.DryRun && !c.Unclean && !c.Restored {
		return nil, errors.New("only an unclean election has a preview, so nothing has changed; leave out --dry-run")
	}
	c.Yes = c.Confirms(c.Yes)

	// An empty name is refused. It may come from an empty variable of a script, and must not stand for all topics.
	if c.Topic != nil {
		if err := image.CheckTopicName(*c.Topic); err != nil {
			return nil, fmt.Errorf("the name of the topic is invalid: %w", err)
		}
	}

	result, err := c.electWithRetries(ctx, screen)
	if err != nil {
		return nil, c.withHint(err)
	}

	switch {
	case result.DryRun && result.Elected > 0 && !c.DryRun && c.Restored:
		return result, errors.New("nothing has changed; to keep all records, follow `yakt status`; to accept the risk instead, add --yes")
	case result.DryRun && result.Elected > 0 && !c.DryRun:
		return result, errors.New("nothing has changed; to keep the records, bring back a broker that has them, " +
			"on its original disk if that still exists; to accept the loss instead, add --yes")
	case result.Failed > 0:
		return result, cli.Exit{Code: 1}
	}
	return result, nil
}

// electWithRetries requests the elections, and repeats that while the controller expects more of them to succeed soon.
// The result has the successes of all attempts, and the failures of the last one.
func (c *Elect) electWithRetries(ctx context.Context, screen io.Writer) (*elections, error) {
	request := api.ElectionsRequest{
		Topic:        c.Topic,
		Partition:    c.Partition,
		Unclean:      &c.Unclean,
		AcceptLoss:   &c.Yes,
		Broker:       c.Broker,
		Restored:     &c.Restored,
		IncludeEmpty: &c.IncludeEmpty,
	}

	earlier := new(elections)
	began := time.Now()
	for attempts := 0; ; {
		result := &elections{unclean: c.Unclean, restored: c.Restored}
		if err := sendChange(ctx, c.Flags, "POST", "/v1/elections", request, result); err != nil {
			// The error may say that nothing was changed, which is only true of this attempt.
			if earlier.Elected > 0 && !earlier.DryRun {
				return nil, fmt.Errorf("earlier attempts have elected the leaders of %s, but the attempt for the others failed: %w",
					printed.Amount(earlier.Elected, "partition"), err)
			}
			return nil, err
		}
		result.addEarlier(earlier)
		if result.Slow == 0 || time.Since(began) > maxSlowWait {
			attempts++
		}
		if result.Waiting == 0 || attempts == maxAttempts {
			return result, nil
		}
		if result.Slow > 0 && earlier.Slow == 0 {
			fmt.Fprintf(screen, "Waiting for slow brokers to report the log end offsets of %s.\n", printed.Amount(result.Slow, "partition"))
		}
		earlier = result

		// Only a delay that the operator would notice is explained.
		delay := time.Duration(result.WaitMillis) * time.Millisecond
		if delay > time.Second {
			fmt.Fprintf(screen, "Cannot query the brokers' log end offsets; waiting %v, so that lagging replicas leave the ISR of %s.\n",
				delay.Round(time.Second), printed.Amount(result.Waiting, "partition"))
		}
		sleep.For(ctx, delay)
	}
}

// withHint adds the right command to the error if the operator has given a partition, such as orders-0, as the topic.
func (c *Elect) withHint(err error) error {
	namesOnlyTopic := c.Topic != nil && c.Partition == nil
	if !namesOnlyTopic {
		return err
	}
	if c.Unclean {
		return client.HintAtPartition(err, "elect", *c.Topic, "--unclean")
	}
	return client.HintAtPartition(err, "elect", *c.Topic)
}

// sendChange sends a request to the HTTP API of the cluster that the flags name, and decodes the response into result.
func sendChange(ctx context.Context, flags client.Flags, method, path string, body, result any) error {
	cluster, err := flags.HTTPClient()
	if err != nil {
		return err
	}
	return cluster.Change(ctx, method, path, body, result)
}

// elections is the response of POST /v1/elections, and the result of Elect.
type elections struct {
	api.Elections

	// unclean says that the operator has asked for unclean elections.
	unclean bool
	// restored says that the operator has asked to end the waits after a restore.
	restored bool
}

// addEarlier adds the elections that have succeeded in earlier attempts, which a later response no longer mentions.
// A dry run has changed nothing, so there is nothing to add after one.
func (e *elections) addEarlier(earlier *elections) {
	if earlier.DryRun {
		return
	}
	e.Elected += earlier.Elected
	for _, p := range earlier.Partitions {
		if p.Elected {
			e.Partitions = append(e.Partitions, p)
		}
	}
}

func (e *elections) Text(w io.Writer) {
	e.printPartitions(w)
	e.printTotals(w)
}

// logsInDetail matches the sentence of a detail that has the ends of a partition's logs.
var logsInDetail = regexp.MustCompile(`The logs: .*?\.( |$)`)

// printPartitions prints each explanation once. Below it follows each pair of a leader and logs, with the partitions that have it.
func (e *elections) printPartitions(w io.Writer) {
	leads := "leads"
	if e.DryRun {
		leads = "would lead"
	}

	byExplanation := map[string]map[string][]string{}
	for _, p := range e.Partitions {
		explanation := strings.TrimSpace(logsInDetail.ReplaceAllString(p.Detail, ""))
		outcome := strings.TrimSpace(logsInDetail.FindString(p.Detail))
		if p.Elected {
			outcome = strings.TrimSpace(fmt.Sprintf("Broker %d %s. %s", p.Leader, leads, outcome))
		}
		if byExplanation[explanation] == nil {
			byExplanation[explanation] = map[string][]string{}
		}
		names := byExplanation[explanation]
		names[outcome] = append(names[outcome], fmt.Sprintf("%s-%d", p.Topic, p.Partition))
	}

	for _, explanation := range slices.Sorted(maps.Keys(byExplanation)) {
		indent := ""
		if explanation != "" {
			cli.Line(w, "%s", explanation)
			indent = "  "
		}
		names := byExplanation[explanation]
		for _, outcome := range slices.Sorted(maps.Keys(names)) {
			if outcome != "" {
				cli.Line(w, "%s%s", indent, outcome)
			}
			cli.Line(w, "    %s", cli.List(names[outcome]))
		}
	}

	unlisted := e.Elected + e.Failed - len(e.Partitions)
	if unlisted > 0 {
		fmt.Fprintf(w, "Not listed: %s.\n", printed.Amount(unlisted, "partition"))
	}
}

// printTotals prints how many elections have succeeded and failed, or else why none was needed.
func (e *elections) printTotals(w io.Writer) {
	success := "got a new leader"
	failure := "could not get a new leader"
	if e.DryRun {
		success = "would get a leader"
		failure = "would stay offline"
	}

	if e.Elected > 0 {
		fmt.Fprintf(w, "%s %s.\n", printed.Amount(e.Elected, "partition"), success)
	}
	if e.Elected > 0 && (e.unclean || e.restored) && !e.DryRun {
		fmt.Fprintln(w, "Before you start a broker that is down, copy its log directories: it deletes the records that the new leaders lack.")
	}
	if e.Failed > 0 {
		fmt.Fprintf(w, "%s %s; `%s` has the details.\n", printed.Amount(e.Failed, "partition"), failure, e.whyCommand())
	}
	if e.Elected > 0 || e.Failed > 0 {
		return
	}

	switch {
	case e.restored:
		fmt.Fprintln(w, "None of these partitions is waiting after a restore.")
	case e.unclean:
		fmt.Fprintln(w, "These partitions have leaders, so none needs an unclean election.")
	default:
		fmt.Fprintln(w, "Each of these partitions has its preferred leader already, unless that broker is demoted.")
	}
}

// whyCommand returns the command that explains the first listed topic with a failed election, or else the whole cluster.
func (e *elections) whyCommand() string {
	for _, p := range e.Partitions {
		if !p.Elected {
			return shell.Command("why", []string{p.Topic})
		}
	}
	return "yakt status"
}
