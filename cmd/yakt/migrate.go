package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"yakt/raftlog/migrate"
)

// migrateCmd groups the commands that move a cluster between Apache's controllers and YAKt.
// docs/migration.md has the whole move.
//
//	migratecheck.go   the rehearsal
//	migratein.go      from Apache's controllers to YAKt
//	migrateout.go     back
//	migratebroker.go  a node that was a controller becomes a broker
type migrateCmd struct {
	Check  migrateCheckCmd  `cmd:"" help:"Rehearse the move of a running cluster to YAKt. Nothing changes."`
	In     migrateInCmd     `cmd:"" help:"Continue the log of a stopped Apache controller."`
	Out    migrateOutCmd    `cmd:"" help:"Write directories from which Apache's controllers continue the log."`
	Broker migrateBrokerCmd `cmd:"" help:"Let a node that was broker and controller start as a broker only."`
	Seal   migrateSealCmd   `cmd:"" help:"Prevent that an old controller starts again on its directory."`
}

// chooseNewest ends the report on a directory, of both sides.
const chooseNewest = `
Nothing has changed. Compare epoch and end with the other controllers. Take the one
with the highest epoch, and among equals the highest end. There, add --yes.
`

// migrateSealCmd seals the directories of the controllers whose log is not continued.
type migrateSealCmd struct {
	Dirs []string `arg:"" name:"dir" help:"Directories of stopped controllers, with meta.properties in them."`
	Undo bool     `help:"Let the controllers start again. Only use this if the new side has never started."`
}

// Run implements the command for kong.
func (c *migrateSealCmd) Run() error { return c.run(os.Stdout) }

func (c *migrateSealCmd) run(stdout io.Writer) error {
	for _, dir := range c.Dirs {
		change, state := migrate.Seal, "sealed; no controller starts on it"
		if _, err := os.Stat(filepath.Join(dir, metadataDir)); os.IsNotExist(err) {
			state = "sealed, but it has no metadata log, so Kafka can start without it; " +
				"seal metadata.log.dir, or else the first of log.dirs"
		}
		if c.Undo {
			change, state = migrate.Unseal, "a controller can start on it again"
		}
		if err := change(dir); err != nil {
			return stopFirst(err)
		}
		fmt.Fprintf(stdout, "%s: %s\n", dir, state)
	}
	return nil
}
