package node

// This file has the phase of a node that was started with --take-over, and is to continue the metadata log of
// Apache's controllers. A successor from cmd/internal/migration does that work on the node's open ports. Meanwhile
// it answers the brokers as a signpost: it only tells them where the active controller is. When it has finished, the
// node opens its log on the same ports, so the brokers keep their connections.

import (
	"context"
	"errors"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/migration/agreement"
	"yakt/cmd/internal/migration/combined"
	"yakt/cmd/internal/migration/takeover"
	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/raftlog"
	"yakt/records"
)

// takingOver takes the place of the phase "waiting" on a node with --take-over.
type takingOver struct {
	*waiting
	node      *Node
	successor successor
	// waitEnded is cancelled when the node has begun to serve, or its start has failed.
	waitEnded context.Context
}

// A successor gets a log from Apache's controllers: it replaces one of them, or runs beside combined nodes.
type successor interface {
	// Receiver answers Kafka's protocol until the node serves.
	Receiver
	// Run does the take-over, and returns when the node may open its log. The listener has the connections of
	// other YAKt nodes.
	Run(context.Context, net.Listener) (takeover.Result, error)
	// Wait returns when the goroutines that Run has left behind have ended.
	Wait()
	// Ready reports whether Run is still waiting. If so, err is nil when the migration may go on to its next step.
	Ready() (waits bool, err error)
	// Status returns how far this node is in the migration.
	Status() takeover.Status
}

// newSuccessor returns the successor for the kind of take-over in the settings.
func (n *Node) newSuccessor() successor {
	if n.settings.Beside != nil {
		return combined.New(n.settings, n.security, n.logger)
	}

	// The take-over knows of further controllers than the settings name. They must be recognized too.
	replacement := takeover.New(n.settings, n.security, n.logger)
	n.security.AddAddresses(replacement.Addresses)
	return replacement
}

// ready can return nil although this node has no log yet. An automatic rolling update would otherwise never go on
// to the next controller, without which the take-over cannot finish.
func (t takingOver) ready() error {
	successorWaits, err := t.successor.Ready()
	if successorWaits {
		return err
	}
	return t.waiting.ready()
}

// Begin implements Receiver. The successor answers all requests, except a Fetch that outlasts this phase.
func (t takingOver) Begin(
	ctx context.Context, from access.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	if _, isFetch := req.(*kmsg.FetchRequest); isFetch {
		return func() (kmsg.Response, error) { return t.answerFetch(ctx, from, req) }, false
	}
	return t.successor.Begin(ctx, from, req)
}

// answerFetch lets a Fetch wait at the successor. If the node begins to serve meanwhile, the Fetch goes on to the
// controller at once.
func (t takingOver) answerFetch(ctx context.Context, from access.Caller, req kmsg.Request) (kmsg.Response, error) {
	untilServing, cancel := context.WithCancel(ctx)
	defer cancel()
	stopWatching := context.AfterFunc(t.waitEnded, cancel)
	defer stopWatching()

	finish, _ := t.successor.Begin(untilServing, from, req)
	resp, err := finish()
	if t.node.whyNoLog() != nil {
		return resp, err
	}

	// The node serves now, so the successor's answer is out of date.
	finish, _ = t.node.Begin(ctx, from, req)
	return finish()
}

// openLog runs the take-over on the open ports, and then opens the log as its result says. It replaces raftlog.Open.
func (t takingOver) openLog(cfg raftlog.Config) (*raftlog.Log, error) {
	n := t.node
	t.setReason("this node waits to take over from Apache's controllers; `yakt migrate status` has the next step")
	n.serveKafka()

	// The connections of other nodes go to the successor first, and to the log afterwards.
	forSuccessor, forLog := splitListener(cfg.Listener)
	result, err := t.successor.Run(cfg.Context, forSuccessor)
	n.background.Go(t.successor.Wait)
	if err != nil {
		return nil, errors.Join(err, forLog.Close())
	}
	if err := n.inspectDataDir(); err != nil {
		return nil, errors.Join(err, forLog.Close())
	}
	t.setReason("")
	n.takeOverStatus = t.successor.Status()

	// With peers and nothing else, an empty directory can only join. It cannot start a new cluster.
	cfg.Listener = forLog
	cfg.ClusterID = result.Cluster
	cfg.Peers = result.Peers
	cfg.Voters = nil
	cfg.Standalone = false
	return raftlog.Open(cfg)
}

// migrationStatus tells commands, and nodes that are still taking over, about this node and its quorum. It answers
// them from the time at which the node begins to open its log.
func (n *Node) migrationStatus() takeover.Status {
	status := n.takeOverStatus
	status.Role = takeover.RoleYAKt
	status.NodeID = n.settings.NodeID
	if n.whyNoLog() != nil {
		return status
	}

	status.Cluster = n.log.ClusterID()
	_, status.Epoch = n.log.Leader()
	img := n.controller.Image()
	if n.settings.Beside != nil {
		status.Combined = combined.Describe(n.settings, combined.Former(img))
	}

	// A migration or a restore continues a log in a much later epoch. If the image is still before that gap, it
	// lacks the latest continuation. Then the node can only report the places that its own take-over has learned.
	imageLacksContinuation := status.Epoch-img.Epoch() >= records.RestoredGap
	if imageLacksContinuation {
		status.Replaying = status.Places == nil
		return status
	}
	status.Places = continuationPlaces(img)
	return status
}

// continuationPlaces returns the places at which other controllers have continued the log, oldest first.
func continuationPlaces(img *image.Image) []agreement.Place {
	var places []agreement.Place
	for c := img.ContinuationAfter(0); c != nil; c = img.ContinuationAfter(c.Epoch) {
		places = append(places, agreement.Place{LastEpoch: c.LastEpoch, End: c.Offset, Epoch: c.Epoch})
	}
	return places
}
