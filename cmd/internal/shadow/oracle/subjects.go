package oracle

// This file names the things that are compared. An answer and a state have the same subject if they are about the same thing.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

func topicSubject(name string) string   { return fmt.Sprintf("topic %q", name) }
func userSubject(name string) string    { return fmt.Sprintf("the credentials of %q", name) }
func featureSubject(name string) string { return fmt.Sprintf("feature %q", name) }

// partitionSubject takes the subject of the topic.
func partitionSubject(topic string, id int32) string {
	return fmt.Sprintf("partition %d of %s", id, topic)
}

func entrySubject(parent string, index int) string {
	return fmt.Sprintf("entry %d of %s", index, parent)
}

func configsSubject(kind int8, name string) string {
	if kind == image.ConfigTopic {
		return topicSubject(name)
	}
	return fmt.Sprintf("the configs of %v %q", kmsg.ConfigResourceType(kind), name)
}

func quotasSubject(entity []records.QuotaEntity) string {
	var parts []string
	for _, part := range sortedEntity(entity) {
		if part.Name == nil {
			parts = append(parts, fmt.Sprintf("the default %q", part.Type))
		} else {
			parts = append(parts, fmt.Sprintf("%q %q", part.Type, *part.Name))
		}
	}
	return "the quotas of " + strings.Join(parts, " and ")
}

func sortedEntity(entity []records.QuotaEntity) []records.QuotaEntity {
	byType := func(a, b records.QuotaEntity) int { return strings.Compare(a.Type, b.Type) }
	return slices.SortedStableFunc(slices.Values(entity), byType)
}

func aclSubject(acl *records.AccessControlEntry) string {
	return fmt.Sprintf("the ACL %v %v for %q from %q on %v %v %q",
		kmsg.ACLPermissionType(acl.PermissionType), kmsg.ACLOperation(acl.Operation), acl.Principal, acl.Host,
		kmsg.ACLResourcePatternType(acl.PatternType), kmsg.ACLResourceType(acl.ResourceType), acl.ResourceName)
}

func placeSubject(place image.Place) string {
	return partitionSubject(topicSubject(place.Topic), place.Partition)
}

func creationSubject(c kmsg.CreateACLsRequestCreation) string {
	return aclSubject(&records.AccessControlEntry{
		ResourceType: int8(c.ResourceType), ResourceName: c.ResourceName, PatternType: int8(c.ResourcePatternType),
		Principal: c.Principal, Host: c.Host, Operation: int8(c.Operation), PermissionType: int8(c.PermissionType),
	})
}
