package migration

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/inspection"
	"yakt/records"
	"yakt/wire"
)

// foreignController leads a quorum of its own, and closes the connection after any request about that quorum.
type foreignController struct {
	addr     *net.TCPAddr
	features []records.FeatureRange
}

func (foreignController) Versions() []wire.APIVersions {
	return []wire.APIVersions{{Key: kmsg.ApiVersions.Int16(), Max: 3}, {Key: kmsg.DescribeCluster.Int16(), Max: 1}}
}

func (c foreignController) Begin(_ context.Context, _ wire.Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		r.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Vote.Int16()}}
		for _, f := range c.features {
			r.SupportedFeatures = append(r.SupportedFeatures,
				kmsg.ApiVersionsResponseSupportedFeature{Name: f.Name, MinVersion: f.Min, MaxVersion: f.Max})
		}
	case *kmsg.DescribeClusterResponse:
		r.ControllerID = 1
		r.Brokers = []kmsg.DescribeClusterResponseBroker{{NodeID: 1, Host: c.addr.IP.String(), Port: int32(c.addr.Port)}}
	}
	return func() (kmsg.Response, error) { return resp, nil }, true
}

// serveForeign returns the address of a controller that supports these features.
func serveForeign(t *testing.T, features []records.FeatureRange) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := wire.NewServer(wire.Config{Handler: foreignController{l.Addr().(*net.TCPAddr), features}})
	go server.Serve(l)
	t.Cleanup(func() {
		if err := server.Shutdown(context.Background()); err != nil && !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

func TestCommandsNameAnUnsupportedRelease(t *testing.T) {
	for release, features := range map[string][]records.FeatureRange{
		"Kafka 3.8":        featuresUpTo(kafka38),
		"Confluent Server": append(featuresUpTo(kafka39), confluentFeature),
	} {
		t.Run(release, func(t *testing.T) {
			flags := client.Flags{Server: serveForeign(t, features), Timeout: time.Minute}
			cmdtest.CheckRefused(t, cmdtest.Execute(t, &Check{Flags: flags}, io.Discard), release)

			cluster, err := flags.Client()
			if err != nil {
				t.Fatal(err)
			}
			_, err = cluster.Describe(t.Context())
			cmdtest.CheckRefused(t, err, release)

			report, err := inspection.Run(t.Context(), cluster, io.Discard)
			if err != nil || !strings.Contains(report.Unsupported, release) || !strings.Contains(report.Next, release) {
				t.Errorf("got %+v, %v", report, err)
			}
		})
	}
}

func TestSupportedAndSilentControllersPassTheCheckOfReleases(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	silent.Close()

	servers := []string{serveForeign(t, featuresUpTo(kafka39)), serveForeign(t, records.SupportedFeatures()), silent.Addr().String()}
	if err := (&client.Client{Servers: servers}).CheckReleases(t.Context()); err != nil {
		t.Error(err)
	}
}
