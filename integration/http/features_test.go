package http

import (
	"testing"

	"yakt/integration/harness"
)

func TestFeaturesChangeTogetherOrNotAtAll(t *testing.T) {
	t.Parallel()
	y := harness.StartYakt(t)
	const path, unchanged = "/v1/features", `"name":"group.version","level":1`
	for body, part := range map[string]string{
		`{"features":{}}`:                                    "names no feature",
		`{"features":{"group.version":null}}`:                "in features must be an integer",
		`{"features":{"group.version":1,"group.version":0}}`: "each name once",
		`{"features":{"metadata.version":4.4}}`:              "in quotes",
		`{"features":{"metadata.version":"9.9"}}`:            "known release",
	} {
		expect(t, y, "PATCH", path, body, 400, part)
	}
	expect(t, y, "PATCH", path, `{"features":{"group.version":0}}`, 409, "allowDowngrade")
	expect(t, y, "PATCH", path, `{"features":{"group.version":0,"none":0},"allowDowngrade":true}`, 409, "no such feature")
	expect(t, y, "PATCH", path, `{"features":{"metadata.version":"4.0"},"allowDowngrade":true}`, 409, "delete metadata")

	const upAndDown = `{"features":{"group.version":0,"metadata.version":"4.4-IV0"},"allowDowngrade":true}`
	expect(t, y, "PATCH", path+"?validateOnly=true", upAndDown, 200, `"release":"4.4-IV0"`)
	expect(t, y, "GET", path, "", 200, unchanged)
	expect(t, y, "PATCH", path, upAndDown, 200, `"release":"4.4-IV0"`)
	expect(t, y, "GET", path, "", 200, `"name":"group.version","level":0`)
}
