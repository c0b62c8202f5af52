package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/datadir"
	"yakt/cmd/internal/security"
	"yakt/raftlog/migrate"
	"yakt/wire"
)

// Apache's controllers can start again after a migration if their directories were not sealed. Brokers
// ignore them, but tools could change their log and report success. Such a quorum may never contact
// the new one. So the node that continues the log asks the old addresses for their APIs. That needs
// no authentication, so no password reaches the next owner of an address.

const oldControllersPace = 10 * time.Second

// watchOldControllers logs and counts the old controllers that run. It ends with ctx, or when the
// note has expired or is missing.
func (n *Node) watchOldControllers(ctx context.Context) {
	s, logger := n.settings, n.logger
	defer n.oldControllers.Store(0)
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
func (n *Node) findsApache(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, oldControllersPace/2)
	defer cancel()
	conn, err := security.Connect(ctx, addr, n.security.TLS)
	if err != nil {
		return false
	}
	defer conn.Close()
	resp, err := wire.Ask(ctx, conn, "yakt-controller", kmsg.NewPtrApiVersionsRequest())
	isVote := func(api kmsg.ApiVersionsResponseApiKey) bool { return api.ApiKey == kmsg.Vote.Int16() }
	return err == nil && slices.ContainsFunc(resp.(*kmsg.ApiVersionsResponse).ApiKeys, isVote)
}
