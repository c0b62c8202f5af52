package wire_test

import (
	"context"
	"fmt"
	"log"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire"
)

// describer is a Handler that tells the id of its cluster.
type describer struct{ clusterID string }

func (describer) Versions() []wire.APIVersions {
	return []wire.APIVersions{{Key: kmsg.ApiVersions.Int16(), Min: 0, Max: 4}, {Key: kmsg.DescribeCluster.Int16(), Min: 0, Max: 1}}
}

func (d describer) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (finish func() (kmsg.Response, error), ready bool) {
	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for _, v := range d.Versions() {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: v.Key, MinVersion: v.Min, MaxVersion: v.Max})
		}
	case *kmsg.DescribeClusterResponse:
		resp.ClusterID = d.clusterID
	}
	return func() (kmsg.Response, error) { return resp, nil }, true
}

// This example serves one API of Kafka's protocol, and calls it.
func Example() {
	ctx := context.Background()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	server := wire.NewServer(wire.Config{Handler: describer{clusterID: "5L6g3nShT-eMCtK--X86sw"}})
	go server.Serve(listener)
	defer server.Shutdown(ctx)

	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	resp, err := wire.Ask(ctx, conn, "example", kmsg.NewPtrDescribeClusterRequest())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(resp.(*kmsg.DescribeClusterResponse).ClusterID)
	// Output: 5L6g3nShT-eMCtK--X86sw
}
