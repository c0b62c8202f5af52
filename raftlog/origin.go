package raftlog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"yakt/records"
)

// A migration or a restore builds a new raft log, which has the old terms at other indexes. raft
// cannot tell it from the old one, and neither can the cluster id. So a log is identified by its
// latest continuation, and two checks keep different logs apart:
//
//   - The leader adds a node only if that has the same origin, or no log.
//   - A node stops if the committed log shows that it has another one. This covers older releases,
//     which neither ask nor answer.

// originQuestion asks a node for the origin of its log. The answer is a records.Origin.
const originQuestion = 161

const emptyItAdvice = "start it with an empty data directory (with --take-over, remove the folder yakt in " +
	"Apache's directory), and it copies the log from the others"

// origin finds the latest continuation, committed or not, in the newest snapshot and the entries after it.
func (l *Log) origin() (o records.Origin, err error) {
	note := func(c *records.Continuation) {
		if c != nil {
			o.Offset, o.LastEpoch, o.Epoch = c.Offset, c.LastEpoch, c.Epoch
		}
	}
	newest, found := l.snapshots.Newest()
	if found {
		checkpoint, err := l.readCheckpoint(newest.ID)
		if err != nil {
			return o, err
		}
		note(checkpoint.Header.Continues)
	}
	last, _ := l.store.LastIndex()
	o.Empty = last == 0
	err = l.store.Scan(newest.Row.Index+1, last, func(_, _ uint64, kind raft.LogType, data []byte) error {
		if b, _, err := records.ParseBatch(data); kind == raft.LogCommand && err == nil && b.LeaderChange() != nil {
			note(b.LeaderChange().Continues)
		}
		return nil
	})
	return o, err
}

// answerOrigin answers originQuestion.
func (l *Log) answerOrigin(ctx context.Context, c net.Conn, from Sender) {
	select {
	case <-l.started:
	case <-ctx.Done():
		return
	}
	if from.Stranger != nil {
		return
	}
	o, err := l.origin()
	if err == nil {
		err = binary.Write(c, binary.BigEndian, o)
	}
	if err != nil {
		l.logger.Warn("raftlog: cannot tell the leader which log this node has", "err", err)
	}
}

var errOtherLog = errors.New("has another log than this quorum")

// checkOrigin returns an errOtherLog, which is an os.ErrInvalid too, if a server has another log.
func (l *Log) checkOrigin(ctx context.Context, server records.ReplicaKey, address string) error {
	c, peer, err := l.conns.Ask(ctx, address, l.hello())
	if err != nil {
		return err
	}
	defer c.Close()
	if peer.From != serverID(server) {
		return fmt.Errorf("raftlog: node %s answers at %s", peer.From, address)
	}
	defer context.AfterFunc(ctx, func() { c.Close() })()
	var theirs records.Origin
	err = errors.Join(c.SetDeadline(time.Now().Add(2*requestTimeout)), BeginQuestion(c, originQuestion))
	if err == nil {
		err = binary.Read(c, binary.BigEndian, &theirs)
	}
	switch {
	case err == io.EOF: // an older release hangs up
		return nil
	case err != nil:
		return fmt.Errorf("raftlog: ask node %d which log it has: %w", server.ID, err)
	}
	own, err := l.origin()
	if err != nil || own.Admits(theirs) {
		return err
	}
	return fmt.Errorf("%w: node %d %w, because it has missed a migration, a restore or a recovery; %s",
		os.ErrInvalid, server.ID, errOtherLog, emptyItAdvice)
}

// checkDropped returns an error if a dropped entry counts on the other nodes. A leader may propose a
// batch in vain, but it opens its term only after it has applied the whole log. So this node has missed
// records if that LeaderChange lies beyond its end, or if the term has leapt without a continuation.
// A LeaderChange that begins too early shows only that its leader lacks records.
func (f *fsm) checkDropped(l *raft.Log) error {
	b, _, err := records.ParseBatch(l.Data)
	if err != nil || uint64(b.LeaderEpoch()) != l.Term {
		return nil
	}
	missed := b.LeaderEpoch()-f.sequence.Epoch >= records.RestoredGap
	if change := b.LeaderChange(); change != nil {
		missed = change.Continues != nil || b.LeaderEpoch() > f.sequence.Epoch && b.BaseOffset() > f.sequence.End
	}
	if !missed {
		return nil
	}
	return fmt.Errorf("raftlog: this node has another log than its quorum: offset %d of epoch %d does not continue "+
		"the log in %s, which ends at %d of epoch %d; %s",
		b.BaseOffset(), l.Term, f.log.config.Dir, f.sequence.End, f.sequence.Epoch, emptyItAdvice)
}
