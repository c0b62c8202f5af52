package plan

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// TestManyExpiredTokensTakeSteps removes more tokens than one operation may.
func TestManyExpiredTokensTakeSteps(t *testing.T) {
	s := newStory(t)
	var tokens []records.Record
	for i := range maxRecords {
		tokens = append(tokens, &records.DelegationToken{TokenID: fmt.Sprint(i), Owner: "User:a"})
	}
	s.write(tokens...)
	s.write(&records.DelegationToken{TokenID: "last", Owner: "User:a"})

	r := s.do(RemoveExpiredTokens)
	if len(r.Records) != maxRecords || r.Rest == nil {
		t.Fatalf("the first step removes %d tokens", len(r.Records))
	}
	if r = s.do(r.Rest); len(r.Records) != 1 || r.Rest != nil {
		t.Fatalf("the second step removes %d tokens", len(r.Records))
	}
	for token := range s.image.DelegationTokens() {
		t.Errorf("token %s is left", token.TokenID)
	}
}

// TestPrincipalsOfTokensFitRecords sends names that a record cannot hold. The name and its type
// count together.
func TestPrincipalsOfTokensFitRecords(t *testing.T) {
	s := newStory(t)
	for name, want := range map[string]*kerr.Error{
		strings.Repeat("n", maxStringBytes-len("User:")):   nil,
		strings.Repeat("n", maxStringBytes-len("User:")+1): kerr.InvalidRequest,
		"\xff": kerr.InvalidRequest,
	} {
		owner, renewer := kmsg.NewPtrCreateDelegationTokenRequest(), kmsg.NewPtrCreateDelegationTokenRequest()
		owner.OwnerPrincipalType, owner.OwnerPrincipalName = kmsg.StringPtr(userType), &name
		renewer.Renewers = []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: userType, PrincipalName: name}}
		for _, req := range []*kmsg.CreateDelegationTokenRequest{owner, renewer} {
			r := s.do(func(v *View) Result {
				v.Caller = access.Caller{Principal: "User:alice"}
				return CreateDelegationToken(v, req)
			})
			code := r.Response.(*kmsg.CreateDelegationTokenResponse).ErrorCode
			if got := kerr.TypedErrorForCode(code); got != want {
				t.Errorf("%d bytes: %v, want %v", len(name), got, want)
			}
		}
	}
}

func TestTokensLastAsLongAsThePropertiesSay(t *testing.T) {
	const millennium = 1000 * 365 * 24 * 3600 * 1000
	s := newStory(t)
	alice := func(v *View) *View {
		v.Caller = access.Caller{Principal: "User:alice"}
		return v
	}
	now := s.now.UnixMilli()
	for limit, want := range map[int64]int64{millennium: now + millennium, math.MaxInt64: math.MaxInt64} {
		s.settings.Properties["delegation.token.max.lifetime.ms"] = fmt.Sprint(limit)
		s.settings.Properties["delegation.token.expiry.time.ms"] = fmt.Sprint(limit)
		token := s.do(func(v *View) Result {
			return CreateDelegationToken(alice(v), &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: math.MaxInt64})
		}).Response.(*kmsg.CreateDelegationTokenResponse)
		renewed := s.do(func(v *View) Result {
			return RenewDelegationToken(alice(v), &kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC})
		}).Response.(*kmsg.RenewDelegationTokenResponse)
		moved := s.do(func(v *View) Result {
			return ExpireDelegationToken(alice(v),
				&kmsg.ExpireDelegationTokenRequest{HMAC: token.HMAC, ExpiryPeriodMillis: math.MaxInt64})
		}).Response.(*kmsg.ExpireDelegationTokenResponse)
		got := [...]int64{token.MaxTimestamp, token.ExpiryTimestamp, renewed.ExpiryTimestamp, moved.ExpiryTimestamp}
		if got != [...]int64{want, want, want, want} {
			t.Errorf("with a limit of %d the token ends at %d, want %d", limit, got, want)
		}
		if stored, ok := s.image.DelegationToken(token.TokenID); !ok || image.TokenExpired(stored, s.now.AddDate(900, 0, 0)) {
			t.Errorf("with a limit of %d the token does not last 900 years: %+v", limit, stored)
		}
	}
}
