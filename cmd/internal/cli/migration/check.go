package migration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/rehearsal"
	"yakt/cmd/internal/migration/takeover"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
)

// Check rehearses the migration of a running cluster to YAKt, and reports on one page.
type Check struct {
	client.Flags `set:"server_help=Running controllers; one is enough. Also --from."`
	cli.Format
	Config string `placeholder:"FILE" help:"Properties file of an old controller, for the settings that no log has."`
	config.Sources
}

// Run implements cli.Command.
func (c *Check) Run(ctx context.Context, screen io.Writer) (_ cli.Result, err error) {
	cluster, err := c.Client()
	if err != nil {
		return nil, err
	}
	var settings *rehearsal.Settings
	if flags := (config.Flags{Config: c.Config, Sources: c.Sources}); flags.HasProperties() {
		if settings, err = rehearsal.ReadSettings(flags); err != nil {
			return nil, err
		}
	}
	dir, remove, err := cli.TemporaryDir(os.TempDir(), "yakt-check-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	if err := checkServer(ctx, cluster); err != nil {
		return nil, err
	}
	r, err := rehearsal.Run(ctx, cluster, settings, dir, screen)
	switch {
	case err != nil:
		return nil, err
	case !r.Ready():
		return r, errors.New("this cluster cannot migrate to YAKt yet; see above")
	}
	return r, nil
}

// checkServer refuses a single server that would never serve the log. The rehearsal reports all
// other failures.
func checkServer(ctx context.Context, cluster *client.Client) error {
	if len(cluster.Servers) != 1 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(peers.Timeout/2, cluster.Timeout))
	defer cancel()
	addr := cluster.Servers[0]
	switch status, err := takeover.Ask(ctx, cluster.Caller(), addr, false); {
	case errors.Is(err, security.ErrBroker):
		return fmt.Errorf("%s: %w; set --server to a running controller", addr, err)
	case status.Role == takeover.Waiting:
		return fmt.Errorf("%s runs YAKt and waits to take over; `yakt migrate status` has the result of its check", addr)
	}
	return nil
}
