package migration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/progress"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
)

// Check rehearses the migration of a running cluster to YAKt. It reads the log as a broker
// does, writes it to a temporary directory in YAKt's layout, and reports on one page. The cluster
// does not change.
//
//	check.go    the rehearsal
//	nodes.go    the controllers and brokers, and their releases
//	compare.go  the comparison with Apache's own checkpoint
//	settings.go the settings that no log has
//	report.go   the page
type Check struct {
	client.Flags `set:"server_help=Running controllers; one is enough. Also --from."`
	cli.Format
	Config string `placeholder:"FILE" help:"Properties file of an old controller, for the settings that no log has."`
	config.Sources
}

// rehearsal has the results of the command.
type rehearsal struct {
	quorum   *client.Quorum
	image    *image.Image // nil if YAKt cannot continue the log
	behind   int64        // records after the newest checkpoint
	bytes    int64        // of the files to copy
	took     time.Duration
	compared string // the result of the comparison, or empty
	settings *oldSettings
	login    string // the flag that further commands need, after a space

	problems []string // each one prevents the migration
	notes    []string // untested cases and things to do
}

func (r *rehearsal) problem(format string, args ...any) {
	r.problems = append(r.problems, fmt.Sprintf(format, args...))
}

func (r *rehearsal) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// Run implements cli.Command.
func (c *Check) Run(ctx context.Context, screen io.Writer) (_ cli.Result, err error) {
	cluster, err := c.Client()
	if err != nil {
		return nil, err
	}
	r := &rehearsal{}
	if c.CommandConfig != "" {
		r.login = " --command-config " + c.CommandConfig
	}
	if flags := (config.Flags{Config: c.Config, Sources: c.Sources}); flags.HasProperties() {
		if r.settings, err = readOldSettings(flags); err != nil {
			return nil, err
		}
	}
	dir, remove, err := cli.TemporaryDir(os.TempDir(), "yakt-check-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	copied := filepath.Join(dir, "copy")
	if err := cluster.CopyLog(ctx, copied, screen); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if r.quorum, err = cluster.Describe(ctx); err != nil {
		return nil, err
	}
	if err := r.move(copied, filepath.Join(dir, "new"), screen); err != nil {
		r.problem("YAKt cannot continue the log: %v; repeat the check, and if this stays, "+
			"keep Apache's controllers and report this line", err)
	}
	r.checkNodes()
	r.checkSettings()
	r.checkVoters(ctx)
	r.checkDynamicConfigs()
	r.checkOldKeys()
	r.checkDifferences()
	if len(r.problems) > 0 {
		return r, errors.New("this cluster cannot migrate to YAKt yet; see above")
	}
	return r, nil
}

// move runs the steps of `yakt migrate in` in a temporary directory.
func (r *rehearsal) move(copied, to string, screen io.Writer) (err error) {
	steps := progress.New(screen)
	old, err := datadir.OpenApache(copied, steps)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, old.Close()) }()
	r.behind = old.End
	if old.Checkpoint != nil {
		r.behind -= old.Checkpoint.EndOffset
	}
	if r.bytes, err = sizeOf(filepath.Join(copied, store.MetadataDir)); err != nil {
		return err
	}
	start := time.Now()
	err = old.In(to, r.quorum.Leader, "rehearsal:1", func(offset int64) {
		steps.Offset("rehearsed", offset, old.End)
	})
	if err != nil {
		return err
	}
	s, err := datadir.OpenStopped(migrate.Unfinished(to))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	base, err := datadir.NewestSnapshot(s) // from Apache's checkpoint
	if err != nil {
		return err
	}
	if r.image, err = datadir.ReplayAfter(base, s, steps); err != nil {
		return err
	}
	r.took = time.Since(start)
	if old.Checkpoint == nil {
		return nil
	}
	defer steps.During("comparing the checkpoint")()
	r.compared, err = compareCheckpoint(old, base)
	return err
}

// sizeOf returns the number of bytes in the files of a directory.
func sizeOf(dir string) (total int64, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil {
			return 0, err
		}
		total += info.Size()
	}
	return total, err
}
