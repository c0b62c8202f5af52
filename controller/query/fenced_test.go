package query

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

func TestFencedBrokersAreListedOnlyBesideTheController(t *testing.T) {
	broker := func(id int32, fenced bool) *records.RegisterBroker {
		return &records.RegisterBroker{
			BrokerID: id, IncarnationID: records.UUID{1}, Fenced: fenced, EndPoints: []records.Endpoint{endpoint("PLAINTEXT", "b", 9092, 0)},
		}
	}
	dummy := broker(102, true)
	dummy.IncarnationID = records.ZeroUUID

	const controller, first = "1=c1:9094/null ", "101=b:9092/null "
	for name, tc := range map[string]struct {
		other  *records.RegisterBroker
		leader int32
		want   string
	}{
		"two fenced brokers":       {broker(102, true), 1, controller + first + "102=b:9092/null controller=1"},
		"one is unfenced":          {broker(102, false), 1, controller + "102=b:9092/null controller=1"},
		"a dummy never returns":    {dummy, 1, controller + first + "controller=1"},
		"one has the leader's id":  {broker(1, true), 1, controller + first + "controller=1"},
		"no controller is elected": {broker(102, true), -1, " controller=-1"},
	} {
		edit := new(image.Image).Edit()
		edit.Replay(broker(101, true), 1)
		edit.Replay(tc.other, 2)

		q := testContext()
		q.Image, q.LeaderID, q.ListFenced = edit.Image(), tc.leader, true
		if got := describeNodes(metadata(t, q, 12, kmsg.MetadataRequest{})); got != tc.want {
			t.Errorf("%s: got %s, want %s", name, got, tc.want)
		}
	}
}
