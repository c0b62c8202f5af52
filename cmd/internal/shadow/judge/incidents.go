package judge

// This file joins the effects of decisions into incidents. An outage takes a decision for each partition, and is one incident.

import (
	"slices"
	"time"
)

const (
	// maxIncidentGap is the longest time between two effects of one incident.
	maxIncidentGap = 5 * time.Minute
	// maxIncidents limits the latest incidents of each kind, so that frequent kinds never displace a rare one.
	maxIncidents = 10
	// maxNames limits each list of topics or brokers in an incident.
	maxNames = 5
)

// IncidentKind says what has happened, and what YAKt would have done. The values are stored, and appear in JSON.
type IncidentKind string

// The kinds of incidents.
const (
	NewDiskElected         IncidentKind = "new-disk-elected"
	NewDiskPreferred       IncidentKind = "new-disk-preferred"
	LastLeaderElected      IncidentKind = "last-known-leader-elected"
	LastMemberTrusted      IncidentKind = "last-isr-member-trusted"
	UncleanElection        IncidentKind = "unclean-election"
	SameUncleanElection    IncidentKind = "same-unclean-election"
	EarlierUncleanElection IncidentKind = "earlier-unclean-election"
	KeptOnline             IncidentKind = "kept-online"
	KeptOffline            IncidentKind = "kept-offline"
	OtherLeader            IncidentKind = "other-leader"
	ReassignmentContinued  IncidentKind = "reassignment-continued"
	BrokerFailed           IncidentKind = "broker-failed"
	Refused                IncidentKind = "request-refused"
)

// Incident is a series of like decisions with an effect on users: they may have lost records, or YAKt would have acted differently.
type Incident struct {
	Kind IncidentKind `json:"kind"`
	// Offset and Time are those of the first decision, and Until is the time of the last.
	Offset int64     `json:"offset"`
	Time   time.Time `json:"time"`
	Until  time.Time `json:"until"`
	// Count is the number of elections, reassignments or requests.
	Count  int64          `json:"count"`
	Topics Sample[string] `json:"topics"`
	// ApacheLeaders and YAKtLeaders have the brokers that each controller lets lead.
	ApacheLeaders Sample[int32] `json:"apacheLeaders"`
	YAKtLeaders   Sample[int32] `json:"yaktLeaders"`
	FailedBrokers Sample[int32] `json:"failedBrokers,omitzero"`
	// OtherReplicas has the brokers that may still have lost records: those with a replica that did not become the leader.
	// It is only set for a possible data loss. An incident that an older release has stored lacks it.
	OtherReplicas Sample[int32] `json:"otherReplicas,omitzero"`
	// Unclean says that Apache's leaders were not known to have all acknowledged records, if the kind leaves that open.
	Unclean bool `json:"unclean,omitzero"`
	// Request and Reason say what YAKt would have refused, and why.
	Request Kind   `json:"request,omitempty"`
	Reason  string `json:"reason,omitempty"`

	Description
}

// Sample has the first distinct members of a set.
type Sample[T comparable] struct {
	First []T `json:"first"`
	// More says that the set has further members.
	More bool `json:"more"`
}

// add never writes to the list, which a report may share.
func (s *Sample[T]) add(member T) {
	switch {
	case slices.Contains(s.First, member):
	case len(s.First) == maxNames:
		s.More = true
	default:
		s.First = append(slices.Clip(s.First), member)
	}
}

// addEffect adds an effect to the incident that it continues, or begins one.
func (t *Tally) addEffect(e effect, offset int64, at time.Time) {
	continues := func(i Incident) bool {
		isAlike := i.Kind == e.kind && i.Unclean == e.unclean && i.Request == e.request && i.Reason == e.reason
		return isAlike && at.Sub(i.Until) <= maxIncidentGap
	}
	i := len(t.Incidents) - 1
	for i >= 0 && !continues(t.Incidents[i]) {
		i--
	}
	if i < 0 {
		t.makeRoomFor(e.kind)
		i = len(t.Incidents)
		t.Incidents = append(t.Incidents, Incident{
			Kind: e.kind, Offset: offset, Time: at, Unclean: e.unclean, Request: e.request, Reason: e.reason,
			Topics: Sample[string]{First: []string{}}, ApacheLeaders: Sample[int32]{First: []int32{}}, YAKtLeaders: Sample[int32]{First: []int32{}},
		})
		if t.Incidents[i].rank() == possibleDataLoss {
			t.Incidents[i].OtherReplicas.First = []int32{}
		}
		t.TotalIncidents++
	}

	incident := &t.Incidents[i]
	incident.Count++
	if at.After(incident.Until) {
		incident.Until = at
	}
	if e.topic != "" {
		incident.Topics.add(e.topic)
	}
	addBroker(&incident.ApacheLeaders, e.apache)
	addBroker(&incident.YAKtLeaders, e.yakt)
	addBroker(&incident.FailedBrokers, e.broker)
	if incident.OtherReplicas.First != nil {
		for _, id := range e.others {
			incident.OtherReplicas.add(id)
		}
	}
}

func addBroker(brokers *Sample[int32], id int32) {
	if id >= 0 {
		brokers.add(id)
	}
}

// makeRoomFor drops the oldest incident of a kind that has reached its limit.
func (t *Tally) makeRoomFor(kind IncidentKind) {
	var ofKind []int
	for i, incident := range t.Incidents {
		if incident.Kind == kind {
			ofKind = append(ofKind, i)
		}
	}
	if len(ofKind) >= maxIncidents {
		t.Incidents = slices.Delete(t.Incidents, ofKind[0], ofKind[0]+1)
	}
}
