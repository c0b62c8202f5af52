package main

// This file has what the program does differently inside YAKt's container image. That image has no shell and no other
// program, and it replaces Kafka's images in manifests that were written for those.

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

// programNames are the words with which a container's command only names the program to run. YAKt is the entry
// point of its image, so it gets such a word as its first argument. The last two start the images that it replaces.
var programNames = []string{"yakt", "/usr/bin/yakt", "/etc/kafka/docker/run", "/etc/confluent/docker/run"}

// imageArgs returns the arguments that the command of a container stands for. It refuses a command that needs a
// shell.
func imageArgs(args []string) ([]string, error) {
	if len(args) == 0 {
		return args, nil
	}
	first := args[0]
	if slices.Contains(programNames, first) {
		return args[1:], nil
	}

	isShell := path.Base(first) == "sh" || path.Base(first) == "bash"
	isScript := path.Ext(first) == ".sh"
	if isShell || isScript {
		return nil, fmt.Errorf("cannot run %q, because this image has no shell and none of Kafka's scripts. Remove the container's "+
			"command; YAKt formats its directory automatically", first)
	}
	return args, nil
}

// idle is `yakt idle`. The image has no other program that could keep a container running.
type idle struct{ cli.OwnFormat }

// Run implements cli.Command. It waits for SIGTERM or SIGINT.
func (*idle) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, os.Interrupt)
	defer stop()

	fmt.Fprintln(screen, "No controller runs here. This container is idle, so that you can run yakt commands with kubectl exec or "+
		"docker exec.")
	<-ctx.Done()
	return nil, nil
}

// withRemedy adds the remedy for an error of the disk. Inside a container nobody can run chown, so a missing
// permission gets further advice there.
func withRemedy(err error) error {
	err = datadir.WithRemedy(err)
	deniedInContainer := config.InImage(os.Environ()) && errors.Is(err, fs.ErrPermission)
	if !deniedInContainer {
		return err
	}
	return fmt.Errorf("%w\nin a container, mount a volume there that the user %[2]d can use: run "+
		"`chown -R %[2]d FOLDER` on the host, or set fsGroup in Kubernetes", err, os.Geteuid())
}
