package writer

import (
	"encoding/json"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// author names the sender of the request that wrote some records. A batch has a list of authors in
// the order of its records. The list travels in the extensions of the raft entry and never in the
// batch, because brokers must not see it.
type author struct {
	Records   int             `json:"n"`
	API       string          `json:"api"`
	Principal string          `json:"principal,omitempty"`
	ClientID  string          `json:"client,omitempty"`
	Host      string          `json:"host,omitempty"`
	Via       string          `json:"via,omitempty"`     // who claims to speak for the principal
	Begin     int64           `json:"begin,omitempty"`   // offset where the metadata transaction of the records begins
	More      bool            `json:"more,omitempty"`    // another step of the operation follows
	Earlier   partitionCounts `json:"earlier,omitzero"`  // in the last step: see authorOf
	Unclean   bool            `json:"unclean,omitempty"` // registers a broker after an unclean shutdown
}

// author returns the author of n records that the operation wrote.
func (op *Operation) author(n int) author {
	from := op.Caller
	a := author{Records: n, API: op.api(), Principal: from.Principal, ClientID: from.ClientID, Host: from.Host}
	anonymous := from.Principal == access.Anonymous && from.ForwarderPrincipal == access.Anonymous
	if from.ForwarderPrincipal != "" && !anonymous {
		a.Via = from.ForwarderPrincipal + " at " + from.Forwarder
	}
	return a
}

func encodeAuthors(a []author) []byte {
	b, err := json.Marshal(a)
	if err != nil {
		panic(err) // strings and numbers always encode
	}
	return b
}

// partitionCounts counts changes of partitions: all, those to a new leader, and those to no leader.
type partitionCounts [3]int

// levelKeepsLeader is the metadata.version from which a smaller ISR does not repeat the leader.
const levelKeepsLeader = 12

// noteStep returns the author of one step. The last step has the tally of the earlier ones, so that
// every node can make one event of the operation from that step alone.
func (op *Operation) noteStep(step plan.Result, before *image.Image) author {
	by := op.author(len(step.Records))
	if by.More = step.Rest != nil; !by.More {
		by.Earlier = op.earlierChanges
		_, by.Unclean = op.afterUncleanShutdown(step, before)
		return by
	}
	for _, r := range step.Records {
		c, ok := r.(*records.PartitionChange)
		if !ok {
			continue
		}
		op.earlierChanges[0]++
		switch {
		case c.Leader == records.NoLeader:
			op.earlierChanges[2]++
		case c.Leader != records.LeaderUnchanged && !repeatsLeader(before, c):
			op.earlierChanges[1]++
		}
	}
	return by
}

// repeatsLeader reports whether a record names the leader only to raise its epoch.
func repeatsLeader(before *image.Image, c *records.PartitionChange) bool {
	if c.Replicas == nil && before.MetadataVersion() >= levelKeepsLeader {
		return false
	}
	t, ok := before.Topic(c.TopicID)
	if !ok {
		return false
	}
	p, _ := t.Partition(c.PartitionID)
	return p.Leader == c.Leader
}
