package query

// This file answers DescribeUserScramCredentials. A user has at most one credential for each SCRAM mechanism.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"slices"

	"yakt/controller/image"
	"yakt/records/text/errortext"
)

// DescribeUserScramCredentials (v0) returns the mechanisms and iterations of users (KIP-554), and
// never a salt or key. Without a list of users it returns all of them.
//
// Apache's controllers advertise this API but do not serve it. This node responds like a broker.
func DescribeUserScramCredentials(q *Context, req *kmsg.DescribeUserSCRAMCredentialsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeUserSCRAMCredentialsResponse)
	resp.Results = []kmsg.DescribeUserSCRAMCredentialsResponseResult{}
	if len(req.Users) == 0 {
		q.addAllScramUsers(resp)
		return resp
	}

	// Each user gets one result, at the place where the request names it first.
	occurrences := make(map[string]int, len(req.Users))
	for _, user := range req.Users {
		occurrences[user.Name]++
	}
	var messages errortext.Budget
	resp.Results = slices.Grow(resp.Results, len(occurrences))
	for _, user := range req.Users {
		count, unanswered := occurrences[user.Name]
		if !unanswered {
			continue
		}
		delete(occurrences, user.Name)

		repeated := count > 1
		result := q.scramUser(user.Name, repeated)
		result.ErrorMessage = messages.Keep(result.ErrorMessage)
		resp.Results = append(resp.Results, result)
	}
	return resp
}

// scramCredentialBytes is what a credential counts for in the size of a response, besides the name of its user.
const scramCredentialBytes = 16

// addAllScramUsers adds a result for each user. If they do not fit, the response gets an error instead.
func (q *Context) addAllScramUsers(resp *kmsg.DescribeUserSCRAMCredentialsResponse) {
	size := q.startSizeCount()

	// The image has the credentials of a user next to each other, so a result ends where another user comes.
	var result *kmsg.DescribeUserSCRAMCredentialsResponseResult
	for credential := range q.Image.ScramCredentials() {
		size.add(stringBytes(credential.User) + scramCredentialBytes)
		if size.exceeded() {
			message := size.tooLargeMessage("ask for fewer users")
			resp.ErrorCode = errTooLarge.Code
			resp.ErrorMessage = &message
			resp.Results = nil
			return
		}

		if result == nil || result.User != credential.User {
			resp.Results = append(resp.Results, kmsg.NewDescribeUserSCRAMCredentialsResponseResult())
			result = &resp.Results[len(resp.Results)-1]
			result.User = credential.User
		}
		result.CredentialInfos = append(result.CredentialInfos, scramInfo(credential))
	}
}

// scramUser returns the result for one user of the request. It is an error if the request has repeated the user.
func (q *Context) scramUser(name string, repeated bool) kmsg.DescribeUserSCRAMCredentialsResponseResult {
	result := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
	result.User = name
	refuse := func(err *kerr.Error, message string) kmsg.DescribeUserSCRAMCredentialsResponseResult {
		result.ErrorCode = err.Code
		result.ErrorMessage = &message
		return result
	}

	if repeated {
		return refuse(kerr.DuplicateResource, "The request contains this user more than once; send it once.")
	}

	for _, mechanism := range []int8{image.ScramSHA256, image.ScramSHA512} {
		if credential, ok := q.Image.ScramCredential(name, mechanism); ok {
			result.CredentialInfos = append(result.CredentialInfos, scramInfo(credential))
		}
	}
	if len(result.CredentialInfos) == 0 {
		return refuse(kerr.ResourceNotFound, "The user has no SCRAM credential; check the name.")
	}
	return result
}

// scramInfo returns the parts of a credential that are no secret.
func scramInfo(credential *image.ScramCredential) kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo {
	info := kmsg.NewDescribeUserSCRAMCredentialsResponseResultCredentialInfo()
	info.Mechanism = credential.Mechanism
	info.Iterations = credential.Iterations
	return info
}
