package sasl

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
)

// A node that has restarted knows only the users of its last snapshot, until it has replayed its
// log. It may lack new users and still have deleted ones. See docs/decisions/0026.

// ErrUnconfirmed is wrapped by the error of a login that failed against outdated credentials. It
// counts as a guess, but the client gets no refusal and may try again.
var ErrUnconfirmed = errors.New("the user or password is not known here")

// loginError returns the error for a failed login. doubt is an error of Credentials, or nil.
func loginError(doubt error) error {
	if doubt != nil {
		return fmt.Errorf("%w: %w", ErrUnconfirmed, doubt)
	}
	return errWrongPassword
}

// recheckFunc reports whether the credential of a login still exists. The error is that of Credentials.
type recheckFunc func(context.Context) (exists bool, doubt error)

// provisionalLogin is the state of a login that succeeded against outdated credentials.
type provisionalLogin struct {
	recheck   recheckFunc
	confirmed atomic.Bool
}

// Provisional reports whether the credential of the login may have been outdated, and Revoked has
// not found it among the current ones yet.
func (id *Identity) Provisional() bool {
	return id.provisional != nil && !id.provisional.confirmed.Load()
}

// Revoked reports whether the credential of a provisional login has been deleted or changed. Any
// goroutine may call it.
func (id *Identity) Revoked(ctx context.Context) bool {
	if !id.Provisional() {
		return false
	}
	exists, doubt := id.provisional.recheck(ctx)
	if exists && doubt == nil {
		id.provisional.confirmed.Store(true)
	}
	return !exists
}
