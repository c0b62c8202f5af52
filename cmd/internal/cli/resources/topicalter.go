package resources

// This file has `yakt topics alter`. It sends one request, so that all of its changes apply, or none.

import (
	"context"
	"errors"
	"fmt"
	"io"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/httpapi/api"
)

// AlterTopic changes the configs of a topic, and adds partitions.
type AlterTopic struct {
	client.Flags
	cli.Format
	Consent
	Topic string `arg:"" name:"TOPIC" help:"The name of the topic."`
	ConfigFlags
	Partitions *int32 `short:"p" placeholder:"N" help:"The new total number of partitions."`
}

// Help implements kong.HelpProvider.
func (*AlterTopic) Help() string {
	return "To change the replication factor, use `yakt replicas TOPIC N --yes`. For example:\n\n" +
		"    yakt topics alter orders --set retention.ms=1d --delete max.message.bytes --yes"
}

// Run implements cli.Command.
func (c *AlterTopic) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	edits, err := c.edits(image.ConfigTopic, "retention.ms=7d")
	if err := errors.Join(err, checkTopicNames(c.Topic)); err != nil {
		return nil, err
	}
	if len(edits) == 0 && c.Partitions == nil {
		return nil, errors.New("no change is given; add --set KEY=VALUE, --delete KEY or --partitions N")
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}

	var current api.TopicDetail
	if err := read(ctx, cluster, pathOfTopic(c.Topic), &current); err != nil {
		return nil, err
	}
	// Without the stored configs, the removal of one would look like no change.
	if current.Configs == nil && len(edits) > 0 {
		return nil, fmt.Errorf("you need the permissions AlterConfigs and DescribeConfigs on the topic %s", c.Topic)
	}

	owner := "topic " + c.Topic
	body := api.PatchTopicRequest{NumPartitions: c.Partitions, Configs: anyValues(edits)}
	ch := requestChange(ctx, cluster, "PATCH", pathOfTopic(c.Topic), body)
	ch.actions = edits.actions(image.ConfigTopic, owner, current.Configs)
	if c.Partitions != nil && int(*c.Partitions) != len(current.Partitions) {
		ch.actions = append(ch.actions, fmt.Sprintf("change the partitions of %s from %d to %d", owner, len(current.Partitions), *c.Partitions))
	}
	return c.carryOut(ch)
}
