package combined

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"syscall"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/election"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// turnDelay is the time that a node leaves to another one, and to Apache's election, before it stands.
const turnDelay = 5 * time.Second

// CheckFormer returns the combined nodes as the voters of a last entry, and whether each one could take the
// log back. q is YAKt's quorum, whose leader knows their directory ids from their fetches.
func (c Caller) CheckFormer(ctx context.Context, img *image.Image, q *client.Quorum) (voters []records.Voter, rows []Row, plain []int32) {
	all := Former(img)
	slices.SortFunc(all, func(a, b records.Voter) int { return int(a.ID) - int(b.ID) })
	for i, v := range all {
		for _, m := range q.Members {
			if m.ID == v.ID && m.Lag >= 0 && !m.Lost {
				all[i].DirectoryID = m.DirectoryID
			}
		}
	}
	problems := peers.All(all, func(v records.Voter) error {
		if v.DirectoryID == records.ZeroUUID {
			return errors.New("it does not follow the log; start it, or unregister its broker if it is gone for good")
		}
		if epoch, err := c.verify(ctx, v); err != nil {
			return fmt.Errorf("it is not a combined node; restart it with its old file: %w", err)
		} else if epoch != q.Epoch {
			return fmt.Errorf("the node at %s follows another leader; repeat the command", c.addrOf(v))
		}
		return nil
	})
	plain = plainBrokers(img, all, problems, len(q.Voters()))
	for i, v := range all {
		if !slices.Contains(plain, v.ID) {
			voters, rows = append(voters, v), append(rows, Row{ID: v.ID, Address: c.addrOf(v)}.withProblem(problems[i]))
		}
	}
	return voters, rows, plain
}

// plainBrokers returns the former voters that serve as brokers, but whose controller's port is closed. The log keeps
// their registrations for ever. They are only left out if Apache still gets as many voters as YAKt has.
func plainBrokers(img *image.Image, former []records.Voter, problems []error, voters int) (ids []int32) {
	fit := 0
	for i, v := range former {
		if b, _ := img.Broker(v.ID); problems[i] == nil {
			fit++
		} else if b.Active() && errors.Is(problems[i], syscall.ECONNREFUSED) {
			ids = append(ids, v.ID)
		}
	}
	if fit < voters {
		return nil
	}
	return ids
}

// A Courier is a node whose quorum has committed a last entry for combined nodes. It brings them that
// entry's batch, which makes them voters again.
type Courier struct {
	*requestHandler
	caller Caller
	logger *slog.Logger

	wasLeader bool // it goes before the other nodes
	lastEntry *records.HandBack
	tail      *tail // nil: this node has missed the end of the log
}

// NewCourier reads the log of a stopped node. The settings must have the advertised address.
func NewCourier(s config.Settings, secure *security.Node, h *migrate.HandBack, logger *slog.Logger) (_ *Courier, err error) {
	from, err := datadir.OpenStopped(s.DataDir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	img, err := datadir.ReplayLog(from, nil)
	if err != nil {
		return nil, err
	}
	secure.Users.SetStandIn(img)
	directory, _ := records.ParseUUID(h.Directory) // the note is checked
	c := &Courier{
		requestHandler: newRequestHandler(s.Authorizer, func() *image.Image { return img }), logger: logger,
		caller: Caller{h.Cluster, voterOf(s, directory), secure}, wasLeader: h.Led, lastEntry: records.ParseHandBack(h.Entry),
	}
	log, whole := c.lastEntry.Log(from.Batches(), from.HandBack())
	if !whole {
		return c, nil
	}
	c.tail = new(tail)
	for _, id := range from.Snapshots() {
		if id.EndOffset == from.StartOffset() {
			c.tail.start = election.Position{Epoch: id.Epoch, End: id.EndOffset}
		}
	}
	for b, err := range log {
		if err != nil {
			return nil, err
		}
		c.tail.add(b)
	}
	return c, nil
}

// Run returns true once Apache's leader has committed behind the last entry, or false if ctx ends first.
// It calls failed after each attempt that has not led there.
func (c *Courier) Run(ctx context.Context, failed func(error)) bool {
	var turns backoff
	if !c.wasLeader {
		turns.postpone(turnDelay)
	}
	var err error
	began := time.Now() // each look opens connections, so they become rare while the combined nodes are down
	for pause := time.Duration(0); peers.Pause(ctx, pause); pause = min(pollInterval/5+time.Since(began)/50, voterTimeout) {
		if turns.due() && c.tail != nil && !c.findApacheLeader(ctx) {
			if err != nil {
				failed(err)
			}
			if err = c.deliver(ctx); err == nil {
				return true
			} else if errors.Is(err, election.ErrTooFew) {
				turns = backoff{}
			}
			turns.postpone(turnDelay)
		}
		if c.findApacheLeader(ctx) {
			return true
		}
	}
	return false
}

// findApacheLeader reports whether Apache has continued the log, and then redirects brokers to its leader.
func (c *Courier) findApacheLeader(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, voterTimeout)
	defer cancel()
	voters := c.lastEntry.Last.KRaftVoters().Voters
	request := func(ctx context.Context, v records.Voter) *client.Quorum {
		view, _ := client.ViewOf(peers.Request(ctx, c.caller.dial, c.caller.addrOf(v), peers.ClientID, client.NewDescribeQuorum()))
		return view.Quorum
	}
	for q := range peers.Staggered(ctx, &voters, 0, request) {
		if q != nil && q.Epoch >= c.lastEntry.Epoch && q.End > c.lastEntry.Last.EndOffset() {
			q.Cluster = c.caller.Cluster
			if leader, ok := q.LeaderAt(c.caller.Security.ListenerName); ok {
				c.signpost.Follow(leader)
			}
			return true
		}
	}
	return false
}

// deliver leads the voters until they have the log, and then resigns. Its error says what was missing, in case
// they elect nobody. It is nil only if another take-over has continued the log, which Apache must have had.
func (c *Courier) deliver(ctx context.Context) (err error) {
	t := &term{Caller: c.caller, voters: c.lastEntry.Last.KRaftVoters().Voters, batches: c.tail.batches}
	b := t.openBallot(ctx, t.voters)
	defer b.close()
	if slices.ContainsFunc(b.conns, func(l voterConn) bool { return l.epoch-c.lastEntry.Epoch >= 2*records.RestoredGap }) {
		return nil
	} else if b.hasLeader() {
		return errUnreachableLeader
	}
	if t.epoch, _, err = b.win(ctx, c.lastEntry.Epoch, c.tail.last()); err != nil {
		return err
	}
	c.logger.Info("elected by the combined nodes; giving them the log", "epoch", t.epoch)
	t.rules = election.GiveBack(election.IDs(t.voters), c.tail.positions())
	var lacking []int32
	err = c.lead(ctx, t, func(overdue bool) (bool, error) {
		t.mu.Lock()
		defer t.mu.Unlock()
		lacking = t.rules.Lacking()
		reached := func(l voterConn) bool { return slices.Contains(lacking, l.voter.ID) }
		return overdue || !slices.ContainsFunc(b.conns, reached), nil
	})
	if err != nil {
		return err
	}
	t.resign(ctx, slices.DeleteFunc(slices.Clone(t.voters), func(v records.Voter) bool { return slices.Contains(lacking, v.ID) }), t.epoch)
	return fmt.Errorf("the combined nodes have elected nobody; those that lack the end of the log: %v", lacking)
}
