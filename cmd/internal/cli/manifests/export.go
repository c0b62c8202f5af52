package manifests

// This file has `yakt manifests`.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/datadir/sources"
	"yakt/cmd/internal/manifest"
	"yakt/cmd/internal/observe/progress"
	"yakt/controller/access"
	"yakt/httpapi"
	"yakt/httpapi/api"
)

// Export prints the objects of a cluster or a backup in the format that Apply reads.
type Export struct {
	client.Flags
	cli.OwnFormat
	Backup *string  `placeholder:"FILE" help:"Read this backup instead of a running cluster (- is standard input)."`
	Kind   []string `placeholder:"KIND" help:"Only these kinds: topic, user (with its ACLs and quotas), acl or quota."`
	Name   []string `placeholder:"NAME" help:"Only topics, users, principals, client ids and addresses with these names. The wildcards * and ? are allowed."`
}

// Help implements kong.HelpProvider.
func (*Export) Help() string {
	return "It leaves out passwords, internal topics, and the throttles, holds and replication factors that the controller has chosen."
}

// kindSpellings turns the other names under which users know the kinds into those of the route.
var kindSpellings = strings.NewReplacer("kafka", "", "topics", "topic", "users", "user", "acls", "acl", "quotas", "quota")

// Run implements cli.Command.
func (c *Export) Run(ctx context.Context, _ io.Writer) (cli.Result, error) {
	kinds := kindSpellings.Replace(strings.ToLower(strings.Join(cli.Entries(c.Kind...), ",")))
	names := strings.Join(c.Name, ",")
	if c.Kind != nil && kinds == "" || c.Name != nil && names == "" { // An unset variable of a script must not select everything.
		return nil, errors.New("--kind or --name is empty; give it a value")
	}
	selection, err := httpapi.ParseSelection(kinds, names)
	if err != nil {
		return nil, err
	}
	backup, err := optional("--backup", c.Backup)
	if err != nil {
		return nil, err
	}

	var found api.Manifests
	if backup != "" {
		found, err = readBackup(backup, selection)
	} else {
		found, err = c.fetch(ctx, kinds, names)
	}
	if err != nil {
		return nil, err
	}
	if names != "" && isEmpty(found.Objects) {
		return nil, fmt.Errorf("no object has the name %q; check --name and --kind", names)
	}

	for _, note := range found.Notes {
		printNote(os.Stderr, note)
	}
	return cli.Stream(func(stdout io.Writer) error {
		buffered := bufio.NewWriter(stdout)
		if err := manifest.Write(buffered, found.Objects, selection.Has(api.SelectUsers)); err != nil {
			return err
		}
		return buffered.Flush()
	}), nil
}

func (c *Export) fetch(ctx context.Context, kinds, names string) (found api.Manifests, _ error) {
	cluster, err := c.ReadOnly().HTTPClient()
	if err != nil {
		return found, err
	}
	cluster.ReadFromLeader = true // The files of a standby that lags would undo the latest changes.

	parameters := url.Values{}
	if kinds != "" {
		parameters.Set("kinds", kinds)
	}
	if names != "" {
		parameters.Set("names", names)
	}
	err = cluster.Change(ctx, "GET", "/v1/manifests?"+parameters.Encode(), nil, &found)
	if client.Status(err) == forbidden {
		return found, fmt.Errorf("%w\nto export only what you may read, add --kind or --name", err)
	}
	return found, withUpgradeAdvice(err)
}

func readBackup(name string, selection httpapi.Selection) (found api.Manifests, err error) {
	work, done, err := cli.ScratchDir("yakt-manifests-")
	if err != nil {
		return found, err
	}
	defer func() { err = done(err) }()

	source, err := sources.Read(name, filepath.Join(work, "log"), progress.New(os.Stderr))
	if err != nil {
		return found, err
	}
	if source.Damage != nil {
		return found, fmt.Errorf("%s is damaged, so objects may be missing; use a backup: %w", name, source.Damage)
	}
	mayEverything := func(access.Operation, access.Resource) bool { return true } // Whoever has the file can read it all.
	found, _ = selection.Manifests(source.Image, mayEverything)
	return found, nil
}

func isEmpty(objects api.Objects) bool {
	return len(objects.Topics)+len(objects.Users)+len(objects.Principals)+len(objects.Quotas) == 0
}
