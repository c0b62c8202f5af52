package records

// This file has the levels of metadata.version (KIP-778), as in Kafka's enum MetadataVersion. All nodes of a cluster
// support its level. So the level tells a controller which records, and which versions of them, each node can read.

import (
	"fmt"
	"strconv"
	"strings"
)

// MetadataVersion is a level of the feature metadata.version. It determines which record types and
// versions a controller can write. Read it from the image, never from a constant.
type MetadataVersion int16

// These are the limits of the levels in Kafka 4.4.0, and the default.
const (
	// MinMetadataVersion is the oldest level, 3.3-IV3.
	MinMetadataVersion MetadataVersion = 7
	// LatestMetadataVersion is the newest stable level, 4.4-IV2.
	LatestMetadataVersion MetadataVersion = 33
	// maxMetadataVersion is the newest level that has a name. It is unstable.
	maxMetadataVersion MetadataVersion = 34

	// DefaultMetadataVersion is the level of a new cluster. Brokers of Kafka 4.3 support it, too.
	DefaultMetadataVersion MetadataVersion = 30
)

// These levels have added records, versions or fields. LowestDowngrade must list each of them.
const (
	// levelRegisterBroker2 adds version 2 of RegisterBroker, for migrations from ZooKeeper (KIP-866).
	levelRegisterBroker2 MetadataVersion = 8
	// levelScram adds SCRAM credentials (KIP-900).
	levelScram MetadataVersion = 11
	// levelMetadataTxns adds metadata transactions (KIP-868).
	levelMetadataTxns MetadataVersion = 13
	// levelDelegationTokens adds delegation tokens (KIP-48).
	levelDelegationTokens MetadataVersion = 14
	// levelRegisterController adds the registration of controllers (KIP-919).
	levelRegisterController MetadataVersion = 15
	// levelDirectories adds the log directories of brokers and replicas, for JBOD (KIP-858).
	levelDirectories MetadataVersion = 17
	// levelELR adds eligible leader replicas (KIP-966).
	levelELR MetadataVersion = 23
	// levelCordonedDirs adds cordoned log directories (KIP-1066).
	levelCordonedDirs MetadataVersion = 30
	// levelACLNetworks allows a network as the host of an ACL (KIP-1276).
	levelACLNetworks MetadataVersion = 32
	// levelUnregisterController adds the record that removes a controller's registration (KIP-1312).
	levelUnregisterController MetadataVersion = 33
)

// levelKafka44 is 4.4-IV0, the first level that brokers before Kafka 4.4 do not support.
const levelKafka44 MetadataVersion = 31

// metadataVersions has the name of each level, starting with MinMetadataVersion.
var metadataVersions = [...]string{
	"3.3-IV3",
	"3.4-IV0",
	"3.5-IV0", "3.5-IV1", "3.5-IV2",
	"3.6-IV0", "3.6-IV1", "3.6-IV2",
	"3.7-IV0", "3.7-IV1", "3.7-IV2", "3.7-IV3", "3.7-IV4",
	"3.8-IV0",
	"3.9-IV0",
	"4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3",
	"4.1-IV0", "4.1-IV1",
	"4.2-IV0", "4.2-IV1",
	"4.3-IV0",
	"4.4-IV0", "4.4-IV1", "4.4-IV2",
	"4.5-IV0",
}

// Known reports whether Kafka 4.4.0 has the level.
func (v MetadataVersion) Known() bool { return v >= MinMetadataVersion && v <= maxMetadataVersion }

// String returns the level's name, such as 4.3-IV0.
func (v MetadataVersion) String() string {
	if !v.Known() {
		return fmt.Sprintf("MetadataVersion(%d)", int16(v))
	}
	return metadataVersions[v-MinMetadataVersion]
}

// ParseMetadataVersion returns the level with a name (4.3-IV0) or number (30), or the last level of
// a release (4.3).
func ParseMetadataVersion(s string) (MetadataVersion, error) {
	number, err := strconv.ParseInt(s, 10, 16)
	if err == nil && MetadataVersion(number).Known() {
		return MetadataVersion(number), nil
	}

	// The search begins with the newest level, so that it finds the last one of a release.
	for level := maxMetadataVersion; level >= MinMetadataVersion; level-- {
		name := level.String()
		release, _, _ := strings.Cut(name, "-")
		if s == name || s == release {
			return level, nil
		}
	}
	return 0, fmt.Errorf("records: %.40q is not a metadata.version; use %v to %v",
		s, MinMetadataVersion, maxMetadataVersion)
}

// HasZKMigration reports whether a broker's registration has the flag for a migration from
// ZooKeeper (KIP-866).
func (v MetadataVersion) HasZKMigration() bool { return v >= levelRegisterBroker2 }

// HasScram reports whether the level has SCRAM credentials (KIP-900).
func (v MetadataVersion) HasScram() bool { return v >= levelScram }

// HasDelegationTokens reports whether the level has delegation tokens (KIP-48).
func (v MetadataVersion) HasDelegationTokens() bool { return v >= levelDelegationTokens }

// HasTransactions reports whether the level has metadata transactions (KIP-868).
func (v MetadataVersion) HasTransactions() bool { return v >= levelMetadataTxns }

// HasControllerRegistration reports whether the level has RegisterController (KIP-919).
func (v MetadataVersion) HasControllerRegistration() bool { return v >= levelRegisterController }

// HasControllerUnregistration reports whether the level has UnregisterController (KIP-1312).
func (v MetadataVersion) HasControllerUnregistration() bool { return v >= levelUnregisterController }

// HasDirectories reports whether partitions have directories (KIP-858).
func (v MetadataVersion) HasDirectories() bool { return v >= levelDirectories }

// HasELR reports whether the level has eligible leader replicas (KIP-966).
func (v MetadataVersion) HasELR() bool { return v >= levelELR }

// HasCordonedDirectories reports whether the level has cordoned directories (KIP-1066).
func (v MetadataVersion) HasCordonedDirectories() bool { return v >= levelCordonedDirs }

// HasKafka44 reports whether all brokers are of Kafka 4.4 or later. Older ones do not have this
// level.
func (v MetadataVersion) HasKafka44() bool { return v >= levelKafka44 }

// HasACLNetworks reports whether the host of an ACL can be a network, such as 10.0.0.0/8
// (KIP-1276).
func (v MetadataVersion) HasACLNetworks() bool { return v >= levelACLNetworks }

// LowestDowngrade returns the lowest level to which a cluster can return without loss of metadata.
// That is the latest level that added something to the metadata.
func (v MetadataVersion) LowestDowngrade() MetadataVersion {
	newestFirst := [...]MetadataVersion{
		levelUnregisterController, levelACLNetworks, levelCordonedDirs, levelELR, levelDirectories,
		levelRegisterController, levelDelegationTokens, levelMetadataTxns, levelScram, levelRegisterBroker2,
	}
	for _, level := range newestFirst {
		if level <= v {
			return level
		}
	}
	return MinMetadataVersion
}

// VersionOf returns the version in which a controller writes the record at this level. For a
// BrokerRegistrationChange it depends on the content instead.
func VersionOf(r Record, level MetadataVersion) int16 {
	switch r := r.(type) {
	case *RegisterBroker:
		// This record and the next two get the newest version that the level has.
		switch {
		case level >= levelCordonedDirs:
			return 4
		case level >= levelDirectories:
			return 3
		case level >= levelRegisterBroker2:
			return 2
		}
		return 1

	case *Partition, *PartitionChange:
		switch {
		case level >= levelELR:
			return 2
		case level >= levelDirectories:
			return 1
		}

	case *BrokerRegistrationChange:
		// This record gets the oldest version that has all the fields which it sets.
		switch {
		case r.CordonedLogDirs != nil:
			return 3
		case r.LogDirs != nil: // The list is empty, but not nil, if the last directory has gone offline.
			return 2
		case r.InControlledShutdown != changeNothing:
			return 1
		}
	}

	// This is the first version of the types above, and the only one of all others.
	return 0
}
