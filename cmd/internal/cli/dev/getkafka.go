package dev

// This file has the command that downloads Kafka. Package cmd/internal/download does the work.

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/download"
)

// GetKafka is `yakt get-kafka`.
type GetKafka struct {
	cli.Format

	Release string `arg:"" optional:"" help:"A version such as 4.1.2, or 4.1 for the newest of that series (default: the newest supported one)."`
	Mirror  string `placeholder:"URL" help:"Download from this copy of https://archive.apache.org/dist/kafka."`
}

// Help implements kong.HelpProvider.
func (*GetKafka) Help() string {
	return `It checks the archive against a SHA-512 that is built into the program, and unpacks it into
yakt/kafka in your cache directory. A release that is there already is not downloaded again.
A local cluster uses the newest one there, unless you name another or set KAFKA_HOME.`
}

// Run implements cli.Command.
func (c *GetKafka) Run(ctx context.Context, screen io.Writer) (cli.Result, error) {
	release, err := download.Find(c.Release)
	if err != nil {
		return nil, err
	}
	mirror, err := download.ParseMirror(cmp.Or(c.Mirror, download.ApacheArchive))
	if err != nil {
		return nil, err
	}

	cli.SurviveClosedOutput()
	home, err := release.Install(untilSignal(ctx), mirror, func(line string) { cli.Line(screen, "%s", line) })
	if err != nil {
		return nil, err
	}
	return installedKafka{Version: release.Version, Dir: home}, nil
}

// installedKafka is the result of `yakt get-kafka`.
type installedKafka struct {
	Version string `json:"version"`
	Dir     string `json:"dir"`
}

// Text implements cli.Result.
func (k installedKafka) Text(w io.Writer) {
	fmt.Fprintf(w, "Kafka %s is in %s\n", k.Version, k.Dir)
	fmt.Fprintf(w, "To start a cluster with it, run `yakt dev --kafka %s`.\n", k.Version)
}
