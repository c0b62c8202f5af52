package plan

import (
	"fmt"
	"strings"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// storyTokenKey is the secret key of each story's cluster.
const storyTokenKey = "story-key"

// asClient plans a request that a broker forwards for a client. The argument as has its principal.
// With token-login the client logged in with a token. With direct it has no broker in between.
func asClient[R any](s *story, a args, plan func(*View, R) Result, req R) Result {
	return s.do(func(v *View) Result {
		v.Caller = access.Caller{Principal: a.text("as", "User:alice"), TokenAuthenticated: a.has("token-login")}
		if !a.has("direct") {
			v.Caller.Forwarder = "192.0.2.1"
		}
		return plan(v, req)
	})
}

// wait ms=1000: moves the clock.
func (s *story) cmdWait(d *datadriven.TestData) string {
	s.now = s.now.Add(time.Duration(args{s.tb, d}.number("ms", 0)) * time.Millisecond)
	return ""
}

// create-token [as=User:alice] [owner=User:bob] [renewer=User:carol …] [lifetime=1000] [version=3]:
// sends CreateDelegationToken.
func (s *story) cmdCreateToken(d *datadriven.TestData) string {
	a := args{s.tb, d}
	req := kmsg.NewPtrCreateDelegationTokenRequest()
	req.Version = int16(a.number("version", 3))
	req.MaxLifetimeMillis = a.number("lifetime", 0)
	if a.has("owner") {
		kind, name, _ := strings.Cut(a.text("owner", ""), ":")
		req.OwnerPrincipalType, req.OwnerPrincipalName = &kind, &name
	}
	for _, arg := range d.CmdArgs {
		if arg.Key == "renewer" {
			kind, name, _ := strings.Cut(arg.Vals[0], ":")
			req.Renewers = append(req.Renewers, kmsg.CreateDelegationTokenRequestRenewer{
				PrincipalType: kind, PrincipalName: name,
			})
		}
	}
	r := asClient(s, a, CreateDelegationToken, req)
	resp := r.Response.(*kmsg.CreateDelegationTokenResponse)
	if resp.ErrorCode == 0 && string(resp.HMAC) != string(image.TokenHMAC(s.settings.TokenKey, resp.TokenID)) {
		s.tb.Errorf("%s: the HMAC does not belong to the token", d.Pos)
	}
	return s.tokenText(r, resp.ErrorCode, fmt.Sprintf(" owner=%s:%s requester=%s:%s expiry=%s max=%s",
		resp.PrincipalType, resp.PrincipalName, resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName,
		s.since(resp.ExpiryTimestamp), s.since(resp.MaxTimestamp)))
}

// renew-token ID [as=User:alice] [ms=1000]: sends RenewDelegationToken.
func (s *story) cmdRenewToken(d *datadriven.TestData) string {
	a := args{s.tb, d}
	req := kmsg.NewPtrRenewDelegationTokenRequest()
	req.HMAC, req.RenewTimeMillis = image.TokenHMAC(s.settings.TokenKey, d.CmdArgs[0].Key), a.number("ms", 0)
	r := asClient(s, a, RenewDelegationToken, req)
	resp := r.Response.(*kmsg.RenewDelegationTokenResponse)
	return s.tokenText(r, resp.ErrorCode, " expiry="+s.since(resp.ExpiryTimestamp))
}

// expire-token ID [as=User:alice] [ms=-1]: sends ExpireDelegationToken.
func (s *story) cmdExpireToken(d *datadriven.TestData) string {
	a := args{s.tb, d}
	req := kmsg.NewPtrExpireDelegationTokenRequest()
	req.HMAC, req.ExpiryPeriodMillis = image.TokenHMAC(s.settings.TokenKey, d.CmdArgs[0].Key), a.number("ms", -1)
	r := asClient(s, a, ExpireDelegationToken, req)
	resp := r.Response.(*kmsg.ExpireDelegationTokenResponse)
	return s.tokenText(r, resp.ErrorCode, " expiry="+s.since(resp.ExpiryTimestamp))
}

// tokenText returns the text of a result.
func (s *story) tokenText(r Result, errorCode int16, response string) string {
	out := code(errorCode) + response + "\n"
	for _, rec := range r.Records {
		out += "  " + s.short(rec) + "\n"
	}
	return out
}

// since returns a time as the distance from now. Small numbers are not times.
func (s *story) since(ms int64) string {
	if ms <= 0 {
		return fmt.Sprint(ms)
	}
	d := time.UnixMilli(ms).Sub(s.now)
	if d < 0 {
		return d.String()
	}
	return "+" + d.String()
}

func (s *story) tokenRecord(r *records.DelegationToken) string {
	out := fmt.Sprintf("DelegationToken(%s owner=%s", r.TokenID, r.Owner)
	if r.Requester != r.Owner {
		out += " requester=" + r.Requester
	}
	if len(r.Renewers) > 0 {
		out += " renewers=" + strings.Join(r.Renewers, ",")
	}
	return out + fmt.Sprintf(" issued=%s expiry=%s max=%s)",
		s.since(r.IssueTimestamp), s.since(r.ExpirationTimestamp), s.since(r.MaxTimestamp))
}
