package api

import "yakt/records"

// BrokerPage is the response to GET /v1/brokers.
type BrokerPage struct {
	Page
	SizesOrigin
	TotalReplicas int             `json:"totalReplicas" doc:"The total replicas on the matching brokers, across all pages."`
	TotalLeaders  int             `json:"totalLeaders" doc:"The total partitions that the matching brokers lead, across all pages."`
	Brokers       []BrokerSummary `json:"brokers" doc:"The brokers of this page."`
}

// BrokerSummary is one broker of that list.
type BrokerSummary struct {
	BrokerID    int32      `json:"brokerId"`
	State       string     `json:"state" enum:"active,stopping,fenced" doc:"A stopping broker is in a controlled shutdown."`
	Dummy       bool       `json:"dummy,omitempty" doc:"True for a dummy broker, which has no process and stores no messages."`
	DiskFailed  bool       `json:"diskFailed,omitempty" doc:"True if one of its log directories has failed. GET /v1/disks says which."`
	Rack        *string    `json:"rack" doc:"The broker's broker.rack, or null if it has none."`
	Endpoints   []Listener `json:"endpoints" doc:"The listeners that the broker advertises."`
	NumReplicas int        `json:"numReplicas" doc:"Its replicas, in topics that the caller may describe."`
	NumLeaders  int        `json:"numLeaders" doc:"The partitions that it leads, in topics that the caller may describe."`

	Draining   bool     `json:"draining" doc:"Whether a drain keeps replicas off the broker. It stays true once the broker is empty."`
	DrainingBy []string `json:"drainingBy,omitempty" doc:"Who drains it: operator, or the name of a policy."`
	Demoted    bool     `json:"demoted" doc:"Whether the broker leads only where no other can."`
	DemotedBy  []string `json:"demotedBy,omitempty" doc:"Who has demoted it: operator, the name of a policy, or both."`

	DiskBytes *NumberOrNull `json:"diskBytes,omitempty" doc:"With include=sizes: the bytes of all replicas on the broker. Null if unknown."`
}

// Listener is one listener of a broker, with the name of its security protocol.
type Listener struct {
	Name             string `json:"name"`
	Host             string `json:"host"`
	Port             uint16 `json:"port"`
	SecurityProtocol string `json:"securityProtocol" doc:"PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."`
}

// BrokerDetail is the response to GET /v1/brokers/{id}.
type BrokerDetail struct {
	BrokerSummary
	Offset          int64          `json:"offset" doc:"The response shows the metadata up to this offset."`
	BrokerEpoch     int64          `json:"brokerEpoch" doc:"The broker epoch. It increases with each registration."`
	IncarnationID   records.UUID   `json:"incarnationId" doc:"The incarnation id, which changes with each start of the broker. A dummy broker has AAAAAAAAAAAAAAAAAAAAAA."`
	Features        []FeatureRange `json:"features" doc:"The feature levels that the broker supports."`
	LogDirs         []records.UUID `json:"logDirs" doc:"The ids of the broker's working log directories. Empty if they are unknown."`
	CordonedLogDirs []records.UUID `json:"cordonedLogDirs" nullable:"true" doc:"Directories that get no new replicas. Null if unknown."`

	Configs map[string]string `json:"configs" nullable:"true" doc:"Its dynamic configs. Null if the caller lacks DescribeConfigs."`

	SizesOrigin
	AppliedConfigs
}

// FeatureRange has the versions of a feature that a broker or a controller supports.
type FeatureRange struct {
	Name                string `json:"name"`
	MinSupportedVersion int16  `json:"minSupportedVersion" doc:"The lowest level of the feature that the node supports."`
	MaxSupportedVersion int16  `json:"maxSupportedVersion" doc:"The highest level of the feature that the node supports."`
}

// RetiredBroker is the response to DELETE /v1/brokers/{id}.
type RetiredBroker struct {
	BrokerID    int32 `json:"brokerId"`
	NumReplicas int   `json:"numReplicas" doc:"The replicas that stay assigned to its id, in topics that the caller may describe."`
	Offset      int64 `json:"offset" doc:"Responses whose offset is at least this value include the change."`
}

// ResumedQueries is the response to POST /v1/brokers/{id}/resume-queries.
type ResumedQueries struct {
	BrokerID int32 `json:"brokerId"`
	Offset   int64 `json:"offset" doc:"Responses whose offset is at least this value include the change."`
}
