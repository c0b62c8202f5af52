package records

// This file has the metadata records about brokers and controllers: their registrations, their state, and the producer
// ids that brokers get. Each type is Kafka's record of the same name, such as RegisterBrokerRecord.
//
// Each method fields lists a type's fields in the order of Kafka's schema, and the codec of codec.go walks that list
// to write, read, print or parse the record. A call whose name begins with "tag" is for a tagged field, which is left
// out if it has its default value. Unknown keeps the tagged fields of a newer Kafka.

// Endpoint is one listener of a broker or controller.
type Endpoint struct {
	// Name is the name of the listener.
	Name string
	Host string
	Port uint16
	// SecurityProtocol is 0 for PLAINTEXT, 1 for SSL, 2 for SASL_PLAINTEXT and 3 for SASL_SSL.
	SecurityProtocol int16

	Unknown []UnknownTag
}

// FeatureRange is the range of levels of one feature that a node supports.
type FeatureRange struct {
	Name string
	Min  int16
	Max  int16

	Unknown []UnknownTag
}

// RegisterBroker registers one incarnation of a broker (KIP-631). Version 1 adds
// InControlledShutdown, version 2 IsMigratingZkBroker, version 3 LogDirs (KIP-858) and version 4
// CordonedLogDirs (KIP-1066).
type RegisterBroker struct {
	BrokerID int32
	// IsMigratingZkBroker says that the broker still uses ZooKeeper, during a migration from it (KIP-866).
	IsMigratingZkBroker bool
	// IncarnationID identifies the broker's process. It changes with each start.
	IncarnationID UUID
	// BrokerEpoch identifies this registration. It is the offset of the first record of the operation that registers
	// the broker.
	BrokerEpoch int64
	EndPoints   []Endpoint
	Features    []FeatureRange
	// Rack is nil for a broker without broker.rack.
	Rack                 *string
	Fenced               bool
	InControlledShutdown bool
	// LogDirs has the ids of the broker's log directories that are online.
	LogDirs []UUID
	// CordonedLogDirs has the directories that are to get no new replicas. It is nil if they are unknown, and empty
	// if there are none.
	CordonedLogDirs []UUID

	Unknown []UnknownTag
}

// UnregisterBroker removes a broker from the cluster.
type UnregisterBroker struct {
	BrokerID    int32
	BrokerEpoch int64

	Unknown []UnknownTag
}

// FenceBroker fences a broker in old logs. BrokerRegistrationChange has replaced it.
type FenceBroker struct {
	ID    int32
	Epoch int64

	Unknown []UnknownTag
}

// UnfenceBroker unfences a broker in old logs. BrokerRegistrationChange has replaced it.
type UnfenceBroker struct {
	ID    int32
	Epoch int64

	Unknown []UnknownTag
}

// BrokerRegistrationChange changes the state of a registered broker (KIP-746). Its version depends
// on the content: 0 for fencing, 1 for controlled shutdown, 2 for log directories, 3 for cordoned
// ones.
type BrokerRegistrationChange struct {
	BrokerID    int32
	BrokerEpoch int64
	// Fenced is 1 to fence the broker, -1 to unfence it, and 0 for no change.
	Fenced int8
	// InControlledShutdown is 1 to begin a controlled shutdown, and 0 for no change.
	InControlledShutdown int8
	// LogDirs has the log directories that are still online. An empty list means no change.
	LogDirs []UUID
	// CordonedLogDirs has the directories that are to get no new replicas. nil means no change, and an empty list
	// means that none is cordoned.
	CordonedLogDirs []UUID

	Unknown []UnknownTag
}

// These are the values of Fenced and InControlledShutdown in a BrokerRegistrationChange.
const (
	changeNothing       = 0
	changeFence         = 1
	changeUnfence       = -1
	changeBeginShutdown = 1
)

// RegisterController registers the endpoints and features of a controller (KIP-919).
type RegisterController struct {
	ControllerID int32
	// IncarnationID identifies the controller's process. It changes with each start.
	IncarnationID UUID
	// ZkMigrationReady says that the controller is configured for a migration from ZooKeeper (KIP-866).
	ZkMigrationReady bool
	EndPoints        []Endpoint
	Features         []FeatureRange

	Unknown []UnknownTag
}

// VoterEndpoints returns the endpoints as those of a voter.
func (r *RegisterController) VoterEndpoints() []VoterEndpoint {
	endpoints := make([]VoterEndpoint, 0, len(r.EndPoints))
	for _, e := range r.EndPoints {
		endpoints = append(endpoints, VoterEndpoint{Name: e.Name, Host: e.Host, Port: e.Port})
	}
	return endpoints
}

// UnregisterController removes the registration of a controller (KIP-1312).
type UnregisterController struct {
	ControllerID int32

	Unknown []UnknownTag
}

// ProducerIDs assigns a block of producer ids to a broker (KIP-730).
type ProducerIDs struct {
	BrokerID    int32
	BrokerEpoch int64
	// NextProducerID is the first id after the block.
	NextProducerID int64

	Unknown []UnknownTag
}

// APIKey implements Record.
func (*RegisterBroker) APIKey() Key { return KeyRegisterBroker }

// APIKey implements Record.
func (*UnregisterBroker) APIKey() Key { return KeyUnregisterBroker }

// APIKey implements Record.
func (*FenceBroker) APIKey() Key { return KeyFenceBroker }

// APIKey implements Record.
func (*UnfenceBroker) APIKey() Key { return KeyUnfenceBroker }

// APIKey implements Record.
func (*BrokerRegistrationChange) APIKey() Key { return KeyBrokerRegistrationChange }

// APIKey implements Record.
func (*RegisterController) APIKey() Key { return KeyRegisterController }

// APIKey implements Record.
func (*UnregisterController) APIKey() Key { return KeyUnregisterController }

// APIKey implements Record.
func (*ProducerIDs) APIKey() Key { return KeyProducerIDs }

func (e *Endpoint) fields(c *codec) {
	c.string("name", &e.Name)
	c.string("host", &e.Host)
	c.uint16("port", &e.Port)
	c.int16("securityProtocol", &e.SecurityProtocol)
	c.unknownTags(&e.Unknown)
}

func (f *FeatureRange) fields(c *codec) {
	c.string("name", &f.Name)
	c.int16("minSupportedVersion", &f.Min)
	c.int16("maxSupportedVersion", &f.Max)
	c.unknownTags(&f.Unknown)
}

func (r *RegisterBroker) fields(c *codec) {
	c.int32("brokerId", &r.BrokerID)
	c.boolSince(sinceVersion(2), "isMigratingZkBroker", &r.IsMigratingZkBroker)
	c.uuid("incarnationId", &r.IncarnationID)
	c.int64("brokerEpoch", &r.BrokerEpoch)
	structs(c, "endPoints", &r.EndPoints)
	structs(c, "features", &r.Features)
	c.stringOrNull("rack", &r.Rack)
	c.bool("fenced", &r.Fenced)
	c.boolSince(sinceVersion(1), "inControlledShutdown", &r.InControlledShutdown)
	c.tagUUIDs(tagNumber(0), sinceVersion(3), "logDirs", &r.LogDirs)
	c.tagUUIDsOrNull(tagNumber(1), sinceVersion(4), "cordonedLogDirs", &r.CordonedLogDirs)
	c.unknownTags(&r.Unknown)
}

func (r *UnregisterBroker) fields(c *codec) {
	c.int32("brokerId", &r.BrokerID)
	c.int64("brokerEpoch", &r.BrokerEpoch)
	c.unknownTags(&r.Unknown)
}

func (r *FenceBroker) fields(c *codec) {
	c.int32("id", &r.ID)
	c.int64("epoch", &r.Epoch)
	c.unknownTags(&r.Unknown)
}

func (r *UnfenceBroker) fields(c *codec) {
	c.int32("id", &r.ID)
	c.int64("epoch", &r.Epoch)
	c.unknownTags(&r.Unknown)
}

func (r *BrokerRegistrationChange) fields(c *codec) {
	c.int32("brokerId", &r.BrokerID)
	c.int64("brokerEpoch", &r.BrokerEpoch)
	c.tagInt8(tagNumber(0), sinceVersion(0), "fenced", &r.Fenced, changeNothing)
	c.tagInt8(tagNumber(1), sinceVersion(1), "inControlledShutdown", &r.InControlledShutdown, changeNothing)
	c.tagUUIDs(tagNumber(2), sinceVersion(2), "logDirs", &r.LogDirs)
	c.tagUUIDsOrNull(tagNumber(3), sinceVersion(3), "cordonedLogDirs", &r.CordonedLogDirs)
	c.unknownTags(&r.Unknown)
}

func (r *RegisterController) fields(c *codec) {
	c.int32("controllerId", &r.ControllerID)
	c.uuid("incarnationId", &r.IncarnationID)
	c.bool("zkMigrationReady", &r.ZkMigrationReady)
	structs(c, "endPoints", &r.EndPoints)
	structs(c, "features", &r.Features)
	c.unknownTags(&r.Unknown)
}

func (r *UnregisterController) fields(c *codec) {
	c.int32("controllerId", &r.ControllerID)
	c.unknownTags(&r.Unknown)
}

func (r *ProducerIDs) fields(c *codec) {
	c.int32("brokerId", &r.BrokerID)
	c.int64("brokerEpoch", &r.BrokerEpoch)
	c.int64("nextProducerId", &r.NextProducerID)
	c.unknownTags(&r.Unknown)
}
