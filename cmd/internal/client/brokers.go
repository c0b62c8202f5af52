package client

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/query"
	"yakt/records"
)

// firstToolID is the lowest id under which backups and migrations read the log. They count down
// from the highest one, and a leader lists each of them for five minutes. See wire.Observer.
const firstToolID = math.MaxInt32 - 10_000

// readRisks takes the brokers from the leader's response, if it has them.
func (q *Quorum) readRisks(resp *kmsg.DescribeQuorumResponse) error {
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

// A Verdict says whether a node is safe to stop.
type Verdict string

// The verdicts.
const (
	Safe      Verdict = "yes"
	Harmful   Verdict = "no"
	Uncertain Verdict = "unknown"
)

// observerStop decides whether an observer is safe to stop, and gives the reason.
func (q *Quorum) observerStop(m Member) (Verdict, string) {
	b := m.Broker
	switch {
	case q.Brokers == nil:
		return Uncertain, "the leader does not report partitions, because it is Apache's controller, an older YAKt " +
			"or still taking over; check the ISRs with kafka-topics.sh --describe"
	case b == nil:
		return Safe, "it does not vote and is not a registered broker"
	case b.Offline > 0 || b.BelowMinISR > 0:
		var harm []string
		if b.Offline > 0 {
			harm = append(harm, partitions(b.Offline)+" would have no in-sync replica")
		}
		if b.BelowMinISR > 0 {
			harm = append(harm, partitions(b.BelowMinISR)+" would be below min.insync.replicas")
		}
		return Harmful, "without it, " + strings.Join(harm, " and ")
	case slices.ContainsFunc(q.Members, func(m Member) bool { return m.Lost }):
		return Uncertain, "the leader's ISRs may be out of date while a broker waits"
	case b.Unknown > 0:
		return Uncertain, "only the brokers' own files have the min.insync.replicas of " + partitions(b.Unknown) +
			"; set it for the cluster with kafka-configs.sh --entity-type brokers --entity-default"
	}
	return Safe, "each of its partitions keeps enough in-sync replicas"
}

func partitions(n int) string {
	if n == 1 {
		return "1 partition"
	}
	return fmt.Sprintf("%d partitions", n)
}
