// Package byhand migrates the log of stopped controllers, where no rolling restart is possible.
//
// `yakt migrate in` converts the newest log of Apache's stopped controllers to a data directory, and seals their
// directories, so that they cannot start again. With --from it copies the log while they still run, which shortens the
// pause. No election chooses the log here, so much of this package decides whether a log is proven to have every
// acknowledged change. See docs/migrate/offline.md.
//
//	in.go       writes a data directory that continues the log of an Apache controller
//	choose.go   chooses the log to continue
//	follow.go   with --from, prepares the directory while the old controllers run
//	watch.go    notices when they stop
//	stopped.go  notices controllers that still run, on the way in and out
package byhand

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/cmd/internal/migration/oldcontrollers"
	"yakt/cmd/internal/observe/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/wire"
)

// In has the arguments of `yakt migrate in`.
type In struct {
	// Dirs are the directories of the old controllers.
	Dirs []string
	// DataDir is the directory to write for the new node.
	DataDir string
	// Advertise is the address of the new node. If it is empty, Run sets it to that of the old controller.
	Advertise string
	// NodeID is the id of the new node. If it is nil, Run sets it to that of the old controller.
	NodeID *int32
	// Yes lets Run write the new directory and seal the old ones.
	Yes bool
	// AcceptLoss lets Run continue a log that may lack acknowledged changes.
	AcceptLoss bool
	// Cluster connects to the old controllers. If it has servers, from --from, Run follows them until they stop.
	Cluster *client.Client
	// Screen gets progress and instructions for the operator.
	Screen io.Writer
}

// Outcome is what In has found, or with Yes done.
type Outcome struct {
	// Logs are the old directories, which are closed by now. There are none if the old controllers still run.
	Logs []*migrate.Apache
	// Lossy says that acknowledged changes may be missing.
	Lossy bool
	// Warning tells the operator what to check if the log is not proven complete.
	Warning string
	// BesideCombined says that the log is the copy of a combined node, which YAKt has taken over from before.
	BesideCombined bool

	// Copy is the directory with the copy of the log. It is only set while the old controllers run.
	Copy string
	// Committed is the high watermark that they have shown then.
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

	// A directory that was migrated before may still be read. The output then tells of its seal.
	err := migrate.CheckMove(c.Dirs, c.DataDir)
	onlyReadsMoved := !c.Yes && errors.As(err, new(*migrate.MovedError))
	if err != nil && !onlyReadsMoved {
		return Outcome{}, err
	}
	return c.moveStopped(nil)
}

// followsQuorum reports whether the command has --from.
func (c *In) followsQuorum() bool { return len(c.Cluster.Servers) > 0 }

// followAndMove copies the log while the old controllers run, waits for their stop, and then continues it.
func (c *In) followAndMove(ctx context.Context) (_ Outcome, err error) {
	f := &follower{RunningCopy: logcopy.New(migrate.CopyBeside(c.DataDir), c.Screen), cmd: c}

	// Mistakes in the arguments must show now, while the cluster still has its controllers.
	readable, err := c.identifyDirs(f)
	if err != nil {
		return Outcome{}, err
	}
	if err := c.checkDirs(readable); err != nil {
		return Outcome{}, err
	}

	defer func() { err = errors.Join(err, f.close()) }()
	if err := f.follow(ctx); err != nil {
		return Outcome{}, err
	}
	if !c.Yes && f.sawLeader {
		return Outcome{Copy: f.Dir, Committed: f.observed.Committed}, nil
	}

	if err := c.fillFromQuorum(f.observed.Quorum); err != nil {
		return Outcome{}, err
	}
	return c.moveStopped(f)
}

// identifyDirs returns the old directories that can be read, and gives their nodes and their cluster to the follower.
// The first one's id is the default of NodeID. Only with AcceptLoss may a directory be unreadable.
func (c *In) identifyDirs(f *follower) (readable []string, err error) {
	for _, dir := range c.Dirs {
		id, _, err := migrate.ReadIdentity(dir)
		if err == nil {
			err = migrate.CheckApache(dir)
		}
		if err != nil && c.AcceptLoss {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%w\nif that directory is permanently lost, add --accept-loss; "+
				"acknowledged changes may be missing then", err)
		}

		readable = append(readable, dir)
		f.dirNodes = append(f.dirNodes, id.Node)
		f.cluster = id.Cluster
		if c.NodeID == nil {
			c.NodeID = &id.Node
		}
	}
	return readable, nil
}

// checkDirs returns an error if the new directory could not be written, or one of the old ones not be sealed.
func (c *In) checkDirs(old []string) error {
	if err := migrate.CheckMove(old, c.DataDir); err != nil {
		return err
	}
	for _, dir := range old {
		if err := migrate.CheckSeal(dir); err != nil {
			return err
		}
	}
	return nil
}

// moveStopped continues the newest log of stopped controllers. Without --from, f is nil.
func (c *In) moveStopped(f *follower) (_ Outcome, err error) {
	logs, err := c.openOld()
	defer func() { err = errors.Join(err, logs.close()) }()
	if err != nil {
		return Outcome{}, err
	}

	var chosen choice
	if f != nil {
		chosen, err = f.choose(logs)
	} else {
		chosen, err = c.choose(logs)
	}
	if err != nil {
		return Outcome{}, err
	}
	if !c.Yes {
		return Outcome{Logs: logs}, nil
	}

	img, err := c.imageAtEnd(chosen.log, f)
	if err != nil {
		return Outcome{}, err
	}
	if f == nil { // A follower has seen the controllers stop.
		voters := oldcontrollers.VoterAddresses(img, chosen.log.VoterIDs())
		if err := checkStopped(c.Cluster, voters, c.AcceptLoss, c.Screen); err != nil {
			return Outcome{}, err
		}
	}

	chosen.log.Complete = chosen.isProvenComplete()
	chosen.log.Replaces(logs)
	if err := c.write(chosen, img); err != nil {
		return Outcome{}, err
	}
	wasTakenOver := datadir.LastContinuation(img) != nil && oldcontrollers.IsRetiredCombinedNode(img, chosen.log.Node)
	return Outcome{Logs: logs, Lossy: chosen.lossy, Warning: chosen.warning(), BesideCombined: wasTakenOver}, nil
}

// imageAtEnd checks a log, and returns the metadata at its end. If a follower has prepared a draft of this log, it only
// adds the rest to that. f may be nil.
func (c *In) imageAtEnd(old *migrate.Apache, f *follower) (*image.Image, error) {
	if f != nil {
		img, err := f.addRest(old)
		if err != nil || img != nil {
			return img, err
		}
	}
	if f == nil && old.Follows() {
		// This is a recovery from a broker's log. As in a restore, no controller is left that could unregister a broker.
		return datadir.CheckBackup(old, progress.New(c.Screen))
	}
	return datadir.CheckLog(old, progress.New(c.Screen))
}

// fillFromLog takes the id and the address of the old controller, unless the flags have others.
func (c *In) fillFromLog(old *migrate.Apache) error {
	if c.NodeID == nil {
		if old.Follows() {
			return fmt.Errorf("node %d is not a controller, so %s holds a broker's metadata log; choose an id for the new controller "+
				"with -i", old.Node, old.Dir())
		}
		c.NodeID = &old.Node
	}

	addr, _ := old.Voters.Address(old.Node) // A static quorum has none in its log.
	return c.fillAddress(addr)
}

// fillFromQuorum is fillFromLog for a running quorum. Without a directory, the node replaces the leader.
func (c *In) fillFromQuorum(quorum wire.Quorum) error {
	if c.NodeID == nil {
		c.NodeID = &quorum.Leader
	}
	return c.fillAddress(quorum.Voters[*c.NodeID])
}

// fillAddress takes the address of the old controller unless the flags have another, and checks the result.
func (c *In) fillAddress(oldAddr string) error {
	if c.Advertise == "" {
		c.Advertise = oldAddr
	}
	if c.Advertise == "" {
		return errors.New("the log has no address for this controller; pass the address that the brokers use with -a")
	}
	_, _, err := config.SplitAddr(c.Advertise)
	return err
}

// write writes the new directory, and seals the old ones. img is the state at the end of the chosen log.
func (c *In) write(chosen choice, img *image.Image) error {
	old := chosen.log
	steps := progress.New(c.Screen)
	if err := datadir.CheckNoBroker(img, *c.NodeID); err != nil {
		return err
	}

	firstRecords := img.AfterMigration(time.Now())
	if chosen.lossy {
		// The lost records may have given out epochs of partitions, which must not be used a second time.
		firstRecords = img.AfterLoss(firstRecords.Time)
	}
	showProgress := func(offset int64) { steps.Offset("copied", offset, old.End) }
	if err := old.Restore(c.DataDir, *c.NodeID, c.Advertise, firstRecords, showProgress); err != nil {
		return err
	}

	if err := oldcontrollers.Remember(migrate.Unfinished(c.DataDir), img, *c.NodeID); err != nil {
		return err
	}
	return old.Finish(c.DataDir)
}
