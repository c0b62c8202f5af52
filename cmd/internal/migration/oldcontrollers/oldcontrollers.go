// Package oldcontrollers looks for Apache's controllers after a migration. They can start again if
// their directories were not sealed. Brokers ignore them, but tools could change their log and report
// success. Such a quorum may never contact the new one, so the node that continues the log asks the
// old addresses for their APIs.
package oldcontrollers

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/wire/ssl"
)

const (
	noteFile    = "old-controllers.json" // in a data directory
	watchPeriod = 30 * 24 * time.Hour

	slowInterval = 10 * time.Second
	// quickInterval applies while one runs, so that the warning ends soon after its replacement.
	quickInterval = time.Second
	// probeTimeout keeps a machine that is down from delaying a hand-back.
	probeTimeout = 4 * time.Second
)

// note tells a node where Apache's controllers ran, and until when to look for them.
type note struct {
	Addrs []string  `json:"addresses"`
	Until time.Time `json:"until"`
}

// Note writes what a node must know of Apache's controllers to its new data directory: their
// addresses, and their security. img is the state at the end of their log.
func Note(dir string, img *image.Image, node int32) error {
	// Without this note, the first start would have to replay the log once more.
	if err := datadir.ProtectionOf(img, node).Write(dir); err != nil {
		return err
	}
	old := note{Until: time.Now().Add(watchPeriod).UTC().Truncate(time.Second)}
	for c := range img.Controllers() {
		_, isBroker := img.Broker(c.ControllerID)
		if _, votes := img.Voters().Address(c.ControllerID); isBroker && img.Voters() != nil && !votes {
			continue // a retired combined node goes on running
		}
		for _, e := range c.EndPoints {
			old.Addrs = append(old.Addrs, peers.Addr(e.Host, e.Port))
		}
	}
	return migrate.WriteNote(filepath.Join(dir, noteFile), old)
}

// VoterAddresses returns an address of each voter with one of these ids that the image has one for.
func VoterAddresses(img *image.Image, ids []int32) map[int32]string {
	all := map[int32]string{}
	for _, id := range ids {
		if addr, ok := img.Voters().Address(id); ok {
			all[id] = addr
		} else if c, ok := img.Controller(id); ok && len(c.EndPoints) > 0 {
			all[id] = peers.Addr(c.EndPoints[0].Host, c.EndPoints[0].Port)
		}
	}
	return all
}

// Running returns those of some addresses at which one of Apache's controllers answers.
func Running(ctx context.Context, addrs []string, secure *ssl.TLS) (running []string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	for i, runs := range peers.All(addrs, func(addr string) bool { return security.IsApache(ctx, addr, secure) }) {
		if runs {
			running = append(running, addrs[i])
		}
	}
	return running
}

// A Watcher knows at which addresses its last look has found old controllers.
type Watcher struct{ found atomic.Pointer[[]string] }

// Found returns those addresses.
func (w *Watcher) Found() []string { return *cmp.Or(w.found.Load(), new([]string)) }

// Run looks and warns until ctx ends, or the note in a data directory has expired or is missing.
func (w *Watcher) Run(ctx context.Context, dir string, secure *ssl.TLS, logger *slog.Logger) {
	defer w.found.Store(nil)
	file := filepath.Join(dir, noteFile)
	for pace := time.Duration(0); peers.Pause(ctx, pace); {
		var old note
		err := migrate.ReadNote(file, &old)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			logger.Warn("cannot look for old controllers", "err", err)
		}
		if err != nil || time.Now().After(old.Until) {
			return
		}
		reported, running := w.Found(), Running(ctx, old.Addrs, secure)
		w.found.Store(&running)
		pace = slowInterval
		for _, addr := range running {
			pace = quickInterval
			if !slices.Contains(reported, addr) {
				logger.Warn("an old Apache controller is running", "address", addr,
					"step", "replace it with `yakt server --take-over`, or stop it and run `yakt migrate seal DIR` there",
					"advice", "if it belongs to another cluster, delete "+file)
			}
		}
	}
}
