package records

// This file has the metadata records for ACLs: Kafka's AccessControlEntryRecord and RemoveAccessControlEntryRecord.
//
// Each method fields lists a type's fields in the order of Kafka's schema, and the codec of codec.go walks that list
// to write, read, print or parse the record. Unknown keeps the tagged fields of a newer Kafka.

// AccessControlEntry adds one ACL. Its numbers are those of the Kafka protocol.
type AccessControlEntry struct {
	// ID identifies the ACL, so that a later record can remove it.
	ID UUID
	// ResourceType is a number of Kafka's enum ResourceType, such as 2 for a topic.
	ResourceType int8
	ResourceName string
	// PatternType is 3 if ResourceName is a literal name, and 4 if it is a prefix.
	PatternType int8
	Principal   string
	Host        string
	// Operation is a number of Kafka's enum AclOperation, such as 3 for Read.
	Operation int8
	// PermissionType is 2 to deny the operation, and 3 to allow it.
	PermissionType int8

	Unknown []UnknownTag
}

// RemoveAccessControlEntry removes the ACL with this id.
type RemoveAccessControlEntry struct {
	ID UUID

	Unknown []UnknownTag
}

// APIKey implements Record.
func (*AccessControlEntry) APIKey() Key { return KeyAccessControlEntry }

// APIKey implements Record.
func (*RemoveAccessControlEntry) APIKey() Key { return KeyRemoveAccessControlEntry }

func (r *AccessControlEntry) fields(c *codec) {
	c.uuid("id", &r.ID)
	c.int8("resourceType", &r.ResourceType)
	c.string("resourceName", &r.ResourceName)
	c.int8("patternType", &r.PatternType)
	c.string("principal", &r.Principal)
	c.string("host", &r.Host)
	c.int8("operation", &r.Operation)
	c.int8("permissionType", &r.PermissionType)
	c.unknownTags(&r.Unknown)
}

func (r *RemoveAccessControlEntry) fields(c *codec) {
	c.uuid("id", &r.ID)
	c.unknownTags(&r.Unknown)
}
