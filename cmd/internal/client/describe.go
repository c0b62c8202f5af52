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
	"yakt/controller/image"
	"yakt/records"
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
	req := NewDescribeQuorum()
	for _, tag := range tags {
		req.UnknownTags.Set(tag, nil)
	}
	resp, err := c.Request(ctx, q.LeaderAddr, req)
	if err != nil {
		return nil, fmt.Errorf("%w; %s; the last leader, node %d, does not answer: %w",
			errNoLeader, majorityAdvice, q.Leader, err)
	}
	return q, q.Fill(resp.(*kmsg.DescribeQuorumResponse))
}

// NewDescribeQuorum returns the request whose response Fill takes.
func NewDescribeQuorum() *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Version = 2
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic = image.MetadataTopic
	topic.Partitions = []kmsg.DescribeQuorumRequestTopicPartition{kmsg.NewDescribeQuorumRequestTopicPartition()}
	req.Topics = []kmsg.DescribeQuorumRequestTopic{topic}
	return req
}

// Tag returns the value of a tagged field, or nil.
func Tag(tags *kmsg.Tags, wanted uint32) (found []byte) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == wanted {
			found = value
		}
	})
	return found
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

// Fill takes the leader's response.
func (q *Quorum) Fill(resp *kmsg.DescribeQuorumResponse) error {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return errors.New("the response to DescribeQuorum does not describe the metadata log")
	}
	p := resp.Topics[0].Partitions[0]
	err := kerr.ErrorForCode(p.ErrorCode)
	if err == kerr.NotLeaderForPartition {
		return fmt.Errorf("%w; %s has just lost leadership", errNoLeader, q.LeaderAddr)
	}
	if err != nil {
		return err
	}
	q.Leader = p.LeaderID
	q.Epoch = p.LeaderEpoch
	q.End = p.HighWatermark
	endpoints := q.endpoints(resp.Nodes)
	var now int64 // on the leader's clock
	for _, v := range p.CurrentVoters {
		if v.ReplicaID == q.Leader {
			now = v.LastFetchTimestamp
		}
	}
	for _, replica := range p.CurrentVoters {
		m := q.newMember(replica, now)
		m.Votes = true
		m.Leads = m.ID == q.Leader
		m.Endpoints = endpoints[m.ID]
		q.Members = append(q.Members, m)
	}
	for _, replica := range p.Observers {
		m := q.newMember(replica, now)
		m.Lost = m.End < 0 && !m.silent() // it fetches, but has no position in this log
		q.Members = append(q.Members, m)
	}
	if err := q.readRisks(resp); err != nil {
		return fmt.Errorf("the response to DescribeQuorum has an invalid list of brokers: %w", err)
	}
	q.Assess()
	return nil
}

// endpoints returns the listeners of each controller, and remembers their name.
func (q *Quorum) endpoints(nodes []kmsg.DescribeQuorumResponseNode) map[int32][]string {
	all := map[int32][]string{}
	for _, node := range nodes {
		for _, l := range node.Listeners {
			addr := peers.Addr(l.Host, l.Port)
			all[node.NodeID] = append(all[node.NodeID], l.Name+"://"+addr)
			q.Listener = l.Name
		}
	}
	return all
}

func (q *Quorum) newMember(replica kmsg.DescribeQuorumResponseTopicPartitionReplicaState, now int64) Member {
	directory := records.UUID(replica.ReplicaDirectoryID)
	m := Member{
		ID:          replica.ReplicaID,
		Directory:   directory.String(),
		DirectoryID: directory,
		End:         replica.LogEndOffset,
		Lag:         -1,
		HeardAgo:    since(replica.LastFetchTimestamp, now),
		CaughtAgo:   since(replica.LastCaughtUpTimestamp, now),
	}
	if m.End >= 0 && !m.silent() {
		m.Lag = max(q.End-m.End, 0)
	}
	return m
}

// since returns the milliseconds from a timestamp until now, or -1 for an unknown timestamp.
func since(timestamp, now int64) int64 {
	if timestamp < 0 {
		return -1
	}
	return max(now-timestamp, 0)
}
