package raftlog

// This file has what a caller gives to Open: the settings of a log, and the state machine that gets its batches.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/records"
)

// StateMachine receives the committed log.
type StateMachine interface {
	// Apply takes the batches that count, which are the committed ones that have become a part of the metadata log.
	// It gets them in order, on one goroutine. It returns after their effects are published.
	Apply(batches []records.Batch)
	// Checkpoint captures the applied state. write may run later on another goroutine, beside
	// Apply. It should call yield between short steps, so that changes go first.
	Checkpoint() (id records.SnapshotID, write func(w io.Writer, yield func()) error, err error)
	// Restore replaces the state with a checkpoint. After an error, the state must be as it was.
	Restore(id records.SnapshotID, checkpoint io.Reader) error
}

// Peer is another controller, as this node was told of it.
type Peer = quorum.Peer

// Sender says what the other end of an accepted connection may do.
type Sender = link.Sender

// ErrUndecided is wrapped by the error in Sender.Stranger if the caller is not known to be a controller, but may be
// recognized as one on a later connection.
var ErrUndecided = link.ErrUndecided

// AnyNode is the NodeID of a peer of which only the address is known.
const AnyNode = quorum.AnyNode

// DefaultMinFreeBytes is the reserve of the disk. Other files on the same disk should leave it free.
const DefaultMinFreeBytes = 64 << 20

// These are the defaults of the fields of Config that have the same names.
const (
	defaultListenerName     = "CONTROLLER"
	defaultLeaderTimeout    = 2 * time.Second
	defaultSilenceTimeout   = time.Second
	defaultSnapshotBytes    = 20 << 20
	defaultSnapshotInterval = time.Hour
	defaultDiskInterval     = 10 * time.Second
)

// discard is the logger of a Config that names none.
var discard = slog.New(slog.DiscardHandler)

// Config has the settings of a log. NodeID, Dir, Advertise and Machine are required.
type Config struct {
	// NodeID is this controller's node.id.
	NodeID int32
	// ClusterID is the cluster that the directory must belong to. If it is empty, the directory's own id counts, and
	// a new directory gets a random one.
	ClusterID string
	// Dir is the data directory.
	Dir string
	// FS is the file system of Dir. The default is the disk.
	FS vfs.FS
	// Listener accepts the connections of other controllers. It must retry a failed Accept itself, and the log closes
	// it. Without one, this node accepts no connections.
	Listener net.Listener
	// Dial connects to other controllers. Without it, this node connects to no other.
	Dial link.Dialer
	// Sender recognizes the other end of an accepted connection. Without it, any caller may do everything.
	Sender func(net.Conn) Sender
	// Opened is called once the snapshot is restored, and before raft takes its first request. Open may return much later. Only
	// the methods that read the log work by then. It must not block. It is optional.
	Opened func(*Log)
	// Committed gets each batch that counts, with the authors that Append was given, just before the
	// Machine does. It must not block, or change them. It is optional.
	Committed func(b records.Batch, authors []byte)
	// RPCHandlers has the handlers of the RPCs that other parts of a node send over the connections between controllers,
	// by their kinds from 128 on. They answer also while Open waits. It is optional.
	RPCHandlers map[byte]Answerer

	// Advertise is the host:port at which brokers and other nodes reach this node.
	Advertise string
	// ListenerName is the name of the voters' endpoints. The default is CONTROLLER.
	ListenerName string
	// Machine receives the committed log.
	Machine StateMachine
	// Logger must limit the rate of warnings, because peers can cause them.
	Logger *slog.Logger
	// Fatal is called once, on its own goroutine, when the log has failed. It must end the process, as the default
	// does. It is not called for a lost file; see Log.LostFile.
	Fatal func(error)
	// OnTask is told the outcome of each attempt of a periodic task, such as "take a snapshot". err is nil after a success.
	// It must not block. It is optional.
	OnTask func(task string, err error)

	// Peers are the controllers whose quorum an empty directory joins. Without Peers and Voters, an empty directory
	// becomes a new cluster.
	Peers []Peer
	// Voters is the alternative to Peers. It lists all voters of a quorum that empty directories start together.
	Voters []Peer
	// Wait lets Open return early on an empty directory. An operator adds the node to the quorum later.
	Wait bool
	// InUse reports whether a broker uses a node id. It is optional.
	InUse func(nodeID int32) bool
	// Expected reports whether a node id belongs to the quorum although it has no member yet, as after a migration. Such
	// a node joins in spite of Sender.AddDenied. It is optional.
	Expected func(nodeID int32) bool
	// CheckRecipient returns why the node at an address may not be sent the log, before AddVoter adds it. It is optional.
	CheckRecipient func(ctx context.Context, address string) error
	// HasBrokers reports whether a broker has used this node, or has registered at this offset or later. From then
	// on, a restored node gives way to no other restored node. It is optional.
	HasBrokers func(since int64) bool
	// Standalone lets an empty directory become a new cluster if none of Peers belongs to one.
	Standalone bool
	// Mistaken is called when a controller takes this node for another member of its quorum, such as
	// the one whose directory was lost. It gets the id and the host of that controller. It is optional.
	Mistaken func(by int32, host string)
	// Context ends Open while it waits for Peers or Voters. By default it waits without end.
	Context context.Context
	// Awaits is told which nodes Open waits for, and an empty reason when that wait is over. It is optional.
	Awaits func(reason string)

	// HandedBack is called when the last entry is applied, after which Apache's controllers continue the log; see
	// Log.RollBack. It must not block. It is optional.
	HandedBack func(*records.Rollback)

	// LeaderTimeout sets two limits. The first is how long a majority waits for a silent leader, by default 1 s. The
	// second is how long a leader waits for its majority or its disk, by default 2 s. A leader whose process ends is
	// replaced at once (docs/design/raft-quorum.md#a-lost-leader-is-replaced-quickly).
	LeaderTimeout time.Duration

	// SnapshotBytes is the size of the new batches that cause a snapshot. The default is 20 MiB.
	SnapshotBytes int64
	// SnapshotInterval is the time after which any new batch causes a snapshot. The default is one hour.
	SnapshotInterval time.Duration
	// MinFreeBytes is the reserve of the disk, see Log.Full. The default is DefaultMinFreeBytes, and a negative value
	// means no reserve.
	MinFreeBytes int64
	// DiskInterval is the time between two checks of the free disk space, and of the files. The default is 10 s.
	DiskInterval time.Duration

	// silenceTimeout is the first limit of LeaderTimeout: the silence after which a leader is replaced.
	silenceTimeout time.Duration
	// slowWrite lets tests slow the disk down. It runs before and after each write that raft waits for.
	slowWrite func()
	// wrapRaft lets tests stand between raft and the parts that it calls.
	wrapRaft func(*raftParts)
}

// validate returns an error if a required setting is missing or malformed.
func (c *Config) validate() error {
	switch {
	case c.Dir == "":
		return errors.New("raftlog: no directory given")
	case c.Machine == nil:
		return errors.New("raftlog: no state machine given")
	case c.NodeID < 0:
		return fmt.Errorf("raftlog: node id %d is negative", c.NodeID)
	}

	_, _, err := splitHostPort(c.Advertise)
	return err
}

// setDefaults fills in the settings that the caller has left out.
func (c *Config) setDefaults() {
	c.Context = cmp.Or(c.Context, context.Background())
	c.FS = cmp.Or(c.FS, vfs.Default)
	c.ListenerName = cmp.Or(c.ListenerName, defaultListenerName)
	c.Logger = cmp.Or(c.Logger, discard)
	c.MinFreeBytes = cmp.Or(c.MinFreeBytes, DefaultMinFreeBytes)

	if c.Sender == nil {
		c.Sender = link.Anyone
	}
	if c.Awaits == nil {
		c.Awaits = func(string) {}
	}
	if c.OnTask == nil {
		c.OnTask = func(string, error) {}
	}
	if c.Fatal == nil {
		c.Fatal = func(err error) {
			c.Logger.Error("raftlog: fatal error; exiting", "err", err)
			os.Exit(1)
		}
	}

	// The two limits have different defaults, but a LeaderTimeout that is set stands for both.
	if c.LeaderTimeout <= 0 {
		c.LeaderTimeout = defaultLeaderTimeout
		c.silenceTimeout = defaultSilenceTimeout
	} else if c.silenceTimeout == 0 {
		c.silenceTimeout = c.LeaderTimeout
	}

	if c.SnapshotBytes <= 0 {
		c.SnapshotBytes = defaultSnapshotBytes
	}
	if c.SnapshotInterval <= 0 {
		c.SnapshotInterval = defaultSnapshotInterval
	}
	if c.DiskInterval <= 0 {
		c.DiskInterval = defaultDiskInterval
	}
}

// closeListener closes the Listener, if there is one. It is for an Open that fails before it accepts connections.
func (c *Config) closeListener() error {
	if c.Listener == nil {
		return nil
	}
	return c.Listener.Close()
}
