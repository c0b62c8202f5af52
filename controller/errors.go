package controller

import (
	"errors"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/plan"
	"yakt/records"
)

// Reasons why an operation failed. Its client gets errNotController.
var (
	errNotActive = errors.New("controller: this node is not the active controller")
	errAbandoned = errors.New("controller: an earlier batch was lost, so the response may be wrong")
	errGone      = errors.New("controller: the client has closed its connection")
	errUnsettled = errors.New("controller: batches of an earlier term are still in flight")
)

// Refusals that no plan makes.
var (
	errTooLarge = &plan.Refusal{
		Err:     kerr.PolicyViolation,
		Message: "The request is too large for one metadata operation; split it into several requests.",
	}
	errUnwritable = &plan.Refusal{
		Err:     kerr.InvalidRequest,
		Message: "The request contains a value that cannot be stored, such as text that is not UTF-8; correct it.",
	}
	errOverloaded = &plan.Refusal{
		Err:     kerr.RequestTimedOut,
		Message: "Too many requests are waiting for the active controller; try again later.",
	}
	errDiskFull = &plan.Refusal{
		Err: kerr.KafkaStorageError,
		Message: "The disk of the active controller is nearly full, so nothing was changed; " +
			"free some space on it, then try again.",
	}
	errNotAvailable  = &plan.Refusal{Err: kerr.BrokerNotAvailable} // Apache's brokers ask again or elsewhere
	errNotController = &plan.Refusal{
		Err: kerr.NotController,
		Message: "This node is not the active controller; " +
			"ask for the cluster's metadata and send the request to the controller that it names.",
	}
)

// Refusal returns what the client of a failed operation is told, and nil after a success.
func (o outcome) Refusal() *plan.Refusal {
	if o.Err == nil {
		return nil
	}
	var refused *plan.Refusal
	switch {
	case errors.As(o.Err, &refused):
		return refused
	case errors.Is(o.Err, syscall.ENOSPC):
		return errDiskFull
	}
	return errNotController
}

// unwritable returns the refusal for an operation whose records do not fit or cannot be encoded.
func unwritable(err error) *plan.Refusal {
	if errors.Is(err, records.ErrBatchFull) {
		return errTooLarge
	}
	return errUnwritable
}
