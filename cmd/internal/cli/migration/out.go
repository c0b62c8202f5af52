package migration

// This file has `yakt migrate out`, the rollback: Apache's controllers continue the metadata log of YAKt's. At most one
// of the two sides may be able to start. So the command seals YAKt's directory, with a marker because of which no
// node starts on it. Package migrate has the steps on disk.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/byhand"
	"yakt/cmd/internal/observe/progress"
	"yakt/raftlog/migrate"
)

// Out hands the log to Apache's controllers. With --server, each node of a running quorum writes its
// own directory; see rollback.go. Otherwise the command writes all of them from the log of a stopped
// node. Without --yes it only reports.
type Out struct {
	client.Flags `set:"server_help=Addresses of running controllers; one is enough. Each node then writes its own directory."`

	Dir          string `arg:"" optional:"" help:"Without --server: the data directory of the stopped YAKt node with the newest log."`
	To           string `placeholder:"OUT" help:"A new or empty directory, for one folder per controller."`
	Controllers  string `short:"c" placeholder:"ID@HOST:PORT,…" help:"Apache's controllers."`
	ListenerName string `default:"CONTROLLER" placeholder:"NAME" help:"Name of the controller listener (default: CONTROLLER)."`
	Yes          bool   `help:"Write Apache's directories, and seal YAKt's so that no node starts on them."`
	Undo         bool   `help:"Remove the directories in --to, and let the node start again."`
	AcceptLoss   bool   `help:"Continue although a majority of the other nodes is still running. Their newer changes are lost."`
	cli.Format
	cli.DryRunFlag
}

// Run implements cli.Command.
func (c *Out) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	if err := c.CheckUndo(c.Undo); err != nil {
		return nil, err
	}
	c.Yes = c.Confirms(c.Yes)

	if !c.hasFlagsForStoppedNode() {
		c.Flags = c.OrVariable()
	}

	// In one of Strimzi's pods, the client finds the pod's own controller.
	meansOwnPod := config.StrimziFile(os.Environ()) != "" && !c.hasFlagsForStoppedNode()
	if c.Server != "" || meansOwnPod {
		return c.handBack(ctx, screen)
	}
	if c.Dir == "" {
		return nil, errors.New("specify a running controller with --server, or the directory of a stopped controller")
	}
	if c.To == "" {
		return nil, errors.New("--to is missing; add a new directory for the folders of Apache's controllers")
	}
	c.Dir = datadir.Inspect(c.Dir).Data
	if c.Undo {
		return c.undo()
	}

	controllers, err := parseControllers(c.Controllers)
	if err != nil {
		return nil, err
	}
	if !c.Yes {
		return c.report(screen)
	}

	owner := datadir.OwnerOf(c.To)
	result, err := c.writeFolders(controllers, screen)
	if err != nil {
		return nil, err
	}
	return result, owner.GiveFiles()
}

// undo removes the folders in --to, and lets the node start again. UndoOut refuses that once a controller has started on
// one of them, since brokers can then know records that the node lacks.
func (c *Out) undo() (cli.Result, error) {
	err := migrate.Reserve(c.To, func() error { return migrate.UndoOut(c.Dir, c.To) })
	if err != nil {
		return nil, datadir.WithStopAdvice(err)
	}
	return startable{Dirs: []string{c.Dir}, format: "The node can start on %s again."}, nil
}

// report is the dry run. It prints where the node's log ends, and what Apache's controllers will treat differently.
func (c *Out) report(screen io.Writer) (cli.Result, error) {
	stopped, err := datadir.OpenStopped(c.Dir)
	if err != nil {
		return nil, err
	}

	end := byhand.LogEnd{
		NodeID:  stopped.Self().NodeID,
		Cluster: stopped.ClusterID(),
		Epoch:   stopped.Epoch(),
		End:     stopped.EndOffset(),
	}
	fmt.Fprintln(screen, end)

	// Apache's controllers may read a log that YAKt cannot replay. img is then nil, and the warning covers that.
	img, _ := datadir.ReplayLog(stopped, nil)
	fmt.Fprint(screen, byhand.Warning(img))

	result := comparison{Logs: []byhand.LogEnd{end}, others: "controllers"}
	return result, stopped.Close()
}

// writeFolders writes a folder with the log for each of Apache's controllers, and seals the directory of the node.
func (c *Out) writeFolders(controllers []migrate.Controller, screen io.Writer) (cli.Result, error) {
	steps := progress.New(screen)

	// A quorum that still runs can commit changes that this log lacks. CheckOut refuses that without --accept-loss.
	warning, err := byhand.CheckOut(c.Dir, c.AcceptLoss, screen)
	if err != nil {
		return nil, err
	}

	// The reservation keeps a second command from removing or completing the unfinished files of this one.
	showProgress := func(folder string, offset int64) { steps.Show("folder %s: copied up to offset %d", folder, offset) }
	err = migrate.Reserve(c.To, func() error {
		return migrate.Out(c.Dir, c.To, c.ListenerName, controllers, showProgress)
	})
	if err != nil {
		return nil, datadir.WithStopAdvice(err)
	}

	result := handedBack{Sealed: c.Dir, Warning: warning}
	for _, controller := range controllers {
		folder := filepath.Join(c.To, strconv.Itoa(int(controller.ID)))
		result.Folders = append(result.Folders, folder)
	}
	return result, nil
}

// handedBack is the result of Out with a directory and --yes.
type handedBack struct {
	// Sealed is the data directory of YAKt's node.
	Sealed string `json:"sealed"`
	// Folders has the new log directory of each of Apache's controllers.
	Folders []string `json:"folders"`
	// Warning says what the log may lack, and what Apache's controllers will treat differently. It may be empty.
	Warning string `json:"warning"`
}

func (h handedBack) Text(w io.Writer) {
	fmt.Fprintf(w, "%s is sealed. Seal the directories of the other nodes: yakt migrate seal DIR\n"+
		"Move each of these folders to its controller's host, and point log.dirs at it. Then start all controllers:\n  %s\n%s",
		h.Sealed, strings.Join(h.Folders, "\n  "), h.Warning)
}

// parseControllers reads a list such as 1@10.0.0.1:9093,2@10.0.0.2:9093.
func parseControllers(list string) ([]migrate.Controller, error) {
	var all []migrate.Controller
	for _, entry := range config.SplitList(list) {
		peer, err := config.ParsePeer(entry, "@")
		if err != nil {
			return nil, err
		}
		host, port, err := config.SplitAddr(peer.Addr)
		if err != nil {
			return nil, err
		}

		repeated := slices.ContainsFunc(all, func(c migrate.Controller) bool { return c.ID == peer.NodeID })
		if repeated {
			return nil, fmt.Errorf("-c has two controllers with the id %d", peer.NodeID)
		}
		all = append(all, migrate.Controller{ID: peer.NodeID, Host: host, Port: port})
	}

	if len(all) == 0 {
		return nil, errors.New("-c is empty; add the controllers as ID@HOST:PORT")
	}
	return all, nil
}
