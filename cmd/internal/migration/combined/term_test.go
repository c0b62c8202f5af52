package combined

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/records"
)

// TestOnlyVotersOfTheTermCount lets two of three voters report the whole log, each time with one flaw.
func TestOnlyVotersOfTheTermCount(t *testing.T) {
	type fetch struct {
		from access.Caller
		*kmsg.FetchRequest
		*kmsg.FetchRequestTopicPartition
	}
	for name, flaw := range map[string]func(fetch){
		"none":              nil,
		"no permission":     func(fetch) {},
		"another cluster":   func(f fetch) { f.ClusterID = new("other") },
		"an earlier epoch":  func(f fetch) { f.CurrentLeaderEpoch = 100 },
		"a plain broker":    func(f fetch) { f.ReplicaState.ID += 100 },
		"another directory": func(f fetch) { f.ReplicaDirectoryID = records.UUID{9} },
	} {
		t.Run(name, func(t *testing.T) {
			n, won := elected(t)
			var err error
			n.authorizer, err = access.New("User:node", "false")
			must(t, err)
			n.activeTerm.Store(won)
			ctx, cancel := context.WithCancel(t.Context())
			cancel() // no Fetch waits
			for i := range won.voters[:2] {
				won.voters[i].DirectoryID = records.UUID{2}
				req := &kmsg.FetchRequest{Version: 17, ClusterID: &won.Cluster, Topics: []kmsg.FetchRequestTopic{{
					Partitions: []kmsg.FetchRequestTopicPartition{{
						CurrentLeaderEpoch: 101, LastFetchedEpoch: 101, FetchOffset: 4, ReplicaDirectoryID: records.UUID{2},
					}},
				}}}
				req.ReplicaState.ID = won.voters[i].ID
				f := fetch{access.Caller{Principal: "User:node"}, req, &req.Topics[0].Partitions[0]}
				if name == "no permission" {
					f.from.Principal = "User:alice"
				}
				want := int16(0)
				if flaw != nil {
					flaw(f)
					want = kerr.BrokerNotAvailable.Code // a refusal could halt the sender
				}
				finish, _ := n.Begin(ctx, f.from, req)
				if resp, err := finish(); err != nil || resp.(*kmsg.FetchResponse).ErrorCode != want {
					t.Errorf("the response is %+v: %v", resp, err)
				}
			}
			if won.rules.Committed() != (flaw == nil) {
				t.Errorf("the retirement is committed: %t", won.rules.Committed())
			}
		})
	}
}
