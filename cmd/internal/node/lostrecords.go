package node

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"yakt/controller"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// waitingFile is the note in a data directory with the brokers that know lost records.
const waitingFile = "waiting-brokers.json"

// rememberWaiting lets a controller recognize those brokers after a restart. By then its log may have
// other records at their positions.
func rememberWaiting(cfg *controller.Config, dir string, logger *slog.Logger) {
	file := filepath.Join(dir, waitingFile)
	if err := migrate.ReadNote(file, &cfg.Waiting); err != nil && !errors.Is(err, os.ErrNotExist) {
		logger.Warn("cannot read which brokers knew lost records", "err", err)
	}
	cfg.StoreWaiting = func(all map[int32]records.SnapshotID) {
		if err := migrate.WriteNote(file, all); err != nil {
			logger.Warn("cannot store which brokers know lost records", "err", err)
		}
	}
}
