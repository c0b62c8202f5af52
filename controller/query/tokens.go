package query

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
	asked := map[string]bool{}
	for _, o := range req.Owners {
		asked[o.PrincipalType+":"+o.PrincipalName] = true
	}
	size := q.startSizeCount()
	for t := range q.Image.DelegationTokens() {
		if req.Owners != nil && !involves(t, func(principal string) bool { return asked[principal] }) {
			continue
		}
		isCaller := func(principal string) bool { return principal == q.Caller.Principal }
		if !involves(t, isCaller) && !q.allowed(access.Describe, access.DelegationToken(t.TokenID)) &&
			!q.allowed(access.DescribeTokens, access.User(t.Owner)) {
			continue
		}
		if !size.fits(tokenBytes(t)) {
			return &kmsg.DescribeDelegationTokenResponse{Version: resp.Version, ErrorCode: errTooLarge.Code}
		}
		resp.TokenDetails = append(resp.TokenDetails, tokenDetail(t, q.TokenKey))
	}
	return resp
}

// involves reports whether one of the token's principals matches: its owner, its requester, or one
// of its renewers.
func involves(t *records.DelegationToken, match func(principal string) bool) bool {
	return match(t.Owner) || match(t.Requester) || slices.ContainsFunc(t.Renewers, match)
}

func tokenDetail(t *records.DelegationToken, key image.Secret) kmsg.DescribeDelegationTokenResponseTokenDetail {
	out := kmsg.NewDescribeDelegationTokenResponseTokenDetail()
	out.PrincipalType, out.PrincipalName, _ = strings.Cut(t.Owner, ":")
	out.TokenRequesterPrincipalType, out.TokenRequesterPrincipalName, _ = strings.Cut(t.Requester, ":")
	out.IssueTimestamp, out.ExpiryTimestamp, out.MaxTimestamp = t.IssueTimestamp, t.ExpirationTimestamp, t.MaxTimestamp
	out.TokenID, out.HMAC = t.TokenID, image.TokenHMAC(key, t.TokenID)
	for _, p := range t.Renewers {
		renewer := kmsg.NewDescribeDelegationTokenResponseTokenDetailRenewer()
		renewer.PrincipalType, renewer.PrincipalName, _ = strings.Cut(p, ":")
		out.Renewers = append(out.Renewers, renewer)
	}
	return out
}

// tokenBytes returns the encoded size of a token with its HMAC and three times.
func tokenBytes(t *records.DelegationToken) int {
	n := stringBytes(t.TokenID) + stringBytes(t.Owner) + stringBytes(t.Requester) + lengthBytes + sha512.Size + 3*8
	for _, p := range t.Renewers {
		n += lengthBytes + stringBytes(p)
	}
	return n
}
