package query

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/integration/harness/allocations"
	"yakt/records"
)

// TestAllocationsOfBrokerList has brokers with three listeners each. Every response to Metadata lists all brokers, so
// that list is most of the work for a single topic. The budget is for one broker.
func TestAllocationsOfBrokerList(t *testing.T) {
	allocations.SkipIfInstrumented(t)
	const brokers, requests = 30, 200
	edit := new(image.Image).Edit()
	for id := range int32(brokers) {
		host := fmt.Sprintf("kafka-%d.example", id)
		edit.Replay(&records.RegisterBroker{BrokerID: id, IncarnationID: records.UUID{1}, EndPoints: []records.Endpoint{
			{Name: "REPLICATION", Host: host, Port: 9091, SecurityProtocol: 1},
			{Name: "CLIENTS", Host: host, Port: 9092},
			{Name: "EXTERNAL", Host: host, Port: 9094},
		}}, int64(id))
	}
	q := &Context{Image: edit.Image(), HideController: true, Caller: access.Caller{Host: "192.0.2.1"}}
	req := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}}

	allocations.Check(t, allocations.Budget{Bytes: 325, Objects: 1.17}, brokers*requests, func() {
		for range requests {
			listed := Metadata(q, req).(*metadataResponse).Brokers
			if len(listed) != brokers || listed[0].Port != 9092 {
				t.Fatalf("got %+v, want the listener CLIENTS of each broker", listed)
			}
		}
	})
}
