package query

// This file answers DescribeDelegationToken (KIP-48). A principal is a text such as "User:alice".

import (
	"crypto/sha512"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// DescribeDelegationToken (v1-3) lists delegation tokens with their secrets, either all of them or
// those of some principals. Callers see the tokens that they own, requested or renew. For other
// tokens they need a permission. Brokers answer this request themselves, so it only comes from
// clients of this node.
func DescribeDelegationToken(q *Context, req *kmsg.DescribeDelegationTokenRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeDelegationTokenResponse)
	switch {
	case !q.Caller.MayUseTokens():
		resp.ErrorCode = kerr.DelegationTokenRequestNotAllowed.Code
		return resp
	case len(q.TokenKey) == 0:
		resp.ErrorCode = kerr.DelegationTokenAuthDisabled.Code
		return resp
	}

	// A null list of owners asks for all tokens, and an empty one for none.
	wantsAll := req.Owners == nil
	asked := map[string]bool{}
	for _, owner := range req.Owners {
		asked[owner.PrincipalType+":"+owner.PrincipalName] = true
	}
	isAsked := func(principal string) bool { return asked[principal] }

	size := q.startSizeCount()
	for token := range q.Image.DelegationTokens() {
		wanted := wantsAll || involves(token, isAsked)
		if !wanted || !q.maySeeToken(token) {
			continue
		}

		size.add(tokenBytes(token))
		if size.exceeded() {
			return &kmsg.DescribeDelegationTokenResponse{Version: resp.Version, ErrorCode: errTooLarge.Code}
		}
		resp.TokenDetails = append(resp.TokenDetails, tokenDetail(token, q.TokenKey))
	}
	return resp
}

// maySeeToken reports whether the caller may get a token. The response has its secret, with which anybody can log in as
// its owner. So a caller that has no part in the token needs a permission for it, or for all tokens of its owner.
func (q *Context) maySeeToken(t *records.DelegationToken) bool {
	return q.Authorizer.Permits(q.Image, q.Caller, access.Describe, access.DelegationToken(t.TokenID)).Allowed
}

// involves reports whether one of the token's principals matches: its owner, its requester, or one
// of its renewers.
func involves(t *records.DelegationToken, match func(principal string) bool) bool {
	return match(t.Owner) || match(t.Requester) || slices.ContainsFunc(t.Renewers, match)
}

// tokenDetail returns the entry of a token in the response, with the secret that follows from the key.
func tokenDetail(t *records.DelegationToken, key image.Secret) kmsg.DescribeDelegationTokenResponseTokenDetail {
	detail := kmsg.NewDescribeDelegationTokenResponseTokenDetail()
	detail.PrincipalType, detail.PrincipalName, _ = strings.Cut(t.Owner, ":")
	detail.TokenRequesterPrincipalType, detail.TokenRequesterPrincipalName, _ = strings.Cut(t.Requester, ":")
	detail.IssueTimestamp = t.IssueTimestamp
	detail.ExpiryTimestamp = t.ExpirationTimestamp
	detail.MaxTimestamp = t.MaxTimestamp
	detail.TokenID = t.TokenID
	detail.HMAC = image.TokenHMAC(key, t.TokenID)

	for _, principal := range t.Renewers {
		renewer := kmsg.NewDescribeDelegationTokenResponseTokenDetailRenewer()
		renewer.PrincipalType, renewer.PrincipalName, _ = strings.Cut(principal, ":")
		detail.Renewers = append(detail.Renewers, renewer)
	}
	return detail
}

// tokenBytes returns the encoded size of a token with its secret.
func tokenBytes(t *records.DelegationToken) int {
	const secretBytes = lengthBytes + sha512.Size
	const timestampBytes = 3 * int64Bytes // when it was issued, when it expires, and when it does at the latest

	n := stringBytes(t.TokenID) + stringBytes(t.Owner) + stringBytes(t.Requester) + secretBytes + timestampBytes
	for _, renewer := range t.Renewers {
		n += lengthBytes + stringBytes(renewer) // Its type and its name each have a length.
	}
	return n
}
