package writer

import (
	"errors"
	"log/slog"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/records"
)

// Reasons why an operation failed. Its client gets ErrNotController.
var (
	errNotActive = errors.New("controller: this node is not the active controller")
	errAbandoned = errors.New("controller: an earlier batch was lost, so the response may be wrong")
	ErrGone      = errors.New("controller: the client has closed its connection")
	errUnsettled = errors.New("controller: batches of an earlier term are still in flight")
)

// Refusals that no plan makes.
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
		Message: "The controller has refused the request, because brokers could not apply its result; " +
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
		Message: "The disk of the active controller is nearly full, so nothing was changed; " +
			"free some space on it, then try again.",
	}
	ErrNotController = &plan.Refusal{
		Err: kerr.NotController,
		Message: "This node is not the active controller; " +
			"ask for the cluster's metadata and send the request to the controller that it names.",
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
	case errors.Is(o.Err, syscall.ENOSPC):
		return ErrDiskFull
	}
	return ErrNotController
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
		w.cfg.Logger.Error("records cannot be written; operation refused",
			"operation", op, "records", numRecords, "err", err)
	}

	switch {
	case tooLarge:
		return errTooLarge
	case errors.Is(err, errUnreplayable):
		return errDefectivePlan
	}
	return errUnwritable
}

// deniesReserve reports whether the writer refuses a planned operation, because the disk has only its
// reserve left. An operation that has begun goes on, because a part of the work may be harmful.
func (w *Writer) deniesReserve(op *Operation, result plan.Result) bool {
	disk, ok := w.log.(interface{ Full() bool })
	writes := len(result.Records) > 0 || result.Rest != nil
	return ok && disk.Full() && writes && !op.begun && !op.mayUseReserve()
}

// mayUseReserve reports whether an operation keeps the brokers' data available.
func (op *Operation) mayUseReserve() bool {
	switch op.api() {
	case "BrokerRegistration", "BrokerHeartbeat", "ControllerRegistration", "AlterPartition", "ElectLeaders",
		"AssignReplicasToDirs", "AllocateProducerIDs", "InitProducerId",
		"RegisterManually", "ChangeRegistration", "AllocateProducerIDsFor": // the same over HTTP
		return true
	case "DeleteTopics": // its record is small, and a broker may share the disk
		return true
	case "NoOp", "BalanceLeaders", "Balancer", "DelegationTokenExpiry": // they can wait, and would use it up
		return false
	}
	return !op.fromCaller() // the controller's own work, such as fencing
}

// LogDenial logs the first permission that the sender of a request lacked, if there is one.
func LogDenial(logger *slog.Logger, from access.Caller, api string, d access.Denial) {
	if d != (access.Denial{}) {
		logger.Warn("request denied", "principal", from.Principal, "host", from.Host, "api", api,
			"operation", d.Operation, "resource", d.Resource)
	}
}
