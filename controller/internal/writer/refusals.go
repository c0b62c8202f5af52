package writer

// This file has the ways in which an operation fails apart from the decision of its plan, and what its client is told
// then. A plan.Refusal is a Kafka error with a message, which goes into the response.

import (
	"errors"
	"log/slog"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/records"
)

// These are reasons why an operation has failed. For each of them, its client gets ErrNotController.
var (
	errNotActive = errors.New("controller: this node is not the active controller")
	errAbandoned = errors.New("controller: the response is discarded, because it depends on a metadata batch that was not committed")
	ErrGone      = errors.New("controller: the client has closed its connection")
	errUnsettled = errors.New("controller: metadata batches of an earlier leader epoch are still in flight")
)

// These are the refusals that no plan makes. Their messages say when they apply.
var (
	errTooLarge = &plan.Refusal{
		Err:     kerr.PolicyViolation,
		Message: "The request is too large for one metadata operation; split it into several requests.",
	}
	errUnwritable = &plan.Refusal{
		Err: kerr.InvalidRequest,
		Message: "The request contains a value that cannot be stored, " +
			"such as text that is not UTF-8 or has more than 32767 bytes; correct it.",
	}
	errDefectivePlan = &plan.Refusal{
		Err: kerr.UnknownServerError,
		Message: "The controller has refused the request, because it would produce metadata records that brokers cannot apply; " +
			"report this defect with the controller's log.",
	}
	errOverloaded = &plan.Refusal{
		Err:     kerr.RequestTimedOut,
		Message: "Too many requests are waiting for the active controller; try again later.",
	}
	ErrPanicked = &plan.Refusal{
		Err:     kerr.UnknownServerError,
		Message: "The controller has failed on this request because of a bug; its log has the details.",
	}
	ErrDiskFull = &plan.Refusal{
		Err: kerr.KafkaStorageError,
		Message: "The disk of the active controller, or of too many standbys, is nearly full, so nothing was changed; " +
			"free some space where `yakt status` reports DISK_FULL, then try again.",
	}
	// errDiskFullMidway has the same code, so that clients and brokers retry it too.
	errDiskFullMidway = &plan.Refusal{
		Err: kerr.KafkaStorageError,
		Message: "The disk of the active controller became nearly full during this large change, so only a part of it may apply; " +
			"free some space on it, then repeat the request.",
	}
	ErrNotController = &plan.Refusal{
		Err:     kerr.NotController,
		Message: "This node is not the active controller; refresh the cluster metadata, and send the request to the active controller.",
	}
)

// Refusal returns what the client of a failed operation is told, and nil after a success.
func (o Outcome) Refusal() *plan.Refusal {
	if o.Err == nil {
		return nil
	}

	var refused *plan.Refusal
	switch {
	case errors.As(o.Err, &refused):
		return refused
	case errors.Is(o.Err, syscall.ENOSPC) && o.inSteps:
		return errDiskFullMidway
	case errors.Is(o.Err, syscall.ENOSPC):
		return ErrDiskFull
	default:
		// The leadership or a batch was lost, so the client retries. Its first attempt may still have succeeded.
		return ErrNotController
	}
}

// refuseUnwritable logs why the records of an operation cannot be written, and returns its refusal.
//
// A caller can ask for too much, or send a string that no record can hold. That is an ordinary
// refusal, or else any client could raise the alert for errors. All other causes are bugs in a plan.
func (w *Writer) refuseUnwritable(op *Operation, numRecords int, err error) *plan.Refusal {
	tooLarge := errors.Is(err, records.ErrBatchFull)
	badInput := tooLarge || errors.Is(err, records.ErrInvalidString)

	if badInput && op.fromCaller() {
		w.cfg.Logger.Info("request refused", "operation", op, "records", numRecords, "err", err)
	} else {
		w.cfg.Logger.Error("metadata records cannot be written; operation refused",
			"operation", op, "records", numRecords, "err", err, "advice", "report this as a bug")
	}

	switch {
	case tooLarge:
		return errTooLarge
	case errors.Is(err, errUnreplayable):
		return errDefectivePlan
	}
	return errUnwritable
}

// reportOwnOperation calls Config.OwnEnded if the step that ends now is the last one of an operation of the controller itself.
// No client sees such a refusal. A full disk does not count, because it is reported by itself.
func (w *Writer) reportOwnOperation(op *Operation) {
	if w.cfg.OwnEnded == nil || op.Source != ownSource || op.unsettledSteps > 0 {
		return
	}
	var err error
	if op.refusal != nil && op.refusal != ErrDiskFull {
		err = op.refusal
	}
	w.cfg.OwnEnded(op.Name, err)
}

// deniesReserve reports whether the writer refuses a planned operation, because the disk has only its
// reserve left. The reserve is the last free space, which is kept for the changes that brokers need.
func (w *Writer) deniesReserve(op *Operation, result plan.Result) bool {
	if !w.log.Full() {
		return false
	}
	if op.begun {
		return false // Its later steps go on, because work that is only partly done may be harmful.
	}

	writes := len(result.Records) > 0 || result.Rest != nil
	return writes && !op.mayUseReserve()
}

// mayUseReserve reports whether an operation may write to a disk that is nearly full. Those that keep the
// brokers' data available may.
func (op *Operation) mayUseReserve() bool {
	switch op.api() {
	case "BrokerRegistration", "BrokerHeartbeat", "ControllerRegistration", "AlterPartition", "ElectLeaders",
		"AssignReplicasToDirs", "AllocateProducerIDs", "InitProducerId":
		return true
	case "RegisterManually", "ChangeRegistration", "AllocateProducerIDsFor":
		return true // These do the work of a broker's requests over HTTP.
	case "AcceptLoss":
		return true // Brokers cannot start until then.
	case "DeleteTopics":
		return true // Its record is small, and it frees space if a broker shares the disk.
	case "NoOp", "BalanceLeaders", "Balancer", "DelegationTokenExpiry":
		return false // These tasks of the controller can wait, and would use the reserve up.
	}

	// The rest of the controller's own work, such as fencing, may use it. Other requests may not.
	return !op.fromCaller()
}

// LogDenial logs the first permission that the sender of a request lacked, if there is one.
func LogDenial(logger *slog.Logger, from access.Caller, api string, denial access.Denial) {
	if denial == (access.Denial{}) {
		return
	}
	logger.Warn("request denied", "principal", from.Principal, "host", from.Host, "api", api,
		"operation", denial.Operation, "resource", denial.Resource)
}
