package migration

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/migration/logcopy"
	"yakt/raftlog/migrate"
)

// Broker prepares the directory of a combined node, which was broker and controller in
// one process, for a start as a broker only. It is needed after `migrate in` on that directory, which has sealed it: a
// marker keeps Kafka from starting there. The command replaces the old metadata log by a copy of that of the new
// controllers, and removes the seal.
type Broker struct {
	Dir          string `arg:"" help:"The log directory of the stopped node, with meta.properties in it."`
	client.Flags `set:"server_help=Addresses of the new controllers; one is enough. Alias: --from."`
	cli.Format
}

// Run implements cli.Command.
func (c *Broker) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	cluster, err := c.OrVariable().Client()
	if err != nil {
		return nil, err
	}

	if err := datadir.Inspect(c.Dir).CheckApacheDir(); err != nil {
		return nil, err
	}

	// The directory stays sealed until the last step. So the node cannot start on a part of the new log, and the command
	// can be repeated after an interruption.
	if err := migrate.Seal(c.Dir); err != nil {
		return nil, datadir.WithStopAdvice(err)
	}
	if err := c.replaceLog(ctx, cluster, screen); err != nil {
		return nil, fmt.Errorf("%w\n%s stays sealed until this command succeeds, so Kafka cannot start on it; "+
			"fix the cause and repeat it", err, c.Dir)
	}

	const done = "%s now has a copy of the new controllers' metadata log. The node can start with process.roles=broker."
	return startable{Dirs: []string{c.Dir}, format: done}, nil
}

// replaceLog copies the log of the new controllers into the sealed directory, puts it in place, and removes the seal.
func (c *Broker) replaceLog(ctx context.Context, cluster *client.Client, screen io.Writer) error {
	if err := logcopy.Fetch(ctx, cluster, migrate.BrokerCopy(c.Dir), screen); err != nil {
		return err
	}
	return migrate.ToBroker(c.Dir)
}
