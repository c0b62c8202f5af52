package query

import (
	"strings"
	"testing"

	"yakt/controller/image"
)

func TestOnlyTimesAndSizesTakeAUnit(t *testing.T) {
	const refused = "refused"
	for config, want := range map[string]string{
		"log.retention.ms=7d": "604800000", "log.retention.ms=1h30m": "5400000", "log.retention.hours=2d": "48",
		"log.retention.bytes=1TiB": "1099511627776", "log.retention.bytes=1.1GB": "1100000000",
		"leader.replication.throttled.rate=1MiB/s": "1048576", "log.cleaner.io.max.bytes.per.second=1KiB": "1024",

		"log.retention.ms=-1": "-1", "log.retention.ms=010": "010", "log.retention.ms=-1ms": "-1ms", "log.retention.ms=": "",
		"plugin.timeout.ms=7d": "7d", "group.max.size=1KiB": "1KiB", "ssl.key.password=7d": "7d",
		"log.cleaner.io.max.bytes.per.second=1e6": "1e6",

		"log.retention.ms=1us": refused, "log.retention.hours=90m": refused, "log.retention.ms=1M": refused,
		"log.retention.ms=999999d": refused, "log.retention.bytes=7d": refused, "log.retention.bytes=1G": refused,
		"log.retention.bytes=0.1B": refused, "log.retention.bytes=99999999TiB": refused,
	} {
		name, value, _ := strings.Cut(config, "=")
		got, err := ConfigWithoutUnit(image.ConfigBroker, name, value)
		if err != nil {
			got = refused
		}
		if got != want {
			t.Errorf("%s: got %q (%v), want %q", config, got, err, want)
		}
	}
}

func TestTimesAndSizesAreShownWithAUnit(t *testing.T) {
	for config, want := range map[string]string{
		"retention.ms=604800000": "7 days", "retention.ms=5400000": "1 hour 30 minutes", "retention.ms=0": "0 seconds",
		"retention.bytes=1610612736": "1.5 GiB",

		"retention.ms=-1": "", "retention.ms=9223372036854775807": "", "min.insync.replicas=2": "",
	} {
		name, value, _ := strings.Cut(config, "=")
		if got := ConfigInWords(image.ConfigTopic, name, value); got != want {
			t.Errorf("%s: got %q, want %q", config, got, want)
		}
	}
}
