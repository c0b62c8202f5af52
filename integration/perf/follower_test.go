package perf

// This file follows the metadata log as a broker's raft client does, but keeps only the position.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/records"
)

const (
	// retryBackoff is the pause before a broker asks another controller.
	retryBackoff = 50 * time.Millisecond
	// snapshotPartBytes is how much of a snapshot a broker asks for at a time.
	snapshotPartBytes = 1 << 20
	// highWatermarkVersion is the version of Fetch in which a broker names the high watermark that it knows.
	highWatermarkVersion = 18
)

// errNotLeader ends a connection to a controller that does not lead, or no longer does.
var errNotLeader = errors.New("the controller does not lead")

// A refusal is an answer that no healthy controller gives. It fails the benchmark, where other errors are retried.
type refusal struct{ error }

// follower fetches the log from the active controller, also after an election, and loads a snapshot if it is told to.
type follower struct {
	cluster *cluster
	id      int32

	// leader is the index of the controller that it takes for the active one.
	leader atomic.Int32
	// known is the end of the committed records that it has.
	known atomic.Int64
	// onFetch gets the batches of each response, even if there are none. They are valid only during the call.
	onFetch atomic.Pointer[func(batches []byte)]
	// onSnapshot gets each snapshot. With nil, the follower keeps no part of one.
	onSnapshot func(id records.SnapshotID, content []byte)

	// The other fields belong to follow.

	leaderEpoch   int32
	end           int64
	lastEpoch     int32
	highWatermark int64
}

// skipTo lets a follower that is not running begin at the end of the log.
func (f *follower) skipTo(p kmsg.DescribeQuorumResponseTopicPartition) {
	f.leader.Store(p.LeaderID - 1)
	f.leaderEpoch = p.LeaderEpoch
	f.end = p.HighWatermark
	f.lastEpoch = p.LeaderEpoch
	f.highWatermark = p.HighWatermark
	f.known.Store(p.HighWatermark)
}

// forget empties the log of a follower that is not running.
func (f *follower) forget() {
	f.end = 0
	f.lastEpoch = 0
	f.highWatermark = -1
	f.known.Store(0)
}

// follow fetches until ctx ends. pause runs before each request, and may delay it.
func (f *follower) follow(ctx context.Context, pause func()) error {
	return f.withLeader(ctx, func(conn *harness.Conn) error {
		for {
			pause()
			if err := f.fetch(conn); err != nil {
				return err
			}
		}
	})
}

// withLeader runs a session on a connection to the active controller. If that fails it connects again, until ctx ends
// or the session meets a refusal.
func (f *follower) withLeader(ctx context.Context, session func(*harness.Conn) error) error {
	for ctx.Err() == nil {
		asked := f.leader.Load()
		conn, err := harness.DialKafka(ctx, f.cluster.Addrs[asked], "perf")
		if err == nil {
			stopClosing := context.AfterFunc(ctx, func() { conn.Close() })
			err = session(conn)
			stopClosing()
			conn.Close()
		}
		if err == nil || errors.As(err, new(refusal)) {
			return err
		}

		// Unless a response has named the leader, the next controller has its turn.
		next := (asked + 1) % int32(len(f.cluster.Addrs))
		if ctx.Err() == nil {
			f.leader.CompareAndSwap(asked, next)
		}
		sleep(ctx, retryBackoff)
	}
	return nil
}

// fetch sends one Fetch, and acts on its response.
func (f *follower) fetch(conn *harness.Conn) error {
	req := harness.FetchMetadata(f.cluster.ClusterID, f.id, f.leaderEpoch, f.end, f.lastEpoch)
	req.Version = highWatermarkVersion
	req.Topics[0].Partitions[0].HighWatermark = f.highWatermark

	var resp kmsg.FetchResponse
	if err := exchange(conn, req, &resp); err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}

	p := &resp.Topics[0].Partitions[0]
	switch {
	case p.ErrorCode != 0:
		f.noteLeader(p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch)
		return errNotLeader
	case p.SnapshotID.EndOffset >= 0:
		return f.loadSnapshot(conn, records.SnapshotID{EndOffset: p.SnapshotID.EndOffset, Epoch: p.SnapshotID.Epoch})
	case p.DivergingEpoch.EndOffset >= 0: // Apache's controllers send records before they are committed.
		f.end = min(f.end, p.DivergingEpoch.EndOffset)
		f.lastEpoch = p.DivergingEpoch.Epoch
		return nil
	}

	f.end, f.lastEpoch = endOf(p.RecordBatches, f.end, f.lastEpoch)
	f.highWatermark = max(f.highWatermark, p.HighWatermark)
	f.known.Store(min(f.end, f.highWatermark))
	if onFetch := f.onFetch.Load(); onFetch != nil {
		(*onFetch)(p.RecordBatches)
	}
	return nil
}

// noteLeader takes the leader and the epoch from a response. The id is -1 during an election.
func (f *follower) noteLeader(id, epoch int32) {
	f.leaderEpoch = max(f.leaderEpoch, epoch)
	if id > 0 {
		f.leader.Store(id - 1)
	}
}

// loadSnapshot downloads a snapshot part by part, and continues at its end.
func (f *follower) loadSnapshot(conn *harness.Conn, id records.SnapshotID) error {
	asked := kmsg.NewFetchSnapshotRequestTopicPartition()
	asked.CurrentLeaderEpoch = f.leaderEpoch
	asked.SnapshotID.EndOffset = id.EndOffset
	asked.SnapshotID.Epoch = id.Epoch

	req := kmsg.NewPtrFetchSnapshotRequest()
	req.ClusterID = &f.cluster.ClusterID
	req.ReplicaID = f.id
	req.MaxBytes = snapshotPartBytes

	var content []byte
	for size := int64(1); asked.Position < size; {
		req.Topics = []kmsg.FetchSnapshotRequestTopic{
			{Topic: image.MetadataTopic, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{asked}},
		}
		var resp kmsg.FetchSnapshotResponse
		if err := exchange(conn, req, &resp); err != nil {
			return err
		}
		if resp.ErrorCode != 0 {
			return refusal{kerr.ErrorForCode(resp.ErrorCode)}
		}

		p := &resp.Topics[0].Partitions[0]
		if p.ErrorCode != 0 {
			return nil // The next Fetch names another snapshot, or another leader.
		}
		size = p.Size
		asked.Position += int64(len(p.Bytes))
		if f.onSnapshot != nil {
			content = append(content, p.Bytes...)
		}
	}

	f.end = id.EndOffset
	f.lastEpoch = id.Epoch
	if f.onSnapshot != nil {
		f.onSnapshot(id, content)
	}
	return nil
}

// exchange sends a request of a flexible version. The bytes in resp are valid until the connection's next request, so
// a response of a megabyte leaves no garbage.
func exchange(conn *harness.Conn, req kmsg.Request, resp kmsg.Response) error {
	body, err := conn.Exchange(req)
	if err != nil {
		return err
	}
	return decode(body, req, resp)
}

// decode reads the response to a request of a flexible version from the result of Conn.Exchange.
func decode(body []byte, req kmsg.Request, resp kmsg.Response) error {
	resp.SetVersion(req.GetVersion())
	const emptyTagsSize = 1 // They end the header.
	if err := resp.ReadFrom(body[emptyTagsSize:]); err != nil {
		return refusal{fmt.Errorf("read the response to %s: %w", kmsg.NameForKey(req.Key()), err)}
	}
	return nil
}

// These are the places of the fields in the header of a record batch.
const (
	atLength          = 8
	atEpoch           = 12
	atLastOffsetDelta = 23
	afterLastDelta    = 27
)

// endOf returns the end offset and the epoch of the last whole batch, or the given ones if there is none. Unlike a
// real broker it checks nothing, because a thousand of them share the controllers' processors.
func endOf(batches []byte, end int64, epoch int32) (int64, int32) {
	for len(batches) >= afterLastDelta {
		size := atEpoch + int(binary.BigEndian.Uint32(batches[atLength:])) // The length counts from the epoch on.
		if size > len(batches) {
			break // Apache's controller cuts the last batch off.
		}

		base := int64(binary.BigEndian.Uint64(batches))
		end = base + int64(binary.BigEndian.Uint32(batches[atLastOffsetDelta:])) + 1
		epoch = int32(binary.BigEndian.Uint32(batches[atEpoch:]))
		batches = batches[size:]
	}
	return end, epoch
}

// sleep waits for a time, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
