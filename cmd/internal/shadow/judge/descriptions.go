package judge

// This file puts incidents into words. The metadata log shows neither records nor processes, so a consequence always names
// the condition on which it depends.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/records/text/printed"
)

// Description is an incident in sentences.
type Description struct {
	// Harm is the code of one of the harms, and Rank its place among them, from 0 for the worst.
	Harm  string `json:"harm"`
	Rank  int    `json:"rank"`
	Title string `json:"title"`
	// Scope lists the topics, and counts the elections or requests.
	Scope       string `json:"scope"`
	Apache      string `json:"apache"`
	YAKt        string `json:"yakt"`
	Consequence string `json:"consequence"`
}

// descriptions has the sentences of each kind. Their Scope is the noun for Incident.Count.
var descriptions = map[IncidentKind]Description{
	NewDiskElected: {
		Title:  "A replica on a new disk became the leader",
		Scope:  "election",
		Apache: "Elected {apache}, which had returned with a new log directory.",
		YAKt: "Would have kept {partitions} offline and compared the replicas' logs. YAKt elects a replica on a new disk only if " +
			"no other replica has more records. Otherwise it waits for the old disk, or for `yakt elect --unclean --yes`.",
		Consequence: "If the new disk was empty, the other replicas delete their records to match it. " +
			"YAKt would have kept those records, at the cost of a longer outage.",
	},
	NewDiskPreferred: {
		Title:  "A replica on a new disk became the leader although another replica could lead",
		Scope:  "election",
		Apache: "Elected {apache}, which had returned with a new log directory.",
		YAKt:   "Would have elected {yakt}. If that election was unclean, a running replica with newer records would have won instead.",
		Consequence: "If the new disk was empty, the other replicas delete their records to match it. " +
			"YAKt would have kept the records of the leader that it elected.",
	},
	LastLeaderElected: {
		Title:  "The last known leader was elected without a comparison of the logs",
		Scope:  "election",
		Apache: "Elected {apache}, the last known leader, because no replica was known to have all acknowledged records.",
		YAKt: "Would first have compared the replicas' logs, and elected another replica if it had newer records. By default, " +
			"YAKt waits with no time limit for a replica that may have the only copy of records, and up to a minute for any other.",
		Consequence: "If the leader lost records in a crash, the other replicas delete those records too, and YAKt could have kept them. " +
			"If it lost none, YAKt's wait would only have made the outage longer.",
	},
	LastMemberTrusted: {
		Title:  "The last in-sync replica was trusted after a restart without a controlled shutdown",
		Scope:  "election",
		Apache: "Kept {apache} in the ISR as its last member, and so as the next leader.",
		YAKt: "Would first have compared the replicas' logs, unless the broker had stopped cleanly. By default, YAKt waits with no " +
			"time limit for a replica that left the ISR just before the outage.",
		Consequence: "If the leader lost records in a crash, the other replicas delete those records too, and YAKt could have kept them. " +
			"If it lost none, YAKt's wait would only have made the outage longer.",
	},
	UncleanElection: {
		Title:  "An unclean election did not compare the logs",
		Scope:  "election",
		Apache: "Elected {apache}, which was not known to have all acknowledged records.",
		YAKt:   "Would first have compared the logs of the running replicas, and elected another replica if it had newer records.",
		Consequence: "Acknowledged records may be lost with either controller. YAKt would have lost fewer if another running replica " +
			"had more records, but the comparison delays the election.",
	},
	SameUncleanElection: {
		Title:       "A replica that may lack records became the leader",
		Scope:       "election",
		Apache:      "Elected {apache}, which was not known to have all acknowledged records.",
		YAKt:        "Would have elected {yakt} too, for lack of a better running replica.",
		Consequence: "Acknowledged records may be lost with either controller.",
	},
	EarlierUncleanElection: {
		Title:  "YAKt would have run an unclean election earlier",
		Scope:  "election",
		Apache: "Left {partitions} offline at that time.",
		YAKt: "Would have elected {yakt} automatically, although no running replica was known to have all acknowledged records. " +
			"A replica with newer records would have won instead, if it had answered in time.",
		Consequence: "The outage would have been shorter, but any records that the new leader was missing would have been lost. " +
			"If a replica with all records returned before Apache's controller elected a leader, " +
			"YAKt could have lost records that Apache kept.",
	},
	KeptOnline: {
		Title:       "YAKt would have had a leader where Apache's controller had none",
		Scope:       "election",
		Apache:      "Left {partitions} offline at that time.",
		YAKt:        "Would have had {yakt} as the leader.",
		Consequence: "The outage may have been shorter with YAKt.",
	},
	KeptOffline: {
		Title:       "YAKt would have had no leader where Apache's controller had one",
		Scope:       "election",
		Apache:      "Had {apache} as the leader.",
		YAKt:        "Would have left {partitions} offline.",
		Consequence: "The outage would have been longer with YAKt. If the leader was missing records, YAKt's wait may have saved them.",
	},
	OtherLeader: {
		Title:       "YAKt would have chosen another leader",
		Scope:       "election",
		Apache:      "Had {apache} as the leader.",
		YAKt:        "Would have had {yakt} as the leader.",
		Consequence: "Clients would have used another broker. If either leader was out of sync, different records may have survived.",
	},
	ReassignmentContinued: {
		Title:  "A reassignment ended although all remaining in-sync replicas had lost their disks",
		Scope:  "reassignment",
		Apache: "Removed the old replicas, although each remaining in-sync replica had lost its log directory.",
		YAKt:   "Would have kept the old replicas, and left the reassignment in progress.",
		Consequence: "The removed replicas delete their logs, which may have been the only copies. " +
			"YAKt would have kept those logs, and the reassignment would have taken longer.",
	},
	BrokerFailed: {
		Title:  "A leader failed without a controlled shutdown",
		Scope:  "election",
		Apache: "Elected {apache} after the fencing of {failed}, which normally takes a session timeout.",
		YAKt: "Would also have elected {yakt}. If the broker's process had ended and its port refused connections, " +
			"YAKt would normally have done so without waiting for the session.",
		Consequence: "After a crash of the process, the outage would have been shorter by up to one session timeout. These " +
			"partitions had two other replicas in sync. For any others, and for a frozen or unreachable broker, YAKt waits for the session too.",
	},
	Refused: {
		Title:       "YAKt would have refused a request",
		Scope:       "request",
		Apache:      "Accepted {request}.",
		YAKt:        "Would have refused it because {reason}.",
		Consequence: "The change would not have been made, and the sender would have received an error.",
	},
}

// requestTexts names the requests whose kinds are no ordinary words.
var requestTexts = map[Kind]string{
	Registration:        "the registration of a broker",
	Unregistration:      "the unregistration of a broker",
	DirectoryAssignment: "the assignment of a replica to a log directory",
	ISRChange:           "a change of an ISR",
	Election:            "a request for a leader election",
	Reassignment:        "a request to start or cancel a reassignment",
	TopicCreation:       "the creation of a topic",
	PartitionCreation:   "a request to add partitions",
	TopicDeletion:       "the deletion of a topic",
	ConfigChange:        "a config change",
	FeatureChange:       "a change of a feature level",
	ACLChange:           "an ACL change",
	QuotaChange:         "a quota change",
	CredentialChange:    "a change of a SCRAM credential",
	TokenChange:         "a change of a delegation token",
	ProducerIDs:         "a request for producer ids",
	ControllerChange:    "a change of a controller's registration",
}

// describe returns the incident in sentences. A kind from a later release keeps those that were stored.
func (i Incident) describe() Description {
	d, known := descriptions[i.Kind]
	if !known {
		d = i.Description
	}
	d.Rank = i.rank()
	d.Harm = harms[d.Rank].code
	if !known {
		return d
	}
	if d.Rank == possibleDataLoss {
		d.Consequence += i.describeOtherCopies()
	}

	request, named := requestTexts[i.Request]
	if !named {
		request = "a broker's heartbeat"
	}
	partitions := "the partitions"
	if i.Count == 1 {
		partitions = "the partition"
	}
	words := strings.NewReplacer(
		"{apache}", sampleText(i.ApacheLeaders), "{yakt}", sampleText(i.YAKtLeaders), "{failed}", sampleText(i.FailedBrokers),
		"{partitions}", partitions, "{request}", request, "{reason}", i.Reason)
	d.Apache = words.Replace(d.Apache)
	d.YAKt = words.Replace(d.YAKt)

	topics := "none"
	if len(i.Topics.First) > 0 {
		topics = enumerate(i.Topics.First, i.Topics.More)
	}
	d.Scope = fmt.Sprintf("%s (%s)", topics, printed.Amount(i.Count, d.Scope))
	return d
}

// describeOtherCopies says where the records of a possible data loss may still be, in sentences after a space.
func (i Incident) describeOtherCopies() string {
	const advice = "A broker that has been down since then may still have the records, so copy its log directories before you start it."
	switch {
	case i.OtherReplicas.First == nil:
		return " " + advice
	case len(i.OtherReplicas.First) == 0:
		return " No other broker had a replica."
	}
	return " The other replicas were on " + sampleText(i.OtherReplicas) + ". " + advice
}

func sampleText(brokers Sample[int32]) string {
	var ids []string
	for _, id := range slices.Sorted(slices.Values(brokers.First)) {
		ids = append(ids, fmt.Sprint(id))
	}
	if len(ids) == 1 {
		return "broker " + ids[0]
	}
	return "brokers " + enumerate(ids, brokers.More)
}

// enumerate returns a list such as "a, b and c", or "a, b, c and others".
func enumerate(names []string, more bool) string {
	if more {
		names = append(slices.Clone(names), "others")
	}
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// bookkeepingSummary returns the line about the differences that belong to no incident, or "".
func (t *Tally) bookkeepingSummary() string {
	if t.Bookkeeping == 0 {
		return ""
	}
	return fmt.Sprintf("In %s, only bookkeeping in the metadata differs, "+
		"with no effect on leaders or clients.", printed.Amount(t.Bookkeeping, "decision"))
}
