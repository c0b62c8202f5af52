// Package byhand migrates the log of stopped controllers, where no rolling restart is possible.
//
//	in.go       writes a data directory that continues the log of an Apache controller
//	choose.go   chooses the log to continue
//	follow.go   with --from, prepares the directory while the old controllers run
//	watch.go    notices when they stop
//	stopped.go  notices controllers that still run, on the way in and out
package byhand

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/migration/oldcontrollers"
	"yakt/cmd/internal/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/wire"
)

// In has the arguments of `yakt migrate in`. Run completes NodeID and Advertise.
type In struct {
	Dirs               []string // of the old controllers
	DataDir, Advertise string
	NodeID             *int32
	Yes, AcceptLoss    bool
	Cluster            *client.Client // with servers, Run follows them until they stop
	Screen             io.Writer
}

// Outcome is what In has found, or with Yes done.
type Outcome struct {
	Logs    []*migrate.Apache // closed; none if the old controllers still run
	Lossy   bool              // acknowledged changes may be missing
	Warning string

	Copy      string // only while they run
	Committed int64
}

// Run continues the newest log. Without Yes it only reads, or copies the log of running controllers.
func (c *In) Run(ctx context.Context) (Outcome, error) {
	if err := migrate.ClearAbandonedJoin(c.DataDir); err != nil {
		return Outcome{}, err
	}
	if c.followsQuorum() {
		return c.followAndMove(ctx)
	}
	err := migrate.CheckMove(c.Dirs, c.DataDir)
	if err != nil && (c.Yes || !errors.As(err, new(*migrate.MovedError))) { // the report tells of the seal
		return Outcome{}, err
	}
	return c.moveStopped(nil)
}

func (c *In) followsQuorum() bool { return len(c.Cluster.Servers) > 0 }

// followAndMove reports mistakes while the old controllers still run. Then it waits for their stop.
func (c *In) followAndMove(ctx context.Context) (done Outcome, err error) {
	p := &follower{RunningCopy: logcopy.New(migrate.CopyBeside(c.DataDir), c.Screen), cmd: c}
	var readable []string
	for _, dir := range c.Dirs {
		id, _, err := migrate.ReadIdentity(dir)
		err = cmp.Or(err, migrate.CheckApache(dir))
		if err != nil && !c.AcceptLoss {
			return done, fmt.Errorf("%w\nif it is lost, acknowledged changes may be missing; then add --accept-loss",
				err)
		}
		if err == nil {
			readable, p.dirNodes = append(readable, dir), append(p.dirNodes, id.Node)
			p.cluster, c.NodeID = id.Cluster, cmp.Or(c.NodeID, &id.Node)
		}
	}
	if err := migrate.CheckMove(readable, c.DataDir); err != nil {
		return done, err
	}
	for _, dir := range readable {
		if err := migrate.CheckSeal(dir); err != nil {
			return done, err
		}
	}
	defer func() { err = errors.Join(err, p.close()) }()
	if err := p.follow(ctx); err != nil {
		return done, err
	}
	if !c.Yes && p.sawLeader {
		return Outcome{Copy: p.Dir, Committed: p.observed.Committed}, nil
	}
	if err := c.fillFromQuorum(p.observed.Quorum); err != nil {
		return done, err
	}
	return c.moveStopped(p)
}

// moveStopped continues the newest log of stopped controllers. Without --from, p is nil.
func (c *In) moveStopped(p *follower) (done Outcome, err error) {
	logs, err := c.openOld()
	defer func() { err = errors.Join(err, logs.close()) }()
	if err != nil {
		return done, err
	}
	var old *migrate.Apache
	var lossy bool
	var unproven error
	if p != nil {
		old, lossy, err = p.choose(logs)
	} else {
		old, err = logs.newest(), c.fillFromLog(logs[0])
		lossy, unproven = old.Follows() || c.AcceptLoss, logs.whyUnproven()
	}
	if err != nil {
		return done, err
	}
	if !c.Yes {
		return Outcome{Logs: logs}, nil
	}
	img, err := p.addRest(old)
	if err != nil {
		return done, err
	}
	if img == nil {
		if img, err = datadir.CheckLog(old, progress.New(c.Screen)); err != nil {
			return done, err
		}
	}
	if p == nil {
		voters := oldcontrollers.VoterAddresses(img, old.VoterIDs())
		if err := checkStopped(c.Cluster, voters, c.AcceptLoss, c.Screen); err != nil {
			return done, err
		}
	}
	// A single voter commits each record at once. A broker with more of them shows that the directory
	// is an old copy.
	alone := len(old.VoterIDs()) == 1
	old.Complete = unproven == nil && !lossy && !alone
	old.Replaces(logs)
	if err := c.write(old, img, lossy, progress.New(c.Screen)); err != nil {
		return done, err
	}
	done = Outcome{Logs: logs, Lossy: lossy}
	switch {
	case lossy:
	case unproven != nil:
		done.Warning = fmt.Sprintf(unprovenIn, unproven)
	case alone:
		done.Warning = fmt.Sprintf(
			"If %s is an older copy of the controller's directory, repeat this command with --undo.\n", old.Dir())
	}
	return done, nil
}

const unprovenIn = `
Warning: this log is not proven complete, because %v.
Compare epoch and end there before you start the node. If theirs is newer, repeat this command with --undo.
After the start, brokers that know more keep serving clients, and "yakt quorum status" names them. Then see
"After a migration from the wrong directory" in docs/recovery.md.
`

// fillFromLog takes the id and the address of the old controller, unless the flags have others.
func (c *In) fillFromLog(old *migrate.Apache) error {
	if c.NodeID == nil && old.Follows() {
		return fmt.Errorf("node %d is not a controller, so %s is the copy of a broker; "+
			"choose an id for the new controller with -i", old.Node, old.Dir())
	}
	c.NodeID = cmp.Or(c.NodeID, &old.Node)
	addr, _ := old.Voters.Address(old.Node)
	return c.fillAddress(addr)
}

// fillFromQuorum is complete for a running quorum. Without a directory, the node replaces the leader.
func (c *In) fillFromQuorum(q wire.Quorum) error {
	c.NodeID = cmp.Or(c.NodeID, &q.Leader)
	return c.fillAddress(q.Voters[*c.NodeID])
}

func (c *In) fillAddress(old string) error {
	c.Advertise = cmp.Or(c.Advertise, old)
	if c.Advertise == "" {
		return errors.New("the log has no address of this controller; add it with -a, as brokers know it")
	}
	_, _, err := config.SplitAddr(c.Advertise)
	return err
}

// write writes the new directory, and seals the old ones. img is the state at the end of the log.
func (c *In) write(old *migrate.Apache, img *image.Image, lossy bool, steps *progress.Reporter) error {
	if err := datadir.CheckNoBroker(img, *c.NodeID); err != nil {
		return err
	}
	copied := func(offset int64) { steps.Offset("copied", offset, old.End) }
	first := img.AfterMigration(time.Now())
	if lossy {
		first = img.AfterLoss(first.Time)
	}
	if err := old.Restore(c.DataDir, *c.NodeID, c.Advertise, first, copied); err != nil {
		return err
	}
	if err := oldcontrollers.Note(migrate.Unfinished(c.DataDir), img, *c.NodeID); err != nil {
		return err
	}
	return old.Finish(c.DataDir)
}
