package brokeradmin

// This file has `yakt brokers reload-tls`.
//
// Kafka has no request for a reload. Its manual says to set the location of a store to the same value, but a broker validates only
// changed values, so it would report success for a broken file. That value would also override the properties file for good.
// So the command sets another spelling of the same path, which the broker validates and loads, and then restores the config.

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/wire/ssl"
)

// ReloadTLS has brokers load their key stores and trust stores again.
type ReloadTLS struct {
	Connection
	cli.Format
	IDs    []int32 `arg:"" optional:"" name:"ID" help:"The ids of brokers."`
	All    bool    `help:"Reload all brokers, one after the other."`
	DryRun bool    `help:"Only have the brokers validate their files."`
}

// Help implements kong.HelpProvider.
func (*ReloadTLS) Help() string {
	return "Replace the files on the broker first. The command reloads the stores of each listener with TLS, and stops at the first " +
		"that a broker refuses. Open connections are not affected."
}

// Run implements cli.Command.
func (c *ReloadTLS) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	if c.All == (len(c.IDs) > 0) {
		return nil, errors.New("give either the ids of brokers or --all")
	}
	cluster, err := c.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer cluster.Close()

	ids := c.IDs
	if c.All {
		ids = cluster.running()
	}
	result := &reloads{Applied: !c.DryRun, Brokers: []reload{}}
	for i, id := range ids {
		done, err := c.reloadBroker(ctx, cluster, id)
		if len(done.Stores) > 0 {
			result.Brokers = append(result.Brokers, done)
		}
		if rest := ids[i+1:]; err != nil && len(rest) > 0 {
			err = fmt.Errorf("%w\nnot attempted after that failure: brokers %v", err, rest)
		}
		if err != nil {
			return result, err
		}
	}

	if c.All && len(cluster.Down) > 0 {
		result.Warnings = append(result.Warnings, fmt.Sprintf("the brokers %v are fenced, and were left out; a broker loads its files when it starts", cluster.Down))
	}
	return result, nil
}

func (c *ReloadTLS) reloadBroker(ctx context.Context, cluster *Cluster, id int32) (done reload, _ error) {
	done.Broker = id
	settings, err := cluster.describe(ctx, configsOf(id))
	if err != nil {
		return done, err
	}
	stores := storesIn(settings)
	if len(stores) == 0 {
		return done, fmt.Errorf("broker %d has no listener with TLS whose stores are files; "+
			"to change an inline certificate, use `yakt brokers alter ID --set KEY=VALUE --yes`", id)
	}

	// All stores are validated first, so that a bad file leaves the whole broker as it is.
	respelled, restored := Edits{}, Edits{}
	for _, s := range stores {
		respelled[s.key], restored[s.key] = new(respell(s.Path)), s.dynamic
	}
	err = cluster.alter(ctx, configsOf(id), respelled, true)
	if errors.Is(err, kerr.InvalidRequest) || errors.Is(err, kerr.InvalidConfig) {
		err = fmt.Errorf("%w\nthe broker keeps its present certificates; correct the files, or it may not start again", err)
	}
	if err != nil {
		return done, err
	}
	if c.DryRun {
		done.Stores = stores
		return done, nil
	}

	before := cluster.servedCertificate(ctx, id)
	loadErr := cluster.alterAndWait(ctx, id, respelled)
	restoreErr := cluster.alterAndWait(ctx, id, restored) // A request that has failed may still have had an effect.
	if restoreErr != nil {
		restoreErr = fmt.Errorf("%w\nthe dynamic configs %s may be left with a path to the same files; see `yakt brokers configs %d`",
			restoreErr, cli.List(slices.Sorted(maps.Keys(restored))), id)
	}
	if loadErr != nil {
		return done, errors.Join(loadErr, restoreErr)
	}

	done.Stores = stores
	if after := cluster.servedCertificate(ctx, id); after != nil {
		done.Served = &served{Addr: cluster.addrs[id], Expires: after.NotAfter, Changed: !after.Equal(before)}
	}
	return done, restoreErr
}

// store is the key store or the trust store of one listener.
type store struct {
	Listener string `json:"listener"`
	Kind     string `json:"kind"`
	Path     string `json:"path"`
	// key is the config with which the listener overrides the location, and dynamic is its dynamic value, or nil.
	key     string
	dynamic *string
}

// storesIn returns the stores that a broker's configs name for listeners with TLS, including the one to the controllers.
func storesIn(settings map[string]setting) (stores []store) {
	inUse := config.SplitList(strings.ToUpper(settings["controller.listener.names"].value))
	for _, entry := range config.SplitList(strings.ToUpper(settings["listeners"].value)) {
		name, _, _ := strings.Cut(entry, "://")
		inUse = append(inUse, name)
	}

	for _, entry := range config.SplitList(strings.ToUpper(settings["listener.security.protocol.map"].value)) {
		name, protocol, _ := strings.Cut(entry, ":")
		name = strings.TrimSpace(name)
		if !slices.Contains(inUse, name) || !config.UsesTLS(strings.TrimSpace(protocol)) {
			continue
		}

		for _, kind := range []string{"keystore", "truststore"} {
			generalKey := "ssl." + kind + ".location"
			s := store{Listener: name, Kind: kind, key: "listener.name." + strings.ToLower(name) + "." + generalKey}
			own, hasOwn := settings[s.key]
			s.Path = own.value
			if !hasOwn {
				s.Path = settings[generalKey].value
			}
			if own.source == kmsg.ConfigSourceDynamicBrokerConfig {
				s.dynamic = &own.value
			}
			if s.Path != "" {
				stores = append(stores, s)
			}
		}
	}
	return stores
}

// respell returns another path to the same file. The broker may run on Windows, which accepts both separators.
func respell(path string) string {
	base := strings.LastIndexAny(path, `/\`) + 1
	return path[:base] + "./" + path[base:]
}

// alterAndWait changes a broker's dynamic configs, and waits until it has applied them. Otherwise the broker could get a change
// together with its reversal, and load nothing.
func (c *Cluster) alterAndWait(ctx context.Context, id int32, edits Edits) error {
	if err := c.alter(ctx, configsOf(id), edits, false); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return client.Retry(ctx, func() (again bool, _ error) {
		settings, err := c.describe(ctx, configsOf(id))
		if err != nil {
			return false, err
		}
		for key, value := range edits {
			isDynamic := settings[key].source == kmsg.ConfigSourceDynamicBrokerConfig
			if isDynamic != (value != nil) || (isDynamic && settings[key].value != *value) {
				return true, fmt.Errorf("broker %d has not applied the change of %s; its log may say why", id, key)
			}
		}
		return false, nil
	})
}

// servedCertificate returns the certificate that a new connection to a broker gets. It is nil without TLS, or without a connection.
func (c *Cluster) servedCertificate(ctx context.Context, id int32) *x509.Certificate {
	conn, err := c.dial(ctx, "tcp", c.addrs[id])
	if err != nil {
		return nil
	}
	defer conn.Close()

	secured, hasTLS := conn.(*ssl.Conn)
	if !hasTLS {
		return nil
	}
	return secured.ConnectionState().PeerCertificates[0]
}

// reloads is the result of ReloadTLS.
type reloads struct {
	Applied  bool     `json:"applied"`
	Brokers  []reload `json:"brokers"`
	Warnings []string `json:"warnings,omitempty"`
}

type reload struct {
	Broker int32   `json:"brokerId"`
	Stores []store `json:"stores"`
	Served *served `json:"certificate,omitempty"`
}

// served is the certificate of the listener that the command uses, after the reload.
type served struct {
	Addr    string    `json:"address"`
	Expires time.Time `json:"expires"`
	Changed bool      `json:"changed"`
}

func (r *reloads) Text(w io.Writer) {
	verb := "has reloaded"
	if !r.Applied {
		verb = "would reload"
	}
	for _, b := range r.Brokers {
		cli.Line(w, "Broker %d %s:", b.Broker, verb)
		table := cli.NewTable(w)
		for _, s := range b.Stores {
			cli.PrintRow(table, "  "+s.Listener, s.Kind, s.Path)
		}
		table.Flush()

		if b.Served != nil {
			which := "the same certificate as before"
			if b.Served.Changed {
				which = "a new certificate"
			}
			cli.Line(w, "%s serves %s, which expires at %s.", b.Served.Addr, which, b.Served.Expires.Format(time.RFC3339))
		}
	}
	for _, warning := range r.Warnings {
		cli.Line(w, "Warning: %s.", warning)
	}
}
