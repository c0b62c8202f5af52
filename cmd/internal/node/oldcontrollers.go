package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/raftlog/migrate"
)

// Apache's controllers can start again after a migration if their directories were not sealed. Brokers
// ignore them, but tools could change their log and report success. Such a quorum may never contact
// the new one. So the node that continues the log asks the old addresses for their APIs.

const (
	oldControllersPace = 10 * time.Second
	// replacedPace applies while one runs, so that the warning ends soon after its replacement.
	replacedPace = time.Second
)

// watchOldControllers logs and counts the old controllers that run. It ends with ctx, or when the
// note has expired or is missing.
func (n *Node) watchOldControllers(ctx context.Context) {
	s, logger := n.settings, n.logger
	defer n.oldControllers.Store(nil)
	file := filepath.Join(s.DataDir, datadir.OldControllersFile)
	var reported []string
	for {
		var old datadir.OldControllers
		err := migrate.ReadNote(file, &old)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			logger.Warn("cannot look for old controllers", "err", err)
		}
		if err != nil || time.Now().After(old.Until) {
			return
		}
		running := slices.DeleteFunc(old.Addrs, func(addr string) bool { return !n.findsApache(ctx, addr) })
		n.oldControllers.Store(&running)
		for _, addr := range running {
			if !slices.Contains(reported, addr) {
				logger.Warn("an old Apache controller is running", "address", addr,
					"step", "replace it with `yakt server --take-over`, or stop it and run `yakt migrate seal DIR` there",
					"advice", "if it belongs to another cluster, delete "+file)
			}
		}
		pace := oldControllersPace
		if reported = running; len(running) > 0 {
			pace = replacedPace
		}
		if !peers.Pause(ctx, pace) {
			return
		}
	}
}

// runningOldControllers returns the addresses at which the last look has found one.
func (n *Node) runningOldControllers() []string {
	if addrs := n.oldControllers.Load(); addrs != nil {
		return *addrs
	}
	return nil
}

func (n *Node) findsApache(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, oldControllersPace/2)
	defer cancel()
	return security.IsApache(ctx, addr, n.security.TLS)
}
