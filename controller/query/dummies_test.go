package query

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/rules/dummies"
	"yakt/records"
)

// The answering node is the only one of which a response proves that it runs.
func TestDummyAtTheAnsweringNodePlaysTheController(t *testing.T) {
	edit := new(image.Image).Edit()
	for i, host := range []string{"c1", "c2", "c3"} {
		edit.Replay(&records.RegisterBroker{
			BrokerID: int32(101 + i), BrokerEpoch: int64(i), Features: []records.FeatureRange{{Name: dummies.HostedFeature, Max: 1}},
			EndPoints: []records.Endpoint{endpoint("PLAINTEXT", host, 5010, 0)},
		}, int64(i))
	}
	img := edit.Image()

	for clientPort := range uint16(3) {
		controllerAt := func(host string, port uint16) int32 {
			q := testContext()
			q.Image, q.HideController, q.Caller.Port = img, true, clientPort
			q.OwnEndpoints = []records.VoterEndpoint{{Name: "CONTROLLER", Host: host, Port: port}}
			return metadata(t, q, 12, kmsg.MetadataRequest{}).ControllerID
		}
		if got := controllerAt("c2", 5010); got != 102 {
			t.Errorf("the node of dummy 102 names %d for the client port %d", got, clientPort)
		}
		if got, want := controllerAt("c2", 5020), 101+int32(clientPort); got != want {
			t.Errorf("a node without a dummy names %d for the client port %d, want %d", got, clientPort, want)
		}
	}
}
