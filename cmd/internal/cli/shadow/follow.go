// Package shadow has `yakt shadow`, which runs beside Apache's controllers, and the command that prints its report.
package shadow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/url"
	"os"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/config/source"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/dialer"
	"yakt/cmd/internal/connect/shadowtoken"
	"yakt/cmd/internal/shadow"
	"yakt/wire/ssl"
)

// defaultAddr is not the address of a controller, which may have to start on the same machine while the shadow runs.
const defaultAddr = "127.0.0.1:5090"

// Commands is `yakt shadow`.
type Commands struct {
	Follow Follow `cmd:"" default:"withargs" help:"Monitor Apache's controllers read-only, and serve a web page, status and history. This is the default."`
	Report Report `cmd:"" help:"Compare the Apache controller's decisions with YAKt's."`
}

// Follow is `yakt shadow follow`.
type Follow struct {
	client.Flags `set:"server_help=Addresses of the Apache controllers; one is enough."`

	ClusterID        string   `placeholder:"ID" help:"Expected cluster id. With ACLs, controllers report it only to principals with ALTER on the cluster."`
	DataDir          string   `short:"d" default:"yakt-shadow" placeholder:"DIR" help:"Directory for the comparison's results and the history (default: yakt-shadow)."`
	Addr             string   `short:"a" default:"127.0.0.1:5090" placeholder:"HOST:PORT" help:"Address of the web page and the HTTP API (default: 127.0.0.1:5090)."`
	TLSConfig        string   `placeholder:"FILE" help:"Properties file with the ssl.* keys for --addr. ssl.client.auth=required authenticates its clients."`
	NoAuthentication bool     `help:"Let anybody who reaches --addr read the metadata, without a token or a certificate."`
	HostNames        []string `placeholder:"NAME" help:"Additional host names that browsers use for --addr."`
	LogFormat        string   `enum:"text,json" default:"text" placeholder:"text|json" help:"Format of the log."`
}

// Serve runs a shadow until ctx ends.
func (c *Follow) Serve(ctx context.Context, logger *slog.Logger, stdout io.Writer) error {
	switch {
	case c.Server == "":
		return errors.New("add --server with the address of one of Apache's controllers, such as localhost:9093")
	case c.DataDir == "":
		return errors.New("--data-dir is empty; name a directory")
	}
	cluster, err := c.HTTPClient()
	if err != nil {
		return err
	}
	tls, err := c.loadTLS()
	if err != nil {
		return fmt.Errorf("--tls-config %s: %w", c.TLSConfig, err)
	}
	host, _, err := config.SplitListener(c.Addr)
	if err != nil {
		return fmt.Errorf("--addr: %w", err)
	}

	addr, err := net.ResolveTCPAddr("tcp", c.Addr)
	if err != nil {
		return fmt.Errorf("--addr: %w", err)
	}
	authenticates := tls != nil && tls.DemandsCertificates()
	if !addr.IP.IsLoopback() && !authenticates && !c.NoAuthentication {
		return fmt.Errorf("anybody who reaches %s could read all topics, users and ACLs; "+
			"add --tls-config with ssl.client.auth=required, or accept that with --no-authentication", c.Addr)
	}

	listener, err := net.ListenTCP("tcp", addr)
	if err != nil {
		return fmt.Errorf("%w; choose another --addr", err)
	}
	defer listener.Close()

	// Loopback is no protection from the other accounts of this machine, which the cluster itself would refuse.
	clusterIsSecured := cluster.TLS != nil || cluster.Login != nil
	demandsToken := clusterIsSecured && !authenticates && !c.NoAuthentication

	return shadow.Run(ctx, shadow.Config{
		Cluster: cluster, ClusterID: c.ClusterID, DataDir: c.DataDir,
		Listener: listener, TLS: tls, DemandsToken: demandsToken, HostNames: append(c.HostNames, host), Logger: logger,
		OnReady: func(clusterID string) {
			var token string
			if demandsToken {
				token, _ = shadowtoken.Lasting(c.DataDir) // The shadow has just read it, and works without a link too.
			}
			c.printBanner(stdout, clusterID, config.Reachable(listener.Addr().String()), token)
		},
	})
}

// loadTLS returns the TLS of the shadow's own address, or nil if it has none.
func (c *Follow) loadTLS() (*ssl.TLS, error) {
	if c.TLSConfig == "" {
		return nil, nil
	}
	useTLS := []string{dialer.ProtocolKey + "=SSL"} // Java's options for TLS only count with it.
	list, err := source.Read(source.Input{File: c.TLSConfig, Overrides: useTLS, Environ: os.Environ(), Client: true})
	if err != nil {
		return nil, err
	}
	values := config.NewValues(list)
	if err := list.Check(nil); err != nil {
		return nil, values.Mask(err)
	}

	properties := values.Properties()
	maps.DeleteFunc(properties, func(key, _ string) bool { return !strings.HasPrefix(key, "ssl.") })
	tls, err := ssl.New(properties, ssl.Server)
	return tls, values.Mask(err)
}

// printBanner says how to reach the shadow. token is empty if it demands none.
func (c *Follow) printBanner(stdout io.Writer, clusterID, addr, token string) {
	scheme, flags := "http", "--server "+addr
	if c.TLSConfig != "" {
		scheme = "https"
		flags += " --command-config FILE"
	}

	page := scheme + "://" + addr + "/"
	if token != "" {
		page += "#token=" + url.QueryEscape(token)
	}

	var text strings.Builder
	cli.Line(&text, "YAKt follows %s as a shadow (a read-only observer), and changes nothing.", clusterName(clusterID))
	cli.Line(&text, "  page:    %s", page)
	cli.Line(&text, "  health:  yakt status %s", flags)
	cli.Line(&text, "  report:  yakt shadow report %s", flags)
	cli.Line(&text, "  data:    %s", c.DataDir)
	_, _ = io.WriteString(stdout, text.String()) // A shadow works without its banner.
}

// clusterName names a cluster whose id may be unknown.
func clusterName(id string) string {
	if id == "" {
		return "the cluster"
	}
	return "cluster " + id
}
