package node

// This file translates the settings of a node into the configs of its two main parts, the controller and the
// metadata log. Each config also has the functions by which its part calls the rest of the node.

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/datadir/rescue"
	"yakt/cmd/internal/migration/rollback"
	"yakt/cmd/internal/migration/takeover"
	"yakt/controller"
	"yakt/raftlog"
	"yakt/records"
)

const (
	// defaultLeaderTimeout is the time after which the log gives up a leader without a majority, unless the
	// settings name one. It repeats the default of raftlog.Config.LeaderTimeout.
	defaultLeaderTimeout = 2 * time.Second
	// never is the interval of work that is switched off. The log would replace 0 with its default.
	never = 100 * 365 * 24 * time.Hour
)

// leaseFor returns how long the controller acts as the leader after a majority has last confirmed it. That is
// twice the time after which the log gives up a leader without a majority. A confirmation counts from the
// leader's request, and a slow disk delays both that answer and the next.
func leaseFor(leaderTimeout time.Duration) time.Duration {
	return 2 * cmp.Or(leaderTimeout, defaultLeaderTimeout)
}

// controllerConfig returns the config of the controller. registration describes this process, and
// onOlderCluster stops the node; see start_oldercluster.go.
func (n *Node) controllerConfig(
	registration *kmsg.ControllerRegistrationRequest, onOlderCluster func(witness string),
) controller.Config {
	settings := n.settings
	settings.Self = registration

	cfg := controller.Config{
		NodeID:            settings.NodeID,
		ListenerName:      settings.ListenerName,
		ListController:    settings.ListController,
		ListControllerFor: settings.ListControllerFor,
		DummyBrokers:      settings.DummyBrokers,
		DummyCatchUp:      settings.DummyCatchUp,
		CallController:    n.callController,
		ClientListeners:   settings.ClientListeners,
		CutOff:            func() bool { return n.log.MayBeCutOff() },
		Lease:             leaseFor(settings.LeaderTimeout),
		EarlyFencing:      settings.EarlyFencing,
		IgnoredListeners:  settings.IgnoredListeners,
		Brokers:           brokerTransport{n.brokerClient, n.logAccess},
		NoPeriodicQueries: !settings.BrokerMonitoring,
		OlderCluster:      onOlderCluster,
		Settings:          settings.Settings,
		PropertyDefaults:  config.PropertyDefaults(),
		Logger:            n.logger,
		OnPanic:           n.panics.record,
		OnTask:            n.tasks.Report,
	}
	if settings.UncleanRecovery {
		cfg.RecoveryTimeout = settings.RecoveryTimeout
		if limit := settings.RecoveryStartupTimeout; limit != nil {
			cfg.RecoveryStartupTimeout = max(*limit, time.Millisecond) // To the controller, 0 means "no limit".
		}
	}
	persistWaitingBrokers(&cfg, settings.DataDir, n.logger)
	return cfg
}

// logConfig returns the config of the metadata log. ctx ends the wait for a quorum, and onWait is told what the
// log waits for. onFatal is Options.Fatal, and onOlderCluster stops the node; see start_oldercluster.go.
func (n *Node) logConfig(
	ctx context.Context, onFatal func(error), onWait func(reason string), onOlderCluster func(witness string),
) raftlog.Config {
	settings := n.settings

	// Other nodes and commands send these RPCs for a migration or a backup. A caller may signal that its state in a
	// take-over has changed. This node's own take-over is over once it opens its log, so it ignores that signal.
	ignoreNews := func() {}
	handlers := map[byte]raftlog.Answerer{
		byte(rollback.Kind):      n.rollback.Answerer(),
		byte(takeover.StatusRPC): takeover.Answer(n.migrationStatus, ignoreNews),
		peers.KindRescue:         rescue.Answerer(n.ownMetadata),
		peers.KindRelay:          peers.RelayAnswerer(n.relayTargets),
		peers.KindStandby:        peers.StandbyAnswerer(n.answersStandbys, n.controller.AnswerController),
		peers.KindCallBack:       n.security.AnswerCallBack,
		peers.KindCalledBack:     n.security.AnswerCalledBack,
		peers.KindIdentify:       peers.IdentifyAnswerer(n.security.Dial),
	}

	// A controller that takes this node for a member of its own quorum belongs to an older cluster. It is
	// believed only while this cluster is unused, so that nobody can stop a real one by posing as such a node.
	onMistaken := func(by int32, host string) {
		if n.controller.Unused() {
			onOlderCluster(fmt.Sprintf("controller %d at %s", by, host))
		}
	}

	return raftlog.Config{
		Context:          ctx,
		NodeID:           settings.NodeID,
		ClusterID:        settings.ClusterID,
		Dir:              settings.DataDir,
		Listener:         n.mux.Raft(),
		Dial:             n.security.Dial,
		Peers:            settings.Peers,
		Voters:           settings.Voters,
		Standalone:       settings.Standalone,
		Wait:             settings.Wait,
		Advertise:        settings.Advertise,
		ListenerName:     settings.ListenerName,
		LeaderTimeout:    settings.LeaderTimeout,
		SnapshotBytes:    settings.SnapshotBytes,
		SnapshotInterval: cmp.Or(settings.SnapshotInterval, never),
		Machine:          n.controller,
		Logger:           n.logger,
		Fatal:            onFatal,
		OnTask:           n.tasks.Report,
		Awaits:           onWait,
		Sender:           n.identifySender,
		Opened:           func(log *raftlog.Log) { n.security.Users.SetStoredLog(log) },
		RPCHandlers:      handlers,
		HandedBack:       n.rollback.Committed,
		Mistaken:         onMistaken,
		HasBrokers:       n.controller.HasBrokers,
		InUse:            n.isBrokerID,
		Expected:         n.security.HasYetToJoin,
		CheckRecipient:   n.security.CheckRecipient,
	}
}

// relayTargets returns the voters to which this node relays connections. A node answers RPCs while it still waits for its
// quorum. It then has no log, and knows no voters.
func (n *Node) relayTargets() []records.Voter {
	if n.whyNoLog() != nil {
		return nil
	}
	return n.voters()
}

// identifySender recognizes the other end of a connection between controllers.
func (n *Node) identifySender(conn net.Conn) raftlog.Sender {
	return n.security.QuorumSender(conn, n.security.Users.Rights())
}

// isBrokerID reports whether a registered broker has this node id.
func (n *Node) isBrokerID(id int32) bool {
	_, isBroker := n.controller.Image().Broker(id)
	return isBroker
}
