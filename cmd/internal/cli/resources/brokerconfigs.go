package resources

// This file has the commands that show and change the dynamic configs of one broker, or the defaults of all brokers.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/httpapi/api"
)

const clusterConfigsPath = "/v1/cluster/configs"

// pathOfConfigs returns the path of the dynamic configs of one broker, or for nil that of the defaults of all brokers.
func pathOfConfigs(id *int32) string {
	if id == nil {
		return clusterConfigsPath
	}
	return fmt.Sprintf("/v1/brokers/%d/configs", *id)
}

// ownerOfConfigs is pathOfConfigs for a sentence.
func ownerOfConfigs(id *int32) string {
	if id == nil {
		return "all brokers"
	}
	return fmt.Sprintf("broker %d", *id)
}

// ShowBrokerConfigs shows dynamic configs.
type ShowBrokerConfigs struct {
	client.Flags
	cli.Format
	ID *int32 `arg:"" optional:"" name:"ID" help:"The id of a broker (default: show the defaults of all brokers)."`
}

// Run implements cli.Command.
func (c *ShowBrokerConfigs) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}
	result := configList{owner: ownerOfConfigs(c.ID)}
	if err := read(ctx, cluster, pathOfConfigs(c.ID), &result); err != nil {
		return nil, err
	}
	return result, nil
}

// configList is the result of ShowBrokerConfigs.
type configList struct {
	object[api.DynamicConfigs]
	owner string
}

func (l configList) Text(w io.Writer) {
	stored := l.fields.Configs
	if len(stored) == 0 {
		cli.Line(w, "No dynamic config is stored for %s.", l.owner)
		return
	}

	table := newTable(w)
	printRow(table, "KEY", "VALUE")
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		printRow(table, name, stored[name])
	}
	table.Flush()
}

// AlterBrokers changes dynamic configs.
type AlterBrokers struct {
	client.Flags
	cli.Format
	Consent
	ID  *int32 `arg:"" optional:"" name:"ID" help:"The id of a broker."`
	All bool   `help:"Change the defaults of all brokers. A broker's own dynamic configs win over them."`
	ConfigFlags
}

// Help implements kong.HelpProvider.
func (*AlterBrokers) Help() string {
	return `The controller refuses a change that only a broker can validate, such as a new key store. For example:

    yakt brokers alter --all --set message.max.bytes=2MiB`
}

// Run implements cli.Command.
func (c *AlterBrokers) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	if c.All == (c.ID != nil) {
		return nil, errors.New("give either the id of a broker or --all")
	}
	edits, err := c.edits(image.ConfigBroker, "log.retention.ms=7d")
	if err != nil {
		return nil, err
	}
	if len(edits) == 0 {
		return nil, errors.New("no change is given; add --set KEY=VALUE or --delete KEY")
	}
	cluster, err := clientForChange(c.Flags)
	if err != nil {
		return nil, err
	}

	var stored api.DynamicConfigs
	if err := read(ctx, cluster, pathOfConfigs(c.ID), &stored); err != nil {
		return nil, err
	}
	ch := requestChange(ctx, cluster, "PATCH", pathOfConfigs(c.ID), api.PatchConfigsRequest{Configs: anyValues(edits)})
	ch.actions = edits.actions(image.ConfigBroker, ownerOfConfigs(c.ID), stored.Configs)
	return c.carryOut(ch)
}
