package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"yakt/controller/image"
	"yakt/raftlog/migrate"
)

// migrateInCmd writes a data directory that continues the log of an Apache controller. Without
// --yes it only reports.
type migrateInCmd struct {
	Dir       string `arg:"" help:"${migrate_dir_help}"`
	DataDir   string `short:"d" required:"" placeholder:"NEW" help:"The data directory to write. It must not exist."`
	NodeID    *int32 `short:"i" placeholder:"ID" help:"Id of the new node (default: that of the old controller)."`
	Advertise string `short:"a" placeholder:"HOST:PORT" help:"${migrate_addr_help}"`
	Yes       bool   `help:"Write the new directory and seal the old one."`
	Undo      bool   `help:"Remove the new directory, and let the old controller start again."`
}

// Run implements the command for kong.
func (c *migrateInCmd) Run() error { return c.run(os.Stdout) }

func (c *migrateInCmd) run(stdout io.Writer) (err error) {
	if c.Undo {
		return c.undo(stdout)
	}
	old, err := migrate.OpenApache(c.Dir)
	if err != nil {
		return stopFirst(err)
	}
	defer func() { err = errors.Join(err, old.Close()) }()
	if err := c.complete(old); err != nil {
		return err
	}
	c.describe(old, stdout)
	if !c.Yes {
		_, err := io.WriteString(stdout, chooseNewest)
		return err
	}
	if err := c.move(old, stdout); err != nil {
		return err
	}
	fmt.Fprintf(stdout, `
%s continues the log, and %s is sealed.
FILE is the properties file of the old controller. Start the node now:
  yakt server -i %d -a %s -d %s --config FILE
On each of the other controllers:
  yakt migrate seal OLD-DIR
  yakt server -i ID -a HOST:PORT -d EMPTY-DIR -e %d/%s --config FILE
`, c.DataDir, c.Dir, *c.NodeID, c.Advertise, c.DataDir, *c.NodeID, c.Advertise)
	if old.Follows() {
		fmt.Fprintf(stdout, "Once the node runs, let the broker start again:\n  yakt migrate seal %s --undo\n"+
			"The node logs each broker that must be restarted.\n", c.Dir)
	}
	return nil
}

// complete takes the id and the address of the old controller, unless the flags have others.
func (c *migrateInCmd) complete(old *migrate.Apache) error {
	addr, _ := old.Voters.Address(old.Node)
	if c.NodeID == nil {
		if old.Follows() {
			return fmt.Errorf("node %d is no controller, so %s is the copy of a broker; "+
				"choose an id for the new controller with -i", old.Node, c.Dir)
		}
		c.NodeID = &old.Node
	}
	if c.Advertise == "" {
		c.Advertise = addr
	}
	if c.Advertise == "" {
		return errors.New("the log has no address of this controller; add it with -a, as brokers know it")
	}
	_, _, err := net.SplitHostPort(c.Advertise)
	return err
}

func (c *migrateInCmd) describe(old *migrate.Apache, stdout io.Writer) {
	fmt.Fprintf(stdout, "node %d of cluster %s: epoch %d, end %d\n", old.Node, old.Cluster, old.LastEpoch, old.End)
	if old.Checkpoint != nil && old.Checkpoint.EndOffset > 0 { // a new cluster begins with an empty one
		fmt.Fprintf(stdout, "checkpoint up to offset %d, and %d records after it\n",
			old.Checkpoint.EndOffset, old.End-old.Checkpoint.EndOffset)
	}
	if old.Sealed {
		fmt.Fprintln(stdout, "The directory is sealed. An earlier move was interrupted, or is complete.")
	}
	if old.Follows() {
		fmt.Fprintln(stdout, "This is the copy of a broker. It may lack the last changes.")
	}
}

// move writes the new directory, and checks all of it before the old one is sealed.
func (c *migrateInCmd) move(old *migrate.Apache, stdout io.Writer) error {
	progress := newProgress(stdout)
	copied := func(offset int64) { progress.show("copied up to offset %d of %d", offset, old.End) }
	var err error
	if old.Follows() {
		var img *image.Image
		if img, err = replayApache(old, progress); err != nil {
			return err
		}
		err = old.Restore(c.DataDir, *c.NodeID, c.Advertise, img.AfterLoss(time.Now()), copied)
	} else {
		err = old.In(c.DataDir, *c.NodeID, c.Advertise, copied)
	}
	if err != nil {
		return err
	}
	if err := c.checkCopy(progress); err != nil {
		return err
	}
	return old.Finish(c.DataDir)
}

// checkCopy replays the copied log. The new node must not have the id of a broker.
func (c *migrateInCmd) checkCopy(progress *progress) (err error) {
	s, err := openStopped(migrate.Unfinished(c.DataDir))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	img, err := replayLog(s, progress)
	if err != nil {
		return fmt.Errorf("YAKt cannot continue this log: %w", err)
	}
	return checkNoBroker(img, *c.NodeID)
}

// checkNoBroker refuses the id of a broker for a new controller.
func checkNoBroker(img *image.Image, id int32) error {
	if _, isBroker := img.Broker(id); isBroker {
		return fmt.Errorf("a broker has the id %d; choose another one with -i", id)
	}
	return nil
}

// undo gives the old side back, unless the new one has ever led.
func (c *migrateInCmd) undo(stdout io.Writer) error {
	if err := migrate.Undo(c.Dir, c.DataDir); err != nil {
		return stopFirst(err)
	}
	_, err := fmt.Fprintf(stdout, "The old controller can start on %s again.\n", c.Dir)
	return err
}
