package plan

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// A delegation token (KIP-48) lets a client authenticate as the token's owner. The log has
// everything but the secret of a token, see image.TokenHMAC. Requests name an existing token by its
// secret. Their responses have no field for a message.

// userType is the type of principal that renewers and named owners have. Authentication with a
// token always leads to such a principal.
const userType = "User"

// noTime is the time in a response that refuses the caller. The other refusals have 0.
const noTime = -1

// The properties that limit the life of a token.
const (
	maxLifetimeKey = "delegation.token.max.lifetime.ms"
	expiryKey      = "delegation.token.expiry.time.ms"
)

// CreateDelegationToken (v1-3) creates a token for the caller, or for another owner (KIP-373).
func CreateDelegationToken(v *View, req *kmsg.CreateDelegationTokenRequest) Result {
	resp := req.ResponseKind().(*kmsg.CreateDelegationTokenResponse)
	requester := v.Caller.Principal
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName, _ = strings.Cut(requester, ":")
	resp.PrincipalType, resp.PrincipalName = resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName
	if req.OwnerPrincipalName != nil && *req.OwnerPrincipalName != "" {
		resp.PrincipalType, resp.PrincipalName = "", *req.OwnerPrincipalName
		if req.OwnerPrincipalType != nil {
			resp.PrincipalType = *req.OwnerPrincipalType
		}
	}
	owner := resp.PrincipalType + ":" + resp.PrincipalName
	if err := v.checkOwner(owner); err != nil {
		resp.ErrorCode, resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = err.Code, noTime, noTime, noTime
		return Result{Response: resp}
	}
	err := v.checkTokensEnabled()
	if err == nil && owner != requester && resp.PrincipalType != userType {
		err = kerr.InvalidPrincipalType
	}
	renewers := make([]string, len(req.Renewers))
	for i, p := range req.Renewers {
		renewers[i] = p.PrincipalType + ":" + p.PrincipalName
		switch {
		case err != nil:
		case p.PrincipalType != userType:
			err = kerr.InvalidPrincipalType
		case !storable(renewers[i]):
			err = kerr.InvalidRequest
		}
	}
	if err != nil {
		resp.ErrorCode = err.Code
		return Result{Response: resp}
	}
	now := v.Now.UnixMilli()
	resp.IssueTimestamp = now
	resp.MaxTimestamp = v.endOf(maxLifetimeKey, v.Settings.TokenMaxLifetime, req.MaxLifetimeMillis)
	resp.ExpiryTimestamp = min(resp.MaxTimestamp, v.endOf(expiryKey, v.Settings.TokenExpiry, 0))
	resp.TokenID = records.RandomUUID(randomReader{v.Rand}).String()
	resp.HMAC = image.TokenHMAC(v.Settings.TokenKey, resp.TokenID)
	return Result{Response: resp, Records: []records.Record{&records.DelegationToken{
		Owner: owner, Requester: requester, Renewers: renewers, TokenID: resp.TokenID,
		IssueTimestamp: now, MaxTimestamp: resp.MaxTimestamp, ExpirationTimestamp: resp.ExpiryTimestamp,
	}}}
}

// RenewDelegationToken (v1-2) moves the expiry of a token, at most to the end of its lifetime.
func RenewDelegationToken(v *View, req *kmsg.RenewDelegationTokenRequest) Result {
	resp := req.ResponseKind().(*kmsg.RenewDelegationTokenResponse)
	if !v.Caller.MayUseTokens() {
		resp.ErrorCode, resp.ExpiryTimestamp = kerr.DelegationTokenRequestNotAllowed.Code, noTime
		return Result{Response: resp}
	}
	t, err := v.tokenBySecret(req.HMAC)
	switch {
	case err != nil:
	case image.TokenExpired(t, v.Now):
		err = kerr.DelegationTokenExpired
	case !v.ownsOrRenews(t):
		err = kerr.DelegationTokenOwnerMismatch
	}
	if err != nil {
		resp.ErrorCode = err.Code
		return Result{Response: resp}
	}
	resp.ExpiryTimestamp = min(t.MaxTimestamp, v.endOf(expiryKey, v.Settings.TokenExpiry, req.RenewTimeMillis))
	return Result{Response: resp, Records: expireAt(t, resp.ExpiryTimestamp)}
}

// ExpireDelegationToken (v1-2) sets the time that a token has left. A negative time removes it.
func ExpireDelegationToken(v *View, req *kmsg.ExpireDelegationTokenRequest) Result {
	resp := req.ResponseKind().(*kmsg.ExpireDelegationTokenResponse)
	if !v.Caller.MayUseTokens() {
		resp.ErrorCode, resp.ExpiryTimestamp = kerr.DelegationTokenRequestNotAllowed.Code, noTime
		return Result{Response: resp}
	}
	remove := req.ExpiryPeriodMillis < 0
	t, err := v.tokenBySecret(req.HMAC)
	switch {
	case err != nil:
	case !v.ownsOrRenews(t):
		err = kerr.DelegationTokenOwnerMismatch
	case !remove && image.TokenExpired(t, v.Now):
		err = kerr.DelegationTokenExpired
	}
	if err != nil {
		resp.ErrorCode = err.Code
		return Result{Response: resp}
	}
	now := v.Now.UnixMilli()
	if remove {
		resp.ExpiryTimestamp = now
		return Result{Response: resp, Records: []records.Record{&records.RemoveDelegationToken{TokenID: t.TokenID}}}
	}
	resp.ExpiryTimestamp = now + min(req.ExpiryPeriodMillis, t.MaxTimestamp-now)
	return Result{Response: resp, Records: expireAt(t, resp.ExpiryTimestamp)}
}

// RemoveExpiredTokens removes the tokens that no longer work.
func RemoveExpiredTokens(v *View) Result {
	var result Result
	for t := range v.Image.DelegationTokens() {
		if !image.TokenExpired(t, v.Now) {
			continue
		}
		if len(result.Records) == maxRecords {
			result.Rest = RemoveExpiredTokens
			break
		}
		result.Records = append(result.Records, &records.RemoveDelegationToken{TokenID: t.TokenID})
	}
	return result
}

// checkOwner returns an error if the caller may not create tokens for this owner.
func (v *View) checkOwner(owner string) *kerr.Error {
	switch {
	case !v.Caller.MayUseTokens():
		return kerr.DelegationTokenRequestNotAllowed
	case !storable(owner):
		return kerr.InvalidRequest
	case owner == v.Caller.Principal:
		return nil
	}
	if denied := v.needs(access.CreateTokens, access.User(owner)); denied != nil {
		return denied.Err
	}
	return nil
}

// checkTokensEnabled returns an error without a key, or at a metadata.version without the records.
func (v *View) checkTokensEnabled() *kerr.Error {
	switch {
	case len(v.Settings.TokenKey) == 0:
		return kerr.DelegationTokenAuthDisabled
	case !v.level().HasDelegationTokens():
		return kerr.UnsupportedVersion
	}
	return nil
}

// tokenBySecret returns the token with this secret.
func (v *View) tokenBySecret(secret image.Secret) (*records.DelegationToken, *kerr.Error) {
	if err := v.checkTokensEnabled(); err != nil {
		return nil, err
	}
	if id, ok := v.Tokens.ID(secret); ok {
		if t, ok := v.Image.DelegationToken(id); ok {
			return t, nil
		}
	}
	return nil, kerr.DelegationTokenNotFound
}

// ownsOrRenews reports whether the caller may renew and expire a token.
func (v *View) ownsOrRenews(t *records.DelegationToken) bool {
	return t.Owner == v.Caller.Principal || slices.Contains(t.Renewers, v.Caller.Principal)
}

// endOf returns the end of the period that a client asks for, or of the limit if that is shorter.
// Zero and negative numbers ask for the limit. The limit's property counts before its setting,
// because people write the largest long for "never", which no Duration holds.
func (v *View) endOf(property string, limit time.Duration, asked int64) int64 {
	period := v.propertyNumber(property, limit.Milliseconds())
	if asked > 0 {
		period = min(period, asked)
	}
	now := v.Now.UnixMilli()
	return now + min(period, math.MaxInt64-now)
}

// expireAt returns the record that moves the expiry of a token.
func expireAt(t *records.DelegationToken, ms int64) []records.Record {
	moved := *t
	moved.ExpirationTimestamp = ms
	return []records.Record{&moved}
}
