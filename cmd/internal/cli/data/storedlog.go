package data

import (
	"fmt"

	"yakt/raftlog/offline"
)

// storedLog describes the log in the data directory of a stopped node.
type storedLog struct {
	NodeID    int32  `json:"nodeId"`
	Cluster   string `json:"clusterId"`
	Directory string `json:"directoryId"`
	Start     int64  `json:"startOffset"`
	End       int64  `json:"endOffset"`
	Epoch     int32  `json:"epoch"`
	// Committed is the end of the part that is known to be committed. raft does not store the
	// commit index.
	Committed int64 `json:"committedOffset"`
}

func storedLogOf(s *offline.Directory) storedLog {
	self := s.Self()
	return storedLog{
		self.NodeID, s.ClusterID(), self.DirectoryID.String(), s.StartOffset(), s.EndOffset(), s.Epoch(), s.Committed(),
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
		return "no record is known to be committed; the quorum may have lost all of them"
	}
	return fmt.Sprintf("records below offset %d are committed; the quorum may have lost later ones", l.Committed)
}
