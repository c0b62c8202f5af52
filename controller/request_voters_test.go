package controller

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// addVoterRequest returns the request to add fakeVoter(id).
func addVoterRequest(id int32) *kmsg.AddRaftVoterRequest {
	v := fakeVoter(id, "new.example")
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.Version, req.TimeoutMillis = 1, 20_000
	req.VoterID, req.VoterDirectoryID = v.ID, v.DirectoryID
	for _, e := range v.Endpoints {
		l := kmsg.NewAddRaftVoterRequestListener()
		l.Name, l.Host, l.Port = e.Name, e.Host, e.Port
		req.Listeners = append(req.Listeners, l)
	}
	return req
}

func removeVoterRequest(id int32) *kmsg.RemoveRaftVoterRequest {
	req := kmsg.NewPtrRemoveRaftVoterRequest()
	req.VoterID, req.VoterDirectoryID = id, fakeVoter(id, "").DirectoryID
	return req
}

// changeVoters sends a request and returns its message and error.
func changeVoters(t *testing.T, c *Controller, req kmsg.Request) (string, error) {
	t.Helper()
	resp, err := c.Handle(t.Context(), access.Caller{Principal: "User:ANONYMOUS"}, req)
	if err != nil {
		t.Fatal(err)
	}
	var code int16
	var message *string
	switch resp := resp.(type) {
	case *kmsg.AddRaftVoterResponse:
		code, message = resp.ErrorCode, resp.ErrorMessage
	case *kmsg.RemoveRaftVoterResponse:
		code, message = resp.ErrorCode, resp.ErrorMessage
	}
	if (code == 0) != (message == nil) {
		t.Errorf("%v with message %v", kerr.ErrorForCode(code), message)
	}
	if message == nil {
		return "", nil
	}
	return *message, kerr.ErrorForCode(code)
}

// loggedVoters returns the ids of the voters in the KRaftVoters record.
func loggedVoters(c *Controller) (ids []int32) {
	for _, v := range c.Image().Voters().Voters {
		ids = append(ids, v.ID)
	}
	slices.Sort(ids)
	return ids
}

// TestRequestsChangeTheVoters expects the KRaftVoters record before the response.
func TestRequestsChangeTheVoters(t *testing.T) {
	c, l := start(t)
	for _, step := range []struct {
		req  kmsg.Request
		want []int32
	}{
		{addVoterRequest(2), []int32{1, 2}}, {addVoterRequest(3), []int32{1, 2, 3}},
		{removeVoterRequest(2), []int32{1, 3}}, {addVoterRequest(2), []int32{1, 2, 3}},
	} {
		if why, err := changeVoters(t, c, step.req); err != nil {
			t.Fatal(err, why)
		}
		if got := loggedVoters(c); !slices.Equal(got, step.want) {
			t.Errorf("the voters are %v, want %v", got, step.want)
		}
	}
	l.late = true
	req := addVoterRequest(4)
	req.AckWhenCommitted = false
	if why, err := changeVoters(t, c, req); err != nil {
		t.Error("without a wait for the vote:", err, why)
	}
	req.AckWhenCommitted, req.TimeoutMillis = true, 20
	why, err := changeVoters(t, c, req)
	if err != kerr.RequestTimedOut || !strings.Contains(why, "caught up") {
		t.Error(err, why)
	}
	if why, err := changeVoters(t, c, removeVoterRequest(4)); err != nil {
		t.Error("remove a member that does not vote yet:", err, why)
	}
}

func TestVoterRequestsAreRefused(t *testing.T) {
	c, l := start(t)
	if why, err := changeVoters(t, c, addVoterRequest(2)); err != nil {
		t.Fatal(err, why)
	}
	otherCluster := "MkU3OEVBNTcwNTJENDM2Qk"
	type (
		addRequest    = *kmsg.AddRaftVoterRequest
		removeRequest = *kmsg.RemoveRaftVoterRequest
	)
	add := func(change func(addRequest)) kmsg.Request {
		req := addVoterRequest(3)
		change(req)
		return req
	}
	remove := func(change func(removeRequest)) kmsg.Request {
		req := removeVoterRequest(2)
		change(req)
		return req
	}
	register(t, c, 101)
	for name, test := range map[string]struct {
		req  kmsg.Request
		want *kerr.Error
	}{
		"add a broker": {add(func(r addRequest) { r.VoterID = 101 }), kerr.InvalidRequest},
		"add to another cluster": {add(func(r addRequest) {
			r.ClusterID, r.VoterID = &otherCluster, -1
		}), kerr.InconsistentClusterID},
		"add without an id":       {add(func(r addRequest) { r.VoterID = -1 }), kerr.InvalidRequest},
		"add without a directory": {add(func(r addRequest) { r.VoterDirectoryID = [16]byte{} }), kerr.InvalidRequest},
		"add without an endpoint": {add(func(r addRequest) { r.Listeners[0].Name = "OTHER" }), kerr.InvalidRequest},
		"add a voter": {add(func(r addRequest) {
			r.VoterID, r.VoterDirectoryID = 2, [16]byte{1} // the id alone decides, as in Apache Kafka
		}), kerr.DuplicateVoter},
		"remove in another cluster": {remove(func(r removeRequest) {
			r.ClusterID = &otherCluster
		}), kerr.InconsistentClusterID},
		"remove without an id": {remove(func(r removeRequest) { r.VoterID = -1 }), kerr.InvalidRequest},
		"remove without a directory": {remove(func(r removeRequest) {
			r.VoterDirectoryID = [16]byte{}
		}), kerr.InvalidRequest},
		"remove an unknown node": {remove(func(r removeRequest) { r.VoterID = 9 }), kerr.VoterNotFound},
		"remove another directory": {remove(func(r removeRequest) {
			r.VoterDirectoryID = [16]byte{1}
		}), kerr.VoterNotFound},
	} {
		if why, err := changeVoters(t, c, test.req); err != test.want {
			t.Errorf("%s: %v %s, want %v", name, err, why, test.want)
		}
	}
	for want, denied := range map[*kerr.Error]error{
		kerr.InvalidRequest:  fmt.Errorf("the address belongs to another node: %w", fs.ErrInvalid),
		kerr.RequestTimedOut: errors.New("the address is unreachable"),
	} {
		l.denied = denied
		for _, req := range []kmsg.Request{addVoterRequest(3), removeVoterRequest(2)} {
			if why, err := changeVoters(t, c, req); err != want || !strings.Contains(why, denied.Error()) {
				t.Errorf("%v: %v %s", denied, err, why)
			}
		}
	}
	var why string
	var err error
	l.duringAdd = func() { why, err = changeVoters(t, c, removeVoterRequest(2)) }
	_, _ = changeVoters(t, c, addVoterRequest(3)) // The log still denies it.
	if err != kerr.RequestTimedOut || !strings.Contains(why, "in progress") {
		t.Error(err, why)
	}
	l.denied, l.duringAdd = nil, nil
	if got := loggedVoters(c); !slices.Equal(got, []int32{1, 2}) {
		t.Error("the refused requests changed the voters:", got)
	}
	if why, err := changeVoters(t, c, removeVoterRequest(2)); err != nil {
		t.Error(err, why)
	}
	why, err = changeVoters(t, c, removeVoterRequest(1))
	if err != kerr.VoterNotFound || !strings.Contains(why, "only voter") {
		t.Error(err, why)
	}
}

// TestLeaderThatRemovesItselfStepsDown expects the error that makes a client ask the next leader.
func TestLeaderThatRemovesItselfStepsDown(t *testing.T) {
	c, _ := start(t)
	if why, err := changeVoters(t, c, addVoterRequest(2)); err != nil {
		t.Fatal(err, why)
	}
	if why, err := changeVoters(t, c, removeVoterRequest(1)); err != kerr.NotLeaderForPartition {
		t.Fatal(err, why)
	}
	env := send(t, c, forward(removeVoterRequest(1)))
	if env.ErrorCode != kerr.NotController.Code {
		t.Errorf("the same request in an envelope: %v", kerr.ErrorForCode(env.ErrorCode))
	}
}
