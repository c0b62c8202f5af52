package data

import (
	"fmt"

	"yakt/raftlog/offline"
)

// storedLog describes the log in the data directory of a stopped node. `yakt dump`, `yakt export` and
// `yakt quorum recover` print it, so that the operator knows whose log it is and how far to trust it.
type storedLog struct {
	NodeID    int32  `json:"nodeId"`
	Cluster   string `json:"clusterId"`
	Directory string `json:"directoryId"`
	// Start is the first offset of the log. The metadata before it is in a snapshot.
	Start int64 `json:"startOffset"`
	// End is the offset after the last record.
	End int64 `json:"endOffset"`
	// Epoch is the leader epoch of the last batch.
	Epoch int32 `json:"epoch"`
	// Committed is the end of the part that is known to be committed. More may be, but raft does not store the
	// commit index.
	Committed int64 `json:"committedOffset"`
}

func storedLogOf(stopped *offline.Directory) storedLog {
	self := stopped.Self()
	return storedLog{
		NodeID:    self.NodeID,
		Cluster:   stopped.ClusterID(),
		Directory: self.DirectoryID.String(),
		Start:     stopped.StartOffset(),
		End:       stopped.EndOffset(),
		Epoch:     stopped.Epoch(),
		Committed: stopped.Committed(),
	}
}

func (l storedLog) String() string {
	return fmt.Sprintf("node %d, cluster %s, directory id %s, offsets %d to %d, last epoch %d",
		l.NodeID, l.Cluster, l.Directory, l.Start, l.End, l.Epoch)
}

// certainty says which part of the log is known to be committed.
func (l storedLog) certainty() string {
	switch l.Committed {
	case l.End:
		return "all records are committed"
	case 0:
		return "it is unknown which records are committed, because the node did not store its commit offset"
	}
	return fmt.Sprintf("records below offset %d are committed; later records may be uncommitted", l.Committed)
}
