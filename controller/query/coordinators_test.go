package query

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

// TestHashesAreThoseOfJava has the values of Java's String.hashCode, without the sign.
func TestHashesAreThoseOfJava(t *testing.T) {
	for text, want := range map[string]int64{
		"":                   0,
		"a":                  97,
		"group":              98629247,
		"console-consumer-1": 35782224,
		"my-group":           1906497762, // negative in Java
		"polygenelubricants": 0,          // the smallest int has no absolute value
		"grüße \U0001F600":   347379084,
	} {
		if got := javaHash(text); got != want {
			t.Errorf("%q: %d, not %d", text, got, want)
		}
	}
}

func TestCoordinatorsLeadThePartitionOfTheKey(t *testing.T) {
	e := new(image.Image).Edit()
	for i, r := range []records.Record{
		&records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.DefaultMetadataVersion)},
		&records.RegisterBroker{BrokerID: 5, EndPoints: []records.Endpoint{{Name: "PLAINTEXT", Host: "five", Port: 9}}},
		&records.Topic{Name: "__consumer_offsets", TopicID: records.UUID{1}},
		&records.Partition{PartitionID: 0, TopicID: records.UUID{1}, Leader: 5,
			Replicas: []int32{5}, ISR: []int32{5}, Directories: []records.UUID{{}}},
		&records.Partition{PartitionID: 1, TopicID: records.UUID{1}, Leader: records.NoLeader,
			Replicas: []int32{5}, ISR: []int32{5}, Directories: []records.UUID{{}}},
	} {
		e.Replay(r, int64(i))
	}
	q := &Context{Image: e.Image(), NodeID: 1}
	for _, c := range []struct {
		version int16
		kind    int8
		key     string
		node    int32
		code    int16
	}{
		{0, 1, "b", 5, 0}, // version 0 has groups only
		{4, 0, "b", 5, 0},
		{4, 0, "a", -1, kerr.CoordinatorNotAvailable.Code}, // no leader
		{4, 1, "b", -1, kerr.CoordinatorNotAvailable.Code}, // no topic
		{6, 2, "g:AAAAAAAAAAAAAAAAAAAAAQ:0", -1, kerr.CoordinatorNotAvailable.Code},
		{6, 2, "g", -1, kerr.InvalidRequest.Code},
		{5, 2, "g:AAAAAAAAAAAAAAAAAAAAAQ:0", -1, kerr.InvalidRequest.Code},
		{3, 3, "b", -1, kerr.InvalidRequest.Code},
	} {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.Version, req.CoordinatorType = c.version, c.kind
		req.CoordinatorKey, req.CoordinatorKeys = c.key, []string{c.key}
		resp := FindCoordinator(q, req).(*kmsg.FindCoordinatorResponse)
		node, host, code := resp.NodeID, resp.Host, resp.ErrorCode
		if c.version >= 4 {
			first := &resp.Coordinators[0]
			node, host, code = first.NodeID, first.Host, first.ErrorCode
		}
		if node != c.node || code != c.code || (host == "five") != (code == 0) {
			t.Errorf("%+v: %+v", c, resp)
		}
	}
}

func TestATopicWithoutPartitionsHasNoCoordinator(t *testing.T) {
	e := new(image.Image).Edit()
	e.Replay(&records.Topic{Name: "__consumer_offsets", TopicID: records.UUID{1}}, 0)

	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKey = "g"
	resp := FindCoordinator(&Context{Image: e.Image()}, req).(*kmsg.FindCoordinatorResponse)
	if resp.ErrorCode != kerr.CoordinatorNotAvailable.Code || resp.NodeID != unknownNode {
		t.Errorf("%+v", resp)
	}
}

// TestBrokersOnlyResourcesAreEmpty covers clients that ask all nodes. An error of one node would
// fail their whole question.
func TestBrokersOnlyResourcesAreEmpty(t *testing.T) {
	q := &Context{Image: new(image.Image).Edit().Image()}
	for version := int16(1); version <= 5; version++ {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		req.Version = version
		dirs := DescribeLogDirs(q, req).(*kmsg.DescribeLogDirsResponse)
		if dirs.ErrorCode != 0 || len(dirs.Dirs) != 1 || dirs.Dirs[0].ErrorCode != 0 || len(dirs.Dirs[0].Topics) != 0 {
			t.Errorf("v%d: %+v", version, dirs)
		}
	}
	groups := ListGroups(q, kmsg.NewPtrListGroupsRequest()).(*kmsg.ListGroupsResponse)
	if groups.ErrorCode != 0 || len(groups.Groups) != 0 {
		t.Errorf("%+v", groups)
	}
	transactions := ListTransactions(q, kmsg.NewPtrListTransactionsRequest()).(*kmsg.ListTransactionsResponse)
	if transactions.ErrorCode != 0 || len(transactions.TransactionStates) != 0 {
		t.Errorf("%+v", transactions)
	}
}

func TestGroupMembersMustAskTheirCoordinator(t *testing.T) {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group = 1, "g"
	resp := ConsumerGroupHeartbeat(&Context{Image: testCluster()}, req).(*kmsg.ConsumerGroupHeartbeatResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); err != kerr.NotCoordinator {
		t.Errorf("the error is %v", err)
	}
}

func TestNoCoordinatorRefusesEachKey(t *testing.T) {
	req := &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"a", "b"}}
	resp := kmsg.FindCoordinatorResponse{Version: req.Version}
	if err := resp.ReadFrom(NoCoordinator(req).AppendTo(nil)); err != nil || len(resp.Coordinators) != 2 {
		t.Fatalf("got %+v and %v, want two entries", resp, err)
	}
	for i, entry := range resp.Coordinators {
		if entry.Key != req.CoordinatorKeys[i] || entry.ErrorCode != kerr.CoordinatorNotAvailable.Code {
			t.Errorf("got %+v, want COORDINATOR_NOT_AVAILABLE for %s", entry, req.CoordinatorKeys[i])
		}
	}
}
