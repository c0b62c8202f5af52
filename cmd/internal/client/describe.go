package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/peers"
)

var errNoLeader = errors.New("no leader is known")

const (
	majorityAdvice = "check that a majority of the controllers is running"
	// quietWait is how long Describe waits before it says so.
	quietWait = 1500 * time.Millisecond
	// peerTimeout keeps a machine that is down from using all the time of the search for a leader.
	// A voter that knows no leader holds its answer back for three seconds.
	peerTimeout = 5 * time.Second
)

// Describe returns the state of the quorum from its leader. It waits while there is no leader.
// The request has the given tagged fields, without values.
func (c *Client) Describe(ctx context.Context, tags ...uint32) (q *Quorum, err error) {
	var last atomic.Pointer[error] // of the last attempt
	if c.Waiting != nil {
		said := make(chan struct{})
		timer := time.AfterFunc(quietWait, func() {
			defer close(said)
			reason := errNoLeader.Error() + " yet"
			if err := last.Load(); err != nil {
				reason = (*err).Error()
			}
			fmt.Fprintf(c.Waiting, "waiting for up to %v: %s\n", c.Timeout, reason)
		})
		defer func() {
			if !timer.Stop() {
				<-said
			}
		}()
	}
	err = Retry(ctx, func() (again bool, err error) {
		if q, err = c.DescribeOnce(ctx, tags...); errors.Is(err, errNoLeader) {
			last.Store(&err)
		}
		return errors.Is(err, errNoLeader) || Ended(ctx), err
	})
	late := Ended(ctx) && ctx.Err() != context.Canceled && len(c.Servers) > 0
	if err == nil || errors.Is(err, errNoLeader) || !late {
		return q, err
	}
	if why := c.WhyNotReady(ctx, c.Servers[0]); why != "" {
		return nil, fmt.Errorf("%w; %s", errNoLeader, why)
	}
	return nil, fmt.Errorf("%w; %s; %s named none in time: %w",
		errNoLeader, majorityAdvice, strings.Join(c.Servers, ", "), err)
}

// DescribeOnce is Describe without the wait for a leader.
func (c *Client) DescribeOnce(ctx context.Context, tags ...uint32) (q *Quorum, err error) {
	err = c.Ask(ctx, func(ctx context.Context, addr string) error {
		q, err = c.describeAt(ctx, addr, tags)
		return err
	})
	return q, err
}

func (c *Client) describeAt(ctx context.Context, server string, tags []uint32) (*Quorum, error) {
	q, controllers, err := c.findLeader(ctx, server)
	if err != nil {
		return nil, err
	}
	// A removed or isolated controller may not know the leader, but its former peers may.
	if q.LeaderAddr == "" {
		others := slices.DeleteFunc(slices.Collect(maps.Values(controllers)), func(addr string) bool { return addr == server })
		if len(others) == 0 {
			if why := c.WhyNotReady(ctx, server); why != "" {
				return nil, fmt.Errorf("%w; %s; %s", errNoLeader, majorityAdvice, why)
			}
		}
		if q, err = c.askPeers(ctx, others); err != nil {
			return nil, err
		}
	}
	resp, err := c.Request(ctx, q.LeaderAddr, NewDescribeQuorum(tags...))
	if err != nil {
		return nil, fmt.Errorf("%w; %s; the last leader, node %d, does not answer: %w",
			errNoLeader, majorityAdvice, q.Leader, err)
	}
	return q, q.Fill(resp.(*kmsg.DescribeQuorumResponse))
}

// askPeers asks controllers for the leader, all at once. Its error names those that do not answer.
func (c *Client) askPeers(ctx context.Context, addrs []string) (*Quorum, error) {
	if len(addrs) == 0 { // a restarted node lists no controllers until it has heard a leader
		return nil, fmt.Errorf("%w; %s; /readyz of a YAKt node lists the other voters", errNoLeader, majorityAdvice)
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	type answer struct {
		addr string
		q    *Quorum // nil: none
	}
	var silent []string
	for a := range peers.Staggered(ctx, &addrs, 0, func(ctx context.Context, addr string) answer {
		q, _, _ := c.findLeader(ctx, addr)
		return answer{addr, q}
	}) {
		if a.q == nil {
			silent = append(silent, a.addr)
		} else if a.q.LeaderAddr != "" {
			return a.q, nil
		}
	}
	if len(silent) == 0 {
		return nil, fmt.Errorf("%w; %s", errNoLeader, majorityAdvice)
	}
	slices.Sort(silent)
	return nil, fmt.Errorf("%w; %s; no answer from %s", errNoLeader, majorityAdvice, strings.Join(silent, ", "))
}

// findLeader asks one controller for the leader. It also returns the addresses of all controllers
// that this one knows.
func (c *Client) findLeader(ctx context.Context, addr string) (q *Quorum, controllers map[int32]string, err error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.Version = 1
	req.EndpointType = 2 // controllers
	resp, err := c.Request(ctx, addr, req)
	if err != nil {
		return nil, nil, err
	}
	cluster := resp.(*kmsg.DescribeClusterResponse)
	err = kerr.ErrorForCode(cluster.ErrorCode)
	if err == kerr.UnsupportedVersion { // the answer of Apache's controller until it has read its log
		return nil, nil, fmt.Errorf("%w; the controller at %s is starting, or metadata.version is below 3.7",
			errNoLeader, addr)
	}
	if err != nil && err != kerr.NotController { // NOT_CONTROLLER comes with a list of controllers
		return nil, nil, fmt.Errorf("controller at %s: %w", addr, err)
	}
	q = &Quorum{Cluster: cluster.ClusterID, Leader: cluster.ControllerID}
	controllers = map[int32]string{}
	for _, node := range cluster.Brokers {
		controllers[node.NodeID] = peers.Addr(node.Host, node.Port)
	}
	q.LeaderAddr = controllers[q.Leader]
	return q, controllers, nil
}

// Controllers returns the addresses of all controllers that one of them knows.
func (c *Client) Controllers(ctx context.Context, addr string) (map[int32]string, error) {
	_, controllers, err := c.findLeader(ctx, addr)
	return controllers, err
}
