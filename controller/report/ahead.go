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

// ShownLog is the position of a metadata log, as a broker has shown it to the active controller without getting records.
// Controllers exchange it as JSON.
type ShownLog struct {
	Broker int32 `json:"broker"`
	// End is zero if the broker has no log.
	End records.SnapshotID `json:"end"`
	// Ahead says that the log has committed records that the controller's lacks.
	Ahead bool `json:"ahead"`
}

// RevealedLoss is the evidence that the quorum has started on older data than it had.
type RevealedLoss struct {
	// Witness is the log of a broker that is ahead.
	Witness ShownLog
	// Limit is the last position that the quorum's log can share with it.
	Limit records.SnapshotID
	// Served has the brokers that have followed the quorum's log since its voters started.
	Served []int32
}
