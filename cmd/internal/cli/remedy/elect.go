// Package remedy has the commands that the health checks advise: elect and unregister. The active
// controller decides; the commands only ask it and show its answer.
package remedy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/escape"
	"yakt/cmd/internal/peers"
	"yakt/controller/image"
)

// maxAttempts limits the requests for preferred leaders that lack records.
const maxAttempts = 5

// Elect elects the leaders of partitions.
type Elect struct {
	client.Flags
	cli.Format
	Topic     *string `arg:"" optional:"" name:"TOPIC" help:"The name of the topic (default: all topics)."`
	Partition *int32  `arg:"" optional:"" name:"PARTITION" help:"Its number (default: all partitions)."`
	Unclean   bool    `help:"Let the running replica with most records lead each offline partition. This loses the others."`
	Broker    *int32  `placeholder:"ID" help:"With --unclean: let this broker lead instead, even if the log of another is unknown."`
	Yes       bool    `help:"Accept that loss. Without this flag, --unclean only shows what is at risk."`
}

// Help implements kong.HelpProvider.
func (*Elect) Help() string {
	return "The preferred leader of a partition is its first replica. It takes over once it has the leader's records. " +
		"The exit code is 0 only if each partition has such a leader afterwards, or any leader with --unclean."
}

// Run implements cli.Command.
func (c *Elect) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	if c.Topic != nil { // an empty variable of a script must not stand for all topics
		if err := image.CheckTopicName(*c.Topic); err != nil {
			return nil, fmt.Errorf("the name of the topic is invalid: %w", err)
		}
	}
	body := struct {
		Topic      *string `json:"topic"`
		Partition  *int32  `json:"partition"`
		Unclean    bool    `json:"unclean"`
		AcceptLoss bool    `json:"acceptLoss"`
		Broker     *int32  `json:"broker,omitempty"`
	}{c.Topic, c.Partition, c.Unclean, c.Yes, c.Broker}
	result := new(elections)
	for tries := 1; ; tries++ {
		earlier := result
		result = &elections{unclean: c.Unclean}
		if err := sendChange(ctx, c.Flags, "POST", "/v1/elections", body, result); err != nil {
			return nil, c.withHint(err)
		}
		result.addEarlier(earlier)
		if result.Waiting == 0 || tries == maxAttempts {
			break
		}
		wait := time.Duration(result.WaitMillis) * time.Millisecond
		if wait > time.Second {
			fmt.Fprintf(screen, "Waiting %v until the ISR of %s can be trusted, since the brokers do not tell their offsets.\n",
				wait.Round(time.Second), cli.Amount(result.Waiting, "partition"))
		}
		peers.Pause(ctx, wait)
	}
	switch {
	case result.DryRun && result.Elected > 0:
		return result, errors.New("nothing has changed; if those brokers will not return with their data, add --yes")
	case result.Failed > 0:
		return result, cli.Exit{Code: 1}
	}
	return result, nil
}

func (c *Elect) withHint(err error) error {
	switch {
	case c.Topic == nil || c.Partition != nil:
		return err
	case c.Unclean:
		return client.HintAtPartition(err, "elect", *c.Topic, "--unclean")
	}
	return client.HintAtPartition(err, "elect", *c.Topic)
}

func sendChange(ctx context.Context, flags client.Flags, method, path string, body, result any) error {
	cluster, err := flags.HTTPClient()
	if err != nil {
		return err
	}
	return cluster.Change(ctx, method, path, body, result)
}

// elections is the result of Elect.
type elections struct {
	DryRun     bool `json:"dryRun"`
	Elected    int  `json:"elected"`
	Failed     int  `json:"failed"`
	Partitions []struct {
		Topic     string `json:"topic"`
		Partition int32  `json:"partition"`
		Elected   bool   `json:"elected"`
		Leader    int32  `json:"leader"`
		Detail    string `json:"detail"`
	} `json:"partitions"`
	Waiting    int   `json:"waiting"`
	WaitMillis int64 `json:"waitMillis"`
	Offset     int64 `json:"offset"`

	unclean bool
}

// addEarlier adds the elections that an earlier request has held.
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
	leads, elected, failed := "leads", "got a new leader", "could not get a new leader"
	if e.DryRun {
		leads, elected, failed = "would lead", "would get a leader", "would stay offline"
	}
	names := map[string][]string{} // by outcome
	for _, p := range e.Partitions {
		outcome := p.Detail
		if p.Elected {
			outcome = strings.TrimSpace(fmt.Sprintf("Broker %d %s. %s", p.Leader, leads, outcome))
		}
		names[outcome] = append(names[outcome], fmt.Sprintf("%s-%d", p.Topic, p.Partition))
	}
	for _, outcome := range slices.Sorted(maps.Keys(names)) {
		fmt.Fprintf(w, "%s\n    %s\n", escape.Text(outcome), escape.Text(cli.List(names[outcome])))
	}
	if more := e.Elected + e.Failed - len(e.Partitions); more > 0 {
		fmt.Fprintf(w, "Not listed: %s.\n", cli.Amount(more, "partition"))
	}
	if e.Elected > 0 {
		fmt.Fprintf(w, "%s %s.\n", cli.Amount(e.Elected, "partition"), elected)
	}
	switch {
	case e.Failed > 0:
		fmt.Fprintf(w, "%s %s; `yakt why TOPIC` says more.\n", cli.Amount(e.Failed, "partition"), failed)
	case e.Elected > 0:
	case e.unclean:
		fmt.Fprintln(w, "These partitions have leaders, so none needs an unclean election.")
	default:
		fmt.Fprintln(w, "Each of these partitions has its preferred leader already, unless that one is demoted.")
	}
}
