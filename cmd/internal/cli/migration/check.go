package migration

import (
	"context"
	"errors"
	"io"
	"os"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/rehearsal"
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
	r, err := rehearsal.Run(ctx, cluster, settings, dir, screen)
	switch {
	case err != nil:
		return nil, err
	case !r.Ready():
		return r, errors.New("this cluster cannot migrate to YAKt yet; see above")
	}
	return r, nil
}
