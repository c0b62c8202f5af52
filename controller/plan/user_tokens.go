package plan

// This file plans the requests for delegation tokens, as Kafka's DelegationTokenControlManager does.
//
// A delegation token (KIP-48) lets a client authenticate as the token's owner. It works until its expiry, which the
// owner and the token's renewers can move, but never beyond the end of its lifetime. All times are in milliseconds.
//
// The log has everything but the secret of a token, see image.TokenHMAC. Requests name an existing token by its
// secret. Their responses have no field for a message, so the checks here return plain error codes.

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

// userType is the type of principal that renewers and named owners have. Authentication with a
// token always leads to such a principal.
const userType = "User"

// noTime is the time in a response that refuses the caller. The other refusals have 0.
const noTime = -1

const (
	// tokenMaxLifetimeProperty limits the time from the creation of a token to the end of its lifetime.
	tokenMaxLifetimeProperty = "delegation.token.max.lifetime.ms"
	// tokenExpiryProperty limits the time from the creation or renewal of a token to its expiry.
	tokenExpiryProperty = "delegation.token.expiry.time.ms"
)

// CreateDelegationToken (v1-3) creates a token for the caller, or for another owner (KIP-373).
func CreateDelegationToken(v *View, req *kmsg.CreateDelegationTokenRequest) Result {
	requester := v.Caller.Principal
	ownerType, ownerName := requestedTokenOwner(req, requester)
	owner := ownerType + ":" + ownerName

	// Even a refusal names the two principals.
	resp := req.ResponseKind().(*kmsg.CreateDelegationTokenResponse)
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName, _ = strings.Cut(requester, ":")
	resp.PrincipalType = ownerType
	resp.PrincipalName = ownerName

	if err := v.checkTokenOwner(owner); err != nil {
		resp.ErrorCode = err.Code
		resp.IssueTimestamp = noTime
		resp.ExpiryTimestamp = noTime
		resp.MaxTimestamp = noTime
		return Result{Response: resp}
	}
	if err := v.checkTokensEnabled(); err != nil {
		resp.ErrorCode = err.Code
		return Result{Response: resp}
	}
	if owner != requester && ownerType != userType {
		resp.ErrorCode = kerr.InvalidPrincipalType.Code
		return Result{Response: resp}
	}
	renewers, err := requestedTokenRenewers(req)
	if err != nil {
		resp.ErrorCode = err.Code
		return Result{Response: resp}
	}

	const longestAllowed = 0 // The request cannot ask for an earlier first expiry.
	endOfLifetime := v.endOfTokenPeriod(tokenMaxLifetimeProperty, v.Settings.TokenMaxLifetime, req.MaxLifetimeMillis)
	expiry := v.endOfTokenPeriod(tokenExpiryProperty, v.Settings.TokenExpiry, longestAllowed)
	token := &records.DelegationToken{
		TokenID:             records.RandomUUID(randomReader{v.Rand}).String(),
		Owner:               owner,
		Requester:           requester,
		Renewers:            renewers,
		IssueTimestamp:      v.Now.UnixMilli(),
		MaxTimestamp:        endOfLifetime,
		ExpirationTimestamp: min(expiry, endOfLifetime),
	}

	resp.TokenID = token.TokenID
	resp.HMAC = image.TokenHMAC(v.Settings.TokenKey, token.TokenID)
	resp.IssueTimestamp = token.IssueTimestamp
	resp.MaxTimestamp = token.MaxTimestamp
	resp.ExpiryTimestamp = token.ExpirationTimestamp
	return Result{Response: resp, Records: []records.Record{token}}
}

// requestedTokenOwner returns the two parts of the principal that is to own a new token. That is the requester, unless
// the request names an owner.
func requestedTokenOwner(req *kmsg.CreateDelegationTokenRequest, requester string) (principalType, name string) {
	namesOwner := req.OwnerPrincipalName != nil && *req.OwnerPrincipalName != ""
	if !namesOwner {
		principalType, name, _ = strings.Cut(requester, ":")
		return principalType, name
	}

	if req.OwnerPrincipalType != nil {
		principalType = *req.OwnerPrincipalType
	}
	return principalType, *req.OwnerPrincipalName
}

// requestedTokenRenewers returns the principals that may renew a new token, or the error of the first invalid one.
func requestedTokenRenewers(req *kmsg.CreateDelegationTokenRequest) ([]string, *kerr.Error) {
	renewers := make([]string, len(req.Renewers))
	for i, renewer := range req.Renewers {
		if renewer.PrincipalType != userType {
			return nil, kerr.InvalidPrincipalType
		}

		renewers[i] = renewer.PrincipalType + ":" + renewer.PrincipalName
		if !storable(renewers[i]) {
			return nil, kerr.InvalidRequest
		}
	}
	return renewers, nil
}

// RenewDelegationToken (v1-2) moves the expiry of a token, at most to the end of its lifetime.
func RenewDelegationToken(v *View, req *kmsg.RenewDelegationTokenRequest) Result {
	resp := req.ResponseKind().(*kmsg.RenewDelegationTokenResponse)
	if !v.Caller.MayUseTokens() {
		resp.ErrorCode = kerr.DelegationTokenRequestNotAllowed.Code
		resp.ExpiryTimestamp = noTime
		return Result{Response: resp}
	}

	token, err := v.tokenBySecret(req.HMAC)
	if err != nil {
		resp.ErrorCode = err.Code
		return Result{Response: resp}
	}
	if image.TokenExpired(token, v.Now) {
		resp.ErrorCode = kerr.DelegationTokenExpired.Code
		return Result{Response: resp}
	}
	if !v.ownsOrRenews(token) {
		resp.ErrorCode = kerr.DelegationTokenOwnerMismatch.Code
		return Result{Response: resp}
	}

	expiry := v.endOfTokenPeriod(tokenExpiryProperty, v.Settings.TokenExpiry, req.RenewTimeMillis)
	resp.ExpiryTimestamp = min(expiry, token.MaxTimestamp)
	return Result{Response: resp, Records: tokenExpiryRecords(token, resp.ExpiryTimestamp)}
}

// ExpireDelegationToken (v1-2) sets the time that a token has left. A negative time removes it.
func ExpireDelegationToken(v *View, req *kmsg.ExpireDelegationTokenRequest) Result {
	resp := req.ResponseKind().(*kmsg.ExpireDelegationTokenResponse)
	if !v.Caller.MayUseTokens() {
		resp.ErrorCode = kerr.DelegationTokenRequestNotAllowed.Code
		resp.ExpiryTimestamp = noTime
		return Result{Response: resp}
	}

	token, err := v.tokenBySecret(req.HMAC)
	if err != nil {
		resp.ErrorCode = err.Code
		return Result{Response: resp}
	}
	if !v.ownsOrRenews(token) {
		resp.ErrorCode = kerr.DelegationTokenOwnerMismatch.Code
		return Result{Response: resp}
	}

	now := v.Now.UnixMilli()
	if req.ExpiryPeriodMillis < 0 {
		resp.ExpiryTimestamp = now
		removal := &records.RemoveDelegationToken{TokenID: token.TokenID}
		return Result{Response: resp, Records: []records.Record{removal}}
	}

	// An expired token can be removed, but a new expiry would bring it back to life.
	if image.TokenExpired(token, v.Now) {
		resp.ErrorCode = kerr.DelegationTokenExpired.Code
		return Result{Response: resp}
	}
	lifetimeLeft := token.MaxTimestamp - now
	resp.ExpiryTimestamp = now + min(req.ExpiryPeriodMillis, lifetimeLeft)
	return Result{Response: resp, Records: tokenExpiryRecords(token, resp.ExpiryTimestamp)}
}

// RemoveExpiredTokens removes the tokens that no longer work. If they are too many for one operation, a further step
// removes the rest.
func RemoveExpiredTokens(v *View) Result {
	var result Result
	for token := range v.Image.DelegationTokens() {
		if !image.TokenExpired(token, v.Now) {
			continue
		}
		if len(result.Records) == maxRecords {
			result.Rest = RemoveExpiredTokens
			break
		}
		result.Records = append(result.Records, &records.RemoveDelegationToken{TokenID: token.TokenID})
	}
	return result
}

// checkTokenOwner returns an error if the caller may not create tokens for this owner. A token for somebody else lets
// its holder act as that user, so it needs the permission CreateTokens on the user.
func (v *View) checkTokenOwner(owner string) *kerr.Error {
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

// checkTokensEnabled returns an error if the controller has no key to derive secrets from, or if metadata.version has
// no records for tokens.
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

	id, indexed := v.Tokens.ID(secret)
	if !indexed {
		return nil, kerr.DelegationTokenNotFound
	}
	// The index can still have a token that an earlier plan has removed from the image.
	token, exists := v.Image.DelegationToken(id)
	if !exists {
		return nil, kerr.DelegationTokenNotFound
	}
	return token, nil
}

// ownsOrRenews reports whether the caller may renew and expire a token.
func (v *View) ownsOrRenews(token *records.DelegationToken) bool {
	return token.Owner == v.Caller.Principal || slices.Contains(token.Renewers, v.Caller.Principal)
}

// endOfTokenPeriod returns the end of a period that begins now. The period is the requested one, or the limit if that is
// shorter. Zero and negative numbers ask for the limit.
//
// The limit is given twice: as the name of its property, and as the setting that was read from it. The property counts
// first, because people write the largest long for "never", which no Duration holds.
func (v *View) endOfTokenPeriod(limitProperty string, limitSetting time.Duration, requestedMillis int64) int64 {
	period := v.propertyNumber(limitProperty, limitSetting.Milliseconds())
	if requestedMillis > 0 {
		period = min(period, requestedMillis)
	}

	now := v.Now.UnixMilli()
	longestWithoutOverflow := math.MaxInt64 - now
	return now + min(period, longestWithoutOverflow)
}

// tokenExpiryRecords returns the record that moves the expiry of a token. It is the whole token again, with that time.
func tokenExpiryRecords(token *records.DelegationToken, expiry int64) []records.Record {
	updated := *token // The image's own record must not change.
	updated.ExpirationTimestamp = expiry
	return []records.Record{&updated}
}
