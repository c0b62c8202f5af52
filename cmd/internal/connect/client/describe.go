package client

// This file gets the state of the quorum, from Apache's controllers or from YAKt's. Only the leader has that state,
// so it takes two requests: DescribeCluster (KIP-919) asks any controller who leads, and DescribeQuorum (KIP-595) then
// goes to that leader. If there is none, the errors say as much as possible about the cause.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/records/text/escape"
	"yakt/wire"
)

// errNoLeader is wrapped by each error that may pass once the quorum has elected a leader. Describe retries after it.
var errNoLeader = errors.New("no leader is known")

// ErrLeaderUnreachable is wrapped by the error for a leader that a controller has named, but this command cannot dial.
// Describe retries after it too, because that leader may have just stopped.
var ErrLeaderUnreachable = errors.New("the active controller has that address; start it if it is down, and otherwise " +
	"run the command where the address is reachable, or forward that port and set --server to it")

// errStarting is wrapped by the error for a node that answers no Kafka request yet, such as while it receives a snapshot.
var errStarting = errors.New("the controller is not ready")

// mayPass reports whether an error of DescribeOnce may end by itself, such as with the next election.
func mayPass(err error) bool {
	return errors.Is(err, errNoLeader) || errors.Is(err, ErrLeaderUnreachable) || errors.Is(err, errStarting)
}

const (
	// majorityAdvice is the remedy in the errors about a missing leader.
	majorityAdvice = "check that a majority of the controllers is running"
	// waitNoticeDelay is how long Describe waits for a leader before it tells the user that it is waiting.
	// A healthy quorum must not cause the notice: with TLS, SASL and round trips of 150 ms, it needs over two seconds.
	waitNoticeDelay = 5 * time.Second
	// peerTimeout keeps a machine that is down from using all the time of the search for a leader. It must exceed
	// the three seconds for which a voter that knows no leader holds its answer back.
	peerTimeout = 5 * time.Second
	// controllerEndpoints is the EndpointType with which DescribeCluster lists controllers instead of brokers.
	controllerEndpoints = 2
)

// Describe returns the state of the quorum from its leader. While there is no leader, it retries until ctx ends. The
// tags name YAKt's own tagged fields that the leader is to add to its response.
func (c *Client) Describe(ctx context.Context, tags ...uint32) (*Quorum, error) {
	var lastNoLeaderErr atomic.Pointer[error]
	if c.Waiting != nil {
		stopNotice := c.scheduleWaitNotice(&lastNoLeaderErr)
		defer stopNotice()
	}

	// The leader may need seconds for its answer, such as to ask a voter that hangs. The notice must not deny that it exists.
	recordLeader := func(id int32) {
		reason := fmt.Errorf("node %d, the leader, has not answered yet", id)
		lastNoLeaderErr.CompareAndSwap(nil, &reason)
	}

	var q *Quorum
	err := Retry(ctx, func() (again bool, err error) {
		q, err = c.describeViaAny(ctx, tags, recordLeader)
		if mayPass(err) {
			lastNoLeaderErr.Store(&err)
			return true, err
		}
		// If ctx has cut this attempt short, true makes Retry stop with the error of an earlier one, which says more.
		return Ended(ctx), err
	})
	if err == nil || mayPass(err) {
		return q, err
	}

	timedOut := Ended(ctx) && ctx.Err() != context.Canceled
	if timedOut && len(c.Servers) > 0 {
		return nil, c.explainTimeout(ctx, err)
	}
	return q, err
}

// scheduleWaitNotice writes one line to Waiting after waitNoticeDelay, with the error that lastErr has by then. The
// returned function cancels that. If it is too late, it waits for the line, so that nothing is written afterwards.
func (c *Client) scheduleWaitNotice(lastErr *atomic.Pointer[error]) (stop func()) {
	written := make(chan struct{})
	timer := time.AfterFunc(waitNoticeDelay, func() {
		defer close(written)

		reason := "no controller has reported a quorum leader yet"
		if err := lastErr.Load(); err != nil {
			reason = (*err).Error()
		}
		fmt.Fprintf(c.Waiting, "waiting for up to %v: %s\n", c.Timeout, escape.Lines(reason))
	})

	return func() {
		if !timer.Stop() {
			<-written
		}
	}
}

// explainTimeout returns the error for a search in which no server has answered in time. The first server may still
// tell over HTTP what it is waiting for.
func (c *Client) explainTimeout(ctx context.Context, cause error) error {
	if why := c.WhyNotReady(ctx, c.Servers[0]); why != "" {
		return fmt.Errorf("%w; %s", errNoLeader, why)
	}
	return fmt.Errorf("%w; %s; %s did not name a leader in time: %w",
		errNoLeader, majorityAdvice, strings.Join(c.Servers, ", "), cause)
}

// DescribeOnce is like Describe, but tries each server only once, and so does not wait for a leader.
func (c *Client) DescribeOnce(ctx context.Context, tags ...uint32) (*Quorum, error) {
	return c.describeViaAny(ctx, tags, func(int32) {})
}

// describeViaAny tries describeVia with one server after the other.
func (c *Client) describeViaAny(ctx context.Context, tags []uint32, recordLeader func(id int32)) (q *Quorum, err error) {
	err = c.Ask(ctx, func(ctx context.Context, addr string) error {
		q, err = c.describeVia(ctx, addr, tags, recordLeader)
		return err
	})
	return q, err
}

// describeVia finds the leader with the help of one server, and asks that leader for the state of the quorum. It calls
// recordLeader in between.
func (c *Client) describeVia(ctx context.Context, server string, tags []uint32, recordLeader func(id int32)) (*Quorum, error) {
	q, controllers, err := c.describeCluster(ctx, server)
	if wire.HungUp(err) {
		// A node closes the connections that have waited too long for its start.
		if why := c.WhyNotReady(ctx, server); why != "" {
			return nil, fmt.Errorf("%w: %s", errStarting, why)
		}
	}
	if err != nil {
		return nil, err
	}
	if q.LeaderAddr == "" {
		q, err = c.findLeaderElsewhere(ctx, server, controllers)
		if err != nil {
			return nil, err
		}
	}

	recordLeader(q.Leader)
	resp, err := c.Request(ctx, q.LeaderAddr, NewDescribeQuorum(tags...))
	if wire.HungUp(err) {
		// A leader of Kafka 3.8 closes the connection, because it lacks this version of the request.
		if unsupported := c.checkRelease(ctx, q.LeaderAddr); unsupported != nil {
			return nil, Final{unsupported}
		}
	}
	if security.AuthenticationFailed(err) { // The leader runs, and no election would change its answer.
		return nil, err
	}
	if errors.As(err, new(*UnreachableError)) {
		return nil, fmt.Errorf("%w; %w", err, ErrLeaderUnreachable)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; %s; the last leader, node %d, does not answer: %w",
			errNoLeader, majorityAdvice, q.Leader, err)
	}
	return q, q.Fill(resp.(*kmsg.DescribeQuorumResponse))
}

// findLeaderElsewhere continues the search after a server that knows no leader, at the controllers that it has listed.
// A removed or isolated controller may not know the leader, but its former peers may.
func (c *Client) findLeaderElsewhere(ctx context.Context, server string, controllers map[int32]string) (*Quorum, error) {
	var others []string
	for _, addr := range controllers {
		if addr != server {
			others = append(others, addr)
		}
	}

	// With nobody else to ask, the server's own reason is the best explanation.
	if len(others) == 0 {
		if why := c.WhyNotReady(ctx, server); why != "" {
			return nil, fmt.Errorf("%w; %s; %s", errNoLeader, majorityAdvice, why)
		}
	}

	q, err := c.askPeers(ctx, others)
	if err == nil {
		return q, nil
	}

	// A node that is elected names no leader until it is active, which may need a snapshot to arrive at another voter.
	resp, requestErr := c.Request(ctx, server, NewDescribeQuorum(SnapshotsTag))
	if requestErr != nil {
		return nil, err
	}
	return nil, cmp.Or(errorOfSnapshotSender(server, resp.(*kmsg.DescribeQuorumResponse)), err)
}

// askPeers asks controllers for the leader, all at once, and returns the first answer that names one. Its error lists
// the controllers that have not answered.
func (c *Client) askPeers(ctx context.Context, addrs []string) (*Quorum, error) {
	// A restarted node lists no controllers until it has heard from a leader.
	if len(addrs) == 0 {
		return nil, fmt.Errorf("%w; %s; for the other voters' addresses, see /readyz of a YAKt node", errNoLeader, majorityAdvice)
	}

	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	type answer struct {
		addr string
		// quorum is nil if the request has failed.
		quorum *Quorum
	}
	askPeer := func(ctx context.Context, addr string) answer {
		q, _, _ := c.describeCluster(ctx, addr)
		return answer{addr: addr, quorum: q}
	}

	const noHeadStart = 0
	var silent []string
	for a := range peers.Staggered(ctx, &addrs, noHeadStart, askPeer) {
		if a.quorum == nil {
			silent = append(silent, a.addr)
		} else if a.quorum.LeaderAddr != "" {
			return a.quorum, nil
		}
	}

	if len(silent) == 0 {
		return nil, fmt.Errorf("%w; %s", errNoLeader, majorityAdvice)
	}
	slices.Sort(silent)
	return nil, fmt.Errorf("%w; %s; no answer from %s", errNoLeader, majorityAdvice, strings.Join(silent, ", "))
}

// describeCluster asks one controller who leads. The returned Quorum has only Cluster, Leader and LeaderAddr, and the
// last one is empty if that controller knows no leader. The map has the addresses of all controllers that it knows.
func (c *Client) describeCluster(ctx context.Context, addr string) (*Quorum, map[int32]string, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.Version = 1 // This is the first version with EndpointType.
	req.EndpointType = controllerEndpoints
	resp, err := c.Request(ctx, addr, req)
	if err != nil {
		return nil, nil, err
	}
	cluster := resp.(*kmsg.DescribeClusterResponse)

	// Apache's controller answers UNSUPPORTED_VERSION until it has read its log, so a retry may succeed.
	err = kerr.ErrorForCode(cluster.ErrorCode)
	if err == kerr.UnsupportedVersion {
		return nil, nil, fmt.Errorf("%w; the controller at %s is starting, or metadata.version is below 3.7",
			errNoLeader, addr)
	}
	if err == kerr.MismatchedEndpointType {
		return nil, nil, brokerError(addr)
	}
	// NOT_CONTROLLER is no failure here, because it comes with a list of controllers.
	if err != nil && err != kerr.NotController {
		return nil, nil, fmt.Errorf("controller at %s: %w", addr, err)
	}

	// In spite of its name, the field Brokers lists the controllers.
	controllers := map[int32]string{}
	for _, node := range cluster.Brokers {
		controllers[node.NodeID] = peers.Addr(node.Host, node.Port)
	}
	q := &Quorum{Cluster: cluster.ClusterID, Leader: cluster.ControllerID, LeaderAddr: controllers[cluster.ControllerID]}
	return q, controllers, nil
}

// Controllers returns the addresses of all controllers that one of them knows, by node id.
func (c *Client) Controllers(ctx context.Context, addr string) (map[int32]string, error) {
	_, controllers, err := c.describeCluster(ctx, addr)
	return controllers, err
}
