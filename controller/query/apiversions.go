package query

// This file answers the requests with which a client begins a connection: ApiVersions, and those of SASL on a listener
// that has no SASL.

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
// (KIP-1242). If another node has its address now, the client must bootstrap again. This node also
// answers for the dummy brokers at its address.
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

	if req.Version >= 3 {
		addSupportedFeatures(resp, req.Version)
		q.addFinalizedFeatures(resp)
	}
	return resp
}

// addSupportedFeatures adds the levels of each feature that this release supports.
func addSupportedFeatures(resp *kmsg.ApiVersionsResponse, version int16) {
	clientReadsLevelZero := version >= 4
	for _, f := range records.SupportedFeatures() {
		if f.Min > 0 || clientReadsLevelZero {
			resp.SupportedFeatures = append(resp.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{
				Name: f.Name, MinVersion: f.Min, MaxVersion: f.Max,
			})
		}
	}
}

// addFinalizedFeatures adds the level of each feature that is on in the cluster. Their epoch is the last offset of the image.
func (q *Context) addFinalizedFeatures(resp *kmsg.ApiVersionsResponse) {
	add := func(name string, level int16) {
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, kmsg.ApiVersionsResponseFinalizedFeature{
			Name: name, MinVersionLevel: level, MaxVersionLevel: level,
		})
	}

	for name, level := range q.Image.Features() {
		add(name, level)
	}
	// kraft.version comes from control records, so it is not among the others.
	kraftVersion := q.Image.KRaftVersion()
	if kraftVersion > 0 {
		add(records.FeatureKRaftVersion, kraftVersion)
	}

	resp.FinalizedFeaturesEpoch = q.Image.EndOffset() - 1
}

// checkClient refuses a client without a valid name, and one that expects another node.
func (q *Context) checkClient(req *kmsg.ApiVersionsRequest) *kerr.Error {
	if req.Version < 3 {
		return nil // The request has no name.
	}
	validName := softwareName.MatchString(req.ClientSoftwareName) && softwareName.MatchString(req.ClientSoftwareVersion)
	if !validName {
		return kerr.InvalidRequest
	}

	if req.Version < 5 {
		return nil // The request cannot say which node the client expects.
	}
	namesCluster := req.ClusterID != nil
	namesNode := req.NodeID != unknownNode
	if namesCluster != namesNode {
		return kerr.InvalidRequest // A client must send both or none.
	}
	if !namesCluster {
		return nil
	}

	if *req.ClusterID != q.ClusterID || !q.answersFor(req.NodeID) {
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
	resp.ErrorCode = kerr.IllegalSaslState.Code
	resp.ErrorMessage = &message
	return resp
}
