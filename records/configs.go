package records

// This file has the metadata records for configs and quotas: Kafka's ConfigRecord and ClientQuotaRecord.
//
// Each method fields lists a type's fields in the order of Kafka's schema, and the codec of codec.go walks that list
// to write, read, print or parse the record. Unknown keeps the tagged fields of a newer Kafka.

// Config sets or removes one configuration key of a resource.
type Config struct {
	// ResourceType is 2 for a topic, 4 for a broker, 16 for client metrics and 32 for a group.
	ResourceType int8
	// ResourceName names the resource. For the type broker, an empty name means all brokers.
	ResourceName string
	// Name is the configuration key.
	Name string
	// Value is the key's new value. nil removes the key.
	Value *string

	Unknown []UnknownTag
}

// APIKey implements Record.
func (*Config) APIKey() Key { return KeyConfig }

func (r *Config) fields(c *codec) {
	c.int8("resourceType", &r.ResourceType)
	c.string("resourceName", &r.ResourceName)
	c.string("name", &r.Name)
	c.stringOrNull("value", &r.Value)
	c.unknownTags(&r.Unknown)
}

// QuotaEntity is one part of the entity of a client quota.
type QuotaEntity struct {
	// Type is "user", "client-id" or "ip".
	Type string
	// Name is nil for the default entity of the type.
	Name *string

	Unknown []UnknownTag
}

// ClientQuota sets or removes one quota of an entity (KIP-546).
type ClientQuota struct {
	// Entity says whose quota this is, such as a user together with a client id.
	Entity []QuotaEntity
	// Key names the quota, such as producer_byte_rate.
	Key   string
	Value float64
	// Remove says that the quota is removed. Value then has no meaning.
	Remove bool

	Unknown []UnknownTag
}

// APIKey implements Record.
func (*ClientQuota) APIKey() Key { return KeyClientQuota }

func (e *QuotaEntity) fields(c *codec) {
	c.string("entityType", &e.Type)
	c.stringOrNull("entityName", &e.Name)
	c.unknownTags(&e.Unknown)
}

func (r *ClientQuota) fields(c *codec) {
	structs(c, "entity", &r.Entity)
	c.string("key", &r.Key)
	c.float64("value", &r.Value)
	c.bool("remove", &r.Remove)
	c.unknownTags(&r.Unknown)
}
