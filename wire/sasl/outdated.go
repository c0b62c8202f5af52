package sasl

// This file handles logins while the node's credentials may be outdated. A node without a leader knows only the users
// of its own log. Credentials then returns an error with each result.
//
//   - The node may lack new users. So a failed login is no refusal, after which the client would give up.
//   - It may still have deleted users. So a successful login is provisional: the caller asks Identity.Revoked at each
//     request. Otherwise a deleted user would keep the session.
//
// See docs/design/clients.md#without-a-leader-a-nodes-own-log-decides-on-access.

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// ErrUnconfirmed is wrapped by the error of a login that failed against outdated credentials. It
// counts as a guess of a password, but the client gets no refusal and may try again.
var ErrUnconfirmed = errors.New("the user or password is unknown to this node, whose credentials may be out of date")

// loginError returns the error for a failed login. outdatedErr is the error of Credentials. Only without one is the
// result a refusal.
func loginError(outdatedErr error) error {
	if outdatedErr != nil {
		return fmt.Errorf("%w: %w", ErrUnconfirmed, outdatedErr)
	}
	return errWrongPassword
}

// A recheckFunc reports whether the credential of a login still exists. The error is that of Credentials, and says
// that this answer may be outdated too.
type recheckFunc func(context.Context) (exists bool, outdatedErr error)

// storedLogin is the state of a login with a credential from Credentials, which may change.
type storedLogin struct {
	recheck recheckFunc
	// confirmed is set once the credential was found among the current ones. A session of Kafka's protocol then
	// outlives a later deletion of its user.
	confirmed atomic.Bool
}

// Provisional reports whether the credential of the login may have been outdated, and Revoked has
// not found it among the current ones yet.
func (id *Identity) Provisional() bool {
	return id.stored != nil && !id.stored.confirmed.Load()
}

// Revoked reports whether the credential of a provisional login has been deleted or changed. If it finds the credential
// among the current ones, it also confirms the login, which is then no longer provisional. Any goroutine may call it.
func (id *Identity) Revoked(ctx context.Context) bool {
	if !id.Provisional() {
		return false
	}

	exists, outdatedErr := id.stored.recheck(ctx)
	if exists && outdatedErr == nil {
		id.stored.confirmed.Store(true)
	}
	return !exists
}

// CheckForHTTP returns an error that wraps ErrRefused unless a login may still send an HTTP request. Like a password in the
// request's header, it stops working as soon as its credential has been deleted or changed.
func (id *Identity) CheckForHTTP(ctx context.Context) error {
	if id.Token {
		return refuse(errTokenOverHTTP.Error())
	}
	if !id.Expires.IsZero() && !time.Now().Before(id.Expires) {
		return refuse("the SASL session has ended")
	}
	if id.stored == nil {
		return nil
	}
	if exists, _ := id.stored.recheck(ctx); !exists {
		return refuse("the user has been deleted, or has another password")
	}
	return nil
}
