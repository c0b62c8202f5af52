package resources

// This file has `yakt disks`, and the disks in `yakt topics describe`.

import (
	"context"
	"fmt"
	"io"
	"net/url"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
)

// ListDisks lists the log directories of the brokers.
type ListDisks struct {
	client.Flags
	cli.Format
	Broker *int32 `arg:"" optional:"" name:"ID" help:"List only the log directories of this broker."`
}

// Help implements kong.HelpProvider.
func (*ListDisks) Help() string {
	return "STATE is online, failed, or unknown while the broker does not answer. A CORDONED directory is closed to new replicas. " +
		"SIZE, FREE and USED describe the file system, " +
		"and LOGS is what the broker stores in the directory. INCOMING counts the replicas that it is copying there from its other " +
		"directories. `yakt topics describe TOPIC --disks` shows which directory holds each replica."
}

// Run implements cli.Command.
func (c *ListDisks) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}

	filter := url.Values{}
	if c.Broker != nil {
		filter.Set("broker", fmt.Sprint(*c.Broker))
	}
	result := diskList{servers: cluster.Servers}
	if err := read(ctx, cluster, withQuery("/v1/disks", filter), &result.object); err != nil {
		return nil, err
	}
	return result, nil
}

// diskList is the result of ListDisks.
type diskList struct {
	object[api.DiskList]
	// servers are the addresses that were asked.
	servers []string
}

func (l diskList) Text(w io.Writer) {
	if len(l.fields.Disks) == 0 {
		cli.Line(w, "Found no disks at %s.", cli.List(l.servers))
		if why := l.fields.WhySizesUnknown; why != "" {
			cli.Line(w, "%s", why)
		}
		return
	}

	table := newTable(w)
	fmt.Fprintln(table, "BROKER\tSTATE\tCORDONED\tSIZE\tFREE\tUSED\tLOGS\tREPLICAS\tINCOMING\tID\tPATH") // A path may have spaces.
	for _, d := range l.fields.Disks {
		printRow(table, d.BrokerID, d.State, d.Cordoned, knownBytesCell(d.TotalBytes), knownBytesCell(d.FreeBytes),
			knownCell("%d%%", d.Percent), knownBytesCell(d.LogBytes), knownCell("%d", d.NumReplicas), d.NumFutureReplicas,
			knownCell("%v", d.DirectoryID), knownCell("%s", d.Path))
	}
	table.Flush()
	fmt.Fprintln(w)
	printSizesOrigin(w, l.fields.SizesOrigin)
}

// printReplicaDisks writes the section of a topic's description that has a row for each replica.
func printReplicaDisks(table io.Writer, partitions []api.JudgedPartition) {
	cli.Line(table, "\nDISKS")
	fmt.Fprintln(table, "PARTITION\tBROKER\tSTATE\tSIZE\tPATH")
	for _, p := range partitions {
		for _, d := range p.Disks {
			printRow(table, p.PartitionID, d.BrokerID, d.State, knownBytesCell(d.SizeBytes), knownCell("%s", d.Path))
		}
	}
}

// knownCell returns the cell for a value that is nil if it is unknown.
func knownCell[T any](format string, value *T) string {
	if value == nil {
		return "unknown"
	}
	return fmt.Sprintf(format, *value)
}

// knownBytesCell is knownCell for a size.
func knownBytesCell(bytes *int64) string {
	if bytes == nil {
		return bytesCell(nil)
	}
	return bytesCell(&bytes)
}
