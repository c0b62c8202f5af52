package controller

import (
	"encoding/binary"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/wire/reply"
)

// anonymous is User:ANONYMOUS in the encoding of Apache's default principal builder.
var anonymous = append(append([]byte{0, 0, 5}, "User\x0aANONYMOUS"...), 0, 0)

// forward returns a request in an envelope, as a broker sends it.
func forward(req kmsg.Request) *kmsg.EnvelopeRequest {
	data := binary.BigEndian.AppendUint16(nil, uint16(req.Key()))
	data = binary.BigEndian.AppendUint16(data, uint16(req.GetVersion()))
	data = binary.BigEndian.AppendUint32(data, 77)
	data = kbin.AppendNullableString(data, kmsg.StringPtr("adminclient-1"))
	if req.IsFlexible() {
		data = append(data, 0)
	}
	env := kmsg.NewPtrEnvelopeRequest()
	env.RequestData = req.AppendTo(data)
	env.RequestPrincipal = anonymous
	env.ClientHostAddress = []byte{127, 0, 0, 1}
	return env
}

func unregisterRequest(id int32) *kmsg.UnregisterBrokerRequest {
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = id
	return req
}

func send(t *testing.T, c *Controller, env *kmsg.EnvelopeRequest) *kmsg.EnvelopeResponse {
	t.Helper()
	resp, err := c.Handle(t.Context(), access.Caller{Host: "127.0.0.1"}, env)
	if err != nil {
		t.Fatal(err)
	}
	if answered, ok := resp.(*reply.Forwarded); ok {
		return answered.EnvelopeResponse
	}
	return resp.(*kmsg.EnvelopeResponse)
}

func TestEnvelopeCarriesTheResponse(t *testing.T) {
	c, _ := start(t)
	register(t, c, 101)
	resp := send(t, c, forward(unregisterRequest(101)))
	if resp.ErrorCode != 0 || len(resp.ResponseData) < 5 || binary.BigEndian.Uint32(resp.ResponseData) != 77 {
		t.Fatalf("%+v", resp)
	}
	inner := kmsg.NewPtrUnregisterBrokerResponse()
	if err := inner.ReadFrom(resp.ResponseData[5:]); err != nil || inner.ErrorCode != 0 {
		t.Fatalf("%+v, %v", inner, err)
	}
	if _, ok := c.Image().Broker(101); ok {
		t.Error("the broker is still registered")
	}
}

// TestEnvelopeNamesAnotherController forwards requests to a node that does not lead. Only the
// envelope's own error makes a broker look for another controller.
func TestEnvelopeNamesAnotherController(t *testing.T) {
	c, l := start(t)
	l.elect(2)
	onLoop(c, c.leadershipChanged)
	for key, row := range apis {
		if !row.forwardable {
			continue
		}
		req := kmsg.RequestForKey(key)
		req.SetVersion(row.maxVersion)
		if key == kmsg.DescribeQuorum.Int16() {
			req = describeQuorumRequest()
		}
		resp := send(t, c, forward(req))
		away := resp.ErrorCode == kerr.NotController.Code
		if away != (row.query == nil) || away != (resp.ResponseData == nil) {
			t.Errorf("%s: %+v", kmsg.NameForKey(key), resp)
		}
	}
}

func TestEnvelopeRefusals(t *testing.T) {
	c, _ := start(t)
	badPrincipal := forward(unregisterRequest(1))
	badPrincipal.RequestPrincipal = []byte{0, 1, 2}
	endless := forward(unregisterRequest(1)) // a principal with the length of four billion tags
	endless.RequestPrincipal = append(append([]byte{0, 0, 5}, "User\x0aANONYMOUS"...), 0, 0xff, 0xff, 0xff, 0xff, 0x0f)
	badAddress := forward(unregisterRequest(1))
	badAddress.ClientHostAddress = []byte{1, 2, 3}
	cut := forward(unregisterRequest(1))
	cut.RequestData = cut.RequestData[:6]
	cutBody := forward(unregisterRequest(1))
	cutBody.RequestData = cutBody.RequestData[:len(cutBody.RequestData)-3]
	endlessBody := forward(unregisterRequest(1)) // a body that claims four billion tags
	withoutTags := endlessBody.RequestData[:len(endlessBody.RequestData)-1]
	endlessBody.RequestData = append(withoutTags, 0xff, 0xff, 0xff, 0xff, 0x0f)
	unknown := forward(unregisterRequest(1))
	binary.BigEndian.PutUint16(unknown.RequestData[2:], 99)
	nested := forward(forward(unregisterRequest(1)))
	for name, tc := range map[string]struct {
		env  *kmsg.EnvelopeRequest
		code int16
	}{
		"principal":       {badPrincipal, kerr.PrincipalDeserializationFailure.Code},
		"endless tags":    {endless, kerr.PrincipalDeserializationFailure.Code},
		"address":         {badAddress, kerr.InvalidRequest.Code},
		"cut header":      {cut, kerr.UnsupportedVersion.Code},
		"cut body":        {cutBody, kerr.UnsupportedVersion.Code},
		"endless body":    {endlessBody, kerr.UnsupportedVersion.Code},
		"unknown version": {unknown, kerr.UnsupportedVersion.Code},
		"not forwardable": {nested, kerr.InvalidRequest.Code},
	} {
		if resp := send(t, c, tc.env); resp.ErrorCode != tc.code {
			t.Errorf("%s: %v, want %v", name, kerr.ErrorForCode(resp.ErrorCode), kerr.ErrorForCode(tc.code))
		}
	}
}

func TestEnvelopeMayHaveAPrincipalWithoutAName(t *testing.T) {
	c, _ := start(t)
	register(t, c, 101)
	env := forward(unregisterRequest(101))
	env.RequestPrincipal = append(append([]byte{0, 0, 5}, "User\x01"...), 0, 0)
	if principal, _, err := decodePrincipal(env.RequestPrincipal); principal != "User:" || err != nil {
		t.Errorf("%q, %v", principal, err)
	}
	resp := send(t, c, env)
	if _, registered := c.Image().Broker(101); resp.ErrorCode != 0 || registered {
		t.Errorf("%+v; the broker is still registered: %v", resp, registered)
	}
}

// Brokers of Kafka 3.9 forward versions that Kafka 4 has dropped, but only those that the controller lists.
func TestEnvelopeAcceptsEachVersionThatBrokersAreOffered(t *testing.T) {
	c, _ := start(t)
	lowestFor := func(clientID string) map[int16]int16 {
		lowest := map[int16]int16{}
		for _, v := range versionsFor(access.Caller{ClientID: clientID}) {
			lowest[v.Key] = v.Min
		}
		return lowest
	}

	ofBrokers, ofClients := lowestFor("101"), lowestFor("adminclient-1")
	for _, key := range []kmsg.Key{
		kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreateACLs, kmsg.DeleteACLs,
		kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken,
	} {
		if ofBrokers[key.Int16()] != 0 || ofClients[key.Int16()] == 0 {
			t.Errorf("%s: brokers are offered version %d, and clients %d", key.Name(), ofBrokers[key.Int16()], ofClients[key.Int16()])
		}

		req := key.Request() // It has version 0.
		resp := send(t, c, forward(req))
		if resp.ErrorCode != 0 || req.ResponseKind().ReadFrom(resp.ResponseData[4:]) != nil {
			t.Errorf("%s in an envelope: %+v", key.Name(), resp)
		}
		if _, err := c.Handle(t.Context(), access.Caller{}, req); err == nil {
			t.Errorf("%s v0 is served without an envelope", key.Name())
		}
	}
}

// Strimzi's principal builder attaches the client's OAuth token in the tagged field 575.
func TestPrincipalMayHaveATaggedField(t *testing.T) {
	token := make([]byte, 40_000)
	data := append([]byte("\x00\x00\x05User\x06alice\x00"), 1) // The last byte is the number of tagged fields.
	data = binary.AppendUvarint(data, 575)
	data = binary.AppendUvarint(data, uint64(len(token)))

	principal, usedToken, err := decodePrincipal(append(data, token...))
	if principal != "User:alice" || usedToken || err != nil {
		t.Errorf("got %q, %t, %v", principal, usedToken, err)
	}
}
