package query

import (
	"regexp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records"
)

// softwareName matches the valid names and versions of client software (KIP-511).
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9]([a-zA-Z0-9.-]*[a-zA-Z0-9])?$`)

// APIVersions (v0-5) returns the supported APIs and the features of the cluster. It reads nothing
// but the image, because brokers ask at each connection.
//
// Version 3 added the features (KIP-584), and version 4 the features that may be off. Older clients
// cannot read a supported level of 0. Since version 5 a client can name the node that it expects
// (KIP-1242). If another node has its address now, the client must bootstrap again.
func APIVersions(q *Context, req *kmsg.ApiVersionsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
	if err := q.checkClient(req); err != nil {
		resp.ErrorCode = err.Code
		return resp
	}
	for _, v := range q.Versions {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{
			ApiKey: v.Key, MinVersion: v.Min, MaxVersion: v.Max,
		})
	}
	if req.Version < 3 {
		return resp
	}
	for _, f := range records.SupportedFeatures() {
		if f.Min > 0 || req.Version >= 4 {
			resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{
				Name: f.Name, MinVersion: f.Min, MaxVersion: f.Max,
			})
		}
	}
	finalized := func(name string, level int16) {
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{
			Name: name, MinVersionLevel: level, MaxVersionLevel: level,
		})
	}
	for name, level := range q.Image.Features() {
		finalized(name, level)
	}
	if level := q.Image.KRaftVersion(); level > 0 {
		finalized(records.FeatureKRaftVersion, level)
	}
	resp.FinalizedFeaturesEpoch = q.Image.EndOffset() - 1
	return resp
}

// checkClient refuses a client without a valid name, and one that expects another node.
func (q *Context) checkClient(req *kmsg.ApiVersionsRequest) *kerr.Error {
	if req.Version < 3 {
		return nil
	}
	named := softwareName.MatchString(req.ClientSoftwareName) && softwareName.MatchString(req.ClientSoftwareVersion)
	if !named {
		return kerr.InvalidRequest
	}
	if req.Version < 5 {
		return nil
	}
	switch known := req.ClusterID != nil; {
	case known != (req.NodeID != -1): // a client must send both or none
		return kerr.InvalidRequest
	case known && (*req.ClusterID != q.ClusterID || req.NodeID != q.NodeID):
		return kerr.RebootstrapRequired
	}
	return nil
}

// A client with SASL settings that connects to a listener without SASL gets a clear error. Apache's
// PLAINTEXT listeners answer in the same way.

// SASLHandshake (v0-1) refuses the mechanism.
func SASLHandshake(_ *Context, req *kmsg.SASLHandshakeRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	resp.ErrorCode = kerr.IllegalSaslState.Code
	return resp
}

// SASLAuthenticate (v0-2) refuses the credentials.
func SASLAuthenticate(_ *Context, req *kmsg.SASLAuthenticateRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	message := "SASL is not enabled on this listener; connect without it."
	resp.ErrorCode, resp.ErrorMessage = kerr.IllegalSaslState.Code, &message
	return resp
}
