package migration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/migration/signpost"
)

// Signpost is `yakt signpost`. After a migration to new addresses, the brokers still have the old ones in their files. A
// signpost runs at such an address, and only tells them where the active controller is.
//
// It is a server for the brokers, with the TLS and SASL of --config. Its client flags are for the new controllers.
type Signpost struct {
	Addr   string `short:"a" required:"" placeholder:"OLD-HOST:PORT" help:"Address of the old controller."`
	To     string `placeholder:"HOST:PORT,…" help:"Addresses of the new controllers."`
	Config string `placeholder:"FILE" help:"Properties file of the old controller. Needed if brokers connect to it with TLS or SASL."`
	config.Sources

	LogFormat string `enum:"text,json" default:"text" placeholder:"text|json" help:"Format of the log."`

	client.Flags `set:"server_help=The same as --to."`
}

// Serve redirects brokers until ctx ends.
func (c *Signpost) Serve(ctx context.Context, logger *slog.Logger, stdout io.Writer) error {
	if _, _, err := config.SplitListener(c.Addr); err != nil {
		return fmt.Errorf("-a: %w", err)
	}

	// Of the old controller's listeners, brokers use the first one.
	settings, err := config.LoadListener(config.Flags{Config: c.Config, Sources: c.Sources}, c.Addr)
	if err != nil {
		return err
	}
	for _, warning := range settings.Values.Warnings {
		logger.Warn("a setting may not work as intended", "reason", warning)
	}

	// --to and --server mean the same, and the client only reads the latter.
	if c.To != "" {
		c.Server = c.To
	}
	if err := c.checkNewControllers(); err != nil {
		return err
	}
	cluster, err := c.Client()
	if err != nil {
		return err
	}

	printNextSteps := func(addr string) {
		fmt.Fprintf(stdout, "This signpost at %s redirects brokers to the new controllers.\n"+
			"Put the new addresses into the properties files of all brokers:\n"+
			"  controller.quorum.bootstrap.servers=%s\n"+
			"Once each broker has restarted with that, stop the signpost.\n", addr, c.Server)
	}
	return signpost.Serve(ctx, settings, cluster, logger, printNextSteps)
}

// checkNewControllers checks the addresses to which the signpost redirects brokers.
func (c *Signpost) checkNewControllers() error {
	addrs := config.SplitList(c.Server)
	if len(addrs) == 0 {
		return errors.New("--to is empty; add the addresses of the new controllers as HOST:PORT")
	}

	for _, addr := range addrs {
		if _, _, err := config.SplitAddr(addr); err != nil {
			return fmt.Errorf("--to: %w", err)
		}
		if config.SameAddr(addr, c.Addr) {
			return fmt.Errorf("--to has %s, the address of the signpost itself; if a new controller runs at that address, "+
				"it needs no signpost", addr)
		}
	}
	return nil
}
