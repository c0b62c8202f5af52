package client

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/query"
	"yakt/records"
)

// firstToolID is the lowest id under which backups and migrations read the log. They count down
// from the highest one, and a leader lists each of them for five minutes. See wire.Observer.
const firstToolID = math.MaxInt32 - 10_000

// readRisks takes the brokers from the leader's response, if it has them.
func (q *Quorum) readRisks(resp *kmsg.DescribeQuorumResponse) error {
	q.readStops(resp)
	if risks := Tag(&resp.UnknownTags, query.StopRisksTag); risks != nil {
		return json.Unmarshal(risks, &q.Brokers)
	}
	return nil
}

// addBrokers marks the observers that are brokers, and adds the brokers that do not fetch. It drops
// the observers that are only tools.
func (q *Quorum) addBrokers() {
	for _, b := range q.Brokers {
		listed := false
		for i := range q.Members {
			if m := &q.Members[i]; m.ID == b.Broker {
				m.Broker, listed = &b, true
			}
		}
		if !listed && !b.Manual {
			q.Members = append(q.Members, Member{
				ID: b.Broker, Directory: records.ZeroUUID.String(), End: -1, Lag: -1, HeardAgo: -1, CaughtAgo: -1,
				Broker: &b,
			})
		}
	}
	q.Members = slices.DeleteFunc(q.Members, func(m Member) bool {
		return !m.Votes && m.Broker == nil && m.ID >= firstToolID
	})
}
