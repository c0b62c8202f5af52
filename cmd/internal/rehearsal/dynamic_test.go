package rehearsal

import (
	"fmt"
	"strings"
	"testing"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/cmdtest"
)

func TestCheckReportsAReplacedKeyStore(t *testing.T) {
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
			image:  cmdtest.ImageWithConfigs("1 "+cmdtest.DynamicStore+" new.p12", " num.io.threads 16"),
			quorum: &client.Quorum{Members: []client.Member{{ID: 1, Votes: true}}},
		}
		if c.file != nil {
			r.settings = new(Settings)
			r.settings.applied.Properties = c.file
		}
		r.checkDynamicConfigs()
		text := fmt.Sprint(r.Problems, r.Notes)
		if len(r.Problems) != c.problems || len(r.Notes) != c.notes || !strings.Contains(text, "num.io.threads") ||
			strings.Contains(text, cmdtest.DynamicStore) != (c.problems+c.notes == 2) {
			t.Errorf("with %v: %s", c.file, text)
		}
	}
}
