// Package oldcontrollers looks for Apache's controllers after a migration. They can start again if
// their directories were not sealed. Brokers ignore them, but tools could change their log and report
// success. Such a quorum may never contact the new one, so the node that continues the log asks the
// old addresses for their APIs.
package oldcontrollers

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/datadir"
	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/records/sleep"
	"yakt/wire/ssl"
)

const (
	// stateFile is the name of the state file in a data directory. The operator deletes it to end the probes early.
	stateFile = "old-controllers.json"
	// watchPeriod is how long after a migration the node probes the old addresses.
	watchPeriod = 30 * 24 * time.Hour

	// slowInterval is the time between two probes while no old controller runs.
	slowInterval = 10 * time.Second
	// quickInterval applies while one runs, so that the warning ends soon after its replacement.
	quickInterval = time.Second
	// probeTimeout keeps a machine that is down from delaying a rollback, whose rehearsal calls Running.
	probeTimeout = 4 * time.Second
)

// storedState tells a node where Apache's controllers ran, and until when to look for them. It is stored as stateFile.
type storedState struct {
	Addrs []string  `json:"addresses"`
	Until time.Time `json:"until"`
}

// Remember writes what a node must know of Apache's controllers to its new data directory: their
// addresses, and their security. img is the state at the end of their log.
func Remember(dir string, img *image.Image, node int32) error {
	// Without a state file of their security, the first start would have to replay the log once more.
	if err := datadir.ProtectionOf(img, node).Write(dir); err != nil {
		return err
	}

	old := storedState{Until: time.Now().Add(watchPeriod).UTC().Truncate(time.Second)}
	for controller := range img.Controllers() {
		if IsRetiredCombinedNode(img, controller.ControllerID) {
			continue
		}
		for _, endpoint := range controller.EndPoints {
			old.Addrs = append(old.Addrs, peers.Addr(endpoint.Host, endpoint.Port))
		}
	}
	return migrate.WriteStateFile(filepath.Join(dir, stateFile), old)
}

// IsRetiredCombinedNode reports whether a controller is a broker too, and the voters in the log leave it out. Such a node
// goes on running after the migration, and cannot be elected, so it deserves no warning.
func IsRetiredCombinedNode(img *image.Image, id int32) bool {
	_, isBroker := img.Broker(id)
	_, votes := img.Voters().Address(id)
	logNamesVoters := img.Voters() != nil // That of a static quorum does not.
	return isBroker && logNamesVoters && !votes
}

// VoterAddresses returns an address for each of these ids: that among the voters in the log, or else the first one that
// the controller has registered. It leaves out an id for which the image has neither.
func VoterAddresses(img *image.Image, ids []int32) map[int32]string {
	addresses := map[int32]string{}
	for _, id := range ids {
		if addr, ok := img.Voters().Address(id); ok {
			addresses[id] = addr
			continue
		}

		controller, isRegistered := img.Controller(id)
		if isRegistered && len(controller.EndPoints) > 0 {
			first := controller.EndPoints[0]
			addresses[id] = peers.Addr(first.Host, first.Port)
		}
	}
	return addresses
}

// Running probes some addresses at once, and returns those at which one of Apache's controllers answers.
func Running(ctx context.Context, addrs []string, secure *ssl.TLS) (running []string) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	isApache := peers.All(addrs, func(addr string) bool { return security.IsApache(ctx, addr, secure) })
	for i, addr := range addrs {
		if isApache[i] {
			running = append(running, addr)
		}
	}
	return running
}

// A Watcher probes the old addresses for a running node. The zero value is ready to use.
type Watcher struct {
	// found has the addresses at which the last probe has found old controllers. It is nil unless Run is running.
	found atomic.Pointer[[]string]
}

// Found returns the addresses at which old controllers run. Any goroutine may call it.
func (w *Watcher) Found() []string {
	found := w.found.Load()
	if found == nil {
		return nil
	}
	return *found
}

// Run probes and warns until ctx ends, or the state file in a data directory has expired or is missing.
func (w *Watcher) Run(ctx context.Context, dir string, secure *ssl.TLS, logger *slog.Logger) {
	defer w.found.Store(nil)
	file := filepath.Join(dir, stateFile)

	var interval time.Duration // The first probe is at once.
	for sleep.For(ctx, interval) {
		// The state file is read each time, so that deleting it needs no restart.
		var old storedState
		if err := migrate.ReadStateFile(file, &old); err != nil {
			if !errors.Is(err, os.ErrNotExist) {
				logger.Warn("cannot look for old controllers", "err", err,
					"advice", "this node will not warn if one of Apache's old controllers starts again; make sure that they are disabled")
			}
			return
		}
		if time.Now().After(old.Until) {
			return
		}

		alreadyReported := w.Found()
		running := Running(ctx, old.Addrs, secure)
		w.found.Store(&running)
		for _, addr := range running {
			if !slices.Contains(alreadyReported, addr) {
				logger.Warn("an old Apache controller is running", "address", addr,
					"step", "replace it with `yakt server --take-over`, or stop it and run `yakt migrate seal DIR` there",
					"advice", "if that controller belongs to another cluster, silence this warning by deleting "+file)
			}
		}

		interval = slowInterval
		if len(running) > 0 {
			interval = quickInterval
		}
	}
}
