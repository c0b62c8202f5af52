package plan

// This file has the reasons for which a broker's registration (broker_registration.go) is refused. Two running processes must never
// share a broker id, and the record must be one that every node can read. The order of the checks matters, because the
// broker sees only the first error. Registrations of controllers and manual ones share some of the checks.

import (
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

const (
	// maxStringBytes is the length of the longest string that fits the length field of a record.
	maxStringBytes = 32767
	// maxRegistrationBytes limits a whole registration, which must stay far below the size of a batch.
	maxRegistrationBytes = 1 << 20
	// directoryIDBytes is the size of a log directory's id in a record.
	directoryIDBytes = 16
	// maxDirectoriesInRecord is the number of log directories whose ids fill the largest registration.
	maxDirectoriesInRecord = maxRegistrationBytes / directoryIDBytes
	// registrationEntryBytes is an estimate of what a listener or a feature takes in a record, besides its strings.
	registrationEntryBytes = 16
	// maxSecurityProtocol is the highest number of a security protocol, that of SASL_SSL.
	maxSecurityProtocol = 3
	// numReservedDirectories is the number of directory ids, counted from zero, that Kafka keeps for special meanings.
	numReservedDirectories = 100
)

// invalidFeatureName is the message for a node whose feature names are repeated or do not fit a
// record.
const invalidFeatureName = "A feature name of %s is repeated or invalid; use an official Kafka release."

// checkRegistration refuses an invalid registration. old is the present registration or nil.
func (v *View) checkRegistration(req *kmsg.BrokerRegistrationRequest, old *image.Broker) *Refusal {
	if refusal := v.checkBrokerIdentity(req, old); refusal != nil {
		return refusal
	}
	if req.IsMigratingZkBroker {
		return refuse(kerr.BrokerIDNotRegistered,
			"Brokers that use ZooKeeper cannot register here; migrate them with Kafka 3.9 first.")
	}
	if refusal := v.checkLogDirs(req); refusal != nil {
		return refusal
	}

	endPoints := brokerEndPoints(req)
	if refusal := checkListeners(fmt.Sprintf("broker %d", req.BrokerID), endPoints); refusal != nil {
		return refusal
	}
	if refusal := v.checkFeatures(req); refusal != nil {
		return refusal
	}
	return checkRegistrationFits(req, endPoints)
}

// checkBrokerIdentity refuses a broker of another cluster, and one whose id is invalid or taken. old is the present
// registration of that id, or nil.
func (v *View) checkBrokerIdentity(req *kmsg.BrokerRegistrationRequest, old *image.Broker) *Refusal {
	id := req.BrokerID
	switch {
	case req.ClusterID != v.Settings.ClusterID:
		return refuse(kerr.InconsistentClusterID,
			"This is cluster %s, not %s; connect the broker to its own controllers, or, if it is new, format empty log directories for "+
				"this cluster. Do not format directories that have data.", v.Settings.ClusterID, req.ClusterID)
	case id < 0:
		return refuse(kerr.InvalidRegistration, "%d is not a broker id; set node.id to 0 or more.", id)
	case v.isController(id):
		return refuse(kerr.InvalidRegistration, "Id %d belongs to a controller; give the broker another node.id.", id)
	case v.isReservedID(id):
		return errGoalsID
	case old != nil && v.blocksRegistration(old, req):
		return refuse(kerr.DuplicateBrokerRegistration,
			"Another process was active as broker %d within the last %v; wait if it has just stopped, "+
				"or give one of them another node.id.", id, v.Settings.SessionTimeout)
	}
	return nil
}

// isController reports whether a controller of the quorum has this id.
func (v *View) isController(id int32) bool {
	return v.Settings.ControllerIDs != nil && v.Settings.ControllerIDs(id)
}

// blocksRegistration reports whether the registered process keeps its id from the process that sends req. It does so
// while its session lasts, unless there is evidence that it has ended.
func (v *View) blocksRegistration(old *image.Broker, req *kmsg.BrokerRegistrationRequest) bool {
	noOtherProcess := old.Manual() || isSameIncarnation(req, old)
	if noOtherProcess || !v.Sessions.Alive(old.ID, old.Epoch, v.Now) {
		return false
	}

	// The epoch that the old process has left on disk proves that it has ended
	// (docs/design/broker-liveness.md#a-clean-restart-skips-the-session-timeout).
	if old.Fenced && stoppedCleanly(req, old) {
		return false
	}

	// After a crash, neither sign is enough alone: the controller can be wrong about the crash, and a cloned disk has
	// the same directory ids (docs/design/broker-liveness.md#a-crashed-broker-is-fenced-early).
	restartedAfterCrash := v.crashed(old) && hasDirectoriesOf(req, old)
	if !restartedAfterCrash {
		return true
	}

	// The registration takes the old process out of the ISRs, as an early fencing does. So it must wait while
	// any partition retains that process.
	return !old.Fenced && v.afterCrash(old).anyRetains(old.ID)
}

// checkLogDirs refuses missing or ambiguous log directories (KIP-858).
func (v *View) checkLogDirs(req *kmsg.BrokerRegistrationRequest) *Refusal {
	if !v.level().HasDirectories() {
		return nil
	}
	if len(req.LogDirs) == 0 {
		return refuse(kerr.InvalidRegistration,
			"Broker %d reports no log directory; use Kafka 3.7 or newer and a working directory.", req.BrokerID)
	}
	return v.checkDirectories(req.BrokerID, uuids(req.LogDirs))
}

// checkDirectories refuses directory ids that are reserved, repeated or in use by another broker.
func (v *View) checkDirectories(broker int32, dirs []records.UUID) *Refusal {
	claimed := make(map[records.UUID]bool, len(dirs))
	for _, dir := range dirs {
		if reservedDirectory(dir) {
			return refuse(kerr.InvalidRegistration,
				"Directory id %v of broker %d is reserved; remove the line directory.id from its meta.properties.",
				dir, broker)
		}
		if claimed[dir] {
			return refuse(kerr.InvalidRegistration,
				"Two directories of broker %d have id %v; remove the copied directory from log.dirs.", broker, dir)
		}
		claimed[dir] = true
	}

	for other := range v.Image.Brokers() {
		if other.ID == broker {
			continue
		}
		for _, dir := range other.LogDirs {
			if claimed[dir] {
				return refuse(kerr.InvalidRegistration,
					"Directory id %v belongs to broker %d; use a new log directory without deleting this one, or unregister that broker.",
					dir, other.ID)
			}
		}
	}
	return nil
}

// reservedDirectory reports whether the id is one of the first hundred, which have special meanings such as "lost".
func reservedDirectory(dir records.UUID) bool {
	const lastByte = directoryIDBytes - 1
	onlyLastByteIsSet := [lastByte]byte(dir[:lastByte]) == [lastByte]byte{}
	return onlyLastByteIsSet && dir[lastByte] < numReservedDirectories
}

// checkListeners refuses listeners that clients cannot use or that do not fit a record. node names
// their owner, such as "broker 1". Apache Kafka 4.3.0 accepts some of them and fails on reading
// them.
func checkListeners(node string, listeners []records.Endpoint) *Refusal {
	names := make(map[string]bool, len(listeners))
	for _, listener := range listeners {
		switch {
		case listener.Name == "" || !storable(listener.Name):
			return refuse(kerr.InvalidRegistration,
				"A listener of %s has no valid name; correct advertised.listeners.", node)
		case names[listener.Name]:
			return refuse(kerr.InvalidRegistration,
				"Two listeners of %s are named %s; correct advertised.listeners.", node, listener.Name)
		case listener.Host == "" || !storable(listener.Host):
			return refuse(kerr.InvalidRegistration,
				"Listener %s of %s has no valid host; set it in advertised.listeners.", listener.Name, node)
		case listener.Port == 0:
			return refuse(kerr.InvalidRegistration,
				"Listener %s of %s has port 0; set the port that clients use in advertised.listeners.",
				listener.Name, node)
		case listener.SecurityProtocol < 0 || listener.SecurityProtocol > maxSecurityProtocol:
			return refuse(kerr.InvalidRegistration,
				"Listener %s of %s has the unknown security protocol %d; correct listener.security.protocol.map.",
				listener.Name, node, listener.SecurityProtocol)
		}
		names[listener.Name] = true
	}
	return nil
}

// checkFeatures refuses a broker that cannot work in this cluster. Except for Confluent Server, the feature levels decide
// that, as in Apache Kafka, and the broker's release only explains the refusal.
func (v *View) checkFeatures(req *kmsg.BrokerRegistrationRequest) *Refusal {
	release := records.ReleaseOf(brokerFeatures(req))

	refusal := v.checkFeatureLevels(req)
	if refusal == nil && !release.ConfluentServer {
		return nil
	}
	if named := v.checkBrokerRelease(req.BrokerID, release); named != nil {
		return named
	}
	return refusal
}

// checkFeatureLevels refuses a broker that does not support the cluster's finalized features (KIP-584).
func (v *View) checkFeatureLevels(req *kmsg.BrokerRegistrationRequest) *Refusal {
	reported := make(map[string]bool, len(req.Features))
	for _, feature := range req.Features {
		refusal := v.checkBrokerSupports(req.BrokerID, feature.Name,
			feature.MinSupportedVersion, feature.MaxSupportedVersion)
		if refusal != nil {
			return refusal
		}
		if reported[feature.Name] || !storable(feature.Name) {
			return refuse(kerr.InvalidRegistration, invalidFeatureName, fmt.Sprintf("broker %d", req.BrokerID))
		}
		reported[feature.Name] = true
	}

	if !reported[records.FeatureMetadataVersion] {
		return refuse(kerr.InvalidRegistration,
			"Broker %d does not report which %s it supports; use a newer Kafka release.",
			req.BrokerID, records.FeatureMetadataVersion)
	}

	// A broker that does not report a feature supports only its level 0, which means "off".
	for name := range v.Image.Features() {
		if reported[name] {
			continue
		}
		if refusal := v.checkBrokerSupports(req.BrokerID, name, 0, 0); refusal != nil {
			return refusal
		}
	}

	// kraft.version has no feature record, so the loop has not seen it.
	if !reported[records.FeatureKRaftVersion] {
		return v.checkBrokerSupports(req.BrokerID, records.FeatureKRaftVersion, 0, 0)
	}
	return nil
}

// checkBrokerRelease refuses a broker whose release does not fit the cluster, and names that release.
func (v *View) checkBrokerRelease(broker int32, release records.Release) *Refusal {
	// A shadow plans with the log of Apache's controllers, where kraft.version may be 0 and older brokers work.
	needsKafka39 := v.featureLevel(records.FeatureKRaftVersion) > 0
	switch {
	case release.Unsupported() && needsKafka39:
		return refuse(kerr.UnsupportedVersion,
			"Broker %d runs %v, which YAKt does not support; use Apache Kafka 3.9 or later.", broker, release)
	case !release.Unsupported() && release.Highest.Known() && release.Highest < v.level():
		return refuse(kerr.UnsupportedVersion,
			"Broker %d runs %v, which is too old for the cluster's metadata.version %v; upgrade the broker. "+
				"If the cluster is new and empty, create it again with --metadata-version %v instead.",
			broker, release, v.level(), release.Highest)
	}
	return nil
}

// checkBrokerSupports refuses a broker if the cluster's level of a feature is outside the range that it supports.
func (v *View) checkBrokerSupports(broker int32, feature string, minLevel, maxLevel int16) *Refusal {
	level := v.featureLevel(feature)
	if minLevel <= level && level <= maxLevel {
		return nil
	}
	return refuse(kerr.UnsupportedVersion,
		"The cluster uses %s at level %d, but broker %d supports only %d to %d; use another Kafka release.",
		feature, level, broker, minLevel, maxLevel)
}

// checkRegistrationFits refuses a registration whose rack does not fit a record, or that is too large as a whole.
func checkRegistrationFits(req *kmsg.BrokerRegistrationRequest, endPoints []records.Endpoint) *Refusal {
	if req.Rack != nil && !storable(*req.Rack) {
		return refuse(kerr.InvalidRegistration,
			"The rack of broker %d is longer than %d bytes or not UTF-8; correct broker.rack.",
			req.BrokerID, maxStringBytes)
	}

	size := directoryIDBytes*len(req.LogDirs) + endpointBytes(endPoints)
	for _, feature := range req.Features {
		size += len(feature.Name) + registrationEntryBytes
	}
	if size > maxRegistrationBytes {
		return refuse(kerr.InvalidRegistration,
			"The registration of broker %d has more than %d bytes; give it fewer listeners or log directories.",
			req.BrokerID, maxRegistrationBytes)
	}
	return nil
}

// endpointBytes returns the approximate size of the endpoints in a record.
func endpointBytes(endPoints []records.Endpoint) int {
	size := 0
	for _, endPoint := range endPoints {
		size += len(endPoint.Name) + len(endPoint.Host) + registrationEntryBytes
	}
	return size
}

// storable reports whether the string fits a record and reads back unchanged.
func storable(s string) bool { return len(s) <= maxStringBytes && utf8.ValidString(s) }
