package httpapi_test

import (
	"context"
	"fmt"
	"log"
	"net/http/httptest"
	"os"
	"strings"

	"yakt/controller"
	"yakt/controller/plan"
	"yakt/httpapi"
	"yakt/integration/harness/brokerstub"
	"yakt/raftlog"
	"yakt/records"
)

// This example puts the HTTP routes in front of a controller, registers a broker and creates a topic. It calls the
// server as an http.Handler. On a real port, use Serve.
func Example() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	c := controller.New(controller.Config{NodeID: 1, Brokers: new(brokerstub.Brokers), Settings: plan.Settings{MetadataVersion: records.LatestMetadataVersion}})
	metadataLog, err := raftlog.Open(raftlog.Config{NodeID: 1, Dir: dir, Advertise: "controller.example:9093", Machine: c})
	if err != nil {
		log.Fatal(err)
	}
	defer metadataLog.Close()
	c.Start(metadataLog)
	defer c.Close()
	if err := c.AwaitDummyBrokers(context.Background()); err != nil { // Without any, this only waits until it is active.
		log.Fatal(err)
	}

	server := httpapi.New(httpapi.Config{NodeID: 1, ClusterID: c.ClusterID(), Controller: c, Admin: c, Ready: func() error { return nil }})
	defer server.Shutdown(context.Background())
	send := func(method, path, body string) {
		response := httptest.NewRecorder()
		server.ServeHTTP(response, httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body)))
		fmt.Println(method, path, response.Code)
	}

	send("GET", "/v1/topics/orders", "")
	send("POST", "/register_broker", `{"brokerId": 101, "brokerHost": "broker.example", "brokerPort": 9092}`)
	send("POST", "/v1/topics", `{"name": "orders", "numPartitions": 3, "replicationFactor": 1}`)
	send("GET", "/v1/topics/orders", "")
	// Output:
	// GET /v1/topics/orders 404
	// POST /register_broker 200
	// POST /v1/topics 201
	// GET /v1/topics/orders 200
}
