package resources

// This file has `yakt brokers describe`.

import (
	"context"
	"fmt"
	"io"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
)

// importantBrokerConfigs are shown even if they have their defaults.
var importantBrokerConfigs = []string{
	"auto.create.topics.enable", "log.cleanup.policy", "log.retention.bytes", "log.retention.hours", "log.retention.ms",
	"log.segment.bytes", "message.max.bytes", "min.insync.replicas", "unclean.leader.election.enable",
}

// DescribeBroker shows one broker.
type DescribeBroker struct {
	client.Flags
	cli.Format
	ID         int32 `arg:"" name:"ID" help:"The id of the broker."`
	AllConfigs bool  `help:"Show all effective configs, not only the overridden and the most important ones."`
}

// Run implements cli.Command.
func (c *DescribeBroker) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}

	result := brokerDescription{allConfigs: c.AllConfigs}
	result.omitted, err = readDescription(ctx, cluster, fmt.Sprint("/v1/brokers/", c.ID), includeSizes, "cluster", &result.object)
	if err != nil {
		return nil, err
	}
	if c.JSON {
		result.omitted.warn(screen)
	} else if result.fields.State == "fenced" && startingBrokers(ctx, cluster)[c.ID] {
		result.fields.State = "starting"
	}
	return result, nil
}

// brokerDescription is the result of DescribeBroker.
type brokerDescription struct {
	object[api.BrokerDetail]
	omitted    omissions
	allConfigs bool
}

func (d brokerDescription) Text(w io.Writer) {
	b := d.fields
	table := newTable(w) // A line without tabs ends the columns, so each section is aligned separately.

	cli.Line(table, "SUMMARY")
	printRow(table, "ID", b.BrokerID)
	printRow(table, "STATE", stateCell(b.BrokerSummary))
	printRow(table, "MAINTENANCE", maintenanceCell(b.BrokerSummary))
	printRow(table, "EPOCH", b.BrokerEpoch)
	printRow(table, "RACK", rackCell(b.BrokerSummary))
	printRow(table, "REPLICAS", b.NumReplicas)
	printRow(table, "LEADERS", b.NumLeaders)
	printRow(table, "LISTENERS", listenersCell(b.BrokerSummary))
	if d.omitted.sizes == "" {
		printRow(table, "DISK", bytesCell(b.DiskBytes))
		printSizesOrigin(table, b.SizesOrigin)
	} else {
		cli.Line(table, "Sizes are not shown: %s.", d.omitted.sizes)
	}

	printEffectiveConfigs(table, b.AppliedConfigs, importantBrokerConfigs, d.allConfigs, d.omitted.configs)
	table.Flush()
}
