package records

// Config sets or removes one configuration key of a resource.
type Config struct {
	ResourceType int8 // 2 topic, 4 broker ("" for all brokers), 16 client metrics, 32 group
	ResourceName string
	Name         string
	Value        *string // nil removes the key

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
	Type string  // user, client-id or ip
	Name *string // nil: the default entity

	Unknown []UnknownTag
}

// ClientQuota sets or removes one quota of an entity (KIP-546).
type ClientQuota struct {
	Entity []QuotaEntity
	Key    string
	Value  float64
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
