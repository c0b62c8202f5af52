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
)

// Seal seals the directories of the controllers whose log is not continued.
type Seal struct {
	Dirs []string `arg:"" name:"dir" help:"Directories of stopped controllers, with meta.properties in them."`
	Undo bool     `help:"Let the controllers start again. Only use this if the new side has never started."`
	cli.Format
}

// Run implements cli.Command. After an error, the result has the directories before it.
func (c *Seal) Run(context.Context, io.Writer) (cli.Result, error) {
	change, done := migrate.Seal, seals{}
	if c.Undo {
		change = takeover.GiveBack
	}
	for _, dir := range c.Dirs {
		if err := change(dir); err != nil {
			return done, datadir.WithStopAdvice(err)
		}
		_, err := os.Stat(filepath.Join(dir, datadir.MetadataDir))
		done = append(done, seal{Dir: dir, Sealed: !c.Undo, HasLog: !os.IsNotExist(err)})
	}
	return done, nil
}

type seals []seal

type seal struct {
	Dir    string `json:"dir"`
	Sealed bool   `json:"sealed"`
	HasLog bool   `json:"hasMetadataLog"`
}

func (all seals) Text(w io.Writer) {
	for _, s := range all {
		state := "sealed; no controller starts on it"
		if !s.Sealed {
			state = "a controller can start on it again"
		} else if !s.HasLog {
			state = "sealed, but it has no metadata log, so Kafka can start without it; " +
				"seal metadata.log.dir, or else the first of log.dirs"
		}
		fmt.Fprintf(w, "%s: %s\n", s.Dir, state)
	}
}
