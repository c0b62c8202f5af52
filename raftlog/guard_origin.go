package raftlog

// This file keeps nodes with different logs out of one quorum.
//
// A migration or a restore builds a new raft log, which has the old terms at other indexes. raft
// cannot tell it from the old one, and neither can the cluster id. But the new log has a "continuation": a note in a
// LeaderChange record, and later in each snapshot's header, of where the old log ended. So a log is identified by its
// latest continuation, its "origin", and two checks keep different logs apart:
//
//   - The leader adds a node only if that has the same origin, or no log.
//   - A node stops if the committed log shows that it has another one. This covers a node that was never
//     asked, such as a member that returns with an old volume.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/protocol/rpckind"
	"yakt/records"
)

// originTimeout is how long the leader waits for a node to tell the origin of its log.
const originTimeout = 2 * requestTimeout

// rejoinAdvice tells an operator what to do with a node that has another log.
const rejoinAdvice = "move its data elsewhere and keep it (only the folder named yakt, " +
	"if it runs under Kafka's scripts or --take-over); with an empty data directory and the other controllers listed, " +
	"as in --peers, the node replicates their log"

// errOtherLog is wrapped by the error about a node whose log has another origin.
var errOtherLog = errors.New("has a log that has diverged from this quorum's")

// origin finds the latest continuation, committed or not, in the newest snapshot and the entries after it.
func (l *Log) origin() (records.Origin, error) {
	var latest *records.Continuation

	newest, hasSnapshot := l.snapshots.Newest()
	if hasSnapshot {
		checkpoint, err := l.readCheckpoint(newest.ID)
		if err != nil {
			return records.Origin{}, err
		}
		latest = checkpoint.Header.Continues
	}

	lastIndex, _ := l.store.LastIndex()
	err := l.store.Scan(newest.Row.Index+1, lastIndex, func(_, _ uint64, kind raft.LogType, data []byte) error {
		continuation := continuationIn(kind, data)
		if continuation != nil {
			latest = continuation
		}
		return nil
	})

	origin := records.Origin{Empty: lastIndex == 0}
	if latest != nil {
		origin.Offset = latest.Offset
		origin.LastEpoch = latest.LastEpoch
		origin.Epoch = latest.Epoch
	}
	return origin, err
}

// continuationIn returns the continuation in an entry, or nil if it has none.
func continuationIn(kind raft.LogType, data []byte) *records.Continuation {
	if kind != raft.LogCommand {
		return nil
	}
	batch, _, err := records.ParseBatch(data)
	if err != nil {
		return nil
	}

	change := batch.LeaderChange()
	if change == nil {
		return nil
	}
	return change.Continues
}

// answerOrigin answers rpckind.Origin, if a controller asks it.
func (l *Log) answerOrigin(ctx context.Context, conn net.Conn, from Sender) {
	// A node accepts connections before its log is open.
	select {
	case <-l.started:
	case <-ctx.Done():
		return
	}

	isController := from.Stranger == nil
	if !isController {
		return
	}

	origin, err := l.origin()
	if err == nil {
		err = binary.Write(conn, binary.BigEndian, origin)
	}
	if err != nil {
		l.logger.Warn("raftlog: cannot tell the leader which migration or restore this node's log began with; "+
			"the leader checks that before it adds this node", "err", err)
	}
}

// checkOrigin asks a server for the origin of its log. If it has another log, the error is errOtherLog, and
// os.ErrInvalid too.
func (l *Log) checkOrigin(ctx context.Context, server records.ReplicaKey, address string) error {
	conn, peer, err := l.conns.Ask(ctx, address, l.hello())
	if err != nil {
		return err
	}
	defer conn.Close()
	if peer.From != serverID(server) {
		return fmt.Errorf("raftlog: a different node, %s, answers at %s", peer.From, address)
	}
	stopClosing := context.AfterFunc(ctx, func() { conn.Close() })
	defer stopClosing()

	theirs, err := askOrigin(conn)
	if err != nil {
		return fmt.Errorf("raftlog: cannot check whether the log of node %d has diverged: %w", server.ID, err)
	}

	own, err := l.origin()
	if err != nil {
		return err
	}
	if !own.Admits(theirs) {
		return fmt.Errorf("%w: node %d %w, because it has missed a migration, a restore or a recovery; %s",
			os.ErrInvalid, server.ID, errOtherLog, rejoinAdvice)
	}
	return nil
}

// askOrigin sends rpckind.Origin after the handshake, and reads the answer.
func askOrigin(conn net.Conn) (records.Origin, error) {
	var origin records.Origin
	deadlineErr := conn.SetDeadline(time.Now().Add(originTimeout))
	writeErr := BeginRPC(conn, rpckind.Origin)
	if err := errors.Join(deadlineErr, writeErr); err != nil {
		return origin, err
	}

	err := binary.Read(conn, binary.BigEndian, &origin)
	return origin, err
}

// checkDropped is called for a committed entry whose batch does not continue this node's metadata log. That is usually
// harmless, because a leader may propose a batch in vain, and all nodes drop it. checkDropped returns an error if the
// batch is a part of the log on the other nodes.
func (f *fsm) checkDropped(entry *raft.Log) error {
	// Every node drops what is no batch, or was committed in another term than it was planned in.
	batch, _, err := records.ParseBatch(entry.Data)
	if err != nil || uint64(batch.LeaderEpoch()) != entry.Term {
		return nil
	}
	if !f.showsMissedRecords(batch) {
		return nil
	}

	return fmt.Errorf("raftlog: this node's log has diverged from the quorum's: offset %d of epoch %d does not follow the log in %s, "+
		"which ends at %d of epoch %d; %s",
		batch.BaseOffset(), entry.Term, f.log.config.Dir, f.sequence.End, f.sequence.Epoch, rejoinAdvice)
}

// showsMissedRecords reports whether a dropped batch proves that its leader has records that this node has missed.
func (f *fsm) showsMissedRecords(dropped records.Batch) bool {
	change := dropped.LeaderChange()
	if change == nil {
		// Only a continuation lets the epoch leap so far, and this node has not applied one.
		return dropped.LeaderEpoch()-f.sequence.Epoch >= records.RestoredGap
	}

	// The quorum has continued a log that does not end where this one does.
	if change.Continues != nil {
		return true
	}

	// A leader opens its term only after it has applied the whole log. So a LeaderChange beyond this node's end follows
	// records that this node lacks. One that begins too early shows only that its leader lacks records.
	opensNewEpoch := dropped.LeaderEpoch() > f.sequence.Epoch
	return opensNewEpoch && dropped.BaseOffset() > f.sequence.End
}
