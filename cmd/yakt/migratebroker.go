package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"

	"yakt/raftlog/migrate"
)

// migrateBrokerCmd prepares the directory of a combined node, which was broker and controller in
// one process, for a start as a broker only. docs/migration-combined.md has the whole move.
type migrateBrokerCmd struct {
	Dir string `arg:"" help:"The log directory of the stopped node, with meta.properties in it."`
	followFlags
}

// Run implements the command for kong.
func (c *migrateBrokerCmd) Run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	return c.run(ctx, os.Stdout)
}

func (c *migrateBrokerCmd) run(ctx context.Context, stdout io.Writer) error {
	if err := migrate.Seal(c.Dir); err != nil {
		return stopFirst(err)
	}
	err := copyRunning(ctx, c.followFlags, migrate.BrokerCopy(c.Dir), stdout)
	if err == nil {
		err = migrate.ToBroker(c.Dir)
	}
	if err != nil {
		return fmt.Errorf("%w\n%s stays sealed until this command succeeds", err, c.Dir)
	}
	_, err = fmt.Fprintf(stdout,
		"%s has the log of the new controllers. The node can start with process.roles=broker.\n", c.Dir)
	return err
}
