package migration

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/takeover"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
)

// Seal is `yakt migrate seal`, for the directories of the controllers whose log is not continued. A seal is a marker
// because of which no controller starts on a directory; the log stays there. Without it, old controllers could start
// again and elect a leader of their own beside the new ones.
type Seal struct {
	Dirs []string `arg:"" name:"dir" help:"Directories of stopped controllers, with meta.properties in them."`
	Undo bool     `help:"Unseal the directories. If the new controllers have been active, read docs/recover/disasters.md first."`
	cli.Format
}

// Run implements cli.Command. After an error, the result has the directories before it.
func (c *Seal) Run(context.Context, io.Writer) (cli.Result, error) {
	done := seals{}
	for _, named := range c.Dirs {
		dir := c.target(named)
		if err := c.sealOrUndo(dir); err != nil {
			return done, datadir.WithStopAdvice(err)
		}

		_, err := os.Stat(filepath.Join(dir, datadir.MetadataDir))
		hasLog := !os.IsNotExist(err)
		done = append(done, seal{Dir: dir, Sealed: !c.Undo, HasLog: hasLog})
	}
	return done, nil
}

// target returns the directory whose seal changes. In a nested layout the outer seal only keeps Apache's controller out,
// so a node of YAKt needs a second one on its data. An undo lifts that one first.
func (c *Seal) target(dir string) string {
	data := datadir.Inspect(dir).Data
	hasNoSealToLift := c.Undo && !datadir.Exists(data, store.SealedFile)
	if !datadir.HasIdentity(data) || hasNoSealToLift {
		return dir
	}
	return data
}

// sealOrUndo seals one directory, or with --undo removes its seal. GiveBack refuses that if a take-over has come too far.
func (c *Seal) sealOrUndo(dir string) error {
	if c.Undo {
		return takeover.GiveBack(dir)
	}
	return migrate.Seal(dir)
}

// seals is the result of Seal.
type seals []seal

// seal is the state of one directory after the command.
type seal struct {
	Dir    string `json:"dir"`
	Sealed bool   `json:"sealed"`
	// HasLog says that the metadata log is in this directory. A node of Kafka can have several directories, and only the
	// seal of that one keeps it from starting.
	HasLog bool `json:"hasMetadataLog"`
}

func (all seals) Text(w io.Writer) {
	for _, s := range all {
		fmt.Fprintf(w, "%s: %s\n", s.Dir, s.state())
	}
}

// state says whether a controller can start on the directory.
func (s seal) state() string {
	switch {
	case !s.Sealed:
		return "a controller can start on it again"
	case !s.HasLog:
		return "sealed, but it has no metadata log, so Kafka can still start; also seal metadata.log.dir (by default, " +
			"the first of log.dirs)"
	}
	return "sealed; no controller starts on it"
}
