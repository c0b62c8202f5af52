package observers

// This file answers FetchSnapshot (KIP-630). An observer that the log cannot serve gets the id of a checkpoint from
// Fetch: a file with all metadata at one offset, which Kafka's protocol calls a snapshot. It then loads that file
// part by part. Many observers may do so at once, so their responses share the file's bytes.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// pieceSize is the unit in which a checkpoint is read and shared. No response reaches beyond one piece.
const pieceSize = 1 << 20

// checkpointPiece names one piece of a checkpoint.
type checkpointPiece struct {
	id records.SnapshotID
	// start is the position of the piece in the file. It is a multiple of pieceSize.
	start int64
}

// FetchSnapshot serves FetchSnapshot v0–1: a part of a stored checkpoint. disconnect reports that the connection
// must end after the response, so that the broker asks another node.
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
	out.SnapshotID.EndOffset = asked.SnapshotID.EndOffset
	out.SnapshotID.Epoch = asked.SnapshotID.Epoch
	out.CurrentLeader.LeaderID = leader
	out.CurrentLeader.LeaderEpoch = epoch

	out.ErrorCode = s.checkSnapshotRequest(req.Topics[0].Topic, asked, epoch, leader)
	if out.ErrorCode == 0 && s.mustFetchFirst(req.ReplicaID, from) {
		out.ErrorCode = kerr.SnapshotNotFound.Code // A broker then returns to Fetch, which shows its position.
	}
	if out.ErrorCode == 0 {
		at := place{offset: asked.SnapshotID.EndOffset, inSnapshot: true, position: asked.Position}
		limit := s.sizes.recordRequest(req.ReplicaID, at, s.clock())
		out.ErrorCode = s.readSnapshot(asked, min(max(int(req.MaxBytes), 1), limit), &out)
		s.sizes.recordResponse(req.ReplicaID, at, len(out.Bytes), s.clock())
	}

	// Version 1 adds the leader's endpoint. Apache's brokers stop if they learn of a leader without one, so the response
	// names no leader until its endpoint is known.
	endpoint, endpointKnown := s.node.VoterEndpoint(leader, from)
	if req.Version >= 1 {
		if endpointKnown {
			resp.NodeEndpoints = []kmsg.FetchSnapshotResponseNodeEndpoint{
				{NodeID: leader, Host: endpoint.Host, Port: endpoint.Port},
			}
		} else {
			out.CurrentLeader.LeaderID = -1
		}
	}

	topic := kmsg.FetchSnapshotResponseTopic{Topic: req.Topics[0].Topic}
	topic.Partitions = []kmsg.FetchSnapshotResponseTopicPartition{out}
	resp.Topics = []kmsg.FetchSnapshotResponseTopic{topic}
	return resp, s.mustDisconnect(req.ReplicaID, from, out.ErrorCode, leader)
}

// mustFetchFirst reports whether a broker may have newer metadata than a checkpoint. It can have begun to load one with the
// same id before the loss, and FetchSnapshot has no position.
func (s *Server) mustFetchFirst(replica int32, from access.Caller) bool {
	return s.isBroker(replica, from) && (s.withholds(replica, from, s.run.hasServed(replica)) || s.GetsNoRecords(replica, s.clock()))
}

// TakeSkippedTo returns the end offset of the latest checkpoint to which a broker with older metadata was sent since the last
// call, or 0.
func (s *Server) TakeSkippedTo() int64 { return s.skippedTo.Swap(0) }

// checkSnapshotRequest returns an error code unless a request is for the metadata log, and this node leads the epoch
// that it names. epoch and leader are what this node knows.
func (s *Server) checkSnapshotRequest(
	topic string, asked *kmsg.FetchSnapshotRequestTopicPartition, epoch, leader int32,
) int16 {
	if topic != image.MetadataTopic || asked.Partition != 0 {
		return kerr.UnknownTopicOrPartition.Code
	}
	return s.checkLeader(epoch, asked.CurrentLeaderEpoch, leader)
}

// readSnapshot adds the size of a checkpoint and the requested part of it to out, or returns an error code.
func (s *Server) readSnapshot(
	asked *kmsg.FetchSnapshotRequestTopicPartition, maxBytes int, out *kmsg.FetchSnapshotResponseTopicPartition,
) int16 {
	id := records.SnapshotID{EndOffset: asked.SnapshotID.EndOffset, Epoch: asked.SnapshotID.Epoch}
	file, err := s.log.OpenSnapshot(id)
	if err != nil {
		return kerr.SnapshotNotFound.Code
	}
	defer func() { _ = file.Close() }()

	out.Size = file.Size()
	if asked.Position < 0 || asked.Position >= out.Size {
		return kerr.PositionOutOfRange.Code
	}

	withinPiece := asked.Position % pieceSize
	piece := checkpointPiece{id: id, start: asked.Position - withinPiece}
	content, err := s.checkpoints.Get(piece, func() ([]byte, error) {
		length := min(pieceSize, out.Size-piece.start) // The last piece may be shorter.
		buf := make([]byte, length)
		_, err := file.ReadAt(buf, piece.start)
		return buf, err
	})
	if err != nil {
		s.logger.Error("cannot read a checkpoint for FetchSnapshot", "offset", id.EndOffset, "err", err)
		return kerr.UnknownServerError.Code
	}

	rest := content[withinPiece:]
	out.Bytes = rest[:min(len(rest), maxBytes)]
	return 0
}
