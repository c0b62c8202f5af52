package resources

// This file has `yakt topics`, and those of its commands that only read.

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/httpapi/api"
)

const topicsPath = "/v1/topics"

// Topics has the subcommands of `yakt topics`.
type Topics struct {
	List     ListTopics    `cmd:"" default:"withargs" help:"List the topics. This is the default."`
	Describe DescribeTopic `cmd:"" help:"Show the size, configs and partitions of a topic."`
	Create   CreateTopics  `cmd:"" help:"Create topics."`
	Alter    AlterTopic    `cmd:"" help:"Set or remove configs of a topic, or add partitions."`
	Delete   DeleteTopics  `cmd:"" help:"Delete topics with all their records."`
}

// checkTopicNames refuses the names that would change the meaning of a URL's path. The controller checks all others.
func checkTopicNames(names ...string) error {
	for _, name := range names {
		if name == "" || name == "." || name == ".." {
			return fmt.Errorf("%q is not a valid topic name", name)
		}
	}
	return nil
}

func pathOfTopic(name string) string { return topicsPath + "/" + url.PathEscape(name) }

// ListTopics lists the topics that the caller may describe.
type ListTopics struct {
	client.Flags
	cli.Format
	Search string   `placeholder:"TEXT" help:"List only the topics with this text in their name."`
	State  []string `placeholder:"STATE" help:"List only the topics in one of these states, such as offline or under-replicated."`
	Sort   string   `default:"name" enum:"name,-name,partitions,-partitions,state,-state,size,-size" placeholder:"ORDER" help:"Sort by name, partitions, state or size. A minus sign reverses the order: --sort=-size has the largest topic first."`
	Sizes  bool     `help:"Show the size of one copy (SIZE) and of all replicas (DISK). Sorting by size implies it. It needs Describe on the cluster."`
}

// Run implements cli.Command.
func (c *ListTopics) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}

	// The controller pages by name in linear time, and without repeating a topic whose size changes. So this command sorts
	// the topics itself, except by state: only the controller knows the order of the states.
	column, reversed := strings.CutPrefix(c.Sort, "-")
	filter := url.Values{"search": {c.Search}, "totals": {"false"}}
	if column == "state" {
		filter.Set("sort", c.Sort)
	}
	if c.State != nil {
		filter.Set("state", strings.Join(c.State, ","))
	}

	withSizes := c.Sizes || column == "size"
	topics, err := readSizedList[api.TopicSummary](ctx, cluster, topicsPath, "topics", filter, withSizes)
	if err != nil {
		return nil, err
	}

	if isSorted := c.Sort == "name" || column == "state"; !isSorted {
		slices.SortFunc(topics.entries, func(a, b object[api.TopicSummary]) int {
			if order := compareTopics(&a.fields, &b.fields, column, reversed); order != 0 {
				return order
			}
			return cmp.Compare(a.fields.Name, b.fields.Name)
		})
	}
	return topicList{sizedList: topics, byState: c.State != nil}, nil
}

// compareTopics orders two topics by a column. Unknown sizes come last in both directions.
func compareTopics(a, b *api.TopicSummary, column string, reversed bool) int {
	if column == "size" && (a.SizeBytes == nil) != (b.SizeBytes == nil) {
		if a.SizeBytes == nil {
			return 1
		}
		return -1
	}

	if reversed {
		a, b = b, a
	}
	switch {
	case column == "name":
		return cmp.Compare(a.Name, b.Name)
	case column == "partitions":
		return cmp.Compare(a.NumPartitions, b.NumPartitions)
	case column == "size" && a.SizeBytes != nil:
		return cmp.Compare(**a.SizeBytes, **b.SizeBytes)
	default:
		return 0
	}
}

// topicList is the result of ListTopics.
type topicList struct {
	sizedList[api.TopicSummary]
	// byState says that the list has only the topics in some states.
	byState bool
}

func (l topicList) Text(w io.Writer) {
	noun := "topics"
	if l.byState {
		noun = "matching topics"
	}
	header := "NAME\tPARTITIONS\tREPLICAS\tSTATE"
	if l.origin != nil {
		header = "NAME\tPARTITIONS\tREPLICAS\tSIZE\tDISK\tSTATE" // The state comes last, because it may have spaces.
	}

	l.printTable(w, noun, header, func(t api.TopicSummary) []any {
		cells := []any{t.Name, t.NumPartitions, t.ReplicationFactor}
		if l.origin != nil {
			cells = append(cells, bytesCell(t.SizeBytes), bytesCell(t.DiskBytes))
		}
		state := orDash(string(t.State))
		if image.InternalTopic(t.Name) || t.Name == image.RemoteLogTopic {
			state += " (internal topic)"
		}
		return append(cells, state)
	})
	l.printOrigin(w)
}

// importantTopicConfigs are shown even if they have their defaults.
var importantTopicConfigs = []string{
	"cleanup.policy", "max.message.bytes", "min.insync.replicas", "retention.bytes", "retention.ms", "segment.bytes", "segment.ms",
	"unclean.leader.election.enable",
}

// DescribeTopic shows one topic.
type DescribeTopic struct {
	client.Flags
	cli.Format
	Topic      string `arg:"" name:"TOPIC" help:"The name of the topic."`
	AllConfigs bool   `help:"Show all effective configs, not only the overridden and the most important ones."`
	Disks      bool   `help:"Show the log directory and the size of each replica. It needs Describe on the cluster."`
}

// Help implements kong.HelpProvider.
func (*DescribeTopic) Help() string {
	return "SIZE is one copy of the records, and DISK all replicas. CONFIGS has what is set for the topic, and " +
		"EFFECTIVE CONFIGS what applies, with the brokers that report each inherited value. " +
		"GUARANTEE says whether acknowledged messages survive the loss of one replica's data."
}

// Run implements cli.Command.
func (c *DescribeTopic) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	if err := checkTopicNames(c.Topic); err != nil {
		return nil, err
	}
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return nil, err
	}

	sizes := includeSizes
	if c.Disks {
		sizes = includeDisks
	}
	result := topicDescription{allConfigs: c.AllConfigs, disks: c.Disks}
	result.omitted, err = readDescription(ctx, cluster, pathOfTopic(c.Topic), sizes, "topic", &result.object)
	if err != nil {
		return nil, err
	}
	if c.JSON {
		result.omitted.warn(screen)
	}
	return result, nil
}

// topicDescription is the result of DescribeTopic.
type topicDescription struct {
	object[api.TopicDetail]
	omitted    omissions
	allConfigs bool
	disks      bool
}

func (d topicDescription) Text(w io.Writer) {
	t := d.fields
	table := newTable(w) // A line without tabs ends the columns, so each section is aligned separately.

	cli.Line(table, "SUMMARY")
	cli.Line(table, "NAME\t%s", t.Name)
	cli.Line(table, "ID\t%s", t.TopicID)
	cli.Line(table, "INTERNAL\t%t", t.Internal)
	if t.Owner != "" {
		cli.Line(table, "OWNER\t%s", t.Owner)
	}
	cli.Line(table, "PARTITIONS\t%d", t.NumPartitions)
	cli.Line(table, "REPLICAS\t%d", t.ReplicationFactor)
	cli.Line(table, "STATE\t%s", orDash(string(t.State)))
	if t.Guarantee != nil {
		cli.Line(table, "GUARANTEE\t%s. %s", t.Guarantee.Status, t.Guarantee.Summary)
	} else {
		cli.Line(table, "GUARANTEE\tunknown. You need the permission DescribeConfigs on the topic.")
	}
	hasSizes := d.omitted.sizes == ""
	if hasSizes {
		cli.Line(table, "SIZE\t%s", bytesCell(t.SizeBytes))
		cli.Line(table, "DISK\t%s", bytesCell(t.DiskBytes))
		printSizesOrigin(table, t.SizesOrigin)
	} else {
		cli.Line(table, "Sizes are not shown: %s.", d.omitted.sizes)
	}

	cli.Line(table, "\nCONFIGS")
	switch {
	case t.Configs == nil:
		cli.Line(table, "Not shown: you need the DescribeConfigs permission on the topic.")
	case len(t.Configs) == 0:
		cli.Line(table, "None are set, so the brokers' defaults apply.")
	default:
		cli.Line(table, "KEY\tVALUE")
	}
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		cli.Line(table, "%s\t%s", key, t.Configs[key])
	}

	printEffectiveConfigs(table, t.AppliedConfigs, importantTopicConfigs, d.allConfigs, d.omitted.configs)

	cli.Line(table, "\nPARTITIONS")
	header := "PARTITION\tLEADER\tEPOCH\tREPLICAS\tISR\tELR\tSTATE"
	if hasSizes {
		header += "\tSIZE\tDISK"
	}
	fmt.Fprintln(table, header)
	for _, p := range t.Partitions {
		leader := "none"
		if p.Leader >= 0 {
			leader = fmt.Sprint(p.Leader)
		}
		cells := []any{p.PartitionID, leader, p.LeaderEpoch, joinIDs(p.Replicas), joinIDs(p.ISR), joinIDs(p.EligibleLeaderReplicas), p.State}
		if hasSizes {
			cells = append(cells, bytesCell(p.SizeBytes), bytesCell(p.DiskBytes))
		}
		printRow(table, cells...)
	}
	if d.disks && hasSizes {
		printReplicaDisks(table, t.Partitions)
	}
	table.Flush()
}
