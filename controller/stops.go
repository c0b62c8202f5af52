package controller

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/query"
)

// describeQuorum serves DescribeQuorum v0–2, with the field query.StopRisksTag if the request has it.
// A client could not count these risks itself: ACLs may hide topics from it without an error.
func describeQuorum(c *Controller, _ context.Context, _ access.Caller, req *kmsg.DescribeQuorumRequest) finish {
	asked := false
	req.UnknownTags.Each(func(tag uint32, _ []byte) { asked = asked || tag == query.StopRisksTag })
	return func() (answer, error) {
		resp, notLeader := c.observers.DescribeQuorum(req)
		a := answer{response: resp, notController: notLeader}
		if !asked || notLeader || !c.Active() {
			return a, nil
		}
		risks, err := json.Marshal(query.StopRisks(c.Image(), c.SilentBrokers()))
		resp.UnknownTags.Set(query.StopRisksTag, risks)
		return a, err
	}
}

// SilentBrokers returns true for the brokers that the image takes for active, although they do not
// serve or are unknown. BrokerAccounts has the reasons.
func (c *Controller) SilentBrokers() map[int32]bool {
	silent, now := map[int32]bool{}, c.clock()
	for b := range c.Image().Brokers() {
		silent[b.ID] = b.Active() && !c.condition(b, now).Serves()
	}
	return silent
}
