package combined

// This file holds one election among the old voters, with a node of YAKt as the candidate. The old voters are Apache
// Kafka's combined nodes, which are broker and controller in one.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/migration/combined/election"
	"yakt/records"
	"yakt/wire"
)

var (
	errUnreachableLeader = errors.New("the combined nodes have a leader, but this node cannot reach it")
	errFormattedAgain    = errors.New("the combined nodes have lost their directories, or were reformatted; " +
		"check that they run on their original volumes")
	errNothingToFinish = errors.New("the combined nodes have no leader, but no take-over has begun; wait until they elect one")
)

// A ballot is one election. Its connections are opened beforehand, so that the votes take only one round trip. In that
// short time the voters rarely get a record that the candidate lacks, which would make them refuse it.
type ballot struct {
	// candidate is the node that asks for the votes.
	candidate Caller
	// voters has all voters, of which a majority is needed.
	voters []records.Voter
	// conns has the connections to the voters that have answered.
	conns []voterConn
	// unreachable joins the errors of the other voters. It is nil if all have answered.
	unreachable error
}

// voterConn is a connection to a voter, with what that voter knew when the connection was opened.
type voterConn struct {
	net.Conn
	voter records.Voter
	// leader is the id of the node that the voter takes for the leader. It is negative if it knows none.
	leader int32
	// epoch is the voter's epoch.
	epoch int32
	// err says why the last request to the voter has failed, or is nil.
	err error
}

// describeErr returns the error of a connection with the id of its voter.
func (c voterConn) describeErr() error { return fmt.Errorf("node %d: %w", c.voter.ID, c.err) }

// openBallot connects to the voters, and asks them for their epochs. The caller must close the result.
func (c Caller) openBallot(ctx context.Context, voters []records.Voter) *ballot {
	ctx, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()
	conns := peers.All(voters, func(v records.Voter) voterConn { return c.connect(ctx, v) })

	b := &ballot{candidate: c, voters: voters}
	for _, conn := range conns {
		if conn.err != nil {
			b.unreachable = errors.Join(b.unreachable, conn.describeErr())
		} else {
			b.conns = append(b.conns, conn)
		}
	}
	return b
}

// connect opens a connection to a voter, and asks it for its leader and epoch. If that fails, the result has only the error.
func (c Caller) connect(ctx context.Context, v records.Voter) voterConn {
	conn, err := c.dial(ctx, c.addrOf(v))
	if err != nil {
		return voterConn{voter: v, err: err}
	}

	leader, epoch, err := wire.AskLeader(ctx, conn)
	if err != nil {
		conn.Close()
		return voterConn{voter: v, err: err}
	}
	return voterConn{Conn: conn, voter: v, leader: leader, epoch: epoch}
}

func (b *ballot) close() {
	for _, conn := range b.conns {
		conn.Close()
	}
}

// hasLeader reports whether one of the voters has said that it leads.
func (b *ballot) hasLeader() bool {
	return slices.ContainsFunc(b.conns, func(c voterConn) bool { return c.leader == c.voter.ID })
}

// checkSameHistory returns an error if the voters have forgotten the last epoch of the candidate's log. A majority has
// elected the leader of that epoch, so each majority has a voter that knows it, unless their directories are new. Such
// voters would elect any log, and then mix it with their own.
func (b *ballot) checkSameHistory(logEpoch int32) error {
	if b.majorityHasNone(func(c voterConn) bool { return c.epoch >= logEpoch }) {
		return errFormattedAgain
	}
	return nil
}

// majorityHasNone reports whether a majority of the voters has answered, and none of them meets a condition.
func (b *ballot) majorityHasNone(condition func(voterConn) bool) bool {
	return election.Majority(len(b.conns), len(b.voters)) && !slices.ContainsFunc(b.conns, condition)
}

// mayBeRetired reports whether the voter can have elected a node of YAKt.
func (c voterConn) mayBeRetired() bool { return election.MayBeRetired(c.epoch) }

// win asks for votes for a log that ends at a position, in an epoch above lastEpoch. As soon as a majority has granted
// its vote, it returns the new epoch and the ids of those voters.
func (b *ballot) win(ctx context.Context, lastEpoch int32, logEnd election.Position) (epoch int32, granted []int32, err error) {
	var voterEpochs []int32
	for _, conn := range b.conns {
		voterEpochs = append(voterEpochs, conn.epoch)
	}
	epoch, err = election.CandidateEpoch(len(b.voters), lastEpoch, voterEpochs)
	if err != nil {
		return 0, nil, errors.Join(err, b.unreachable)
	}

	ctx, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()
	request := kmsg.VoteRequestTopicPartition{CandidateEpoch: epoch, LastOffsetEpoch: logEnd.Epoch, LastOffset: logEnd.End}
	askForVote := func(ctx context.Context, conn voterConn) voterConn {
		conn.err = b.candidate.vote(ctx, conn, conn.voter, request)
		return conn
	}

	// Without a head start, all voters are asked at once.
	whyNot := b.unreachable
	for answer := range peers.Staggered(ctx, &b.conns, 0, askForVote) {
		if answer.err != nil {
			whyNot = errors.Join(whyNot, answer.describeErr())
			continue
		}
		granted = append(granted, answer.voter.ID)
		if election.Majority(len(granted), len(b.voters)) {
			return epoch, granted, nil
		}
	}
	return 0, nil, fmt.Errorf("no majority of the combined nodes has voted for this node: %w", whyNot)
}

// maxBackoff limits the pause of a backoff, before its random part is added.
const maxBackoff = 2 * time.Minute

// backoff spaces out the elections that no operator has asked for. Each one raises the voters' epoch, and that must
// stay far below records.RestoredGap: nodes take so large a jump as a sign that other controllers have continued the
// log. The zero value is due at once.
type backoff struct {
	// delay is the least time between the last election and the next one.
	delay time.Duration
	// next is when the next election is due.
	next time.Time
}

func (b *backoff) due() bool { return time.Now().After(b.next) }

// postpone doubles the pause, or sets it to minPause if that is more, and starts it. A random part is added, so that
// several nodes do not keep deposing each other.
func (b *backoff) postpone(minPause time.Duration) {
	b.delay = min(max(2*b.delay, minPause), maxBackoff)
	b.next = time.Now().Add(b.delay + rand.N(b.delay))
}
