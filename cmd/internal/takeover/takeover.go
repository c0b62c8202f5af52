// Package takeover replaces one of Apache's controllers in a rolling restart. It runs in a node with
// --take-over, between the opening of its port and that of its log, until the node has a data
// directory or a quorum to join.
//
//	takeover.go   the steps of one node; package agreement decides on them
//	directory.go  Apache's directory and the note in it; giving it back
//	continue.go   writes the data directory of the winner
//	peers.go      watches the other controllers
//	question.go   what they tell each other
//	apache.go     rehearses with Apache's quorum, and redirects brokers to its leader
//	verdict.go    tells the operator whether to go on
package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/handback"
	"yakt/cmd/internal/progress"
	"yakt/cmd/internal/rehearsal"
	"yakt/cmd/internal/security"
	"yakt/cmd/internal/takeover/agreement"
	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/raftlog/link"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records"
)

// retryInterval is the pause after a failed rehearsal, or a failure to write the data directory.
const retryInterval = 15 * time.Second

// A Takeover is the work of one node. Any goroutine may call its methods while Run is running.
type Takeover struct {
	// Signpost answers brokers until the node's controller does.
	Signpost *controller.Signpost

	settings config.Settings
	security *security.Node
	logger   *slog.Logger
	old      *migrate.Apache // nil: there is no log
	image    *image.Image    // at its end
	news     chan struct{}   // wakes Run
	watching sync.WaitGroup

	mu    sync.Mutex
	facts facts
	polls map[string]chan struct{} // by address; each wakes the goroutine that asks there
}

// facts are all that the steps and the verdict depend on.
type facts struct {
	cluster string // empty: Apache's directory is not formatted
	log     agreement.Log
	note    note
	over    bool // Run has returned

	seen      map[string]sighting // by address
	leads     bool                // Apache's quorum has a leader
	leader    int32
	committed int64 // its highest high watermark

	checked   bool
	problems  []string // of this node's log and settings
	objection []string // of the last rehearsal
	hindrance error    // what kept the last rehearsal from an answer
	rehearsed bool
	unwritten error // the last failure to write the data directory
}

// A Result tells the node how to open its log.
type Result struct {
	Cluster string // empty: that of the directory or the peers
	Peers   []raftlog.Peer
}

// New returns a take-over that has not begun. The settings must have the advertised address.
func New(s config.Settings, secure *security.Node, logger *slog.Logger) *Takeover {
	return &Takeover{
		Signpost: controller.NewSignpost(func(int32, access.Caller) {}),
		settings: s, security: secure, logger: logger,
		news: make(chan struct{}, 1), polls: map[string]chan struct{}{},
		facts: facts{log: agreement.Log{Node: s.NodeID}, seen: map[string]sighting{}},
	}
}

// Run returns once the data directory has a log, or a quorum runs that the node can join. Until
// then it answers other controllers at port, and closes that afterwards.
func (t *Takeover) Run(ctx context.Context, port net.Listener) (r Result, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		t.update(func(f *facts) { f.over = true })
		if t.old != nil {
			err = errors.Join(err, t.old.Close())
		}
		t.old, t.image = nil, nil
	}()
	hasData, err := t.open(ctx)
	if err != nil || hasData {
		return t.result(nil), errors.Join(err, port.Close())
	}
	sender := func(c net.Conn) raftlog.Sender { return t.security.QuorumSender(c, new(image.Image)) }
	answers := raftlog.ServeQuestions(map[byte]raftlog.Answerer{Question: Answer(t.Standing, t.pollNow)})
	defer link.Listen(port, nil, t.hello(), answers, sender, t.logger).Close()
	if t.old != nil && t.snapshot().note.Phase != agreement.Done {
		t.watching.Go(func() { t.watchApache(ctx) })
	}
	for said := ""; ; {
		t.watch(ctx)
		f := t.snapshot()
		if quorum := f.quorum(); len(quorum) > 0 && len(f.problems) == 0 {
			t.logger.Info("YAKt has taken over the cluster; joining it", "through", quorum[0])
			return t.result(quorum), t.leave()
		}
		switch changed, err := t.step(ctx, f); {
		case err != nil || t.snapshot().note.Phase == agreement.Done && changed:
			return t.result(nil), err
		case changed:
			t.pollNow()
			continue
		}
		said = t.report(said)
		select {
		case <-t.news:
		case <-ctx.Done():
			return r, ctx.Err()
		}
	}
}

// Wait returns when the goroutines of Run have ended. A rehearsal can outlast it.
func (t *Takeover) Wait() { t.watching.Wait() }

// open reads Apache's directory, and reports whether the data directory has a log already.
func (t *Takeover) open(ctx context.Context) (hasData bool, err error) {
	s := t.settings
	if s.ApacheDir == s.DataDir && migrate.BelongsToYakt(s.DataDir) {
		return true, nil
	}
	if hasLog(s.ApacheDir) && !exists(s.DataDir, store.MetaFile) {
		if err := t.lock(ctx); err != nil {
			return false, err
		}
	}
	n, id, err := readNote(s.ApacheDir)
	if err != nil {
		return false, err
	}
	if id != nil {
		if err := t.checkIdentity(*id); err != nil {
			return false, err
		}
	}
	t.update(func(f *facts) {
		if f.note = n; id != nil {
			f.cluster = id.Cluster
		}
	})
	if n.Phase == agreement.Sealed { // the rest of an attempt that has not won
		if err := os.RemoveAll(migrate.Unfinished(s.DataDir)); err != nil {
			return false, err
		}
	}
	if n.Phase != agreement.Won || t.old == nil {
		switch isNew, err := datadir.Inspect(s.DataDir); {
		case err != nil:
			return false, err
		case !isNew && n.Phase == agreement.Open && hasLog(s.ApacheDir):
			return false, fmt.Errorf("both %s and %s have a log, and Apache's is not sealed. If %[1]s is left from "+
				"a trial, empty it. If it continues Apache's log, run: yakt migrate seal %[3]s",
				s.DataDir, s.ApacheDir, datadir.ShellWord(s.ApacheDir))
		case !isNew:
			return true, t.leave()
		}
	}
	if t.old != nil {
		return false, t.check()
	}
	if len(t.Addresses()) == 0 {
		return false, fmt.Errorf("%s has no log of Apache's controller, and the settings name no other controller. "+
			"Mount its volume, or correct log.dirs. To start a new cluster, leave out --take-over", s.ApacheDir)
	}
	t.update(func(f *facts) { f.checked = true })
	return false, nil
}

// lock reads Apache's log. A controller closes its port a moment before it releases the directory.
func (t *Takeover) lock(ctx context.Context) (err error) {
	for first := true; ; first = false {
		if t.old, err = migrate.OpenApache(t.settings.ApacheDir); !errors.Is(err, store.ErrInUse) {
			return err
		}
		if first {
			t.logger.Warn("waiting until Apache's controller has stopped", "dir", t.settings.ApacheDir)
		}
		if err := client.Pause(ctx); err != nil {
			return err
		}
	}
}

func (t *Takeover) checkIdentity(id store.Identity) error {
	s := t.settings
	switch {
	case id.Node != s.NodeID:
		return fmt.Errorf("%s belongs to node %d, but node.id is %d; use the file of that controller",
			s.ApacheDir, id.Node, s.NodeID)
	case s.ClusterID != "" && s.ClusterID != id.Cluster:
		return fmt.Errorf("%s belongs to cluster %s, not to %s; correct CLUSTER_ID or --cluster-id",
			s.ApacheDir, id.Cluster, s.ClusterID)
	}
	return nil
}

// check replays Apache's log, and looks for reasons not to continue it.
func (t *Takeover) check() (err error) {
	s := t.settings
	if t.image, err = datadir.ReplayApache(t.old, progress.New(io.Discard)); err != nil {
		return err
	}
	t.security.Users.SetStandIn(t.image)
	log := describe(t.old, t.image, s)
	if phase := t.snapshot().note.Phase; phase == agreement.Won || phase == agreement.Done {
		t.update(func(f *facts) { f.log, f.note.Voters, f.checked = log, log.Voters, true })
		return nil // it is too late for objections
	}
	report := rehearsal.OfStopped(t.old, t.image, rehearsal.Accepted(s))
	for _, n := range report.Notes {
		t.logger.Info("note on the migration", "note", n)
	}
	var listed []int32
	for _, v := range s.Voters {
		listed = append(listed, v.NodeID)
	}
	if slices.Sort(listed); t.old.Voters == nil && len(listed) > 0 && !slices.Equal(listed, t.old.VoterIDs()) {
		report.Problems = append(report.Problems, fmt.Sprintf("controller.quorum.voters lists the nodes %v, but "+
			"Apache last ran with %v; use the file of that run", listed, t.old.VoterIDs()))
	}
	t.update(func(f *facts) {
		f.log, f.note.Voters, f.problems, f.checked = log, log.Voters, report.Problems, true
		if f.note.Phase == agreement.Open {
			f.note.Attempt = time.Now().UnixMilli()
		}
	})
	if err := migrate.CheckSeal(s.ApacheDir); err != nil {
		return err
	}
	return checkWritable(s.DataDir)
}

// step takes the next step of the agreement, if there is one.
func (t *Takeover) step(ctx context.Context, f facts) (changed bool, err error) {
	if f.note.Phase == agreement.Won { // before a crash
		if err := t.write(&f.note); err != nil {
			return false, err
		}
		return true, t.publish(ctx)
	}
	own, next := f.state(), f.note
	switch next.Note = agreement.Next(own, f.view()); {
	case next.Note == own.Note:
		return false, nil
	case f.note.Phase == agreement.Open:
		if err := migrate.WriteNote(notePath(t.settings.ApacheDir), next); err != nil {
			return false, err
		}
		if err := t.old.Seal(t.settings.DataDir); err != nil {
			return false, err
		}
		t.logger.Info("sealed Apache's directory", "dir", t.settings.ApacheDir, "epoch", f.log.LastEpoch, "end", f.log.End)
		t.update(func(f *facts) { f.note = next })
		return true, nil
	case next.Phase == agreement.Won:
		return true, t.win(ctx, next, f)
	}
	return true, t.store(next)
}

// store makes a note durable, and only then lets others see it.
func (t *Takeover) store(n note) error {
	if err := migrate.WriteNote(notePath(t.settings.ApacheDir), n); err != nil {
		return err
	}
	t.update(func(f *facts) { f.note = n })
	return nil
}

// leave ends the part of this node in the agreement, and keeps Apache away from its directory.
func (t *Takeover) leave() error {
	dir, f := t.settings.ApacheDir, t.snapshot()
	if f.cluster == "" || f.note.Phase == agreement.Done {
		return nil
	}
	wasOpen := f.note.Phase == agreement.Open
	f.note.Phase = agreement.Done
	if err := t.store(f.note); err != nil || !wasOpen {
		return err
	}
	if t.old != nil {
		return t.old.Seal(t.settings.DataDir)
	}
	return migrate.Seal(dir)
}

// result names the members of a running quorum first, and then the controllers that may become some.
func (t *Takeover) result(quorum []string) Result {
	f := t.snapshot()
	r := Result{Cluster: cmp.Or(f.cluster, t.settings.ClusterID)}
	for _, addr := range t.Addresses() {
		if s := f.seen[addr]; !slices.Contains(quorum, addr) && s.Role != Running && s.Role != Apache {
			quorum = append(quorum, addr)
		}
	}
	for _, addr := range quorum {
		r.Peers = append(r.Peers, raftlog.Peer{NodeID: raftlog.AnyNode, Addr: addr})
	}
	return r
}

// hello introduces this node without a cluster, like any node with an empty data directory.
func (t *Takeover) hello() link.Hello {
	return handback.Hello("", t.settings.NodeID, records.ZeroUUID.String())
}

// update changes the facts, and wakes Run.
func (t *Takeover) update(change func(*facts)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.facts)
	wake(t.news)
}

func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
