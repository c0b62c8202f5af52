package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/migration/signpost"
)

// Signpost is `yakt signpost`. Its client flags are for the new controllers.
type Signpost struct {
	Addr   string `short:"a" required:"" placeholder:"OLD-HOST:PORT" help:"Address of the old controller."`
	To     string `placeholder:"HOST:PORT,…" help:"Addresses of the new controllers."`
	Config string `placeholder:"FILE" help:"Properties file of the old controller, if it has TLS or SASL for brokers."`
	config.Sources

	LogFormat string `enum:"text,json" default:"text" placeholder:"text|json" help:"Format of the log."`

	client.Flags `set:"server_help=The same as --to."`
}

// Serve redirects brokers until ctx ends.
func (c *Signpost) Serve(ctx context.Context, logger *slog.Logger, stdout io.Writer) error {
	if _, _, err := config.SplitListener(c.Addr); err != nil {
		return fmt.Errorf("-a: %w", err)
	}
	// Brokers use the first listener.
	s, err := config.LoadListener(config.Flags{Config: c.Config, Sources: c.Sources}, c.Addr)
	if err != nil {
		return err
	}
	for _, warning := range s.Values.Warnings {
		logger.Warn("doubtful setting", "reason", warning)
	}
	to, err := c.newControllers()
	if err != nil {
		return err
	}
	return signpost.Serve(ctx, s, to, logger, func(addr string) {
		fmt.Fprintf(stdout, "This signpost at %s redirects brokers to the new controllers.\n"+
			"Put the new addresses into the properties files of all brokers:\n"+
			"  controller.quorum.bootstrap.servers=%s\n"+
			"Once each broker has restarted with that, stop the signpost.\n", addr, c.Server)
	})
}

// newControllers returns the client for the new controllers.
func (c *Signpost) newControllers() (*client.Client, error) {
	c.Server = cmp.Or(c.To, c.Server)
	addrs := config.List(c.Server)
	for _, addr := range addrs {
		if _, _, err := config.SplitAddr(addr); err != nil {
			return nil, fmt.Errorf("--to: %w", err)
		}
		if config.SameAddr(addr, c.Addr) {
			return nil, fmt.Errorf("--to has %s, the address of the signpost itself; "+
				"a controller there redirects brokers without help", addr)
		}
	}
	if len(addrs) == 0 {
		return nil, errors.New("--to is empty; add the addresses of the new controllers as HOST:PORT")
	}
	return c.Client()
}
