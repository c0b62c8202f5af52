package wire

// This file fetches a snapshot of the metadata for an Observer, with FetchSnapshot (KIP-630). Kafka stores a
// snapshot as a checkpoint file. The leader names one instead of batches if the observer's log is empty, or if
// the leader has deleted the next batches. The file is streamed in parts, and is never in memory as a whole.

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchSnapshotVersion is the first version of FetchSnapshot that has the directory id of the replica (KIP-853).
const fetchSnapshotVersion = 1

// fetchCheckpoint replaces the log by the leader's checkpoint that ends at this offset and epoch.
func (o *observation) fetchCheckpoint(
	ctx context.Context, conn net.Conn, current leader, offset int64, epoch int32,
) error {
	file := &checkpointFile{
		observation: o,
		ctx:         ctx,
		conn:        conn,
		request:     o.snapshotRequest(current.epoch, offset, epoch),
	}

	// The log needs the size of the file, which comes with the first part.
	if err := file.fetchPart(); err != nil {
		return err
	}
	return o.log.Replace(offset, epoch, file.size, file)
}

// snapshotRequest returns a FetchSnapshot for the first part of the checkpoint that ends at this offset and epoch.
func (o *observation) snapshotRequest(leaderEpoch int32, offset int64, epoch int32) *kmsg.FetchSnapshotRequest {
	partition := kmsg.NewFetchSnapshotRequestTopicPartition()
	partition.CurrentLeaderEpoch = leaderEpoch
	partition.ReplicaDirectoryID = o.directoryID
	partition.SnapshotID.EndOffset = offset
	partition.SnapshotID.Epoch = epoch

	topic := kmsg.NewFetchSnapshotRequestTopic()
	topic.Topic = metadataTopic
	topic.Partitions = []kmsg.FetchSnapshotRequestTopicPartition{partition}

	return &kmsg.FetchSnapshotRequest{
		Version:   fetchSnapshotVersion,
		ClusterID: o.knownClusterID(),
		ReplicaID: o.replicaID,
		MaxBytes:  fetchBytes,
		Topics:    []kmsg.FetchSnapshotRequestTopic{topic},
	}
}

// checkpointFile is an io.Reader that fetches a checkpoint from the leader, one part after the other.
type checkpointFile struct {
	observation *observation
	// ctx is that of Follow. It is kept here because Read has no parameter for it.
	ctx context.Context
	// conn is the connection to the leader.
	conn net.Conn
	// request is sent again for each part, with the position of that part.
	request *kmsg.FetchSnapshotRequest

	// size is the length of the whole file, as the leader has told it.
	size int64
	// position is the number of bytes that have been fetched.
	position int64
	// part has the bytes that have been fetched, and that Read has yet to return.
	part []byte
}

// Read implements io.Reader. It fetches the next part when the last one is used up.
func (c *checkpointFile) Read(p []byte) (int, error) {
	if len(c.part) == 0 {
		if c.position == c.size {
			return 0, io.EOF
		}
		if err := c.fetchPart(); err != nil {
			return 0, err
		}
	}

	n := copy(p, c.part)
	c.part = c.part[n:]
	return n, nil
}

// fetchPart fetches the next part of the file.
func (c *checkpointFile) fetchPart() error {
	c.request.Topics[0].Partitions[0].Position = c.position
	answer, err := c.observation.ask(c.ctx, c.conn, c.request)
	if err != nil {
		return err
	}
	partition, err := snapshotPartition(answer.(*kmsg.FetchSnapshotResponse))
	if err != nil {
		return err
	}

	// Without this check, the same position would be fetched for ever.
	if len(partition.Bytes) == 0 {
		return leaderLostError{errors.New("the leader sent an empty chunk of a metadata snapshot")}
	}

	c.observation.lastResponse = time.Now()
	c.size = partition.Size
	c.part = partition.Bytes
	c.position += int64(len(partition.Bytes))
	return nil
}

// snapshotPartition returns the one partition of a response to FetchSnapshot, unless either has an error code.
func snapshotPartition(resp *kmsg.FetchSnapshotResponse) (*kmsg.FetchSnapshotResponseTopicPartition, error) {
	if err := leaderError(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the controller's response to FetchSnapshot is malformed: it must have exactly one partition")
	}

	partition := &resp.Topics[0].Partitions[0]
	if err := leaderError(partition.ErrorCode); err != nil {
		return nil, err
	}
	return partition, nil
}
