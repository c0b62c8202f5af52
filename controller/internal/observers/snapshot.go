package observers

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// checkpointPiece is the unit in which responses share a checkpoint.
const checkpointPiece = 1 << 20

// checkpointPart is the part of a checkpoint that starts at a multiple of checkpointPiece.
type checkpointPart struct {
	id records.SnapshotID
	at int64
}

// FetchSnapshot serves FetchSnapshot v0–1: a part of a stored checkpoint. disconnect is as in Fetch.
func (s *Server) FetchSnapshot(
	from access.Caller, req *kmsg.FetchSnapshotRequest,
) (_ *kmsg.FetchSnapshotResponse, disconnect bool) {
	resp := req.ResponseKind().(*kmsg.FetchSnapshotResponse)
	if req.ClusterID != nil && *req.ClusterID != s.clusterID {
		resp.ErrorCode = kerr.InconsistentClusterID.Code
		return resp, false
	}
	if len(req.Topics) != 1 || len(req.Topics[0].Partitions) != 1 {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp, false
	}
	asked := &req.Topics[0].Partitions[0]
	leader, epoch := s.log.Leader()
	out := kmsg.FetchSnapshotResponseTopicPartition{Partition: asked.Partition, Position: asked.Position, Bytes: []byte{}}
	out.SnapshotID.EndOffset, out.SnapshotID.Epoch = asked.SnapshotID.EndOffset, asked.SnapshotID.Epoch
	out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = leader, epoch
	out.ErrorCode = s.readSnapshot(req, asked, epoch, leader, &out)

	topic := kmsg.FetchSnapshotResponseTopic{Topic: req.Topics[0].Topic}
	topic.Partitions = []kmsg.FetchSnapshotResponseTopicPartition{out}
	resp.Topics = []kmsg.FetchSnapshotResponseTopic{topic}
	if e, ok := s.node.VoterEndpoint(leader, from); ok && req.Version >= 1 {
		resp.NodeEndpoints = []kmsg.FetchSnapshotResponseNodeEndpoint{{NodeID: leader, Host: e.Host, Port: e.Port}}
	} else if req.Version >= 1 {
		topic.Partitions[0].CurrentLeader.LeaderID = -1 // see completeFetch
	}
	return resp, s.mustDisconnect(out.ErrorCode, leader)
}

// readSnapshot adds a part of a checkpoint to out, or returns an error code.
func (s *Server) readSnapshot(
	req *kmsg.FetchSnapshotRequest, asked *kmsg.FetchSnapshotRequestTopicPartition,
	epoch, leader int32, out *kmsg.FetchSnapshotResponseTopicPartition,
) int16 {
	if req.Topics[0].Topic != image.MetadataTopic || asked.Partition != 0 {
		return kerr.UnknownTopicOrPartition.Code
	}
	if code := s.checkLeader(epoch, asked.CurrentLeaderEpoch, leader); code != 0 {
		return code
	}
	id := records.SnapshotID{EndOffset: asked.SnapshotID.EndOffset, Epoch: asked.SnapshotID.Epoch}
	snapshot, err := s.log.OpenSnapshot(id)
	if err != nil {
		return kerr.SnapshotNotFound.Code
	}
	defer func() { _ = snapshot.Close() }()
	out.Size = snapshot.Size()
	if asked.Position < 0 || asked.Position >= out.Size {
		return kerr.PositionOutOfRange.Code
	}
	within := asked.Position % checkpointPiece
	part := checkpointPart{id, asked.Position - within}
	piece, err := s.checkpoints.Get(part, func() ([]byte, error) {
		b := make([]byte, min(checkpointPiece, out.Size-part.at))
		_, err := snapshot.ReadAt(b, part.at)
		return b, err
	})
	if err != nil {
		s.logger.Error("cannot read a checkpoint for FetchSnapshot", "offset", id.EndOffset, "err", err)
		return kerr.UnknownServerError.Code
	}
	piece = piece[within:]
	out.Bytes = piece[:min(len(piece), max(int(req.MaxBytes), 1))]
	return 0
}
