package migration

import (
	"context"
	"errors"
	"fmt"
	"io"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/migration/rehearsal"
	"yakt/cmd/internal/migration/takeover"
)

// Check is `yakt migrate check`. It rehearses the migration of a running cluster to YAKt, and reports on one page. It works
// on a temporary copy of the metadata log, so the cluster does not change. Package rehearsal has the checks.
type Check struct {
	client.Flags `set:"server_help=Addresses of running controllers; one is enough. Alias: --from."`
	cli.Format
	Config string `placeholder:"FILE" help:"Properties file of an old controller, to check its static config too."`
	config.Sources
}

// Run implements cli.Command.
func (c *Check) Run(ctx context.Context, screen io.Writer) (_ cli.Result, err error) {
	cluster, err := c.OrVariable().Client()
	if err != nil {
		return nil, err
	}

	// Without the properties of an old controller, the settings stay nil and are not checked.
	var settings *rehearsal.Settings
	flags := config.Flags{Config: c.Config, Sources: c.Sources}
	if flags.HasProperties() {
		settings, err = rehearsal.ReadSettings(flags)
		if err != nil {
			return nil, err
		}
	}

	// The copy of the log has password hashes, so it must not stay behind.
	copyDir, cleanUp, err := cli.ScratchDir("yakt-check-")
	if err != nil {
		return nil, err
	}
	defer func() { err = cleanUp(err) }()

	if err := checkServer(ctx, cluster); err != nil {
		return nil, err
	}
	report, err := rehearsal.Run(ctx, cluster, settings, copyDir, screen)
	if err != nil {
		return nil, err
	}
	report.CheckLogAccess(ctx)
	if !report.Ready() {
		return report, errors.New("this cluster cannot migrate to YAKt yet; see above")
	}
	return report, nil
}

// serverCheckTimeout limits the request in checkServer. It is short, since the rehearsal goes on without an answer.
const serverCheckTimeout = peers.Timeout / 2

// checkServer refuses a single server that would never serve the log: a broker, or a node of YAKt that waits to take
// over. The rehearsal reports all other failures.
func checkServer(ctx context.Context, cluster *client.Client) error {
	if len(cluster.Servers) != 1 {
		return nil
	}
	addr := cluster.Servers[0]

	ctx, cancel := context.WithTimeout(ctx, min(serverCheckTimeout, cluster.Timeout))
	defer cancel()
	const hasNews = false // The command only asks, and has no change of its own to announce.
	status, err := takeover.Ask(ctx, cluster.Caller(), addr, hasNews)

	if errors.Is(err, security.ErrBroker) {
		return fmt.Errorf("%s: %w; set --server to a running controller", addr, err)
	}
	if status.Role == takeover.Waiting {
		return fmt.Errorf("%s runs YAKt and waits to take over; `yakt migrate status` has the result of its check", addr)
	}
	return nil
}
