package shared

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/integration/harness/allocations"
	"yakt/records"
)

// TestAllocationsOfBrokerList has brokers with three listeners each. Every response to Metadata lists all brokers,
// from a list that they share. The budget is for one request.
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
	q := &query.Context{Image: edit.Image(), HideController: true, BrokerLists: new(BrokerLists)}
	q.Caller.Host = "192.0.2.1"
	req := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}}
	resp := kmsg.MetadataResponse{Version: req.Version}
	if err := resp.ReadFrom(query.Metadata(q, req).AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	if listed := resp.Brokers; len(listed) != brokers || listed[0].Port != 9092 {
		t.Fatalf("got %+v, want the listener CLIENTS of each broker", listed)
	}

	allocations.Check(t, allocations.Budget{Bytes: 192, Objects: 4}, requests, func() {
		for range requests {
			query.Metadata(q, req)
		}
	})
}
