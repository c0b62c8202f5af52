package controller

// This file tells a client of a broker as whom that broker knows it. The controllers ask that about their own connections.

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/report"
)

// describeBrokerClient answers a forwarded DescribeQuorum with report.ClientTag, and returns nil for any other request. It needs
// no permission, because the response has only the caller's own principal and host.
func describeBrokerClient(from access.Caller, req kmsg.Request) kmsg.Response {
	describe, isDescribeQuorum := req.(*kmsg.DescribeQuorumRequest)
	if !isDescribeQuorum || from.Forwarder == "" || !hasTag(describe, report.ClientTag) {
		return nil
	}

	resp := describe.ResponseKind().(*kmsg.DescribeQuorumResponse)
	client, _ := json.Marshal(report.BrokerClient{Principal: from.Principal, Host: from.Host}) // Plain data cannot fail to encode.
	resp.UnknownTags.Set(report.ClientTag, client)
	return resp
}
