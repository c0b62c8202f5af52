package shadow

// The history takes a batch without authors for one operation, and would blame all its changes of partitions on the first
// broker in it. So it gets the operations that package judge has found. The log names no principals.

import (
	"encoding/json"

	"yakt/cmd/internal/shadow/judge"
)

// author is an element of the list that history.History.Committed takes.
type author struct {
	Records int    `json:"n"`
	API     string `json:"api,omitempty"`
}

// requests has the name by which the history knows the cause of a kind of operation, if the records prove that cause.
var requests = map[judge.Kind]string{
	judge.Registration:        "BrokerRegistration",
	judge.Unregistration:      "UnregisterBroker",
	judge.Fencing:             "BrokerFencing",
	judge.Shutdown:            "BrokerHeartbeat",
	judge.ISRChange:           "AlterPartition",
	judge.Reassignment:        "AlterPartitionAssignments",
	judge.DirectoryAssignment: "AssignReplicasToDirs",
}

// authorsOf returns the list of authors for each batch of a stretch.
func authorsOf(stretch *judge.Stretch) [][]byte {
	var authors []author
	for i, op := range stretch.Operations {
		if i > 0 && sharesEvents(stretch.Operations[i-1], op) {
			authors[len(authors)-1].Records += len(op.Records)
		} else {
			authors = append(authors, author{Records: len(op.Records), API: requests[op.Kind]})
		}
	}

	lists := make([][]byte, len(stretch.Batches))
	for i, batch := range stretch.Batches {
		var ofBatch []author
		for left := batch.Count(); left > 0 && len(authors) > 0; {
			part := author{Records: min(left, authors[0].Records), API: authors[0].API}
			ofBatch = append(ofBatch, part)
			left -= part.Records
			authors[0].Records -= part.Records
			if authors[0].Records == 0 {
				authors = authors[1:]
			}
		}
		lists[i], _ = json.Marshal(ofBatch) // Plain data cannot fail to encode.
	}
	return lists
}

// sharesEvents reports whether two consecutive operations may be entries of one request, which the history sums up.
func sharesEvents(a, b judge.Operation) bool {
	switch a.Kind {
	case judge.ISRChange, judge.Election, judge.Reassignment, judge.DirectoryAssignment, judge.QuotaChange, judge.NoDecision:
		return a.Kind == b.Kind && a.Broker == b.Broker
	}
	return false
}
