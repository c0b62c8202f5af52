package rollback

import (
	"strings"
	"testing"

	"yakt/cmd/internal/migration/leftovers"
	"yakt/controller/image"
	"yakt/records"
)

func TestRollbackWaitsWhileAMinISRIsHeld(t *testing.T) {
	id := records.UUID{7}
	for own, isHeld := range map[string]bool{"1": true, "2": false} {
		edit := new(image.Image).Edit()
		for offset, record := range []records.Record{
			&records.Topic{Name: "orders", TopicID: id},
			&records.Config{ResourceType: image.ConfigTopic, ResourceName: "orders", Name: "min.insync.replicas", Value: &own},
			&records.Config{
				ResourceType: image.ConfigBroker, ResourceName: "2147483647",
				Name: "yakt.balance.policy.minisr.held." + id.String(), Value: new("1"),
			},
		} {
			edit.Replay(record, int64(offset))
		}

		problems := checkHeldTopics(edit.Image())
		if strings.Contains(strings.Join(problems, " "), "topic orders") != isHeld {
			t.Errorf("a topic that was held at 1 and sets %s has the problems %q", own, problems)
		}

		// A hold can begin between the last check and the last entry.
		warnings := leftovers.Warnings(edit.Image())
		if strings.Contains(strings.Join(warnings, " "), "topics: orders") != isHeld {
			t.Errorf("a topic that was held at 1 and sets %s has the warnings %q", own, warnings)
		}
	}
}
