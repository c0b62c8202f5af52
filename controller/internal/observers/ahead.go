package observers

// This file remembers the brokers whose metadata logs have records that this node lacks. If the controllers have lost
// their data, such a broker is the only evidence. It need not be registered any more, and it may never reach the
// active controller: it ignores a leader of an earlier epoch than its own, and keeps asking a standby.
//
// A standby cannot tell whether it merely lags. So it only sends such a broker on. The health checks compare what
// each node has seen with the leader's log.

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/report"
)

const (
	// minTimeAhead is how long a broker must keep asking from one position. A broker that has only met a lagging node
	// goes on to the leader. The time also covers a survey, so the leader's answer in it is newer than the position.
	minTimeAhead = 3 * time.Second
	// aheadTTL is how long a Fetch counts. A broker without a leader asks each controller in turn within that time.
	aheadTTL = 10 * time.Second
)

// sighting is a series of Fetches of one broker from one position.
type sighting struct {
	broker      report.BrokerAhead
	first, last time.Time
}

// sightings has the latest sighting of each broker that is ahead of this node.
type sightings struct {
	mu       sync.Mutex
	byBroker map[int32]sighting
}

// observe continues the sighting of a broker, or begins another one.
func (all *sightings) observe(broker report.BrokerAhead, now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()

	seen, known := all.byBroker[broker.ID]
	if !known && len(all.byBroker) >= maxUnregistered { // A client can send any id.
		return
	}

	continues := known && seen.broker.End == broker.End && now.Sub(seen.last) <= aheadTTL
	if !continues {
		seen.first = now
	}
	seen.broker = broker
	seen.last = now
	all.byBroker[broker.ID] = seen
}

// forget ends the sighting of a broker.
func (all *sightings) forget(id int32) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.byBroker, id)
}

// hasLasted reports whether a broker has been ahead for long enough.
func (all *sightings) hasLasted(id int32) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	seen := all.byBroker[id]
	return seen.last.Sub(seen.first) >= minTimeAhead
}

// lasting returns the brokers that are still seen, and have been for long enough. It forgets those that are gone.
func (all *sightings) lasting(now time.Time) []report.BrokerAhead {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.byBroker, func(_ int32, seen sighting) bool { return now.Sub(seen.last) > aheadTTL })

	var brokers []report.BrokerAhead
	for _, seen := range all.byBroker {
		if seen.last.Sub(seen.first) >= minTimeAhead {
			brokers = append(brokers, seen.broker)
		}
	}
	slices.SortFunc(brokers, func(a, b report.BrokerAhead) int { return cmp.Compare(a.ID, b.ID) })
	return brokers
}

// BrokersAhead returns the brokers that keep fetching from a position which this node's log does not have.
func (s *Server) BrokersAhead() []report.BrokerAhead { return s.ahead.lasting(s.clock()) }

// recordIfAhead takes a Fetch that was not served, and records its broker if that has records which this node lacks.
func (s *Server) recordIfAhead(from access.Caller, req *kmsg.FetchRequest) {
	asked := OnlyPartition(req)
	if !IsKafkaNode(from) || asked == nil || asked.FetchOffset <= 0 {
		return
	}

	broker := report.BrokerAhead{ID: ReplicaID(req), Host: from.Host, End: positionOf(asked)}
	broker.OtherCluster = s.namesOtherCluster(req)
	cannotFollow := broker.OtherCluster || s.waiting.stillAt(broker.ID, broker.End) ||
		s.treatmentOf(broker.ID, from, asked) == letWait
	if broker.ID < 0 || !cannotFollow {
		return
	}

	// A node that has records of a later epoch, or leads this one, will get no more of the broker's last epoch.
	ownEpoch := s.node.Image().Epoch()
	broker.Diverged = broker.End.Epoch < ownEpoch || (broker.End.Epoch == ownEpoch && s.node.Leads(ownEpoch))
	s.ahead.observe(broker, s.clock())
}

// RecordDenied takes a request that lacks permission. The ACLs are lost with the other metadata, so it counts as
// evidence while the cluster holds nothing. In any other cluster, a client without rights must not cause an alarm.
func (s *Server) RecordDenied(from access.Caller, req kmsg.Request) {
	if fetch, isFetch := req.(*kmsg.FetchRequest); isFetch && s.holdsNothing() {
		s.recordIfAhead(from, fetch)
	}
}

// namesOtherCluster reports whether a Fetch has another cluster id than this node.
func (s *Server) namesOtherCluster(req *kmsg.FetchRequest) bool {
	return req.ClusterID != nil && *req.ClusterID != s.clusterID
}
