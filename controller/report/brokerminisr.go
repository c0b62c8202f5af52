package report

// This file has what the active controller knows about the min.insync.replicas of a broker, for the health checks.

// BrokerMinISR compares the min.insync.replicas of a broker with the stored one. A value of 0 is not set, or unknown.
type BrokerMinISR struct {
	// Stored is the value that the metadata sets for this broker, or else for all brokers.
	Stored int `json:"stored,omitzero"`
	// Static is the value in the broker's properties file, or else its default.
	Static int `json:"static,omitzero"`
	// Applied is the value that the broker has last reported to be in effect.
	Applied int `json:"applied,omitzero"`
	// TooLow says that Applied is lower than Stored, although the broker has had time to apply the stored value.
	TooLow bool `json:"tooLow,omitzero"`
	// Unreadable says why the controller cannot check that. It is empty if it can, or if there is nothing to check.
	Unreadable string `json:"unreadable,omitzero"`
}
