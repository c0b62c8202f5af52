package data

// This file has `yakt restore`. It copies each source into a temporary directory, and continues the newest log in a new data
// directory, as a migration from Apache's controllers does. Package sources decides which log that is. comparison.go and
// restoretext.go have the output.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/datadir/sources"
	"yakt/cmd/internal/observe/progress"
	"yakt/raftlog/migrate"
	"yakt/records/text/shell"
)

// Restore writes a data directory from the newest of some copies of the metadata log. Its node leads alone, and other nodes
// can join it. Without --yes the command only reports.
type Restore struct {
	Sources   []string `arg:"" name:"source" help:"Backups (- for standard input), directories of stopped controllers, and log directories of brokers, which may be running."`
	DataDir   string   `short:"d" placeholder:"NEW" help:"The data directory to write. It must be new or empty."`
	NodeID    *int32   `short:"i" placeholder:"ID" help:"Id of the new node (default: the id of an old controller)."`
	Advertise string   `short:"a" placeholder:"HOST:PORT" help:"Address of the new node (default: the old controller's address)."`
	Choose    string   `placeholder:"SOURCE" help:"Restore this one of the sources, even if that loses changes of another."`
	Yes       bool     `help:"Write the new directory."`
	Check     bool     `help:"Only check and compare the sources. This needs no -d."`
	cli.Format
	cli.DryRunFlag
}

// Run implements cli.Command.
func (c *Restore) Run(_ context.Context, screen io.Writer) (cli.Result, error) {
	c.Yes = c.Confirms(c.Yes)

	if c.Check {
		return c.check(screen)
	}
	if c.DataDir == "" {
		return nil, errors.New("specify the data directory to write with -d, or add --check to only verify the sources")
	}
	for _, source := range c.Sources {
		if source != sources.StandardInput && migrate.IsWithin(c.DataDir, source) {
			return nil, fmt.Errorf("-d must be outside the source %s, which stays unchanged; move that directory away, and pass "+
				"its new name", source)
		}
	}

	layout := datadir.Inspect(c.DataDir)
	c.DataDir = layout.Data
	owner := datadir.OwnerOf(c.DataDir)

	// The reservation keeps a second command from removing or completing the unfinished files of this one.
	var result restored
	err := migrate.Reserve(c.DataDir, func() (err error) {
		result, err = c.restore(screen)
		return err
	})
	if err != nil {
		return result.comparison.orNil(), err
	}
	result.nested = layout.IsNested()
	result.ownedByRoot = owner.LeavesFilesToRoot()
	if !result.Written {
		return result, nil
	}
	return result, owner.GiveFiles()
}

// check reads the sources as a restore does, in a temporary directory.
func (c *Restore) check(screen io.Writer) (_ cli.Result, err error) {
	// Somebody who gives these flags expects a restore, and must not take the success of a check for one.
	if c.Yes || c.DataDir != "" {
		return nil, errors.New("--check cannot be combined with -d or --yes")
	}

	// The copies have password hashes, so they must not stay behind.
	work, cleanUp, err := cli.ScratchDir("yakt-check-")
	if err != nil {
		return nil, err
	}
	defer func() { err = cleanUp(err) }()

	compared, err := c.compare(work, progress.New(screen))
	if err != nil {
		return compared.orNil(), err
	}
	return checkedSources{compared.chosenSummary(), compared}, nil
}

// restore compares the sources, and with --yes writes the data directory, which the caller has reserved.
func (c *Restore) restore(screen io.Writer) (result restored, err error) {
	// The data directory must be new or empty. What a node has left while it only waited to join a quorum does not count.
	if err := migrate.ClearAbandonedJoin(c.DataDir); err != nil {
		return result, err
	}
	if err := migrate.CheckMove(nil, c.DataDir); err != nil {
		return result, err
	}

	// The copies have password hashes, so they must not stay behind.
	steps := progress.New(screen)
	work := migrate.UnpackDir(c.DataDir)
	cleanUp := cli.RemoveOnExit(func() error { return os.RemoveAll(work) })
	defer func() { err = errors.Join(err, cleanUp()) }()
	if err := os.RemoveAll(work); err != nil { // A killed command may have left it.
		return result, err
	}

	if result.comparison, err = c.compare(work, steps); err != nil {
		return result, err
	}
	if err := c.fillInIdentity(result.chosen); err != nil {
		return result, err
	}

	result.backupSummary = result.chosenSummary()
	result.DataDir, result.NodeID, result.Addr = c.DataDir, *c.NodeID, c.Advertise
	result.Written = c.Yes
	if !c.Yes {
		return result, nil
	}
	return result, c.write(result.chosen, result.all, steps)
}

// compare reads all sources into a temporary directory, and chooses one. Beside an error, it returns what it has found.
func (c *Restore) compare(work string, steps *progress.Reporter) (comparison, error) {
	all, readErr := sources.ReadAll(c.Sources, work, steps)
	if err := errors.Join(readErr, sources.CheckOneCluster(all)); err != nil {
		return compare(all, nil, nil), err
	}

	chosen, err := sources.Newest(all)
	rivals := []*sources.Source{chosen}
	if undecided, ok := errors.AsType[*sources.Undecided](err); ok {
		rivals = undecided.Rivals
	} else if err != nil {
		return compare(all, nil, nil), err
	}

	if c.Choose != "" {
		chosen, err = c.findChosen(all)
	} else if err != nil && len(rivals) > 0 {
		err = fmt.Errorf("%w. Nothing has changed; to decide, repeat the command with --choose, as in --choose=%s", err, shell.Word(rivals[0].Name))
	}
	if err == nil {
		err = datadir.CheckRestorable(chosen.Image)
	}
	return compare(all, rivals, chosen), err
}

// findChosen returns the source that --choose names.
func (c *Restore) findChosen(all []*sources.Source) (*sources.Source, error) {
	i := slices.IndexFunc(all, func(s *sources.Source) bool { return filepath.Clean(s.Name) == filepath.Clean(c.Choose) })
	switch {
	case i < 0:
		return nil, fmt.Errorf("--choose names %s, which is not among the sources", c.Choose)
	case all[i].Log.End == 0:
		return nil, fmt.Errorf("--choose names %s, which has no readable record", c.Choose)
	}
	return all[i], nil
}

// fillInIdentity sets NodeID and Advertise to those of an old controller, unless the flags have others, and checks both.
func (c *Restore) fillInIdentity(chosen *sources.Source) error {
	voters := chosen.Log.Voters
	switch {
	case c.NodeID != nil:
	case chosen.Kind == sources.Controller && chosen.Node != nil && chosen.Retired == "":
		c.NodeID = chosen.Node
	case voters != nil && len(voters.Voters) > 0:
		c.NodeID = &voters.Voters[0].ID
	default: // The log of a static quorum (controller.quorum.voters) does not name its voters.
		return errors.New("the log does not list the controllers; choose an id for the new controller with -i")
	}
	if err := datadir.CheckNoBroker(chosen.Image, *c.NodeID); err != nil {
		return err
	}

	if c.Advertise == "" {
		c.Advertise, _ = voters.Address(*c.NodeID)
	}
	if c.Advertise == "" {
		return errors.New("the log has no address for this controller; pass the address that the brokers use with -a")
	}
	_, _, err := net.SplitHostPort(c.Advertise)
	return err
}

// write copies the chosen log into the data directory, and ends it with records that protect the data on the brokers.
func (c *Restore) write(chosen *sources.Source, all []*sources.Source, steps *progress.Reporter) error {
	// Brokers ignore a quorum whose epoch is below one that they have heard of, and a partition stops if its leader epoch is
	// below one in its log. So both rise above those of all sources, also of the ones that have lost.
	log := chosen.Log
	var highestPartitionEpoch int32
	for _, source := range all {
		log.Epoch = max(log.Epoch, source.Log.Epoch)
		highestPartitionEpoch = max(highestPartitionEpoch, source.Image.HighestPartitionEpoch())
	}

	// Even the newest log may lack the last changes of leaders and ISRs. These records put the partitions in doubt.
	restoration := chosen.Image.AfterLossAbove(time.Now(), highestPartitionEpoch)

	showProgress := func(offset int64) { steps.Offset("copied", offset, log.End) }
	if err := log.Restore(c.DataDir, *c.NodeID, c.Advertise, restoration, showProgress); err != nil {
		return err
	}

	// The directory gets its name only now, so no node can start on a part of the log.
	return log.Finish(c.DataDir)
}
