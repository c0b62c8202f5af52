package data

// This file says in a few lines what a stopped node's log holds, so that an operator recognizes the cluster and its age.

import (
	"fmt"
	"io"
	"strconv"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/controller/image"
	"yakt/raftlog/offline"
	"yakt/records"
	"yakt/records/text/printed"
)

// maxPrintedNames limits the topics and the brokers that are printed by name.
const maxPrintedNames = 10

// logContents describes the metadata at the end of a log.
type logContents struct {
	Topics     int `json:"topics"`
	Partitions int `json:"partitions"`
	Brokers    int `json:"brokers"`
	// LastChange is nil if the log has no change after the snapshot that it continues.
	LastChange *change `json:"lastChange,omitempty"`

	img *image.Image
}

// change is a batch that has changed the metadata.
type change struct {
	Offset int64     `json:"offset"`
	Time   time.Time `json:"time"`
	// What names its first record.
	What string `json:"what"`
}

// contentsOf describes a log, whose replay has led to img.
func contentsOf(stopped *offline.Directory, img *image.Image) (*logContents, error) {
	contents := &logContents{Topics: img.NumTopics(), Partitions: img.NumPartitions(), Brokers: img.NumBrokers(), img: img}
	for batch, err := range stopped.Batches() {
		if err != nil {
			return nil, err
		}
		if batch.Control() {
			continue
		}
		decoded, err := batch.Decode()
		if err != nil {
			return nil, err
		}

		if what := describeChange(decoded, img); what != "" {
			contents.LastChange = &change{Offset: batch.BaseOffset(), Time: time.UnixMilli(batch.Timestamp()).UTC(), What: what}
		}
	}
	return contents, nil
}

// describeChange names the first record that is not routine, or returns "". It shows no values, which may be secret.
func describeChange(batch []records.Record, img *image.Image) string {
	for _, record := range batch {
		switch record := record.(type) {
		case *records.NoOp, *records.RegisterController, *records.BeginTransaction, *records.EndTransaction:
			continue
		case *records.Topic:
			return "the creation of topic " + record.Name
		case *records.RemoveTopic:
			return "the deletion of the topic with the id " + record.TopicID.String()
		case *records.RegisterBroker:
			return fmt.Sprint("the registration of broker ", record.BrokerID)
		case *records.PartitionChange:
			if topic, found := img.Topic(record.TopicID); found {
				return fmt.Sprintf("a change of partition %s-%d", topic.Name, record.PartitionID)
			}
		}
		return "a record of the type " + record.APIKey().String()
	}
	return ""
}

func (c logContents) print(w io.Writer) {
	var topics, brokers []string
	for topic := range c.img.Topics() {
		topics = append(topics, topic.Name)
	}
	for broker := range c.img.Brokers() {
		brokers = append(brokers, strconv.Itoa(int(broker.ID)))
	}

	fmt.Fprintln(w, "\nThis log has:")
	cli.Line(w, "  %s with %s%s", printed.Amount(c.Topics, "topic"), printed.Amount(c.Partitions, "partition"), firstNames(topics))
	cli.Line(w, "  %s%s", printed.Amount(c.Brokers, "broker"), firstNames(brokers))
	if last := c.LastChange; last != nil {
		cli.Line(w, "  its last change at %s, offset %d: %s", last.Time.Format(time.RFC3339), last.Offset, last.What)
	}
	if c.img.EndOffset() > 0 {
		cli.Line(w, "  its last record at %s", time.UnixMilli(c.img.Timestamp()).UTC().Format(time.RFC3339))
	}
}

// firstNames returns a colon and the beginning of a list, or "" for an empty one.
func firstNames(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return ": " + printed.List(names, maxPrintedNames)
}
