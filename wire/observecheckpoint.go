package wire

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchCheckpoint passes a checkpoint to the log. The leader names it instead of batches if the log is
// empty, or if the leader has deleted the next batches.
func (f *observation) fetchCheckpoint(ctx context.Context, conn net.Conn, at leader, offset int64, epoch int32) error {
	file := &checkpointFile{observation: f, ctx: ctx, conn: conn}
	req := &file.request
	req.Version, req.ReplicaID, req.MaxBytes = 1, f.replicaID, fetchBytes
	req.ClusterID = &f.clusterID
	p := kmsg.NewFetchSnapshotRequestTopicPartition()
	p.CurrentLeaderEpoch, p.ReplicaDirectoryID = at.epoch, f.directoryID
	p.SnapshotID.EndOffset, p.SnapshotID.Epoch = offset, epoch
	topic := kmsg.NewFetchSnapshotRequestTopic()
	topic.Topic = metadataTopic
	topic.Partitions = []kmsg.FetchSnapshotRequestTopicPartition{p}
	req.Topics = []kmsg.FetchSnapshotRequestTopic{topic}
	if err := file.fetchPart(); err != nil { // learns the size
		return err
	}
	return f.log.Replace(offset, epoch, file.size, file)
}

// checkpointFile reads a checkpoint from the leader, one part after the other.
type checkpointFile struct {
	observation *observation
	ctx         context.Context
	conn        net.Conn
	request     kmsg.FetchSnapshotRequest
	size        int64
	part        []byte // not read yet
}

// Read implements io.Reader.
func (c *checkpointFile) Read(b []byte) (int, error) {
	if len(c.part) == 0 {
		if c.request.Topics[0].Partitions[0].Position == c.size {
			return 0, io.EOF
		}
		if err := c.fetchPart(); err != nil {
			return 0, err
		}
	}
	n := copy(b, c.part)
	c.part = c.part[n:]
	return n, nil
}

// fetchPart fetches the next part.
func (c *checkpointFile) fetchPart() error {
	answer, err := c.observation.ask(c.ctx, c.conn, &c.request)
	if err != nil {
		return err
	}
	resp := answer.(*kmsg.FetchSnapshotResponse)
	if err := leaderError(resp.ErrorCode); err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return errors.New("the response to FetchSnapshot does not have the metadata log")
	}
	p := &resp.Topics[0].Partitions[0]
	if err := leaderError(p.ErrorCode); err != nil {
		return err
	}
	if len(p.Bytes) == 0 {
		return leaderLostError{errors.New("the leader sent an empty part of a checkpoint")}
	}
	c.observation.lastResponse = time.Now()
	c.size, c.part = p.Size, p.Bytes
	c.request.Topics[0].Partitions[0].Position += int64(len(p.Bytes))
	return nil
}
