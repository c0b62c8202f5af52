package brokerinfo

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

type configEntry = kmsg.DescribeConfigsResponseResourceConfig

// notAppliedWithin stores some configs for broker 1, whose answer depends on the time since then. It returns all names that
// NotApplied has within a minute.
func notAppliedWithin(t *testing.T, stored []*records.Config, answer func(since time.Duration) configEntry) (names []string) {
	synctest.Test(t, func(*testing.T) {
		edit := new(image.Image).Edit()
		edit.Replay(&records.RegisterBroker{BrokerID: 1, IncarnationID: records.UUID{1}}, 0)
		for i, config := range stored {
			config.ResourceType = image.ConfigBroker
			edit.Replay(config, int64(i+1))
		}
		img, began := edit.Image(), time.Now()

		cache := NewConfigCache(func(context.Context, *image.Broker) (Configs, error) {
			return ReadConfigs([]configEntry{answer(time.Since(began))}, nil), nil
		}, slog.New(slog.DiscardHandler))
		for range 60 {
			cache.Refresh(img, time.Now())
			time.Sleep(time.Second) // in virtual time
			names = append(names, cache.NotApplied(img)[1]...)
		}
	})
	return slices.Compact(names)
}

func TestStoredConfigIsComparedWithTheAppliedValue(t *testing.T) {
	for name, test := range map[string]struct {
		key, forAll, own string
		applied          *string
		differs          bool
	}{
		"its own value":            {key: "message.max.bytes", own: "5", applied: new("1"), differs: true},
		"the default of all":       {key: "message.max.bytes", forAll: "5", applied: new("1"), differs: true},
		"no value":                 {key: "log.retention.ms", forAll: "-1", differs: true},
		"that of a listener":       {key: "listener.name.inner.max.connections", own: "5", applied: new("1"), differs: true},
		"a higher minimum":         {key: "min.insync.replicas", forAll: "1", applied: new("2"), differs: true},
		"a lower minimum":          {key: "min.insync.replicas", forAll: "2", applied: new("1")},
		"its own value wins":       {key: "message.max.bytes", forAll: "5", own: "6", applied: new("6")},
		"another number spelling":  {key: "log.cleaner.io.max.bytes.per.second", own: "10000000", applied: new("1.0E7")},
		"another list spelling":    {key: "log.cleanup.policy", own: "compact, delete", applied: new("compact,delete")},
		"another boolean spelling": {key: "log.preallocate", own: "TRUE", applied: new("true")},
		"a variable":               {key: "message.max.bytes", own: "${env:LIMIT}", applied: new("5")},
		"a password":               {key: "listener.name.inner.ssl.key.password", own: "secret"},
		"a static config":          {key: "num.partitions", own: "5", applied: new("1")},
		"no default for all":       {key: "cordoned.log.dirs", forAll: "/a", applied: new("")},
	} {
		var stored []*records.Config
		for resource, value := range map[string]string{"": test.forAll, "1": test.own} {
			if value != "" {
				stored = append(stored, &records.Config{ResourceName: resource, Name: test.key, Value: &value})
			}
		}
		got := notAppliedWithin(t, stored, func(time.Duration) configEntry { return configEntry{Name: test.key, Value: test.applied} })
		if slices.Contains(got, test.key) != test.differs {
			t.Errorf("%s: the broker does not apply %v", name, got)
		}
	}
}

func TestBrokerGetsTimeToApplyAConfig(t *testing.T) {
	stored := []*records.Config{{Name: "message.max.bytes", Value: new("5")}}
	got := notAppliedWithin(t, stored, func(since time.Duration) configEntry {
		if since < settleTime {
			return configEntry{Name: "message.max.bytes", Value: new("1")}
		}
		return configEntry{Name: "message.max.bytes", Value: new("5")}
	})
	if len(got) > 0 {
		t.Errorf("the broker is said not to apply %v", got)
	}
}

func TestLogDirCountsOnlyIfLogDirsIsUnset(t *testing.T) {
	logDir := configEntry{Name: "log.dir", Value: new("/tmp/kafka-logs")}
	for _, test := range []struct {
		answer []configEntry
		want   []string
	}{
		{[]configEntry{logDir, {Name: "log.dirs", Value: new("/a, /b")}}, []string{"/a", "/b"}},
		{[]configEntry{logDir, {Name: "log.dirs"}}, []string{"/tmp/kafka-logs"}},
		{[]configEntry{logDir}, nil},
	} {
		if got := readLogDirs(test.answer); !slices.Equal(got, test.want) {
			t.Errorf("the log directories are %v, expected %v", got, test.want)
		}
	}
}
