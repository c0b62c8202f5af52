package records_test

import (
	"fmt"
	"log"

	"yakt/records"
)

// This example writes a batch of the metadata log, and reads it back.
func Example() {
	const baseOffset, leaderEpoch, timestampMs = 40, 3, 1_700_000_000_000
	builder := records.NewBatchBuilder(baseOffset, leaderEpoch, timestampMs)

	// The cluster's metadata.version decides in which version a record is written.
	topic := &records.Topic{Name: "orders", TopicID: records.UUID{1}}
	if err := builder.Add(topic, records.VersionOf(topic, records.LatestMetadataVersion)); err != nil {
		log.Fatal(err)
	}
	segment := []byte(builder.Batch()) // These are the bytes of a log segment, or of a Fetch response.

	batch, _, err := records.ParseBatch(segment)
	if err != nil {
		log.Fatal(err)
	}
	decoded, err := batch.Decode()
	if err != nil {
		log.Fatal(err)
	}
	for i, record := range decoded {
		if topic, ok := record.(*records.Topic); ok {
			fmt.Printf("offset %d creates the topic %s with the id %v\n", batch.BaseOffset()+int64(i), topic.Name, topic.TopicID)
		}
	}
	// Output: offset 40 creates the topic orders with the id AQAAAAAAAAAAAAAAAAAAAA
}
