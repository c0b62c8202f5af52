package brokerinfo

// This file has the errors by which a Client says what to expect of a broker that has not answered.

import "errors"

// PendingError says that a broker can be queried, but that its answer is not known yet. A decision must wait for that answer.
// If it fell back on weaker evidence, it would do so for the very broker that is most likely to lack records.
type PendingError struct {
	// Reason is a part of a sentence about the broker.
	Reason string
	// Withheld says that the request was not even attempted, so the broker's silence says nothing about its subject.
	Withheld bool
}

func (e *PendingError) Error() string { return e.Reason }

// IsPending reports whether an error is or wraps a PendingError.
func IsPending(err error) bool { return errors.As(err, new(*PendingError)) }

// IsWithheld reports whether an error is that of a withheld request.
func IsWithheld(err error) bool {
	pending, found := errors.AsType[*PendingError](err)
	return found && pending.Withheld
}
