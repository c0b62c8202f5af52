package controller

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/clients/referrals"
)

func TestRequestsForTopicsThatOnlyBrokersCreateReachABroker(t *testing.T) {
	topic := func(name string, create bool) kmsg.Request {
		return &kmsg.MetadataRequest{
			Version: 12, AllowAutoTopicCreation: create, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}},
		}
	}
	group := &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"g"}}
	transaction := &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorType: 1, CoordinatorKey: "t"}
	anonymous := access.Caller{Principal: access.Anonymous, ClientID: "app"}
	known := access.Caller{Principal: "User:alice"}
	for name, tc := range map[string]struct {
		from     access.Caller
		req      kmsg.Request
		noBroker bool
		denied   bool
		relayed  string
		closes   bool
	}{
		"first group":         {from: anonymous, req: group, relayed: "0 g", closes: true},
		"first transaction":   {from: anonymous, req: transaction, relayed: "1 t", closes: true},
		"new topic":           {from: anonymous, req: topic("new", true), relayed: "new true", closes: true},
		"authenticated group": {from: known, req: group, closes: true},
		"authenticated topic": {from: known, req: topic("new", true), closes: true},
		"no creation wanted":  {from: anonymous, req: topic("new", false)},
		"existing topic":      {from: anonymous, req: topic("old", true)},
		"invalid name":        {from: anonymous, req: topic("a/b", true)},
		"no broker":           {from: anonymous, req: group, noBroker: true},
		"forbidden group":     {from: anonymous, req: group, denied: true},
		"forbidden topic":     {from: anonymous, req: topic("new", true), denied: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var clock testClock
				var relayed []string
				c, _ := startWith(t, func(cfg *Config) {
					cfg.Clock = clock.now
					cfg.ListController = ListAlways
					if tc.denied {
						cfg.Settings.Authorizer, _ = access.New("", "false")
					}
					brokersOf(cfg).Relays = func(_ context.Context, addr, clientID string, req kmsg.Request) error {
						if addr != "broker.example:9092" || clientID != "app" {
							t.Errorf("a request of %q goes to %s", clientID, addr)
						}
						switch r := req.(type) {
						case *kmsg.FindCoordinatorRequest:
							relayed = append(relayed, fmt.Sprint(r.CoordinatorType, " ", r.CoordinatorKey))
						case *kmsg.MetadataRequest:
							relayed = append(relayed, fmt.Sprint(*r.Topics[0].Topic, " ", r.AllowAutoTopicCreation))
						}
						return nil
					}
				})
				epoch := register(t, c, 101).BrokerEpoch
				handle[kmsg.Response](t, c, &kmsg.BrokerHeartbeatRequest{
					BrokerID: 101, BrokerEpoch: epoch, CurrentMetadataOffset: c.Image().EndOffset(),
					WantFence: tc.noBroker,
				})
				handle[kmsg.Response](t, c, &kmsg.CreateTopicsRequest{
					Version: 7, TimeoutMillis: 60_000,
					Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "old", NumPartitions: 1, ReplicationFactor: 1}},
				})
				conn, disconnect := context.WithCancel(t.Context())
				closes := func(conn context.Context) bool {
					finish, _ := c.Begin(conn, tc.from, tc.req)
					resp, err := finish()
					if resp == nil {
						t.Fatal("no response:", err)
					}
					if resp.Key() == kmsg.Metadata.Int16() {
						listed := bytes.Contains(resp.AppendTo(nil), []byte("controller.example"))
						if mustLeave := err != nil || tc.closes && tc.relayed == ""; listed == mustLeave {
							t.Errorf("the response lists the controller: %v", listed)
						}
					}
					synctest.Wait()
					return err != nil
				}
				if first, second := closes(conn), closes(conn); first || second {
					t.Error("the connection ends before the client can have read its metadata")
				}
				if got := slices.Compact(slices.Clone(relayed)); fmt.Sprint(got) != "["+tc.relayed+"]" {
					t.Errorf("the broker got %q, want %q", got, tc.relayed)
				}
				clock.add(referrals.RelayGrace.Milliseconds())
				if got := closes(conn); got != tc.closes {
					t.Errorf("the client keeps asking; its connection ends: %v", got)
				}
				greet := func(from access.Caller) (atOnce bool) {
					finish, ready := c.Begin(t.Context(), from, kmsg.NewPtrApiVersionsRequest())
					if _, err := finish(); err != nil {
						t.Error(err)
					}
					return ready
				}
				if !greet(access.Caller{ClientID: "other"}) || greet(tc.from) == tc.closes || !greet(tc.from) {
					t.Error("only a client that has just been sent away must wait, and only once")
				}
				disconnect()
				synctest.Wait()
				if closes(t.Context()) {
					t.Error("a new connection ends at once")
				}
			})
		})
	}
}
