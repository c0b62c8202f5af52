package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"yakt/raftlog/migrate"
)

// migrateOutCmd writes log directories for Apache's controllers, which continue the log of a
// stopped node. Without --yes it only reports.
type migrateOutCmd struct {
	Dir          string `arg:"" help:"${recover_dir_help}"`
	To           string `required:"" placeholder:"OUT" help:"${migrate_to_help}"`
	Controllers  string `short:"c" placeholder:"ID@HOST:PORT,…" help:"Apache's controllers."`
	ListenerName string `default:"CONTROLLER" placeholder:"NAME" help:"Name of their listener (default: CONTROLLER)."`
	Yes          bool   `help:"Write the directories and seal that of the node."`
	Undo         bool   `help:"Remove the directories, and let the node start again."`
	AcceptLoss   bool   `help:"Continue although a majority of the other nodes still runs."`

	probe voterProbe
}

// Run implements the command for kong.
func (c *migrateOutCmd) Run() error {
	c.probe = clientSecurity{}.probe
	return c.run(os.Stdout)
}

func (c *migrateOutCmd) run(stdout io.Writer) error {
	if c.Undo {
		if err := migrate.Reserve(c.To, func() error { return migrate.UndoOut(c.Dir, c.To) }); err != nil {
			return stopFirst(err)
		}
		_, err := fmt.Fprintf(stdout, "The node can start on %s again.\n", c.Dir)
		return err
	}
	controllers, err := parseControllers(c.Controllers)
	if err != nil {
		return err
	}
	if !c.Yes {
		return c.report(stdout)
	}
	progress := newProgress(stdout)
	warning, err := c.inspect(progress, stdout)
	if err != nil {
		return err
	}
	copied := func(folder string, offset int64) { progress.show("folder %s: copied up to offset %d", folder, offset) }
	err = migrate.Reserve(c.To, func() error { return migrate.Out(c.Dir, c.To, c.ListenerName, controllers, copied) })
	if err != nil {
		return stopFirst(err)
	}
	fmt.Fprintf(stdout, "%s is sealed. Seal the directories of the other nodes: yakt migrate seal DIR\n"+
		"Move each folder to its controller, as log.dirs of its properties file. Then start all of them:\n", c.Dir)
	for _, to := range controllers {
		fmt.Fprintf(stdout, "  %s\n", filepath.Join(c.To, strconv.Itoa(int(to.ID))))
	}
	_, err = io.WriteString(stdout, warning)
	return err
}

// Apache's controllers let no broker wait, so these warnings are the last guard.
const (
	unprovenOut = `
Warning: this log is not proven complete, because the nodes %v may have a newer one. Apache's controllers halt
each broker that knows records which it lacks. Compare epoch and end on those nodes before you start Apache's
controllers. If theirs is newer, repeat this command with --undo.
`
	continuedOut = `
Warning: this log is not proven complete, because it continues an older one at offset %d. Apache's controllers
halt each broker that knows more of that one. If "yakt quorum status" has named such a broker, repeat this
command with --undo, and see "Brokers that know lost records" in docs/operations.md.
`
)

// inspect refuses a node whose quorum still runs. It returns a warning unless the log is proven
// complete.
func (c *migrateOutCmd) inspect(progress *progress, stdout io.Writer) (warning string, err error) {
	s, err := openStopped(c.Dir)
	if err != nil { // migrate.Out explains it, or continues an attempt that has sealed the directory
		return fmt.Sprintf(unprovenOut, "of this quorum"), nil
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if !s.Alone() {
		voters, others := map[int32]string{}, []int32{}
		for _, m := range s.Members() {
			if m.Voter {
				voters[m.NodeID] = m.Addr
			}
			if m != s.Self() {
				others = append(others, m.NodeID)
			}
		}
		return fmt.Sprintf(unprovenOut, others), c.probe.checkStopped(voters, c.AcceptLoss, stdout)
	}
	img, err := replayLog(s, progress)
	if err != nil {
		return "", err
	}
	for place := img.ContinuationAfter(0); place != nil; place = img.ContinuationAfter(place.Epoch) {
		warning = ""
		if place.Proven == 0 {
			warning = fmt.Sprintf(continuedOut, place.Offset)
		}
	}
	return warning, nil
}

func (c *migrateOutCmd) report(stdout io.Writer) error {
	s, err := openStopped(c.Dir)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(stdout, "node %d of cluster %s: epoch %d, end %d\n%s",
		s.Self().NodeID, s.ClusterID(), s.Epoch(), s.EndOffset(), chooseNewest)
	return errors.Join(err, s.Close())
}

// parseControllers reads a list such as 1@10.0.0.1:9093,2@10.0.0.2:9093.
func parseControllers(list string) (all []migrate.Controller, err error) {
	for _, entry := range splitList(list) {
		p, err := parsePeer(entry, "@")
		if err != nil {
			return nil, err
		}
		host, port, err := splitAddr(p.addr, false)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(all, func(c migrate.Controller) bool { return c.ID == p.id }) {
			return nil, fmt.Errorf("-c has two controllers with the id %d", p.id)
		}
		all = append(all, migrate.Controller{ID: p.id, Host: host, Port: port})
	}
	if len(all) == 0 {
		return nil, errors.New("-c is empty; add the controllers as ID@HOST:PORT")
	}
	return all, nil
}
