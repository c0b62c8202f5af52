package combined

// This file gives the log back to the combined nodes. YAKt's quorum first commits a last entry, whose batch names them
// as the voters again (docs/design/migration.md#a-last-entry-starts-the-rollback). Then one of YAKt's nodes wins an
// election among them, serves them the log up to that batch, and resigns, so that they elect one of their own.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"syscall"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/combined/election"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
	"yakt/records/sleep"
)

const (
	// turnDelay is the least time that a node leaves to another one, and to Apache's own election, before it is a candidate.
	turnDelay = 5 * time.Second

	// minLeaderPoll is the time between a courier's first looks for a leader of Apache.
	minLeaderPoll = 100 * time.Millisecond
	// leaderPollSlowdown lengthens that time by one part in this many of how long the courier has waited so far. Each
	// look opens connections, so they should become rare while the combined nodes are down.
	leaderPollSlowdown = 50
	// maxLeaderPoll limits the time between two looks.
	maxLeaderPoll = 2 * time.Second
)

// CheckFormer returns the combined nodes as the voters for a last entry, and for each a row that says whether it could
// take the log back. plain has the ids of former voters that are left out, because they run only as brokers now.
// q is YAKt's quorum.
func (c Caller) CheckFormer(ctx context.Context, img *image.Image, q *client.Quorum) (voters []records.Voter, rows []Row, plain []int32) {
	former := Former(img)
	slices.SortFunc(former, func(a, b records.Voter) int { return cmp.Compare(a.ID, b.ID) })
	for i := range former {
		former[i].DirectoryID = directoryOf(q, former[i].ID)
	}

	problems := peers.All(former, func(v records.Voter) error { return c.checkFormerVoter(ctx, v, q.Epoch) })
	plain = plainBrokers(img, former, problems, len(q.Voters()))

	for i, v := range former {
		if slices.Contains(plain, v.ID) {
			continue
		}
		voters = append(voters, v)
		rows = append(rows, Row{ID: v.ID, Address: c.addrOf(v)}.withProblem(problems[i]))
	}
	return voters, rows, plain
}

// directoryOf returns the directory id with which a node fetches from the leader of a quorum, or the zero id if it
// does not follow that leader.
func directoryOf(q *client.Quorum, id int32) records.UUID {
	directory := records.ZeroUUID
	for _, m := range q.Members {
		follows := m.Lag >= 0 && !m.Lost
		if m.ID == id && follows {
			directory = m.DirectoryID
		}
	}
	return directory
}

// checkFormerVoter returns an error unless a node follows YAKt's leader of an epoch, and still runs a controller. A
// last entry cannot be undone, so one that named too many other nodes would leave the cluster without a quorum.
func (c Caller) checkFormerVoter(ctx context.Context, v records.Voter, leaderEpoch int32) error {
	if v.DirectoryID == records.ZeroUUID {
		return errors.New("it is not fetching the metadata log; start it, or unregister its broker if it is permanently gone")
	}

	epoch, err := c.verify(ctx, v)
	if err != nil {
		return fmt.Errorf("it is not a combined node, or its controller listener does not answer (%w); "+
			"a rollback needs this node as a controller, so restart it with its old properties file, "+
			"which has process.roles=broker,controller", err)
	}
	if epoch != leaderEpoch {
		return fmt.Errorf("the node at %s follows another leader; repeat the command", c.addrOf(v))
	}
	return nil
}

// plainBrokers returns the former voters that serve as brokers, but whose controller's port is closed. The log keeps
// their registrations as controllers for ever, so they would block the way back. problems has the result of each
// former voter's check.
//
// It returns none unless Apache still gets as many voters as YAKt has, so that the cluster survives as many failures.
func plainBrokers(img *image.Image, former []records.Voter, problems []error, yaktVoters int) []int32 {
	var plain []int32
	ready := 0
	for i, v := range former {
		broker, _ := img.Broker(v.ID)
		switch {
		case problems[i] == nil:
			ready++
		case broker.Active() && errors.Is(problems[i], syscall.ECONNREFUSED):
			plain = append(plain, v.ID)
		}
	}

	if ready < yaktVoters {
		return nil
	}
	return plain
}

// A Courier is a node whose quorum has committed a last entry for combined nodes. It brings them that
// entry's batch, which makes them voters again.
type Courier struct {
	// requestHandler gives the courier its method Begin, which answers Kafka's protocol.
	*requestHandler

	caller Caller
	logger *slog.Logger

	// wasLeader says that this node has led YAKt's quorum at its end. It tries first, and the others wait for their turn.
	wasLeader bool
	// lastEntry is the entry with which YAKt's quorum has ended.
	lastEntry *records.Rollback
	// tail is the end of the log that the combined nodes are to get. It is nil if this node has missed a part of
	// it. Such a node is never a candidate, and only waits for another one to succeed.
	tail *tail
	// apache is the quorum that continues the log, as its leader has last described it. It is nil until there is one.
	apache *client.Quorum
}

// NewCourier reads the log of a stopped node. The settings must have the advertised address.
func NewCourier(s config.Settings, secure *security.Node, h *migrate.Rollback, logger *slog.Logger) (_ *Courier, err error) {
	data, err := datadir.OpenStopped(s.DataDir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, data.Close()) }()

	img, err := datadir.ReplayLog(data, nil)
	if err != nil {
		return nil, err
	}
	secure.Users.SetFallbackImage(img) // The combined nodes log in with the credentials in the log.

	directory, _ := records.ParseUUID(h.Directory) // The state file was checked when it was read.
	c := &Courier{
		requestHandler: newRequestHandler(s.Authorizer, func() *image.Image { return img }),
		caller:         Caller{Cluster: h.Cluster, Self: voterOf(s, directory), Security: secure},
		logger:         logger,
		wasLeader:      h.Led,
		lastEntry:      records.ParseRollback(h.Entry),
	}

	batches, complete := c.lastEntry.Log(data.Batches(), data.Rollback())
	if !complete {
		return c, nil
	}

	// The log begins where a snapshot ends, unless it still has its first record.
	c.tail = new(tail)
	for _, id := range data.Snapshots() {
		if id.EndOffset == data.StartOffset() {
			c.tail.start = election.Position{Epoch: id.Epoch, End: id.EndOffset}
		}
	}
	for b, err := range batches {
		if err != nil {
			return nil, err
		}
		c.tail.add(b)
	}
	return c, nil
}

// Run returns true once Apache's leader has committed behind the last entry, or false if ctx ends first.
// It calls failed for each attempt that has not led there, before it begins the next one.
func (c *Courier) Run(ctx context.Context, failed func(error)) bool {
	var turns backoff
	if !c.wasLeader {
		turns.postpone(turnDelay)
	}

	began := time.Now()
	var pause time.Duration
	var lastErr error
	for sleep.For(ctx, pause) {
		// Another node may have delivered the log meanwhile, and an election would only depose Apache's new leader.
		mayTry := c.tail != nil && turns.due()
		if mayTry && !c.findApacheLeader(ctx) {
			if lastErr != nil {
				failed(lastErr)
			}
			lastErr = c.deliver(ctx)
			if lastErr == nil {
				return true
			}

			// An attempt that has reached too few voters has raised no epoch, so the next one need not wait longer.
			if errors.Is(lastErr, election.ErrTooFew) {
				turns = backoff{}
			}
			turns.postpone(turnDelay)
		}

		if c.findApacheLeader(ctx) {
			return true
		}
		pause = min(minLeaderPoll+time.Since(began)/leaderPollSlowdown, maxLeaderPoll)
	}
	return false
}

// voters returns the combined nodes that the last entry names.
func (c *Courier) voters() []records.Voter { return c.lastEntry.Last.KRaftVoters().Voters }

// findApacheLeader reports whether Apache has continued the log. If so, it also makes this node redirect brokers to
// Apache's leader.
func (c *Courier) findApacheLeader(ctx context.Context) (found bool) {
	ctx, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()

	describeQuorum := func(ctx context.Context, v records.Voter) *client.Quorum {
		resp, err := peers.Request(ctx, c.caller.dial, c.caller.addrOf(v), peers.ClientID, client.NewDescribeQuorum())
		view, _ := client.ViewOf(resp, err)
		if view.Quorum != nil { // The voter leads.
			view.Quorum.LeaderAddr = c.caller.addrOf(v)
		}
		return view.Quorum
	}

	voters := c.voters()
	for q := range peers.Staggered(ctx, &voters, 0, describeQuorum) {
		// Only a commit behind the last entry shows that a majority has all of YAKt's records.
		if q == nil || q.Epoch < c.lastEntry.Epoch || q.End <= c.lastEntry.Last.EndOffset() {
			continue
		}

		q.Cluster = c.caller.Cluster
		c.apache = q
		if leader, ok := q.LeaderAt(c.caller.Security.ListenerName); ok {
			c.signpost.Follow(leader)
		}
		return true
	}
	return false
}

// deliver leads the voters until they have the log, and then resigns.
//
// It cannot know whether they will elect a leader, so even then it returns an error, which says what was missing in case
// they do not. It returns nil only if another take-over has continued the log, which Apache must have had for that.
func (c *Courier) deliver(ctx context.Context) error {
	t := &term{Caller: c.caller, voters: c.voters(), batches: c.tail.batches}
	b := t.openBallot(ctx, t.voters)
	defer b.close()

	if c.takenOverAgain(b) {
		return nil
	}
	// The voters' epoch may be any of YAKt's, but it is never below that of their retirement.
	if continuation := datadir.LastContinuation(c.image()); continuation != nil {
		if err := b.checkSameHistory(continuation.LastEpoch); err != nil {
			return err
		}
	}
	if b.hasLeader() {
		return errUnreachableLeader // An election would only depose that leader.
	}

	epoch, _, err := b.win(ctx, c.lastEntry.Epoch, c.tail.last())
	if err != nil {
		return err
	}
	t.epoch = epoch
	t.rules = election.GiveBack(election.IDs(t.voters), c.tail.positions())
	c.logger.Info("rollback: elected by the combined nodes as their temporary leader; replicating the log to them", "epoch", t.epoch)

	lacking, err := c.serveLog(ctx, t, b.conns)
	if err != nil {
		return err
	}

	// Only a voter that has the last entry's batch knows that it is one again.
	lacksLog := func(v records.Voter) bool { return slices.Contains(lacking, v.ID) }
	t.resign(ctx, slices.DeleteFunc(slices.Clone(t.voters), lacksLog), t.epoch)
	return fmt.Errorf("the combined nodes have not elected a leader; the combined nodes that are still missing the end "+
		"of the log are %v", lacking)
}

// takenOverAgain reports whether a voter's epoch has made the jump of another take-over since the last entry.
// A take-over raises the epoch by at least twice records.RestoredGap.
func (c *Courier) takenOverAgain(b *ballot) bool {
	return slices.ContainsFunc(b.conns, func(conn voterConn) bool {
		return conn.epoch-c.lastEntry.Epoch >= 2*records.RestoredGap
	})
}

// serveLog leads a term until each of the reachable voters has the whole log, or their time is up. It returns the
// voters that lack it then.
func (c *Courier) serveLog(ctx context.Context, t *term, reachable []voterConn) (lacking []int32, err error) {
	err = c.lead(ctx, t, func(overdue bool) (done bool, err error) {
		t.mu.Lock()
		lacking = t.rules.Lacking()
		t.mu.Unlock()

		lacksLog := func(conn voterConn) bool { return slices.Contains(lacking, conn.voter.ID) }
		return overdue || !slices.ContainsFunc(reachable, lacksLog), nil
	})
	return lacking, err
}
