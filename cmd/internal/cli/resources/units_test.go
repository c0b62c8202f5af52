package resources

import (
	"testing"

	"yakt/cmd/internal/config"
)

func TestTimesAndSizesAreEchoedInWords(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create audit -c retention.ms=6m -c retention.bytes=10GB -c cleanup.policy=delete",
		"retention.ms is 6 minutes.", "retention.bytes is 10 GB.")
	c.wantRows("topics alter audit --set retention.ms=36h",
		`set retention.ms of topic audit to "129600000" = 1 day 12 hours (was "360000" = 6 minutes)`)
	c.wantRows("brokers alter --all --set follower.replication.throttled.rate=10MB",
		`set follower.replication.throttled.rate of all brokers to "10000000" = 10 MB per second`)
	c.wantRows("quotas set --user alice producer_byte_rate=1.5MiB",
		`set producer_byte_rate of the user "alice" to 1572864 = 1.5 MiB per second`)
}

func TestOnlyAMessageLimitMayFallSlightlyWithoutConsent(t *testing.T) {
	c := newCluster(t, config.Default())
	c.wantRows("topics create orders -c max.message.bytes=1048588 -c retention.bytes=1048588 -c retention.ms=7d")
	c.wantRows("topics alter orders --set max.message.bytes=1MiB", "Applied:",
		`Warning: max.message.bytes changes from "1048588" to "1048576" (from 1,048,588 bytes to 1 MiB); `+
			"brokers then refuse larger record batches, and their producers fail.")
	c.wantRisk("topics alter orders --set retention.bytes=1MiB", "(from 1,048,588 bytes to 1 MiB)")
	c.wantRisk("topics alter orders --set retention.ms=604799999", "(from 7 days to 6 days 23 hours")

	c.wantRisk("topics alter orders --set max.message.bytes=1000000", "refuse larger")
	c.wantRisk("topics alter orders --set max.message.bytes=990000", "refuse larger")
	c.wantHarmless("topics alter orders --set max.message.bytes=980101")
}
