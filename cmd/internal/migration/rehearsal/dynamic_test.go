package rehearsal

import (
	"fmt"
	"strings"
	"testing"

	"yakt/cmd/internal/connect/client"
	"yakt/controller/image"
	"yakt/records"
)

func TestCheckReportsAReplacedKeyStore(t *testing.T) {
	const store = "listener.name.controller.ssl.keystore.location"
	e := new(image.Image).Edit()
	for i, c := range [][3]string{{"1", store, "new.p12"}, {"", "num.io.threads", "16"}} {
		e.Replay(&records.Config{ResourceType: image.ConfigBroker, ResourceName: c[0], Name: c[1], Value: &c[2]}, int64(i))
	}
	for _, c := range []struct {
		file            map[string]string
		problems, notes int
	}{
		{nil, 1, 1},
		{map[string]string{"node.id": "1", "ssl.keystore.location": "old.p12"}, 1, 1},
		{map[string]string{"node.id": "1", "ssl.keystore.location": "new.p12"}, 0, 1},
		{map[string]string{"node.id": "2", "ssl.keystore.location": "new.p12"}, 0, 2},
	} {
		r := Report{
			image:  e.View(),
			quorum: &client.Quorum{Members: []client.Member{{ID: 1, Votes: true}}},
		}
		if c.file != nil {
			r.settings = new(Settings)
			r.settings.applied.Properties = c.file
		}
		r.checkDynamicConfigs()
		text := fmt.Sprint(r.Problems, r.Notes)
		if len(r.Problems) != c.problems || len(r.Notes) != c.notes || !strings.Contains(text, "num.io.threads") ||
			strings.Contains(text, store) != (c.problems+c.notes == 2) {
			t.Errorf("with %v: %s", c.file, text)
		}
	}
}
