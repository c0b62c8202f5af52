package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
)

// migrateCheckCmd rehearses the move of a running cluster to YAKt. It reads the log as a broker
// does, writes it to a temporary directory in YAKt's layout, and reports on one page. The cluster
// does not change.
//
//	migratecheck.go    the rehearsal
//	migratenodes.go    the controllers and brokers, and their releases
//	migratecompare.go  the comparison with Apache's own checkpoint
//	migratesettings.go the settings that no log has
//	migratereport.go   the page
type migrateCheckCmd struct {
	followFlags
	Config string `placeholder:"FILE" help:"${migrate_config_help}"`
}

// rehearsal has the results of the command.
type rehearsal struct {
	quorum   *quorum
	image    *image.Image // nil if YAKt cannot continue the log
	behind   int64        // records after the newest checkpoint
	bytes    int64        // of the files to copy
	took     time.Duration
	compared string // the result of the comparison, or empty
	settings *oldSettings
	login    string // the flag that further commands need, after a space

	problems []string // each one prevents the move
	notes    []string // untested cases and things to do
}

func (r *rehearsal) problem(format string, args ...any) {
	r.problems = append(r.problems, fmt.Sprintf(format, args...))
}

func (r *rehearsal) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// Run implements the command for kong.
func (c *migrateCheckCmd) Run() error { return c.run(context.Background(), os.Stdout) }

func (c *migrateCheckCmd) run(ctx context.Context, stdout io.Writer) (err error) {
	r := &rehearsal{}
	if c.CommandConfig != "" {
		r.login = " --command-config " + c.CommandConfig
	}
	if c.Config != "" {
		if r.settings, err = readOldSettings(c.Config); err != nil {
			return err
		}
	}
	dir, remove, err := temporaryDir(os.TempDir(), "yakt-check-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	copied := filepath.Join(dir, "copy")
	if err := copyRunning(ctx, c.followFlags, copied, stdout); err != nil {
		return err
	}
	if r.quorum, err = c.describe(ctx); err != nil {
		return err
	}
	if err := r.move(copied, filepath.Join(dir, "new"), stdout); err != nil {
		r.problem("YAKt cannot continue the log: %v", err)
	}
	r.checkNodes()
	r.checkSettings()
	r.checkDynamicConfigs()
	r.print(stdout)
	if len(r.problems) > 0 {
		return errors.New("this cluster cannot move to YAKt yet; see above")
	}
	return nil
}

// describe asks the first controller that answers for the state of the quorum.
func (c *migrateCheckCmd) describe(ctx context.Context) (q *quorum, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	for _, addr := range splitList(c.From) {
		if q, err = (quorumFlags{Server: addr, clientFlags: c.clientFlags}).describe(ctx); err == nil {
			return q, nil
		}
	}
	return nil, err
}

// move runs the steps of `yakt migrate in` in a temporary directory.
func (r *rehearsal) move(copied, to string, stdout io.Writer) (err error) {
	progress := newProgress(stdout)
	old, err := openApache(copied, progress)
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
		progress.show("rehearsed up to offset %d of %d", offset, old.End)
	})
	if err != nil {
		return err
	}
	s, err := openStopped(migrate.Unfinished(to))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	base, err := newestSnapshot(s) // from Apache's checkpoint
	if err != nil {
		return err
	}
	if r.image, err = replayAfter(base, s, progress); err != nil {
		return err
	}
	r.took = time.Since(start)
	if old.Checkpoint == nil {
		return nil
	}
	defer progress.during("comparing the checkpoint")()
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
