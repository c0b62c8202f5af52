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
	"yakt/cmd/internal/migration/byhand"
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
			return nil, datadir.WithStopAdvice(err)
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
	warning, err := byhand.CheckOut(c.Dir, c.AcceptLoss, screen)
	if err != nil {
		return nil, err
	}
	copied := func(folder string, offset int64) { steps.Show("folder %s: copied up to offset %d", folder, offset) }
	err = migrate.Reserve(c.To, func() error { return migrate.Out(c.Dir, c.To, c.ListenerName, controllers, copied) })
	if err != nil {
		return nil, datadir.WithStopAdvice(err)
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

func (c *Out) report(screen io.Writer) (cli.Result, error) {
	s, err := datadir.OpenStopped(c.Dir)
	if err != nil {
		return nil, err
	}
	end := byhand.LogEnd{NodeID: s.Self().NodeID, Cluster: s.ClusterID(), Epoch: s.Epoch(), End: s.EndOffset()}
	fmt.Fprintln(screen, end)
	img, _ := datadir.ReplayLog(s, nil) // the warning covers a failure
	fmt.Fprint(screen, byhand.Warning(img))
	return comparison{[]byhand.LogEnd{end}, "controllers"}, s.Close()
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
