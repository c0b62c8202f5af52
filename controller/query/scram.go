package query

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

// DescribeUserScramCredentials (v0) returns the mechanisms and iterations of users (KIP-554), and
// never a salt or key. Without a list of users it returns all of them.
//
// Apache's controllers advertise this API but do not serve it. This node responds like a broker.
func DescribeUserScramCredentials(q *Context, req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeUserSCRAMCredentialsResponse)
	resp.Results = []kmsg.DescribeUserSCRAMCredentialsResponseResult{}
	if len(req.Users) == 0 {
		return q.allScramUsers(resp)
	}
	times := make(map[string]int, len(req.Users)) // how often the request has a user; 0: answered
	for _, u := range req.Users {
		times[u.Name]++
	}
	for _, u := range req.Users {
		if times[u.Name] > 0 {
			resp.Results = append(resp.Results, q.scramUser(u.Name, times[u.Name] > 1))
			times[u.Name] = 0
		}
	}
	return resp
}

// allScramUsers adds all users. The image has the credentials of a user next to each other.
func (q *Context) allScramUsers(resp *kmsg.DescribeUserSCRAMCredentialsResponse) kmsg.Response {
	size := q.startSizeCount()
	for c := range q.Image.ScramCredentials() {
		last := len(resp.Results) - 1
		if last < 0 || resp.Results[last].User != c.User {
			out := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
			out.User = c.User
			resp.Results = append(resp.Results, out)
			last++
		}
		if !size.fits(stringBytes(c.User) + 16) {
			message := size.tooLargeMessage("ask for fewer users")
			resp.ErrorCode, resp.ErrorMessage, resp.Results = errTooLarge.Code, &message, nil
			return resp
		}
		resp.Results[last].CredentialInfos = append(resp.Results[last].CredentialInfos, scramInfo(c))
	}
	return resp
}

// scramUser returns the answer for one user of the request.
func (q *Context) scramUser(name string, repeated bool) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	out := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
	out.User = name
	fail := func(e *kerr.Error, message string) kmsg.DescribeUserSCRAMCredentialsResponseResult {
		out.ErrorCode, out.ErrorMessage = e.Code, &message
		return out
	}
	if repeated {
		return fail(kerr.DuplicateResource, "The request contains this user more than once; send it once.")
	}
	for _, mechanism := range []int8{image.ScramSHA256, image.ScramSHA512} {
		if c, ok := q.Image.ScramCredential(name, mechanism); ok {
			out.CredentialInfos = append(out.CredentialInfos, scramInfo(c))
		}
	}
	if len(out.CredentialInfos) == 0 {
		return fail(kerr.ResourceNotFound, "The user has no SCRAM credential; check the name.")
	}
	return out
}

func scramInfo(c *image.ScramCredential) kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo {
	out := kmsg.NewDescribeUserSCRAMCredentialsResponseResultCredentialInfo()
	out.Mechanism, out.Iterations = c.Mechanism, c.Iterations
	return out
}
