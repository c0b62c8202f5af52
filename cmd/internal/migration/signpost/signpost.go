// Package signpost redirects brokers from the address of an old controller to the new ones.
//
// A broker looks for the active controller only at the addresses in its properties file. If the controllers move to
// other hosts, `yakt signpost` runs at one of the old addresses until each broker has restarted with the new ones. It
// asks the new controllers for their leader, and lets them authenticate the brokers. controller.Signpost has the
// responses themselves.
package signpost

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/node"
	"yakt/controller"
	"yakt/controller/access"
	"yakt/records/sleep"
)

const (
	// followInterval is the time between two requests for the leader.
	followInterval = 500 * time.Millisecond
	// maxTimePerController limits the wait for one controller, so that one that is down delays the others little.
	maxTimePerController = 2 * time.Second
	// maxRedirected limits the brokers that a signpost remembers. Any host can claim an id, and would otherwise fill
	// the memory.
	maxRedirected = 10_000
)

// redirector keeps a signpost up to date, and reports which brokers it has redirected.
type redirector struct {
	// controllers connects to the new controllers.
	controllers *client.Client
	// listener is the name of the listener at which brokers reach the controllers.
	listener string
	logger   *slog.Logger
	signpost *controller.Signpost

	// loggedEpoch is the epoch of the last leader in the log, so that each is logged once.
	loggedEpoch int32

	// mu guards the fields below, which the brokers' connections change too.
	mu sync.Mutex
	// brokers has each broker that was redirected. Its value is true once it follows the new controllers.
	brokers map[int32]bool
	// reported says that all of those brokers follow, and that the log says so.
	reported bool
}

// Serve redirects brokers to some controllers until ctx ends. It calls listens with its address once its port is open.
func Serve(ctx context.Context, s config.Settings, to *client.Client, logger *slog.Logger, listens func(string)) error {
	secure, err := security.Load(s)
	if err != nil {
		return err
	}

	r := &redirector{controllers: to, listener: s.ListenerName, logger: logger, brokers: map[int32]bool{}}
	r.signpost = controller.NewSignpost(r.recordRedirected)
	handler := signpostHandler{Handler: node.Handler(r.signpost)}
	if secure.SASL != nil {
		handler.login = newLoginRelay(*to)
	}

	return node.StandIn(ctx, s, secure, handler, logger, func(ctx context.Context, addr string) {
		listens(addr)
		r.update(ctx)
		for sleep.For(ctx, followInterval) {
			r.update(ctx)
		}
	})
}

// update takes the leader that the first controller with an answer names. Without one, the last leader stays.
func (r *redirector) update(ctx context.Context) {
	// DescribeOnce divides its time between the servers.
	timePerController := min(r.controllers.Timeout, maxTimePerController)
	attempt, cancel := context.WithTimeout(ctx, timePerController*time.Duration(len(r.controllers.Servers)))
	defer cancel()

	quorum, err := r.controllers.DescribeOnce(attempt)
	if err != nil {
		if ctx.Err() == nil {
			r.logger.Warn("the new controllers report no leader", "err", err,
				"advice", "check the addresses in --to, and that a majority of these controllers runs")
		}
		return
	}
	r.followLeader(quorum)
}

// followLeader redirects brokers to a leader. Its id and epoch come from one response of that leader, so that no broker
// hears of two leaders in one epoch.
func (r *redirector) followLeader(quorum *client.Quorum) {
	leader, ok := quorum.LeaderAt(r.listener)
	if !ok {
		r.logger.Warn("the active controller does not advertise the listener that the brokers use", "leader", quorum.Leader, "listener", r.listener,
			"advice", "brokers cannot be redirected to it; give the new controllers a controller listener with the same "+
				"name as the old one")
		return
	}
	r.signpost.Follow(leader)

	if quorum.Epoch > r.loggedEpoch {
		r.loggedEpoch = quorum.Epoch
		r.logger.Info("brokers are redirected to this leader", "leader", quorum.Leader, "epoch", quorum.Epoch,
			"address", peers.Addr(leader.Endpoint.Host, leader.Endpoint.Port))
	}
	r.reportFollowers(quorum)
}

// recordRedirected remembers and logs a broker that was redirected for the first time.
func (r *redirector) recordRedirected(broker int32, from access.Caller) {
	r.mu.Lock()
	defer r.mu.Unlock()

	_, known := r.brokers[broker]
	if known || broker < 0 || len(r.brokers) >= maxRedirected {
		return
	}
	r.brokers[broker] = false
	r.reported = false
	r.logger.Info("broker redirected", "broker", broker, "host", from.Host)
}

// reportFollowers records which redirected brokers the new leader lists as observers. It logs once that all of them are.
func (r *redirector) reportFollowers(quorum *client.Quorum) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.reported || len(r.brokers) == 0 {
		return
	}

	for _, member := range quorum.Members {
		_, wasRedirected := r.brokers[member.ID]
		if wasRedirected && !member.Votes {
			r.brokers[member.ID] = true
		}
	}

	var ids []string
	for _, id := range slices.Sorted(maps.Keys(r.brokers)) {
		follows := r.brokers[id]
		if !follows {
			return
		}
		ids = append(ids, strconv.Itoa(int(id)))
	}

	r.reported = true
	r.logger.Info("all redirected brokers follow the new controllers", "brokers", strings.Join(ids, ","),
		"advice", "stop this signpost once each broker has restarted with the new addresses")
}
