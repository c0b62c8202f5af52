package migration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/progress"
	"yakt/raftlog/migrate"
)

// Out hands the log to Apache's controllers. With --server, each node of a running quorum writes its
// own directory; see handback.go. Otherwise the command writes all of them from the log of a stopped
// node. Without --yes it only reports.
type Out struct {
	client.Flags `set:"server_help=Running controllers; one is enough. Each node then writes its own directory."`

	Dir          string `arg:"" optional:"" help:"Without --server: the stopped data directory with the newest log."`
	To           string `placeholder:"OUT" help:"A new or empty directory, for one folder per controller."`
	Controllers  string `short:"c" placeholder:"ID@HOST:PORT,…" help:"Apache's controllers."`
	ListenerName string `default:"CONTROLLER" placeholder:"NAME" help:"Name of their listener (default: CONTROLLER)."`
	Yes          bool   `help:"Write Apache's directories and seal YAKt's."`
	Undo         bool   `help:"Remove the directories in --to, and let the node start again."`
	AcceptLoss   bool   `help:"Continue although a majority of the other nodes still runs."`
	cli.Format
}

// Run implements cli.Command.
func (c *Out) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	switch {
	case c.Server != "":
		return c.handBack(ctx, screen)
	case c.Dir == "":
		return nil, errors.New("name a running controller with --server, or the directory of a stopped one")
	case c.To == "":
		return nil, errors.New("--to is missing; add a new directory for the folders of Apache's controllers")
	}
	if c.Undo {
		if err := migrate.Reserve(c.To, func() error { return migrate.UndoOut(c.Dir, c.To) }); err != nil {
			return nil, datadir.StopFirst(err)
		}
		return startable{[]string{c.Dir}, "The node can start on %s again."}, nil
	}
	controllers, err := parseControllers(c.Controllers)
	if err != nil {
		return nil, err
	}
	if !c.Yes {
		return c.report(screen)
	}
	steps := progress.New(screen)
	warning, err := c.inspect(steps, screen)
	if err != nil {
		return nil, err
	}
	copied := func(folder string, offset int64) { steps.Show("folder %s: copied up to offset %d", folder, offset) }
	err = migrate.Reserve(c.To, func() error { return migrate.Out(c.Dir, c.To, c.ListenerName, controllers, copied) })
	if err != nil {
		return nil, datadir.StopFirst(err)
	}
	done := handedBack{Sealed: c.Dir, Warning: warning}
	for _, to := range controllers {
		done.Folders = append(done.Folders, filepath.Join(c.To, strconv.Itoa(int(to.ID))))
	}
	return done, nil
}

// handedBack is the result of Out with --yes.
type handedBack struct {
	Sealed  string   `json:"sealed"`
	Folders []string `json:"folders"`
	Warning string   `json:"warning"`
}

func (h handedBack) Text(w io.Writer) {
	fmt.Fprintf(w, "%s is sealed. Seal the directories of the other nodes: yakt migrate seal DIR\n"+
		"Move each folder to its controller, as log.dirs of its properties file. Then start all of them:\n  %s\n%s",
		h.Sealed, strings.Join(h.Folders, "\n  "), h.Warning)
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
func (c *Out) inspect(steps *progress.Reporter, screen io.Writer) (warning string, err error) {
	s, err := datadir.OpenStopped(c.Dir)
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
		return fmt.Sprintf(unprovenOut, others), probeWith(new(client.Client)).checkStopped(voters, c.AcceptLoss,
			screen)
	}
	img, err := datadir.ReplayLog(s, steps)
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

func (c *Out) report(screen io.Writer) (cli.Result, error) {
	s, err := datadir.OpenStopped(c.Dir)
	if err != nil {
		return nil, err
	}
	end := logEnd{s.Self().NodeID, s.ClusterID(), s.Epoch(), s.EndOffset()}
	fmt.Fprintln(screen, end)
	return comparison{[]logEnd{end}, "controllers"}, s.Close()
}

// parseControllers reads a list such as 1@10.0.0.1:9093,2@10.0.0.2:9093.
func parseControllers(list string) (all []migrate.Controller, err error) {
	for _, entry := range config.List(list) {
		p, err := config.ParsePeer(entry, "@")
		if err != nil {
			return nil, err
		}
		host, port, err := config.SplitAddr(p.Addr)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(all, func(c migrate.Controller) bool { return c.ID == p.NodeID }) {
			return nil, fmt.Errorf("-c has two controllers with the id %d", p.NodeID)
		}
		all = append(all, migrate.Controller{ID: p.NodeID, Host: host, Port: port})
	}
	if len(all) == 0 {
		return nil, errors.New("-c is empty; add the controllers as ID@HOST:PORT")
	}
	return all, nil
}
