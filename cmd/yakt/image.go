package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"path"
	"slices"
	"syscall"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
)

// programNames are the commands of containers that only name the program. The image has it as its
// entry point, and the images that it replaces have theirs as the command.
var programNames = []string{"yakt", "/usr/bin/yakt", "/etc/kafka/docker/run", "/etc/confluent/docker/run"}

// imageArgs returns the arguments that the command of a container stands for.
func imageArgs(args []string) ([]string, error) {
	switch {
	case len(args) == 0:
	case slices.Contains(programNames, args[0]):
		return args[1:], nil
	case path.Base(args[0]) == "sh", path.Base(args[0]) == "bash", path.Ext(args[0]) == ".sh":
		return nil, fmt.Errorf("cannot run %q, because this image has no shell and none of Kafka's scripts. "+
			"Remove the container's command; YAKt formats its directory itself", args[0])
	}
	return args, nil
}

// idle is `yakt idle`. The image has no other program that could keep a container running.
type idle struct{}

// Run implements cli.Command.
func (*idle) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, os.Interrupt)
	defer stop()
	fmt.Fprintln(screen, "No controller runs here. This container only waits for your commands.")
	<-ctx.Done()
	return nil, nil
}

// withRemedy adds the remedy for an error of the disk. Inside a container, nobody can run chown.
func withRemedy(err error) error {
	err = datadir.WithRemedy(err)
	if !config.InImage(os.Environ()) || !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return fmt.Errorf("%w\nin a container, mount a volume there that the user %[2]d can use: run "+
		"`chown -R %[2]d FOLDER` on the host, or set fsGroup in Kubernetes", err, os.Geteuid())
}
