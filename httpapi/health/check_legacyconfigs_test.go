package health

import (
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/records"
)

func TestLegacyConfigsWarnOnceTheyStopABroker(t *testing.T) {
	w := newWorld(false)
	set := func(kind int8, owner, key string, value *string) {
		w.replay(&records.Config{ResourceType: kind, ResourceName: owner, Name: key, Value: value})
	}
	register := func(highest int16) {
		features := []records.FeatureRange{{Name: records.FeatureMetadataVersion, Min: 1, Max: highest}}
		w.replay(&records.RegisterBroker{BrokerID: 106, IncarnationID: records.UUID{1}, Features: features, Fenced: true})
	}
	expect := func(sight Sight, severity Severity, total int, names ...string) {
		t.Helper()
		var got Check
		for _, check := range Status(w.img, w.Facts, sight).Checks {
			if check.Code == "LEGACY_CONFIGS" {
				got = check
			}
		}
		hasName := func(o Object, name string) bool { return o.Name == name }
		if got.Severity != severity || got.Total != total || !slices.EqualFunc(got.Objects, names, hasName) {
			t.Errorf("got %+v, want %q with %d configs, of %q", got, severity, total, names)
		}
	}

	w.replay(&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: 21})
	register(21)
	set(image.ConfigTopic, "t", "segment.bytes", new("1048576"))
	expect(seesAll, "", 0)

	set(image.ConfigTopic, "t", "segment.bytes", new("1048575"))
	set(image.ConfigTopic, "a", "message.format.version", new("2.8"))
	set(image.ConfigBroker, "", "log.segment.bytes", new("1000"))
	ofBrokers := brokerConfigName("", "log.segment.bytes")
	expect(seesAll, Note, 3, "t", "a", ofBrokers)
	expect(Sight{Topic: seesAll.Topic, Configs: func(string) bool { return false }}, Note, 3)

	register(25) // Kafka 4.0 still starts with small segments.
	expect(seesAll, Note, 3, "t", "a", ofBrokers)
	register(33)
	expect(seesAll, Warning, 3, "t", "a", ofBrokers)

	set(image.ConfigTopic, "t", "segment.bytes", nil)
	expect(seesAll, Note, 2, "a", ofBrokers)
	set(image.ConfigTopic, "a", "message.format.version", nil)
	set(image.ConfigBroker, "", "log.segment.bytes", nil)
	expect(seesAll, "", 0)
}
