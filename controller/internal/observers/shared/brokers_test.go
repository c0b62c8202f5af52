package shared

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/records"
)

// TestNoCallerGetsTheBrokersOfAnother compares responses with and without the lists of earlier ones, while brokers change.
func TestNoCallerGetsTheBrokersOfAnother(t *testing.T) {
	hosts := rapid.SampledFrom([]string{"127.0.0.1", "192.0.2.1"})
	names := rapid.SampledFrom([]string{"A", "B"})
	protocols := rapid.Int16Range(0, 1)
	endpoint := rapid.Custom(func(t *rapid.T) records.Endpoint {
		return records.Endpoint{Name: names.Draw(t, "name"), Host: hosts.Draw(t, "host"), SecurityProtocol: protocols.Draw(t, "protocol")}
	})
	endpoints := rapid.SliceOfNDistinct(endpoint, 1, 2, func(e records.Endpoint) string { return e.Name })
	own := []records.VoterEndpoint{{Name: "A", Host: "localhost"}}
	voters := func() []records.Voter { return []records.Voter{{ID: 0, Endpoints: own}, {ID: 1, Endpoints: own}} }

	rapid.Check(t, func(t *rapid.T) {
		lists := new(BrokerLists)
		img := new(image.Image)
		for offset := range int64(4) {
			edit := img.Edit()
			edit.Replay(&records.RegisterBroker{
				BrokerID:      rapid.Int32Range(1, 3).Draw(t, "broker"),
				IncarnationID: records.UUID{rapid.ByteMax(1).Draw(t, "incarnation")},
				Features:      []records.FeatureRange{{Name: "yakt.hosted.dummy"}},
				EndPoints:     endpoints.Draw(t, "endpoints"),
				Fenced:        rapid.Bool().Draw(t, "fenced"),
			}, offset)
			img = edit.Image()

			for range 20 {
				q := &query.Context{
					Image: img, Voters: voters, OwnEndpoints: own,
					LeaderID:         rapid.Int32Range(-1, 1).Draw(t, "leader"),
					Listener:         names.Draw(t, "listener"),
					OnlyListener:     rapid.Bool().Draw(t, "only"),
					SecurityProtocol: protocols.Draw(t, "protocol"),
					HideController:   rapid.Bool().Draw(t, "hide"),
				}
				q.Caller.Host = hosts.Draw(t, "caller")
				q.Caller.Port = rapid.Uint16Max(2).Draw(t, "port")
				req := &kmsg.MetadataRequest{Version: rapid.SampledFrom([]int16{1, 12}).Draw(t, "version")}
				want, wantServes := query.Metadata(q, req).AppendTo(nil), q.BrokerCanServe()
				q.BrokerLists = lists
				if got := query.Metadata(q, req).AppendTo(nil); !bytes.Equal(got, want) || q.BrokerCanServe() != wantServes {
					t.Fatalf("got %q and %t, want %q and %t", got, q.BrokerCanServe(), want, wantServes)
				}
			}
		}
	})
}
