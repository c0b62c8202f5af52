package brokerclient

// This file has the failures from which the controller draws conclusions. It recognizes each by a method; see controller.Config.

// refusalError is a failure that each further attempt would repeat, so no election waits for its end. In doubt a failure is
// no refusal, since a needless wait loses no records.
type refusalError struct{ error }

func (refusalError) Refused() bool   { return true }
func (e refusalError) Unwrap() error { return e.error }

// unansweredError is the failure of a request that was sent, and has got no part of a response. It may still occupy one of
// the broker's request handlers.
type unansweredError struct{ error }

func (unansweredError) Unanswered()     {}
func (e unansweredError) Unwrap() error { return e.error }

// silentError is the timeout of a new connection that was accepted, before any query was sent on it. The kernel accepts for a
// broker whose request handlers are all blocked, and for one at its connection limit.
type silentError struct {
	error
	// onEstablished says that the broker has not answered on the idle connection either.
	onEstablished bool
}

func (e silentError) SilentOnEstablished() bool { return e.onEstablished }
func (e silentError) Unwrap() error             { return e.error }
