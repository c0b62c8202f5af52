package controller_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/integration/harness/brokerstub"
	"yakt/raftlog"
	"yakt/records"
)

// This example runs a quorum of one controller without any listener, and sends it a request of Kafka's protocol.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	// A dummy broker has no process. It is registered at the controller's own address.
	config := controller.Config{NodeID: 1, Brokers: new(brokerstub.Brokers), DummyBrokers: 1}
	config.Settings.MetadataVersion = records.LatestMetadataVersion
	config.Settings.Self = &kmsg.ControllerRegistrationRequest{
		ControllerID: 1,
		Listeners:    []kmsg.ControllerRegistrationRequestListener{{Name: "CONTROLLER", Host: "controller.example", Port: 9093}},
	}
	c := controller.New(config)

	// The controller is the log's state machine, and then gets the log to write to.
	metadataLog, err := raftlog.Open(raftlog.Config{NodeID: 1, Dir: dir, Advertise: "controller.example:9093", Machine: c})
	if err != nil {
		log.Fatal(err)
	}
	defer metadataLog.Close()
	c.Start(metadataLog)
	defer c.Close()
	if err := c.AwaitDummyBrokers(ctx); err != nil {
		log.Fatal(err)
	}

	// Handle returns once the records are committed, so the image has them.
	resp, err := c.Handle(ctx, access.Caller{Principal: "User:alice"}, &kmsg.CreateTopicsRequest{
		Version: 7, TimeoutMillis: 60_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "orders", NumPartitions: 3, ReplicationFactor: 1}},
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("error:", kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode))
	fmt.Println("partitions:", c.Image().NumPartitions())
	// Output:
	// error: <nil>
	// partitions: 3
}
