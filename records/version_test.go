package records

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestMetadataVersionNames(t *testing.T) {
	for text, want := range map[string]MetadataVersion{
		"7": 7, "30": 30, "31": 31,
		"3.3-IV3": 7, "3.9-IV0": 21, "4.2-IV0": 28, "4.3-IV0": 30, "4.4-IV0": 31, "4.4-IV1": 32, "4.4-IV2": 33,
		"3.3": 7, "3.5": 11, "4.0": 25, "4.1": 27, "4.3": 30, "4.4": 33,
	} {
		if got, err := ParseMetadataVersion(text); err != nil || got != want {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "6", "35", "-1", "3.2", "4", "4.3-IV1", "4.3-", "65566", "3.3-IV2"} {
		if got, err := ParseMetadataVersion(text); err == nil {
			t.Errorf("%q: %v", text, got)
		}
	}
	for version, want := range map[MetadataVersion]string{
		MinMetadataVersion:     "3.3-IV3",
		DefaultMetadataVersion: "4.3-IV0",
		LatestMetadataVersion:  "4.4-IV2",
		maxMetadataVersion:     "4.5-IV0",
		6:                      "MetadataVersion(6)",
	} {
		if version.String() != want {
			t.Errorf("%d is %v, want %s", version, version, want)
		}
	}
	if MetadataVersion(6).Known() || MetadataVersion(35).Known() {
		t.Error("unknown levels are known")
	}
}

// TestDowngradesKeepAllMetadata compares the limits with those of Apache Kafka 4.4.0.
func TestDowngradesKeepAllMetadata(t *testing.T) {
	added := []MetadataVersion{7, 8, 11, 13, 14, 15, 17, 23, 30, 32, 33} // didMetadataChange in Apache's code
	lowest := MinMetadataVersion
	for level := MinMetadataVersion; level <= LatestMetadataVersion; level++ {
		if slices.Contains(added, level) {
			lowest = level
		}
		if got := level.LowestDowngrade(); got != lowest {
			t.Errorf("level %d can go down to %d, want %d", level, got, lowest)
		}
	}
}

func TestRecordVersionsDependOnTheLevel(t *testing.T) {
	changes := []BrokerRegistrationChange{ // by version
		{Fenced: 1},
		{Fenced: 1, InControlledShutdown: 1},
		{LogDirs: make([]UUID, 1), InControlledShutdown: 1},
		{CordonedLogDirs: []UUID{}},
	}
	for level := MinMetadataVersion; level.Known(); level++ {
		broker, partition := int16(1), int16(0)
		if level >= 8 {
			broker = 2
		}
		if level >= 17 {
			broker, partition = 3, 1
		}
		if level >= 23 {
			partition = 2
		}
		if level >= 30 {
			broker = 4
		}
		for _, k := range allKeys() {
			r := recordTypes[k].new()
			want := int16(0)
			switch k {
			case KeyRegisterBroker:
				want = broker
			case KeyPartition, KeyPartitionChange:
				want = partition
			}
			if got := VersionOf(r, level); got != want {
				t.Errorf("%v at %v: %d, want %d", k, level, got, want)
			}
		}
		for want, r := range changes {
			if got := VersionOf(&r, level); int(got) != want {
				t.Errorf("%+v at %v: %d, want %d", r, level, got, want)
			}
		}
		for _, c := range []struct {
			has   func(MetadataVersion) bool
			since MetadataVersion
		}{
			{MetadataVersion.HasTransactions, 13},
			{MetadataVersion.HasControllerRegistration, 15},
			{MetadataVersion.HasDirectories, 17},
			{MetadataVersion.HasELR, 23},
			{MetadataVersion.HasCordonedDirectories, 30},
			{MetadataVersion.HasACLNetworks, 32},
			{MetadataVersion.HasControllerUnregistration, 33},
		} {
			if c.has(level) != (level >= c.since) {
				t.Errorf("%v: the feature of level %d is %v", level, c.since, c.has(level))
			}
		}
	}
}

func TestFeatureDefaultsDependOnTheLevel(t *testing.T) {
	for level, want := range map[MetadataVersion]string{
		7:  "metadata.version=7",
		21: "metadata.version=21",
		22: "metadata.version=22 group.version=1",
		24: "metadata.version=24 group.version=1 transaction.version=2",
		30: "metadata.version=30 eligible.leader.replicas.version=1 group.version=1 " +
			"share.version=1 streams.version=1 transaction.version=2",
		31: "metadata.version=31 eligible.leader.replicas.version=1 group.version=1 " +
			"share.version=2 streams.version=1 transaction.version=2",
	} {
		var got []string
		for _, f := range FeatureDefaults(level) {
			got = append(got, fmt.Sprintf("%s=%d", f.Name, f.Level))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%v: %v, want %s", level, got, want)
		}
	}
	var got []string
	for _, f := range SupportedFeatures() {
		got = append(got, fmt.Sprintf("%s:%d-%d", f.Name, f.Min, f.Max))
	}
	const want = "eligible.leader.replicas.version:0-1 group.version:0-1 kraft.version:0-1 " +
		"metadata.version:7-33 share.version:0-2 streams.version:0-1 transaction.version:0-2"
	if strings.Join(got, " ") != want {
		t.Errorf("%v, want %s", got, want)
	}
}
