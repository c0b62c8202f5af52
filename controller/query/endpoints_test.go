package query

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

func TestClientsGetAListenerThatTheyCanUse(t *testing.T) {
	const plaintext, ssl = 0, 1
	internal := endpoint("INTERNAL", "inside", 1, plaintext)
	external := endpoint("EXTERNAL", "outside", 1, plaintext)
	local := endpoint("LOCAL", "localhost", 1, plaintext)
	secure := endpoint("SECURE", "secure", 1, ssl)
	admin := endpoint("ADMIN", "admin", 1, plaintext)
	list := func(endpoints ...records.Endpoint) []records.Endpoint { return endpoints }

	for name, c := range map[string]struct {
		registered []records.Endpoint
		named      []string
		protocol   int16
		client     string
		want       string
	}{
		"the broker's first":             {registered: list(internal, external), want: "inside"},
		"the client's protocol":          {registered: list(internal, secure), protocol: ssl, want: "secure"},
		"no such protocol":               {registered: list(internal, external), protocol: ssl, want: "inside"},
		"the name of the client's":       {registered: list(internal, admin), want: "admin"},
		"loopback for a local client":    {registered: list(local, external), client: "::1", want: "localhost"},
		"no loopback for a remote one":   {registered: list(local, external), client: "10.0.0.1", want: "outside"},
		"the setting":                    {registered: list(internal, external), named: []string{"external"}, want: "outside"},
		"the setting, despite a guess":   {registered: list(internal, local), named: []string{"LOCAL"}, want: "localhost"},
		"a broker that lacks that one":   {registered: list(internal, external), named: []string{"SECURE"}, want: "inside"},
		"the setting, for each protocol": {list(internal, external, secure), []string{"EXTERNAL", "SECURE"}, ssl, "", "secure"},
	} {
		t.Run(name, func(t *testing.T) {
			edit := new(image.Image).Edit()
			edit.Replay(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.DefaultMetadataVersion)}, 0)
			edit.Replay(&records.RegisterBroker{BrokerID: 101, EndPoints: c.registered}, 1)
			fromLog := edit.Image()

			edit = new(image.Image).Edit()
			for record := range fromLog.Records() {
				edit.Replay(record, 1)
			}

			for source, img := range map[string]*image.Image{"the log": fromLog, "a snapshot": edit.Image()} {
				q := &Context{Image: img, HideController: true, Listener: "ADMIN"}
				q.SecurityProtocol = c.protocol
				q.ClientListeners = c.named
				q.Caller.Host = c.client
				if got := metadata(t, q, 12, kmsg.MetadataRequest{}).Brokers[0].Host; got != c.want {
					t.Errorf("with the broker from %s, the client is sent to %s, want %s", source, got, c.want)
				}
			}
		})
	}
}
