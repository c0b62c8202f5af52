package report

import "yakt/records"

// BrokerAhead is a broker whose metadata log has records that a controller lacks. Controllers exchange it as JSON.
type BrokerAhead struct {
	ID   int32  `json:"id"`
	Host string `json:"host"`
	// End has the end offset and the last epoch of the broker's log.
	End records.SnapshotID `json:"end"`
	// Diverged says that the controller does not merely lag: its log will never have those records.
	Diverged bool `json:"diverged"`
	// OtherCluster says that the broker has another cluster id.
	OtherCluster bool `json:"otherCluster"`
}
