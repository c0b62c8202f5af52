package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/raftlog/migrate"
	"yakt/wire"
)

// Apache's controllers can start again after a move if their directories were not sealed. Brokers
// ignore them, but tools could change their log and report success. Such a quorum may never contact
// the new one. So the node that continues the log asks the old addresses for their APIs. That needs
// no login, so no password reaches the next owner of an address.

const (
	// oldControllersFile is the note in a data directory that has an oldControllers.
	oldControllersFile = "old-controllers.json"
	oldControllersFor  = 30 * 24 * time.Hour
	oldControllersPace = 10 * time.Second
)

type oldControllers struct {
	Addrs []string  `json:"addresses"`
	Until time.Time `json:"until"`
}

// noteOldControllers writes the addresses of the controllers in an image to a new data directory.
func noteOldControllers(dir string, img *image.Image) error {
	old := oldControllers{Until: time.Now().Add(oldControllersFor).UTC().Truncate(time.Second)}
	for c := range img.Controllers() {
		for _, e := range c.EndPoints {
			old.Addrs = append(old.Addrs, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
		}
	}
	return migrate.WriteNote(filepath.Join(dir, oldControllersFile), old)
}

// watchOldControllers logs and counts the old controllers that run. It ends with ctx, or when the
// note has expired or is missing.
func (n *node) watchOldControllers(ctx context.Context, s Settings, logger *slog.Logger) {
	defer n.oldControllers.Store(0)
	file := filepath.Join(s.DataDir, oldControllersFile)
	var reported []string
	for {
		var old oldControllers
		err := migrate.ReadNote(file, &old)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			logger.Warn("cannot look for old controllers", "err", err)
		}
		if err != nil || time.Now().After(old.Until) {
			return
		}
		running := slices.DeleteFunc(old.Addrs, func(addr string) bool { return !s.security.findsApache(ctx, addr) })
		n.oldControllers.Store(int64(len(running)))
		for _, addr := range running {
			if !slices.Contains(reported, addr) {
				logger.Error("an old Apache controller runs again", "address", addr,
					"step", "stop that controller, and run `yakt migrate seal DIR` there",
					"advice", "if it belongs to another cluster, delete "+file)
			}
		}
		reported = running
		select {
		case <-time.After(oldControllersPace):
		case <-ctx.Done():
			return
		}
	}
}

// findsApache reports whether one of Apache's controllers answers at an address. Only they serve
// Vote.
func (s security) findsApache(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, oldControllersPace/2)
	defer cancel()
	conn, err := connect(ctx, addr, s.tls)
	if err != nil {
		return false
	}
	defer conn.Close()
	resp, err := wire.Ask(ctx, conn, "yakt-controller", kmsg.NewPtrApiVersionsRequest())
	isVote := func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == kmsg.Vote.Int16() }
	return err == nil && slices.ContainsFunc(resp.(*kmsg.ApiVersionsResponse).ApiKeys, isVote)
}
