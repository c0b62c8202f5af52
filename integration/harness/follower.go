package harness

// This file follows the metadata log as a broker's raft client does, but keeps only the position. It is cheap
// enough to run a thousand times beside a benchmark. To check each response instead, use an Observer.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/records"
)

const (
	// retryBackoff is the pause before a broker asks another controller.
	retryBackoff = 50 * time.Millisecond
	// connectTimeout is socket.connection.setup.timeout.ms. It includes TLS and the login.
	connectTimeout = 10 * time.Second
	// brokerFetchTimeout is controller.quorum.request.timeout.ms, after which a broker gives up a Fetch or a FetchSnapshot.
	brokerFetchTimeout = 2 * time.Second
	// leaderTimeout is controller.quorum.fetch.timeout.ms. Without any response for that long, a broker looks for another leader.
	leaderTimeout = 2 * time.Second
	// snapshotPartBytes is how much of a snapshot a broker asks for at a time.
	snapshotPartBytes = 1 << 20
	// highWatermarkVersion is the version of Fetch in which a broker names the high watermark that it knows.
	highWatermarkVersion = 18
	// beyondTheLog is an offset that no log of a test reaches.
	beyondTheLog = 1 << 40
)

// errNotLeader ends a connection to a controller that does not lead, or no longer does.
var errNotLeader = errors.New("the controller does not lead")

// A refusal is an answer that no healthy controller gives to a healthy broker. Other errors are worth a retry.
type refusal struct{ error }

func isRefusal(err error) bool { return errors.As(err, new(refusal)) }

// Follower fetches the log from the active controller, also after an election, and loads a snapshot if it is told to.
type Follower struct {
	ID int32
	// OnSnapshot gets each snapshot. With nil, the follower keeps no part of one.
	OnSnapshot func(id records.SnapshotID, content []byte)

	cluster     string
	controllers []string
	login       Login
	clientID    string
	// fetchTimeout limits the wait for one response. A follower that is no broker's waits as long as a load generator.
	fetchTimeout time.Duration

	// leader is the index of the controller that it takes for the active one.
	leader atomic.Int32
	// lastResponse is when a controller last responded to any request of the follower or of its broker. It may be nil.
	lastResponse atomic.Pointer[time.Time]
	// known is the end of the committed records that it has.
	known atomic.Int64
	// onFetch is the argument of OnFetch, or nil.
	onFetch atomic.Pointer[func(batches []byte)]

	// The other fields belong to Follow.

	leaderEpoch   int32
	end           int64
	lastEpoch     int32
	highWatermark int64
	download      download
}

// download is the part of a snapshot that has arrived. It outlasts a connection, so a timeout costs only one request.
type download struct {
	id       records.SnapshotID
	position int64
	// content is empty unless the follower has OnSnapshot.
	content []byte
	// leaderEpoch is that of its source. Another controller may have other bytes under the same id.
	leaderEpoch int32
}

// NewFollower returns a follower that does not run yet. It needs the controllers' addresses in the order of their node
// ids, which begin with 1.
func NewFollower(cluster string, id int32, clientID string, controllers ...string) *Follower {
	return &Follower{
		ID: id, cluster: cluster, controllers: controllers, clientID: clientID, fetchTimeout: loadTimeout, highWatermark: -1,
	}
}

// Known returns the end of the committed records that the follower has.
func (f *Follower) Known() int64 { return f.known.Load() }

// OnFetch passes the batches of each further response to a function, even if there are none. They are valid only
// during the call.
func (f *Follower) OnFetch(take func(batches []byte)) { f.onFetch.Store(&take) }

// ClaimWholeLog lets a follower that is not running pretend to have all records, even future ones.
func (f *Follower) ClaimWholeLog() { f.known.Store(beyondTheLog) }

// SkipTo lets a follower that is not running begin at the end of the log.
func (f *Follower) SkipTo(p kmsg.DescribeQuorumResponseTopicPartition) {
	f.leader.Store(p.LeaderID - 1)
	f.leaderEpoch = p.LeaderEpoch
	f.end = p.HighWatermark
	f.lastEpoch = p.LeaderEpoch
	f.highWatermark = p.HighWatermark
	f.known.Store(p.HighWatermark)
}

// Forget empties the log of a follower that is not running.
func (f *Follower) Forget() {
	f.end = 0
	f.lastEpoch = 0
	f.highWatermark = -1
	f.download = download{}
	f.known.Store(0)
}

// Follow fetches until ctx ends, or until the active controller refuses the follower.
func (f *Follower) Follow(ctx context.Context) error { return f.follow(ctx, func() {}) }

// follow is Follow with a function that runs before each request and before a connection is closed, and may delay that.
func (f *Follower) follow(ctx context.Context, pause func()) error {
	return f.WithLeader(ctx, func(conn *Conn) error {
		defer pause()
		for {
			pause()
			if err := f.fetch(conn); err != nil {
				return err
			}
		}
	})
}

// WithLeader runs a session on a connection to the active controller. If that fails it connects again, until ctx ends
// or the session meets a refusal.
func (f *Follower) WithLeader(ctx context.Context, session func(*Conn) error) error {
	return f.retry(ctx, session, isRefusal)
}

// retry is WithLeader with a function that sees each error, and decides whether to give up.
func (f *Follower) retry(ctx context.Context, session func(*Conn) error, givesUp func(error) bool) error {
	for ctx.Err() == nil {
		asked := f.leader.Load()
		connecting, cancel := context.WithTimeout(ctx, connectTimeout)
		conn, err := f.login.Connect(connecting, f.controllers[asked], f.clientID)
		cancel()
		if err == nil {
			stopClosing := context.AfterFunc(ctx, func() { conn.Close() })
			err = session(conn)
			stopClosing()
			conn.Close()
		}
		if err == nil || givesUp(err) {
			return err
		}

		// Unless a response has named the leader, the next controller has its turn.
		next := (asked + 1) % int32(len(f.controllers))
		if ctx.Err() == nil && !f.isOnlySlow(err) {
			f.leader.CompareAndSwap(asked, next)
		}
		Pause(ctx, retryBackoff)
	}
	return nil
}

// isOnlySlow reports whether an error is the timeout of one request, while the controller still answers others.
func (f *Follower) isOnlySlow(err error) bool {
	last := f.lastResponse.Load()
	return errors.Is(err, os.ErrDeadlineExceeded) && last != nil && time.Since(*last) < leaderTimeout
}

// fetch sends one Fetch, and acts on its response.
func (f *Follower) fetch(conn *Conn) error {
	req := FetchMetadata(f.cluster, f.ID, f.leaderEpoch, f.end, f.lastEpoch)
	req.Version = highWatermarkVersion
	req.Topics[0].Partitions[0].HighWatermark = f.highWatermark

	var resp kmsg.FetchResponse
	if err := f.request(conn, req, &resp, f.fetchTimeout); err != nil {
		return err
	}
	if resp.ErrorCode != 0 {
		return kerr.ErrorForCode(resp.ErrorCode)
	}

	p := &resp.Topics[0].Partitions[0]
	switch {
	case p.ErrorCode != 0:
		f.recordLeader(p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch)
		return errNotLeader
	case p.SnapshotID.EndOffset >= 0:
		return f.loadSnapshot(conn, records.SnapshotID{EndOffset: p.SnapshotID.EndOffset, Epoch: p.SnapshotID.Epoch})
	case p.DivergingEpoch.EndOffset >= 0: // Apache's controllers send records before they are committed.
		f.end = min(f.end, p.DivergingEpoch.EndOffset)
		f.lastEpoch = p.DivergingEpoch.Epoch
		return nil
	}

	f.end, f.lastEpoch = EndOfBatches(p.RecordBatches, f.end, f.lastEpoch)
	f.highWatermark = max(f.highWatermark, p.HighWatermark)
	f.known.Store(min(f.end, f.highWatermark))
	if onFetch := f.onFetch.Load(); onFetch != nil {
		(*onFetch)(p.RecordBatches)
	}
	return nil
}

// recordLeader takes the leader and the epoch from a response. The id is -1 during an election.
func (f *Follower) recordLeader(id, epoch int32) {
	f.leaderEpoch = max(f.leaderEpoch, epoch)
	if id > 0 {
		f.leader.Store(id - 1)
	}
}

// loadSnapshot downloads a snapshot part by part, and continues at its end.
func (f *Follower) loadSnapshot(conn *Conn, id records.SnapshotID) error {
	d := &f.download
	if d.id != id || d.leaderEpoch != f.leaderEpoch {
		*d = download{id: id, leaderEpoch: f.leaderEpoch}
	}

	asked := kmsg.NewFetchSnapshotRequestTopicPartition()
	asked.CurrentLeaderEpoch = f.leaderEpoch
	asked.SnapshotID.EndOffset = id.EndOffset
	asked.SnapshotID.Epoch = id.Epoch

	req := kmsg.NewPtrFetchSnapshotRequest()
	req.ClusterID = &f.cluster
	req.ReplicaID = f.ID
	req.MaxBytes = snapshotPartBytes

	for complete := false; !complete; {
		asked.Position = d.position
		req.Topics = []kmsg.FetchSnapshotRequestTopic{
			{Topic: image.MetadataTopic, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{asked}},
		}
		var resp kmsg.FetchSnapshotResponse
		if err := f.request(conn, req, &resp, f.fetchTimeout); err != nil {
			return err
		}
		if resp.ErrorCode != 0 {
			return refusal{kerr.ErrorForCode(resp.ErrorCode)}
		}

		p := &resp.Topics[0].Partitions[0]
		if p.ErrorCode != 0 {
			return nil // The next Fetch names another snapshot, or another leader.
		}
		d.position += int64(len(p.Bytes))
		complete = d.position >= p.Size
		if f.OnSnapshot != nil {
			d.content = append(d.content, p.Bytes...)
		}
	}

	f.end = id.EndOffset
	f.lastEpoch = id.Epoch
	if f.OnSnapshot != nil {
		f.OnSnapshot(id, d.content)
	}
	f.download = download{}
	return nil
}

// request sends a request of a flexible version. The bytes in resp are valid until the connection's next request, so
// a response of a megabyte leaves no garbage.
func (f *Follower) request(c *Conn, req kmsg.Request, resp kmsg.Response, timeout time.Duration) error {
	body, err := c.exchange(req, timeout, c.body)
	if err != nil {
		return err
	}
	c.body = body
	f.lastResponse.Store(new(time.Now()))
	return DecodeResponse(body, req, resp)
}

// DecodeResponse reads the response to a request of a flexible version from the result of Conn.Exchange.
func DecodeResponse(body []byte, req kmsg.Request, resp kmsg.Response) error {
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

// EndOfBatches returns the end offset and the epoch of the last whole batch, or the given ones if there is none. Unlike a
// real broker it checks nothing, because a thousand of them share the controllers' processors.
func EndOfBatches(batches []byte, end int64, epoch int32) (int64, int32) {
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
