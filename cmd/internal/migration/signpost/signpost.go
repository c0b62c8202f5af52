// Package signpost redirects brokers from the address of an old controller to the new ones. It asks
// those for their leader, and lets them authenticate the brokers.
package signpost

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/node"
	"yakt/cmd/internal/peers"
	"yakt/cmd/internal/security"
	"yakt/controller"
	"yakt/controller/access"
)

const (
	// followInterval is the time between two questions for the leader.
	followInterval = 500 * time.Millisecond
	// maxRedirected limits the brokers that a signpost remembers. Any host can claim an id.
	maxRedirected = 10_000
)

// redirector keeps a signpost up to date, and reports which brokers it has redirected.
type redirector struct {
	controllers *client.Client
	listener    string // the name of the brokers' controller listener
	logger      *slog.Logger
	signpost    *controller.Signpost

	loggedEpoch int32 // as logged

	mu       sync.Mutex
	brokers  map[int32]bool // that were redirected; true: it now follows the new controllers
	reported bool           // all of them follow, and the log says so
}

// Serve redirects brokers until ctx ends. It calls listens once its port is open.
func Serve(ctx context.Context, s config.Settings, to *client.Client, logger *slog.Logger, listens func(string)) error {
	secure, err := security.Load(s)
	if err != nil {
		return err
	}
	f := &redirector{controllers: to, listener: s.ListenerName, logger: logger, brokers: map[int32]bool{}}
	f.signpost = controller.NewSignpost(f.noteRedirected)
	handler := signpostHandler{Handler: node.Handler(f.signpost)}
	if secure.SASL != nil {
		handler.login = newLoginRelay(*to)
	}
	return node.StandIn(ctx, s, secure, handler, logger, func(ctx context.Context, addr string) {
		listens(addr)
		f.update(ctx)
		for peers.Pause(ctx, followInterval) {
			f.update(ctx)
		}
	})
}

// update takes the leader that the first controller with an answer names.
func (f *redirector) update(ctx context.Context) {
	each := min(f.controllers.Timeout, 2*time.Second)
	within, cancel := context.WithTimeout(ctx, each*time.Duration(len(f.controllers.Servers)))
	defer cancel()
	if q, err := f.controllers.DescribeOnce(within); err == nil {
		f.followLeader(q)
	} else if ctx.Err() == nil {
		f.logger.Warn("the new controllers name no leader", "err", err)
	}
}

// followLeader redirects brokers to a leader. Its id and epoch come from one response of that leader.
func (f *redirector) followLeader(q *client.Quorum) {
	leader, ok := q.LeaderAt(f.listener)
	if !ok {
		f.logger.Warn("the leader has no address for brokers", "leader", q.Leader, "listener", f.listener)
		return
	}
	f.signpost.Follow(leader)
	if q.Epoch > f.loggedEpoch {
		f.loggedEpoch = q.Epoch
		f.logger.Info("brokers are redirected to this leader", "leader", q.Leader, "epoch", q.Epoch,
			"address", peers.Addr(leader.Endpoint.Host, leader.Endpoint.Port))
	}
	f.reportFollowers(q)
}

// noteRedirected remembers a broker that was redirected.
func (f *redirector) noteRedirected(broker int32, from access.Caller) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, known := f.brokers[broker]; known || broker < 0 || len(f.brokers) >= maxRedirected {
		return
	}
	f.brokers[broker], f.reported = false, false
	f.logger.Info("broker redirected", "broker", broker, "host", from.Host)
}

// reportFollowers logs once that all redirected brokers have reached the new controllers.
func (f *redirector) reportFollowers(q *client.Quorum) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reported || len(f.brokers) == 0 {
		return
	}
	for _, m := range q.Members {
		if _, redirected := f.brokers[m.ID]; redirected && !m.Votes {
			f.brokers[m.ID] = true
		}
	}
	var ids []string
	for id, follows := range f.brokers {
		if !follows {
			return
		}
		ids = append(ids, strconv.Itoa(int(id)))
	}
	slices.Sort(ids)
	f.reported = true
	f.logger.Info("all redirected brokers follow the new controllers", "brokers", strings.Join(ids, ","),
		"advice", "stop this signpost once each broker has restarted with the new addresses")
}
