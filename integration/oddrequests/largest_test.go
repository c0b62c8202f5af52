package oddrequests

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness/tier"
)

const (
	// advisedMemory is what the manual advises for a small cluster. In a container of that size, a node gives itself heapLimit.
	advisedMemory = 512 << 20
	heapLimit     = "410MiB"
	// maxResponseBytes is the manual's limit for any response.
	maxResponseBytes = 128 << 20
)

// tooManyEntries finds the warnings about a request beyond the limit.
var tooManyEntries = regexp.MustCompile(`too many entries|more than 1500000 entries`)

// largestOfController has the requests that take the most memory, for each API that a controller serves itself.
var largestOfController = map[kmsg.Key][]large{
	kmsg.Fetch:    {{12, "Topics", empty}, {12, "Topics", empty | tagged}, {12, "Topics.Partitions", distinct}},
	kmsg.Metadata: {{9, "Topics", distinct}, {9, "Topics", empty | tagged}, {9, "Topics", empty | tagged | excess}, {12, "Topics", empty}},

	kmsg.FindCoordinator:  {{6, "CoordinatorKeys", distinct}, {6, "CoordinatorKeys", empty | excess}},
	kmsg.ListGroups:       {{5, "StatesFilter", distinct}},
	kmsg.SASLHandshake:    nil, // It has only a string.
	kmsg.ApiVersions:      {{4, "", plain}},
	kmsg.InitProducerID:   {{5, "", plain}},
	kmsg.SASLAuthenticate: {{2, "SASLAuthBytes", plain}},
	kmsg.DescribeCluster:  {{2, "", plain}},
	kmsg.DescribeLogDirs:  {{4, "Topics", distinct}, {4, "Topics.Partitions", distinct}},
	kmsg.ListTransactions: {{1, "StateFilters", distinct}},

	kmsg.ConsumerGroupHeartbeat:  {{1, "SubscribedTopicNames", distinct}},
	kmsg.ListConfigResources:     {{1, "ResourceTypes", plain}},
	kmsg.DescribeTopicPartitions: {{0, "Topics", distinct}, {0, "Topics", empty | tagged | excess}},

	kmsg.CreateTopics: {
		{7, "Topics", empty | distinct}, {7, "Topics", distinct | forwarded}, {7, "Topics", empty | tagged | excess},
		{7, "Topics.Configs", empty | distinct}, {7, "Topics.ReplicaAssignment", distinct},
	},
	kmsg.DeleteTopics:     {{5, "TopicNames", distinct | forwarded}, {5, "TopicNames", empty | excess}, {6, "Topics", empty}},
	kmsg.CreatePartitions: {{3, "Topics", empty | distinct}, {3, "Topics.Assignment", empty}, {3, "Topics.Assignment.Replicas", distinct}},
	kmsg.ElectLeaders: {
		{0, "Topics.Partitions", excess}, {2, "Topics.Partitions", plain}, {2, "Topics.Partitions", distinct | forwarded},
		{2, "Topics.Partitions", longParent}, {2, "Topics", distinct}, {2, "Topics", empty},
	},
	kmsg.AlterPartitionAssignments: {
		{1, "Topics.Partitions", plain}, {1, "Topics.Partitions", empty | distinct}, {1, "Topics.Partitions", empty | longParent | forwarded},
		{1, "Topics", distinct}, {1, "Topics", empty}, {1, "Topics.Partitions.Replicas", distinct},
	},
	kmsg.ListPartitionReassignments: {{0, "Topics", empty | distinct}, {0, "Topics.Partitions", distinct | forwarded}},

	kmsg.DescribeACLs: {{3, "", plain}},
	kmsg.CreateACLs:   {{3, "Creations", empty}, {3, "Creations", distinct}},
	kmsg.DeleteACLs:   {{3, "Filters", empty}, {3, "Filters", distinct}},

	kmsg.DescribeConfigs: {{4, "Resources", distinct}, {4, "Resources", empty | distinct}, {4, "Resources.ConfigNames", distinct}},
	kmsg.AlterConfigs:    {{2, "Resources", empty | distinct}, {2, "Resources", distinct}, {2, "Resources.Configs", distinct}},
	kmsg.IncrementalAlterConfigs: {
		{1, "Resources", empty | forwarded}, {1, "Resources", empty | tagged | excess | forwarded}, {1, "Resources", distinct},
		{1, "Resources.Configs", distinct},
	},

	kmsg.DescribeClientQuotas: {{1, "Components", empty | distinct}},
	kmsg.AlterClientQuotas: {
		{1, "Entries", empty}, {1, "Entries", empty | distinct}, {1, "Entries.Entity", empty | distinct}, {1, "Entries.Ops", distinct},
	},
	kmsg.DescribeUserSCRAMCredentials: {{0, "Users", distinct}},
	kmsg.AlterUserSCRAMCredentials:    {{0, "Deletions", distinct | forwarded}, {0, "Upsertions", empty | distinct}, {0, "Upsertions.Salt", plain}},
	kmsg.CreateDelegationToken:        {{3, "Renewers", forwarded}, {3, "Renewers", empty | forwarded}},
	kmsg.RenewDelegationToken:         {{2, "HMAC", forwarded}},
	kmsg.ExpireDelegationToken:        {{2, "HMAC", forwarded}},
	kmsg.DescribeDelegationToken:      {{3, "Owners", distinct}},
	kmsg.UpdateFeatures:               {{1, "FeatureUpdates", empty | distinct}, {1, "FeatureUpdates", plain}},
	kmsg.Envelope:                     {{0, "RequestPrincipal", plain}}, // The forwarded requests of other rows fill its data.

	kmsg.BrokerRegistration:  {{4, "Listeners", distinct}, {4, "Features", distinct}, {4, "LogDirs", distinct}},
	kmsg.BrokerHeartbeat:     {{1, "OfflineLogDirs", distinct}, {2, "CordonedLogDirs", distinct}},
	kmsg.UnregisterBroker:    {{0, "", plain}},
	kmsg.AllocateProducerIDs: {{0, "", plain}},
	kmsg.AlterPartition: {
		{2, "Topics", empty | distinct}, {2, "Topics.Partitions", empty | distinct}, {2, "Topics.Partitions.NewISR", distinct},
	},
	kmsg.AssignReplicasToDirs: {{0, "Directories", empty}, {0, "Directories.Topics.Partitions", distinct}},

	kmsg.Vote:                   {{2, "Topics", empty}, {0, "Topics.Partitions", distinct}},
	kmsg.DescribeQuorum:         {{2, "Topics", empty}, {2, "Topics.Partitions", distinct | forwarded}},
	kmsg.FetchSnapshot:          {{1, "Topics", empty}, {1, "Topics.Partitions", distinct}},
	kmsg.AddRaftVoter:           {{1, "Listeners", distinct}},
	kmsg.RemoveRaftVoter:        {{0, "", plain}},
	kmsg.ControllerRegistration: {{0, "Listeners", distinct}, {0, "Features", distinct}},
	kmsg.UnregisterController:   {{0, "", plain}},
}

// largestOfBrokers does the same for the APIs that are meant for a broker. These may close the connection.
var largestOfBrokers = map[kmsg.Key][]large{
	kmsg.Produce:                    {{9, "Topics", empty}, {9, "Topics.Partitions.Records", plain}},
	kmsg.ListOffsets:                {{6, "Topics", empty}},
	kmsg.OffsetCommit:               {{8, "Topics", empty}},
	kmsg.OffsetFetch:                {{8, "Groups", empty}},
	kmsg.JoinGroup:                  {{9, "Protocols", empty}},
	kmsg.Heartbeat:                  {{4, "", plain}},
	kmsg.LeaveGroup:                 {{4, "Members", empty}},
	kmsg.SyncGroup:                  {{5, "GroupAssignment", empty}},
	kmsg.DescribeGroups:             {{5, "Groups", empty}},
	kmsg.DeleteRecords:              {{2, "Topics", empty}},
	kmsg.OffsetForLeaderEpoch:       {{4, "Topics", empty}},
	kmsg.AddPartitionsToTxn:         {{3, "Topics", empty}},
	kmsg.AddOffsetsToTxn:            {{3, "", plain}},
	kmsg.EndTxn:                     {{3, "", plain}},
	kmsg.WriteTxnMarkers:            {{1, "Markers.Topics", empty}},
	kmsg.TxnOffsetCommit:            {{3, "Topics", empty}},
	kmsg.AlterReplicaLogDirs:        {{2, "Dirs", empty}},
	kmsg.DeleteGroups:               {{2, "Groups", empty}},
	kmsg.OffsetDelete:               {{0, "Topics", empty}},
	kmsg.DescribeProducers:          {{0, "Topics", empty}},
	kmsg.DescribeTransactions:       {{0, "TransactionalIDs", empty}},
	kmsg.ConsumerGroupDescribe:      {{0, "Groups", empty}},
	kmsg.ShareGroupHeartbeat:        {{1, "SubscribedTopicNames", empty}},
	kmsg.ShareGroupDescribe:         {{1, "GroupIDs", empty}},
	kmsg.ShareFetch:                 {{1, "Topics.Partitions", empty}},
	kmsg.ShareAcknowledge:           {{1, "Topics.Partitions", empty}},
	kmsg.InitializeShareGroupState:  {{0, "Topics", empty}},
	kmsg.ReadShareGroupState:        {{0, "Topics", empty}},
	kmsg.WriteShareGroupState:       {{0, "Topics", empty}},
	kmsg.DeleteShareGroupState:      {{0, "Topics", empty}},
	kmsg.ReadShareGroupStateSummary: {{0, "Topics", empty}},
	kmsg.StreamsGroupHeartbeat:      {{0, "ClientTags", empty}, {0, "ActiveTasks", empty}},
	kmsg.StreamsGroupDescribe:       {{0, "Groups", empty}},
	kmsg.DescribeShareGroupOffsets:  {{0, "Groups", empty}},
	kmsg.AlterShareGroupOffsets:     {{0, "Topics", empty}},
	kmsg.DeleteShareGroupOffsets:    {{0, "Topics", empty}},

	kmsg.StreamsGroupTopologyDescriptionUpdate: {{0, "", plain}},
}

// Each API gets a new controller. The peak in the output is the highest of its requests so far.
func TestLargestRequestsFitTheAdvisedMemory(t *testing.T) {
	tier.Soak(t, "odd_requests")
	all := maps.Clone(largestOfController)
	maps.Copy(all, largestOfBrokers)

	t.Run("each API has a row", func(t *testing.T) {
		c := startInAdvisedMemory(t)
		ofClients, err := c.request(kmsg.NewPtrApiVersionsRequest())
		if err != nil {
			t.Fatal(err)
		}
		for _, api := range slices.Concat(c.servedAPIs(t), ofClients.(*kmsg.ApiVersionsResponse).ApiKeys) {
			if _, hasRow := all[kmsg.Key(api.ApiKey)]; !hasRow {
				t.Errorf("%s is served, and has no row", kmsg.NameForKey(api.ApiKey))
			}
		}
	})

	for _, key := range slices.Sorted(maps.Keys(all)) {
		t.Run(key.Name(), func(t *testing.T) {
			c := startInAdvisedMemory(t)
			for _, l := range all[key] {
				req := c.plausible(rand.New(rand.NewPCG(1, 0)), key.Int16(), l.version)
				l.fill(req)
				c.sendLargest(t, l.String(), req, l.filling)
			}
		})
	}
}

// In these responses, a short entry of the request repeats something large.
func TestLargestAnswersFitTheAdvisedMemory(t *testing.T) {
	tier.Soak(t, "odd_requests")

	t.Run("filters that match a long ACL", func(t *testing.T) {
		c := startInAdvisedMemory(t)
		create := c.plausible(rand.New(rand.NewPCG(1, 0)), kmsg.CreateACLs.Int16(), 3).(*kmsg.CreateACLsRequest)
		create.Creations[0].Principal = "User:" + strings.Repeat("a", 1500)
		c.mustSucceed(t, create)

		req := c.plausible(rand.New(rand.NewPCG(1, 0)), kmsg.DeleteACLs.Int16(), 3).(*kmsg.DeleteACLsRequest)
		req.Filters = slices.Repeat(req.Filters, 190_000)
		c.sendLargest(t, "DeleteACLs", req, plain)
	})

	t.Run("the default configs of many groups", func(t *testing.T) {
		c := startInAdvisedMemory(t)
		group := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig}
		req := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{group}, IncludeSynonyms: true}
		large{4, "Resources", distinct}.fill(req)
		c.sendLargest(t, "DescribeConfigs", req, distinct)
	})

	t.Run("topics after an invalid cursor", func(t *testing.T) {
		c := startInAdvisedMemory(t)
		req := &kmsg.DescribeTopicPartitionsRequest{Cursor: &kmsg.DescribeTopicPartitionsRequestCursor{Partition: -1}}
		large{0, "Topics", distinct}.fill(req)
		c.sendLargest(t, "DescribeTopicPartitions", req, distinct)
	})

	t.Run("topics that need a later version", func(t *testing.T) {
		c := startInAdvisedMemory(t)
		req := &kmsg.MetadataRequest{Version: 11}
		large{11, "Topics", empty}.fill(req)
		c.sendLargest(t, "Metadata", req, empty)
	})
}

// startInAdvisedMemory starts a cluster whose controller collects its garbage as in a container of the advised size.
func startInAdvisedMemory(t *testing.T, settings ...string) *cluster {
	path := program(t)
	t.Setenv("GOMEMLIMIT", heapLimit)
	return startCluster(t, path, slices.Concat(asSuperUser, settings))
}

// sendLargest sends a request, and checks its response and the controller's memory.
func (c *cluster) sendLargest(t *testing.T, name string, req kmsg.Request, how filling) {
	t.Helper()
	data := withHeader(req, nil, req.AppendTo(nil))
	if how&forwarded != 0 {
		outer := envelope(superUser, data)
		data = withHeader(outer, nil, outer.AppendTo(nil))
	}
	if len(data) > maxRequestBytes {
		t.Fatalf("%s has %d bytes, so it would test only the limit of a frame", name, len(data))
	}

	output := c.yakt.Process().Output()
	logged := output.Len()
	c.disconnect() // The controller may close a connection after a response.
	response, err := c.exchange(data)
	_, isForBroker := largestOfBrokers[kmsg.Key(req.Key())]
	mayClose := isForBroker || how&excess != 0
	if err != nil && !(mayClose && errors.Is(err, errClosed)) {
		t.Errorf("%s: %v", name, err)
	}
	c.checkMemory(t, name, len(data), len(response))

	// A response may have no field for the message, but the log always names the cause.
	if how&excess == 0 {
		if tooManyEntries.MatchString(output.Since(logged)) {
			t.Errorf("%s is within the limit, and was refused", name)
		}
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), responseTimeout)
	defer cancel()
	if err := output.WaitFor(ctx, func(text string) bool { return tooManyEntries.MatchString(text[logged:]) }); err != nil {
		t.Errorf("%s is beyond the limit, and the log does not say so: %v", name, err)
	}
}

// checkMemory checks the size of a response, the controller's peak so far, and that it still serves.
func (c *cluster) checkMemory(t *testing.T, name string, requestBytes, responseBytes int) {
	t.Helper()
	if _, err := c.request(kmsg.NewPtrApiVersionsRequest()); err != nil {
		t.Fatalf("after %s: %v", name, c.whyNotServing(err).detail)
	}
	peak, err := c.yakt.Process().PeakResidentBytes()
	if err != nil {
		t.Fatal(err)
	}

	t.Logf("peak %4d MiB, response %3d MiB, request %4d KiB: %s", peak>>20, responseBytes>>20, requestBytes>>10, name)
	if peak > advisedMemory || responseBytes > maxResponseBytes {
		t.Errorf("%s exceeds %d MiB of memory, or a response of %d MiB", name, advisedMemory>>20, maxResponseBytes>>20)
	}
}
