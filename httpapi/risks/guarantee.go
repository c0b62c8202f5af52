package risks

// This file has the codes for changes that affect the durability guarantee. Their rules need facts that only a controller has,
// so they are in the internal package guarantee. None of them needs consent.

const (
	// GuaranteeLost says that a change takes topics out of the guarantee, or creates one outside it.
	GuaranteeLost Code = "GUARANTEE_LOST"
	// GuaranteeSuspended says that a cancellation leaves fewer copies of acknowledged messages than the guarantee needs.
	GuaranteeSuspended Code = "GUARANTEE_SUSPENDED"
	// NoSpareReplica says that a new topic rejects writes with acks=all while any of its replicas is down.
	NoSpareReplica Code = "NO_SPARE_REPLICA"
	// MinISRReplaced says that enabling eligible leader replicas changes the min.insync.replicas of brokers, or may.
	MinISRReplaced Code = "MIN_ISR_REPLACED"
)
