package httpapi

import "yakt/records"

// pageJSON is what each page of a list has. A list is sorted by name or id, and its cursor is the
// last one of a page. So changes between two pages neither repeat nor hide the other entries.
type pageJSON struct {
	Offset int64   `json:"offset" doc:"The page shows the metadata up to this offset."`
	Total  int     `json:"total" doc:"The number of matches on all pages."`
	Next   *string `json:"next" doc:"Pass it as the parameter after for the next page. Null on the last page."`
}

// topicPageJSON is the response of GET /v1/topics?search=&limit=&after=.
type topicPageJSON struct {
	pageJSON
	TotalPartitions int                `json:"totalPartitions" doc:"Of the matches on all pages."`
	Topics          []topicSummaryJSON `json:"topics"`
}

type topicSummaryJSON struct {
	Name                      string       `json:"name"`
	TopicID                   records.UUID `json:"topicId"`
	Internal                  bool         `json:"internal" doc:"Kafka itself uses the topic."`
	NumPartitions             int          `json:"numPartitions"`
	ReplicationFactor         int          `json:"replicationFactor" doc:"Of the first partition."`
	OfflinePartitions         int          `json:"offlinePartitions" doc:"They have no leader."`
	UnderReplicatedPartitions int          `json:"underReplicatedPartitions" doc:"Their ISR lacks a replica."`
}

// topicDetailJSON is the response of GET /v1/topics/{name}.
type topicDetailJSON struct {
	topicSummaryJSON
	Offset     int64             `json:"offset"`
	Configs    map[string]string `json:"configs" nullable:"true" doc:"Those that are set. Null without DescribeConfigs."`
	Partitions []partitionJSON   `json:"partitions"`
}

// brokerPageJSON is the response of GET /v1/brokers?search=&limit=&after=.
type brokerPageJSON struct {
	pageJSON
	TotalReplicas int                 `json:"totalReplicas" doc:"Of the matches on all pages."`
	TotalLeaders  int                 `json:"totalLeaders" doc:"Of the matches on all pages."`
	Brokers       []brokerSummaryJSON `json:"brokers"`
}

type brokerSummaryJSON struct {
	BrokerID    int32          `json:"brokerId"`
	State       string         `json:"state" enum:"active,stopping,fenced" doc:"Stopping: in controlled shutdown."`
	Rack        *string        `json:"rack"`
	Endpoints   []listenerJSON `json:"endpoints"`
	NumReplicas int            `json:"numReplicas" doc:"Of the topics that the caller may describe."`
	NumLeaders  int            `json:"numLeaders" doc:"Of the topics that the caller may describe."`
}

type listenerJSON struct {
	Name             string `json:"name"`
	Host             string `json:"host"`
	Port             uint16 `json:"port"`
	SecurityProtocol string `json:"securityProtocol" doc:"PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."`
}

// brokerDetailJSON is the response of GET /v1/brokers/{id}.
type brokerDetailJSON struct {
	brokerSummaryJSON
	Offset          int64          `json:"offset"`
	BrokerEpoch     int64          `json:"brokerEpoch"`
	IncarnationID   records.UUID   `json:"incarnationId"`
	Features        []featureRange `json:"features"`
	LogDirs         []records.UUID `json:"logDirs"`
	CordonedLogDirs []records.UUID `json:"cordonedLogDirs" nullable:"true" doc:"Null if unknown."`

	Configs map[string]string `json:"configs" nullable:"true" doc:"Its dynamic ones. Null without DescribeConfigs."`
}
