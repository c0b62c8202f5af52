package records

import "testing"

func TestReleaseFollowsFromTheFeatures(t *testing.T) {
	upTo := func(level int16) FeatureRange { return FeatureRange{Name: FeatureMetadataVersion, Min: 1, Max: level} }
	confluent := FeatureRange{Name: FeatureConfluentMetadataVersion, Min: 1, Max: 127}

	for _, c := range []struct {
		features          []FeatureRange
		name              string
		unsupported, is39 bool
	}{
		{[]FeatureRange{upTo(4)}, "Kafka 3.3 or older", true, false},
		{[]FeatureRange{upTo(20)}, "Kafka 3.8", true, false},
		{[]FeatureRange{upTo(21)}, "Kafka 3.9", false, true},
		{[]FeatureRange{upTo(25)}, "Kafka 4.0", false, false},
		{SupportedFeatures(), "Kafka 4.4", false, false},
		{[]FeatureRange{upTo(99)}, "an unknown release of Kafka", false, false},
		{nil, "an unknown release of Kafka", false, false},
		{[]FeatureRange{confluent}, "Confluent Server", true, false},
		{[]FeatureRange{confluent, upTo(21)}, "Confluent Server", true, false},
	} {
		got := ReleaseOf(c.features)
		if got.String() != c.name || got.Unsupported() != c.unsupported || got.IsKafka39() != c.is39 {
			t.Errorf("%v: got %v, unsupported: %t, 3.9: %t", c.features, got, got.Unsupported(), got.IsKafka39())
		}
	}
}
