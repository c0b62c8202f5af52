// Package dev has the commands that run real Apache brokers on this machine: `yakt dev` for people, and a hidden one for the
// package yakttest. Package cmd/internal/dev does the work.
package dev

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/dev"
	"yakt/records/text/escape"
)

// repeatedSignalPeriod is the period in which further signals count as the first one. Some supervisors signal the process
// and then its process group.
const repeatedSignalPeriod = 500 * time.Millisecond

// Command is `yakt dev`.
type Command struct {
	cli.OwnFormat

	Kafka          string   `placeholder:"DIR|VERSION" help:"The folder of a Kafka release, or a downloaded version (default: $KAFKA_HOME, or the newest download)."`
	DataDir        string   `short:"d" default:"yakt-data/dev" placeholder:"DIR" help:"Directory for the data and the logs of all nodes (default: yakt-data/dev)."`
	Brokers        *int     `placeholder:"COUNT" help:"Number of brokers. Their ids start at 101 (default: as before, or 3)."`
	Controllers    *int     `placeholder:"COUNT" help:"Number of controllers: 1, 3 or 5 (default: as before, or 1)."`
	Port           int      `default:"9092" placeholder:"PORT" help:"Port of the first broker; the others follow. 0 selects free ports (default: 9092)."`
	ControllerPort int      `default:"5010" placeholder:"PORT" help:"Port of the first controller; the others follow. 0 selects free ports (default: 5010)."`
	Override       []string `sep:"none" placeholder:"KEY=VALUE" help:"Set a property of all brokers."`

	Listen    string   `placeholder:"IP:PORT" help:"Give the brokers a further listener for clients, such as 0.0.0.0:19092. The port is the first broker's."`
	Advertise string   `placeholder:"HOST[:PORT]" help:"The address at which clients reach that listener (default: the one of --listen)."`
	User      []string `sep:"none" placeholder:"NAME=PASSWORD" help:"Demand a login, and create this user. The first one gets the client files."`
	SuperUser []string `sep:"none" placeholder:"NAME" help:"Turn on ACLs, and exempt this --user from them."`
	TLS       string   `name:"tls" enum:"off,server,mutual" default:"off" placeholder:"off|server|mutual" help:"Create a CA, and use TLS. With mutual, clients need a certificate too."`
	Insecure  bool     `help:"Allow clients without a login beyond loopback, or less security than the last start had."`
}

// Help implements kong.HelpProvider.
func (*Command) Help() string {
	return `It needs Java 17 or later, downloads nothing, and by default listens only on 127.0.0.1. It prints the
bootstrap address once producers, groups and transactions work. Ctrl-C stops the cluster, and
the next start continues with its data. To start over, delete the data directory.`
}

// Validate is the hook by which kong finds mistakes in the command line.
func (c *Command) Validate() error {
	cluster, err := c.cluster()
	if err != nil {
		return err
	}
	return cluster.CheckPorts()
}

// cluster returns the cluster that the flags describe.
func (c *Command) cluster() (cluster dev.Cluster, err error) {
	cluster = dev.Cluster{
		Options:        dev.Options{Kafka: c.Kafka, Dir: c.DataDir, Port: c.Port, Properties: map[string]string{}},
		ControllerPort: c.ControllerPort,
		Insecure:       c.Insecure,
	}
	if c.DataDir == "" {
		return cluster, errors.New("--data-dir is empty; name a directory, or omit the flag")
	}
	if c.Brokers != nil {
		if cluster.Brokers = *c.Brokers; cluster.Brokers < 1 || cluster.Brokers > dev.MaxBrokers {
			return cluster, fmt.Errorf("--brokers is %d; choose 1 to %d", cluster.Brokers, dev.MaxBrokers)
		}
	}
	if c.Controllers != nil {
		if cluster.Controllers = *c.Controllers; !slices.Contains([]int{1, 3, dev.MaxControllers}, cluster.Controllers) {
			return cluster, fmt.Errorf("--controllers is %d; choose 1, 3 or 5", cluster.Controllers)
		}
	}
	for _, override := range c.Override {
		key, value, hasValue := strings.Cut(override, "=")
		if !hasValue || strings.TrimSpace(key) == "" {
			return cluster, fmt.Errorf("--override %.60q is not of the form KEY=VALUE", override)
		}
		cluster.Properties[strings.TrimSpace(key)] = value
	}

	if cluster.Listen, cluster.Advertised, err = c.externalListener(); err != nil {
		return cluster, err
	}
	cluster.Security, cluster.Users, err = c.security()
	return cluster, err
}

// externalListener reads --listen and --advertise.
func (c *Command) externalListener() (listen netip.AddrPort, advertised dev.Advertised, err error) {
	if c.Listen == "" {
		if c.Advertise != "" {
			err = errors.New("--advertise is for the listener of --listen; add that flag, such as --listen 0.0.0.0:19092")
		}
		return listen, advertised, err
	}

	listen, err = netip.ParseAddrPort(c.Listen)
	if ip := listen.Addr(); err != nil || ip.Zone() != "" || ip.Is4In6() {
		return listen, advertised, fmt.Errorf("--listen %.60q is not IP:PORT; write it like 0.0.0.0:19092 or [::]:19092", c.Listen)
	}
	if c.Advertise == "" {
		if listen.Addr().IsUnspecified() {
			err = fmt.Errorf("a client cannot connect to %s; add --advertise with the name or address by which it knows this machine", listen.Addr())
		}
		return listen, advertised, err
	}

	if advertised, err = dev.ParseAdvertised(c.Advertise); err != nil {
		return listen, advertised, fmt.Errorf("--advertise: %w", err)
	}
	if advertised.HasPort() && listen.Port() == 0 {
		err = errors.New("--advertise names ports, but --listen selects free ones; give --listen a port, or --advertise only a host")
	}
	return listen, advertised, err
}

// security reads --tls, --user and --super-user.
func (c *Command) security() (security dev.Security, users []dev.User, err error) {
	if c.TLS != "off" {
		security.TLS = dev.TLSMode(c.TLS)
	}

	isUser := map[string]bool{}
	for _, text := range c.User {
		user, err := dev.ParseUser(text)
		if err != nil {
			return security, nil, fmt.Errorf("--user: %w", err)
		}
		if isUser[user.Name] {
			return security, nil, fmt.Errorf("--user names %s twice; give each user once", user.Name)
		}
		isUser[user.Name] = true
		users = append(users, user)
	}
	if len(users) > 0 {
		security.User, security.Password = dev.NodeUser, rand.Text()
	}

	for _, name := range c.SuperUser {
		if !isUser[name] {
			name, _, _ = strings.Cut(name, "=") // A password may follow.
			return security, nil, fmt.Errorf("--super-user takes only the name of a --user; write --user %.60s=PASSWORD --super-user %.60[1]s", name)
		}
	}
	security.SuperUsers = c.SuperUser
	return security, users, nil
}

// Run implements cli.Command.
func (c *Command) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	cluster, err := c.cluster()
	if err != nil {
		return nil, err
	}
	cli.SurviveClosedOutput()
	return nil, cluster.Run(untilSignal(ctx), func(text string) { fmt.Fprintln(screen, escape.Lines(text)) })
}

// untilSignal returns a context that ends with Ctrl-C, SIGTERM or the terminal. A second signal ends the process at once, and
// with it all nodes.
func untilSignal(ctx context.Context) context.Context {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it.
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, restoreDefaults := signal.NotifyContext(ctx, signals...)
	context.AfterFunc(ctx, func() { time.AfterFunc(repeatedSignalPeriod, restoreDefaults) })
	return ctx
}
