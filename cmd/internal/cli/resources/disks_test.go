package resources

import (
	"net/http"
	"strings"
	"testing"
)

func TestDisksAreShownWithWhatIsKnown(t *testing.T) {
	c := mock(t, func(r *http.Request) string {
		switch {
		case r.URL.Path == "/v1/disks" && r.URL.Query().Get("broker") == "0":
			return `{"disks": [], "whySizesUnknown": "Dummy brokers have no sizes or configs."}`
		case r.URL.Path == "/v1/disks":
			return `{"sizesAgeMs": 2000, "disks": [
				{"brokerId": 1, "path": "/a", "directoryId": "YQAAAAAAAAAAAAAAAAAAAA", "state": "online", "cordoned": true, "totalBytes": 100,
					"freeBytes": 40, "percent": 60, "logBytes": 5, "numReplicas": 3, "numFutureReplicas": 1},
				{"brokerId": 1, "path": "/b", "state": "failed", "numReplicas": 2}]}`
		case r.URL.Path == "/v1/brokers":
			return `{"next": null, "brokers": [{"brokerId": 1, "state": "active", "diskFailed": true}]}`
		case strings.Contains(r.URL.Query().Get("include"), "disks"):
			return `{"partitions": [{"disks": [{"brokerId": 1, "path": "/a", "state": "online", "sizeBytes": 5}, {"brokerId": 2, "state": "unknown"}]}]}`
		}
		return `{}`
	})

	c.wantRows("disks", "1 online true 100B 40B 60% 5B 3 1 YQAAAAAAAAAAAAAAAAAAAA /a",
		"1 failed false unknown unknown unknown unknown 2 0 unknown /b", "The sizes were collected 2s ago.")
	c.wantRows("disks 0", "Dummy brokers have no sizes or configs.")
	c.wantRows("brokers", "1 active(disk-failed) - 0 0 - -")
	c.wantRows("topics describe t --disks", "0 1 online 5B /a", "0 2 unknown unknown unknown")
}
