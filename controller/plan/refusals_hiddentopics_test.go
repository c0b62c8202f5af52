package plan

import (
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/records"
)

func TestRefusalsNameOnlyTopicsThatTheCallerMayDescribe(t *testing.T) {
	const hidden = "hidden.name"
	hiddenID := records.UUID{7}
	s := newStory(t)
	s.startBrokers(1)
	s.write(
		&records.Topic{Name: hidden, TopicID: hiddenID},
		&records.Partition{
			TopicID: hiddenID, Replicas: []int32{1}, Leader: records.NoLeader, Directories: []records.UUID{s.registration(1).LogDirs[0]},
		},
		&records.AccessControlEntry{
			ID: records.UUID{9}, ResourceType: int8(access.TopicType), ResourceName: "own", PatternType: 3,
			Principal: "User:alice", Host: "*", Operation: int8(access.All), PermissionType: 3,
		},
	)
	s.settings.Authorizer, _ = access.New("User:admin", "")

	addPartition := func(v *View, name string) string {
		response, _ := NewPartition{TopicName: name, TopicID: hiddenID, PartitionID: new(int32(9))}.Plan(v)
		return response.Refusal.Message
	}
	for what, message := range map[string]func(*View) string{
		"a partition by id":        func(v *View) string { return addPartition(v, "") },
		"an id with another name":  func(v *View) string { return addPartition(v, "own") },
		"a name that collides":     func(v *View) string { return v.checkNewTopicName("hidden_name").Message },
		"a partition that has ELR": (*View).partitionNeedingELR,
	} {
		for principal, sees := range map[string]bool{"User:admin": true, "User:alice": false} {
			v := s.view()
			v.Caller.Principal = principal
			if got := message(v); got == "" || strings.Contains(got, hidden) != sees {
				t.Errorf("%s: %s gets %q", what, principal, got)
			}
		}
	}
}

func TestPartitionLimitCountsOnlyForCallersThatMayDescribeTheCluster(t *testing.T) {
	s := largeTopic(t, 7, 1)
	for seesCluster, want := range map[bool]string{true: "have 8 partitions", false: "have more partitions"} {
		limits := &partitionLimits{image: s.image, maxInCluster: 5, seesCluster: seesCluster}
		if refused := limits.checkClusterSize(1); refused == nil || !strings.Contains(refused.Message, want) {
			t.Errorf("got %v, want %q", refused, want)
		}
	}
}
