package httpapi

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"yakt/controller"
	"yakt/records"
)

func TestResponsesEscapeWhatActsOnATerminal(t *testing.T) {
	const invisible = "\x7f\u009b\u202e\u200b\U000e0041"
	broker := &records.RegisterBroker{BrokerID: 101, Rack: new("süd" + invisible)}
	e := emptyImage().Edit()
	e.Replay(broker, 1)
	fake := &fakeController{image: e.Image()}
	fake.changes.Image, fake.changes.All = fake.image, yielding([]controller.Change{{Record: broker}})
	for _, path := range []string{
		"/v1/brokers", "/get_metadata", "/broker_mgmt/1", "/" + url.PathEscape(*broker.Rack),
	} {
		body := get(serverOf(fake), path).Body.String()
		if strings.ContainsAny(body, invisible) || !json.Valid([]byte(body)) ||
			!strings.Contains(body, `süd\u007f\u009b\u202e\u200b\udb40\udc41`) {
			t.Errorf("%s: %q", path, body)
		}
	}
}
