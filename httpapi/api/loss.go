package api

// Loss is the response to GET /v1/loss and POST /v1/loss/accept. It describes the latest loss of metadata.
type Loss struct {
	Open     bool `json:"open" doc:"Whether a broker may have newer metadata than the controllers, and no operator has agreed to lose that."`
	Accepted bool `json:"accepted" doc:"Whether an operator has agreed to lose that metadata."`
	Followed bool `json:"followed" doc:"Whether a broker has got metadata since the loss. It cannot follow another restore without a restart."`

	Ahead   []int32    `json:"ahead" doc:"The brokers that have shown lost records. They get no metadata until they restart without their metadata log."`
	Awaited []int32    `json:"awaited" doc:"The other brokers that were registered at the loss, and have not followed since."`
	Newest  *BrokerLog `json:"newest,omitempty" doc:"The newest log that a broker has shown, if that is ahead."`

	Offset int64 `json:"offset" doc:"The end of the metadata log that the response describes."`
}

// BrokerLog is the position of a broker's metadata log.
type BrokerLog struct {
	BrokerID  int32 `json:"brokerId" doc:"The broker that has the log."`
	EndOffset int64 `json:"endOffset" doc:"The offset after its last record."`
	Epoch     int32 `json:"epoch" doc:"The leader epoch of that record."`
}
