package judge

import (
	"context"
	"fmt"

	"yakt/cmd/internal/datadir"
	"yakt/raftlog/migrate"
)

// Directory judges the metadata log in the directory of a controller or a broker, from its oldest record on. It writes
// nothing. properties are those of the controllers, or nil if they are unknown.
func Directory(ctx context.Context, dir string, properties map[string]string) (Report, error) {
	log, err := migrate.PeekApache(dir)
	if err != nil {
		return Report{}, err
	}
	base, err := datadir.CheckpointOf(log)
	if err != nil {
		return Report{}, err
	}

	tally := Tally{ClusterID: log.Cluster}
	tally.Skip(base, GapCheckpoint)
	settings := Settings{ControllerID: noBroker, Properties: properties, Known: properties != nil}
	cutter := NewCutter(base, func(s *Stretch) {
		if s.AfterMigration() {
			tally.Skip(s.After, GapYAKt)
		} else {
			tally.Add(s.After, s.Decisions(settings))
		}
	})

	for batch, err := range log.Batches() {
		if err == nil {
			err = cutter.Add(batch)
		}
		if err != nil {
			return Report{}, fmt.Errorf("%s: %w", dir, err)
		}
		if ctx.Err() != nil {
			return Report{}, ctx.Err()
		}
	}
	cutter.Interrupt()

	report := tally.Report()
	if log.Sealed {
		report.Warnings = append(report.Warnings, "this directory was sealed (locked) in a migration to YAKt, so its log ends there")
	}
	return report, nil
}
