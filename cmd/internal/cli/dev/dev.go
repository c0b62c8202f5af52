// Package dev has the commands that run real Apache brokers on this machine: `yakt dev` for people, and a hidden one for the
// package yakttest. Package cmd/internal/dev does the work.
package dev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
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
	Brokers        int      `default:"3" placeholder:"COUNT" help:"Number of brokers. Their ids start at 101 (default: 3)."`
	Controllers    int      `default:"1" placeholder:"COUNT" help:"Number of controllers: 1, 3 or 5 (default: 1)."`
	Port           int      `default:"9092" placeholder:"PORT" help:"Port of the first broker; the others follow. 0 selects free ports (default: 9092)."`
	ControllerPort int      `default:"5010" placeholder:"PORT" help:"Port of the first controller; the others follow. 0 selects free ports (default: 5010)."`
	Override       []string `sep:"none" placeholder:"KEY=VALUE" help:"Set a property of all brokers."`
}

// Help implements kong.HelpProvider.
func (*Command) Help() string {
	return `It needs Java 17 or later, downloads nothing, and listens only on 127.0.0.1. It prints the
bootstrap address once producers, groups and transactions work. Ctrl-C stops the cluster, and
the next start continues with its data. To start over, delete the data directory.`
}

// Validate is the hook by which kong finds mistakes in the command line.
func (c *Command) Validate() error {
	switch {
	case c.Brokers < 1 || c.Brokers > dev.MaxBrokers:
		return fmt.Errorf("--brokers is %d; choose 1 to %d", c.Brokers, dev.MaxBrokers)
	case c.Controllers != 1 && c.Controllers != 3 && c.Controllers != 5:
		return fmt.Errorf("--controllers is %d; choose 1, 3 or 5", c.Controllers)
	case c.DataDir == "":
		return errors.New("--data-dir is empty; name a directory, or omit the flag")
	case c.Port != 0 && c.ControllerPort != 0 && c.Port < c.ControllerPort+c.Controllers && c.ControllerPort < c.Port+c.Brokers:
		return errors.New("the ports of the brokers and the controllers overlap; change --port or --controller-port")
	}
	for _, override := range c.Override {
		if key, _, hasValue := strings.Cut(override, "="); !hasValue || strings.TrimSpace(key) == "" {
			return fmt.Errorf("--override %.60q is not of the form KEY=VALUE", override)
		}
	}
	return cmp.Or(checkPorts("--port", c.Port, c.Brokers), checkPorts("--controller-port", c.ControllerPort, c.Controllers))
}

func checkPorts(flag string, first, count int) error {
	if highest := math.MaxUint16 - count + 1; first < 0 || first > highest {
		return fmt.Errorf("%s is %d; choose 1 to %d, or 0 for free ports", flag, first, highest)
	}
	return nil
}

// Run implements cli.Command.
func (c *Command) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	properties := map[string]string{}
	for _, override := range c.Override {
		key, value, _ := strings.Cut(override, "=")
		properties[strings.TrimSpace(key)] = value
	}
	cluster := dev.Cluster{
		Options:        dev.Options{Kafka: c.Kafka, Dir: c.DataDir, Brokers: c.Brokers, Port: c.Port, Properties: properties},
		Controllers:    c.Controllers,
		ControllerPort: c.ControllerPort,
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
