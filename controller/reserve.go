package controller

import "yakt/controller/plan"

// mustSpare reports whether the writer refuses a planned operation, because the disk has only its
// reserve left. An operation that has begun goes on, because a part of the work may be harmful.
func (w *writer) mustSpare(op *operation, result plan.Result) bool {
	disk, ok := w.log.(interface{ Full() bool })
	writes := len(result.Records) > 0 || result.Rest != nil
	return ok && disk.Full() && writes && !op.begun && !op.usesReserve()
}

// usesReserve reports whether an operation keeps the brokers' data available.
func (op *operation) usesReserve() bool {
	switch op.api() {
	case "BrokerRegistration", "BrokerHeartbeat", "ControllerRegistration", "AlterPartition", "ElectLeaders",
		"AssignReplicasToDirs", "AllocateProducerIDs",
		"RegisterManually", "ChangeRegistration", "AllocateProducerIDsFor": // the same over HTTP
		return true
	case "DeleteTopics": // its record is small, and a broker may share the disk
		return true
	case "NoOp", "BalanceLeaders", balancerName, "DelegationTokenExpiry": // they can wait, and would use it up
		return false
	}
	return op.Ctx == nil // the controller's own work, such as fencing
}
