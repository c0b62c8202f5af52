package writer

// Kafka's records do not say who caused them. This file describes the authors of each batch, so that the history
// (`yakt events`) on every node can show at whose request something has changed.

import (
	"encoding/json"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// author names the sender of the request that wrote some records. A batch has a list of authors in
// the order of its records. The list travels in the extensions of the raft entry and never in the
// batch, because brokers must not see it. Its JSON is a stored format.
type author struct {
	// Records is the number of consecutive records in the batch that have this author.
	Records int `json:"n"`
	// API is the name of the request, or of the controller's own operation.
	API       string `json:"api"`
	Principal string `json:"principal,omitempty"`
	ClientID  string `json:"client,omitempty"`
	Host      string `json:"host,omitempty"`
	// Via names the forwarder, such as a broker, that claims to speak for the principal.
	Via string `json:"via,omitempty"`
	// Begin is the offset where the metadata transaction of the records begins, if they belong to one.
	Begin int64 `json:"begin,omitempty"`
	// More says that another step of the operation follows.
	More bool `json:"more,omitempty"`
	// Earlier is set in the last step of an operation, and counts what the other steps have changed. So
	// every node can make one event of the operation from that step alone.
	Earlier partitionCounts `json:"earlier,omitzero"`
	// Unclean says that the records register a broker after an unclean shutdown.
	Unclean bool `json:"unclean,omitempty"`
	// Logs describes the logs on which elections rest, by the index of their records among those of this author.
	Logs map[int]string `json:"logs,omitempty"`
	// Compared has a character for each record, which says whether its election has compared all logs (bestlog.Marks).
	Compared string `json:"compared,omitempty"`
}

// author returns the operation's sender as the author of a number of records.
func (op *Operation) author(numRecords int) author {
	from := op.Caller
	a := author{
		Records:   numRecords,
		API:       op.api(),
		Principal: from.Principal,
		ClientID:  from.ClientID,
		Host:      from.Host,
	}

	forwarded := from.ForwarderPrincipal != ""
	bothAnonymous := from.Principal == access.Anonymous && from.ForwarderPrincipal == access.Anonymous
	if forwarded && !bothAnonymous {
		a.Via = from.ForwarderPrincipal + " at " + from.Forwarder
	}
	return a
}

// recordStep returns the author of one step of the operation. If more steps follow, it also counts the
// partitions that this one changes, for the author of the last. before is the image without the step.
func (op *Operation) recordStep(step plan.Result, before *image.Image) author {
	a := op.author(len(step.Records))
	a.Logs = step.Compared.Logs
	a.Compared = string(step.Compared.Marks)
	if step.Rest != nil {
		a.More = true
		op.earlierChanges.add(step.Records, before)
		return a
	}

	a.Earlier = op.earlierChanges
	_, a.Unclean = op.afterUncleanShutdown(step, before)
	return a
}

// encodeAuthors returns the authors of a batch in the form in which the log stores them.
func encodeAuthors(authors []author) []byte {
	encoded, err := json.Marshal(authors)
	if err != nil {
		panic(err) // Strings and numbers always encode.
	}
	return encoded
}

// partitionCounts counts changes of partitions. It is an array, because that is its stored form.
type partitionCounts [3]int

// These are the indexes of partitionCounts.
const (
	// countAll counts every change of a partition.
	countAll = 0
	// countNewLeader counts the changes that give a partition another leader.
	countNewLeader = 1
	// countNoLeader counts the changes that leave a partition without a leader.
	countNoLeader = 2
)

// add counts the changes of partitions among some records. before is the image without them.
func (counts *partitionCounts) add(recs []records.Record, before *image.Image) {
	for _, r := range recs {
		change, ok := r.(*records.PartitionChange)
		if !ok {
			continue
		}

		counts[countAll]++
		switch {
		case change.Leader == records.NoLeader:
			counts[countNoLeader]++
		case change.Leader != records.LeaderUnchanged && !repeatsLeader(before, change):
			counts[countNewLeader]++
		}
	}
}

// levelKeepsLeader is the metadata.version from which a record that shrinks an ISR no longer repeats
// the leader.
const levelKeepsLeader = 12

// repeatsLeader reports whether a record names the present leader again, only to raise its epoch.
func repeatsLeader(before *image.Image, change *records.PartitionChange) bool {
	// From that level on, only a change of the replicas does so. That saves the search for the partition.
	if change.Replicas == nil && before.MetadataVersion() >= levelKeepsLeader {
		return false
	}

	topic, ok := before.Topic(change.TopicID)
	if !ok {
		return false
	}
	partition, _ := topic.Partition(change.PartitionID)
	return partition.Leader == change.Leader
}
