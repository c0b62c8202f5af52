// Package brokerapis advertises and refuses the APIs that only brokers serve, such as Produce and JoinGroup.
//
// Some clients take the ApiVersions of the first node for those of the whole cluster. If a controller left these APIs out,
// KafkaJS could not produce at any broker, and franz-go would do without leader epochs.
//
//	versions.go  the APIs, and the versions that each release of Kafka has
//	answers.go   the error that sends a client to the right broker, and the answers of dummy brokers
//	failure.go   builds a response that has an error for each item of its request
package brokerapis

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/query"
	"yakt/records"
)

// releases has the lowest metadata.version of Kafka 3.9, 4.0, 4.1, 4.2, 4.3 and 4.4.
var releases = [...]records.MetadataVersion{21, 22, 26, 28, 30, 31}

// byRelease has the highest version of an API in each of the releases.
type byRelease [len(releases)]int16

// none stands in a byRelease for a release without the API.
const none = -1

// api is an API that only brokers serve.
type api struct {
	key kmsg.Key
	// lowest is the lowest version that all releases with the API advertise.
	lowest  int16
	highest byRelease
	// elsewhere is the error after which a client looks for the right broker.
	elsewhere *kerr.Error
	// ofDummy is the error of a dummy broker, which has no messages, groups or transactions. With nil, the answer is empty.
	ofDummy *kerr.Error
}

// These are the errors of the table.
var (
	askLeader      = kerr.NotLeaderForPartition
	askCoordinator = kerr.NotCoordinator

	// impossible is an error that no client retries, and that means nothing else in these responses.
	impossible    = kerr.PolicyViolation
	noGroup       = kerr.GroupIDNotFound
	noTransaction = kerr.TransactionalIDNotFound
)

// apis is in the order of the keys. It lacks the two APIs for telemetry (KIP-714): brokers advertise them only if they have a
// plug-in for that, and clients send them to any node that does.
var apis = []api{
	// Brokers advertise version 0 of Produce although they refuse it, because librdkafka looks for it.
	{kmsg.Produce, 0, byRelease{11, 12, 13, 13, 13, 13}, askLeader, impossible},
	{kmsg.ListOffsets, 1, byRelease{9, 10, 10, 11, 11, 11}, askLeader, nil},
	{kmsg.OffsetCommit, 2, byRelease{9, 9, 9, 10, 10, 10}, askCoordinator, impossible},
	{kmsg.OffsetFetch, 1, byRelease{9, 9, 9, 10, 10, 10}, askCoordinator, nil},
	{kmsg.JoinGroup, 0, byRelease{9, 9, 9, 9, 9, 9}, askCoordinator, impossible},
	{kmsg.Heartbeat, 0, byRelease{4, 4, 4, 4, 4, 4}, askCoordinator, impossible},
	{kmsg.LeaveGroup, 0, byRelease{5, 5, 5, 5, 5, 5}, askCoordinator, impossible},
	{kmsg.SyncGroup, 0, byRelease{5, 5, 5, 5, 5, 5}, askCoordinator, impossible},
	{kmsg.DescribeGroups, 0, byRelease{5, 6, 6, 6, 6, 6}, askCoordinator, noGroup},
	{kmsg.DeleteRecords, 0, byRelease{2, 2, 2, 2, 2, 2}, askLeader, impossible},
	{kmsg.OffsetForLeaderEpoch, 2, byRelease{4, 4, 4, 4, 4, 4}, askLeader, nil},
	{kmsg.AddPartitionsToTxn, 0, byRelease{5, 5, 5, 5, 5, 5}, askCoordinator, impossible},
	{kmsg.AddOffsetsToTxn, 0, byRelease{4, 4, 4, 4, 4, 4}, askCoordinator, impossible},
	{kmsg.EndTxn, 0, byRelease{4, 5, 5, 5, 5, 5}, askCoordinator, impossible},
	{kmsg.WriteTxnMarkers, 1, byRelease{1, 1, 1, 2, 2, 2}, askLeader, impossible},
	{kmsg.TxnOffsetCommit, 0, byRelease{4, 5, 5, 5, 5, 6}, askCoordinator, impossible},
	{kmsg.AlterReplicaLogDirs, 1, byRelease{2, 2, 2, 2, 2, 2}, kerr.ReplicaNotAvailable, impossible},
	{kmsg.DeleteGroups, 0, byRelease{2, 2, 2, 2, 2, 3}, askCoordinator, noGroup},
	{kmsg.OffsetDelete, 0, byRelease{0, 0, 0, 0, 0, 0}, askCoordinator, noGroup},
	{kmsg.DescribeProducers, 0, byRelease{0, 0, 0, 0, 0, 0}, askLeader, nil},
	{kmsg.DescribeTransactions, 0, byRelease{0, 0, 0, 0, 0, 0}, askCoordinator, noTransaction},
	{kmsg.ConsumerGroupDescribe, 0, byRelease{0, 1, 1, 1, 1, 1}, askCoordinator, noGroup},
	{kmsg.ShareGroupHeartbeat, 1, byRelease{none, none, 1, 1, 1, 1}, askCoordinator, impossible},
	{kmsg.ShareGroupDescribe, 1, byRelease{none, none, 1, 1, 1, 1}, askCoordinator, noGroup},
	{kmsg.ShareFetch, 1, byRelease{none, none, 1, 2, 2, 2}, askLeader, impossible},
	{kmsg.ShareAcknowledge, 1, byRelease{none, none, 1, 2, 2, 2}, askLeader, impossible},
	{kmsg.InitializeShareGroupState, 0, byRelease{none, none, 0, 0, 0, 0}, askCoordinator, impossible},
	{kmsg.ReadShareGroupState, 0, byRelease{none, none, 0, 0, 0, 0}, askCoordinator, impossible},
	{kmsg.WriteShareGroupState, 0, byRelease{none, none, 0, 1, 1, 1}, askCoordinator, impossible},
	{kmsg.DeleteShareGroupState, 0, byRelease{none, none, 0, 0, 0, 0}, askCoordinator, impossible},
	{kmsg.ReadShareGroupStateSummary, 0, byRelease{none, none, 0, 1, 1, 1}, askCoordinator, impossible},
	{kmsg.StreamsGroupHeartbeat, 0, byRelease{none, none, none, 0, 0, 1}, askCoordinator, impossible},
	{kmsg.StreamsGroupDescribe, 0, byRelease{none, none, none, 0, 0, 1}, askCoordinator, noGroup},
	{kmsg.DescribeShareGroupOffsets, 0, byRelease{none, none, 0, 1, 1, 1}, askCoordinator, noGroup},
	{kmsg.AlterShareGroupOffsets, 0, byRelease{none, none, 0, 0, 0, 0}, askCoordinator, impossible},
	{kmsg.DeleteShareGroupOffsets, 0, byRelease{none, none, 0, 0, 0, 0}, askCoordinator, noGroup},
	{kmsg.StreamsGroupTopologyDescriptionUpdate, 0, byRelease{none, none, none, none, none, 0}, askCoordinator, impossible},
}

// find returns the API of a request, or false if controllers serve it or nobody does.
func find(req kmsg.Request) (api, bool) {
	i := slices.IndexFunc(apis, func(a api) bool { return a.key.Int16() == req.Key() })
	if i < 0 {
		return api{}, false
	}
	return apis[i], true
}

// Has reports whether only brokers serve a request.
func Has(req kmsg.Request) bool {
	_, found := find(req)
	return found
}

// All returns the APIs with the versions of the latest release, which include those of all others.
func All() []query.APIVersion { return versionsAt(records.LatestMetadataVersion) }

// Of returns the APIs with the versions that all brokers of a cluster support. A client may use them with any of those.
func Of(img *image.Image) []query.APIVersion {
	// A broker's release shows in the highest metadata.version that it has registered.
	var levels []records.MetadataVersion
	for b := range img.Brokers() {
		for _, feature := range b.Features {
			if feature.Name == records.FeatureMetadataVersion && !b.Manual() {
				levels = append(levels, records.MetadataVersion(feature.Max))
			}
		}
	}

	if len(levels) == 0 {
		return versionsAt(img.MetadataVersion()) // No broker can join that lacks this level.
	}
	return versionsAt(slices.Min(levels))
}

// versionsAt returns the APIs of the oldest release that supports a metadata.version.
func versionsAt(level records.MetadataVersion) []query.APIVersion {
	release := 0
	for i, first := range releases {
		if level >= first {
			release = i
		}
	}

	versions := make([]query.APIVersion, 0, len(apis))
	for _, a := range apis {
		if a.highest[release] != none {
			versions = append(versions, query.APIVersion{Key: a.key.Int16(), Min: a.lowest, Max: a.highest[release]})
		}
	}
	return versions
}
