package risks

import (
	"slices"
	"strings"
	"testing"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

func TestRewindListsItsCost(t *testing.T) {
	orders, other := records.UUID{1: 1}, records.UUID{1: 2}
	partition := func(topic records.UUID, id int32, replicas ...int32) *records.Partition {
		return &records.Partition{TopicID: topic, PartitionID: id, Replicas: replicas, ISR: replicas, Leader: replicas[0],
			Directories: make([]records.UUID, len(replicas))}
	}
	config := func(kind int8, resource, name, value string) *records.Config {
		return &records.Config{ResourceType: kind, ResourceName: resource, Name: name, Value: &value}
	}
	const allow, deny = 3, 2
	acl := func(id byte, topic string, permission int8) *records.AccessControlEntry {
		return &records.AccessControlEntry{ID: records.UUID{1: id}, ResourceType: int8(access.TopicType), ResourceName: topic,
			PatternType: image.ACLLiteral, Principal: "User:eve", Host: "*", Operation: int8(access.Read), PermissionType: permission}
	}
	password := func(user, key string) *records.UserScramCredential {
		return &records.UserScramCredential{Name: user, Mechanism: image.ScramSHA256, StoredKey: []byte(key)}
	}
	replay := func(base *image.Image, all ...records.Record) *image.Image {
		edit := base.Edit()
		for _, record := range all {
			edit.Replay(record, edit.View().EndOffset())
		}
		return edit.Image()
	}
	older := replay(new(image.Image),
		&records.RegisterBroker{BrokerID: 1}, &records.Topic{Name: "orders", TopicID: orders}, partition(orders, 0, 1, 2),
		config(image.ConfigTopic, "orders", "retention.ms", "1000"), config(image.ConfigBroker, "", "log.retention.bytes", "1000"),
		acl(1, "orders", allow), password("eve", "secret"), &records.DelegationToken{TokenID: "t", ExpirationTimestamp: 5})

	type changes = []records.Record
	for name, test := range map[string]struct {
		since changes
		want  []Code
	}{
		"an election":        {changes{partition(orders, 0, 2, 1)}, nil},
		"the own state":      {changes{config(image.ConfigBroker, image.OwnResource, "k", "v")}, nil},
		"an ACL, twice":      {changes{&records.RemoveAccessControlEntry{ID: records.UUID{1: 1}}, acl(2, "orders", allow)}, nil},
		"a new topic":        {changes{&records.Topic{Name: "new", TopicID: other}, config(image.ConfigTopic, "new", "retention.ms", "1")}, []Code{TopicLost}},
		"a topic, twice":     {changes{&records.RemoveTopic{TopicID: orders}, &records.Topic{Name: "orders", TopicID: other}}, []Code{TopicLost}},
		"a deleted topic":    {changes{&records.RemoveTopic{TopicID: orders}}, []Code{ChangeReverted}},
		"a new partition":    {changes{partition(orders, 1, 1)}, []Code{PartitionsLost}},
		"a move":             {changes{partition(orders, 0, 1, 3)}, []Code{ReplicasMoveBack}},
		"fewer replicas":     {changes{partition(orders, 0, 1)}, []Code{ReplicasMoveBack}},
		"a longer retention": {changes{config(image.ConfigTopic, "orders", "retention.ms", "-1")}, []Code{RetentionLowered}},
		"a shorter one":      {changes{config(image.ConfigTopic, "orders", "retention.ms", "1")}, []Code{ChangeReverted}},
		"above the default":  {changes{config(image.ConfigTopic, "orders", "retention.bytes", "2000")}, []Code{RetentionLowered}},
		"below the default":  {changes{config(image.ConfigTopic, "orders", "retention.bytes", "500")}, []Code{ChangeReverted}},
		"a higher default":   {changes{config(image.ConfigBroker, "", "log.retention.bytes", "-1")}, []Code{RetentionLowered}},
		"a broker's own":     {changes{config(image.ConfigBroker, "1", "log.retention.bytes", "-1")}, []Code{RetentionLowered}},
		"compaction":         {changes{config(image.ConfigTopic, "orders", "cleanup.policy", "compact")}, []Code{CleanupPolicyAdded}},
		"a secret config":    {changes{config(image.ConfigBroker, "1", "ssl.key.password", "secret")}, []Code{ChangeReverted}},
		"a revoked grant":    {changes{&records.RemoveAccessControlEntry{ID: records.UUID{1: 1}}}, []Code{AccessReturns}},
		"a new denial":       {changes{acl(2, "orders", deny)}, []Code{AccessReturns}},
		"a first ACL":        {changes{acl(2, "new", allow)}, []Code{AccessReturns, AccessLost}},
		"a new password":     {changes{password("eve", "other secret")}, []Code{AccessReturns}},
		"a deleted user":     {changes{&records.RemoveUserScramCredential{Name: "eve", Mechanism: image.ScramSHA256}}, []Code{AccessReturns}},
		"a new user":         {changes{password("bob", "secret")}, []Code{AccessLost}},
		"a revoked token":    {changes{&records.RemoveDelegationToken{TokenID: "t"}}, []Code{AccessReturns}},
		"an expired token":   {changes{&records.DelegationToken{TokenID: "t", ExpirationTimestamp: 1}}, []Code{AccessReturns}},
		"a renewed token":    {changes{&records.DelegationToken{TokenID: "t", ExpirationTimestamp: 9}}, []Code{AccessLost}},
		"a quota":            {changes{&records.ClientQuota{Entity: []records.QuotaEntity{{Type: "user"}}, Key: "k", Value: 1}}, []Code{ChangeReverted}},
		"a feature":          {changes{&records.FeatureLevel{Name: "group.version", Level: 1}}, []Code{ChangeReverted}},
		"a removed broker":   {changes{&records.UnregisterBroker{BrokerID: 1}}, []Code{ChangeReverted}},
	} {
		newer := replay(older, test.since...)
		var got []Code
		for _, risk := range OfRewind(newer, older) {
			got = append(got, risk.Code)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, expected %v", name, OfRewind(newer, older), test.want)
		}

		for _, risk := range slices.Concat(OfRewind(newer, older), OfRewind(older, newer)) {
			if strings.Contains(risk.Message, "secret") {
				t.Errorf("%s: a secret is shown: %s", name, risk.Message)
			}
		}
	}
}
