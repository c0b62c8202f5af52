package controller

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/query"
)

// describeQuorumAndRisks is describeQuorum with the field query.StopRisksTag. A client could not
// count these risks itself: ACLs may hide topics from it without an error.
func describeQuorumAndRisks(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.DescribeQuorumRequest,
) finish {
	describe, asked := describeQuorum(c, ctx, from, req), false
	req.UnknownTags.Each(func(tag uint32, _ []byte) { asked = asked || tag == query.StopRisksTag })
	return func() (answer, error) {
		a, err := describe()
		if err != nil || !asked || a.notController || !c.Active() {
			return a, err
		}
		risks, err := json.Marshal(query.StopRisks(c.Image(), c.silentBrokers()))
		a.response.(*kmsg.DescribeQuorumResponse).UnknownTags.Set(query.StopRisksTag, risks)
		return a, err
	}
}

// silentBrokers returns the brokers whose session is half over. A broker that has died stays in its
// ISRs until it is fenced.
func (c *Controller) silentBrokers() map[int32]bool {
	silent := map[int32]bool{}
	for id, silence := range c.sessions.silences(c.clock()) {
		b, ok := c.Image().Broker(id)
		silent[id] = ok && !b.Manual() && silence > c.writer.settings.SessionTimeout/2
	}
	return silent
}
