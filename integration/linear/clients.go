package linear

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/linear/model"
)

const (
	requestTimeout = 1500 * time.Millisecond
	retryBackoff   = 30 * time.Millisecond // after a failed attempt to connect
)

// cluster is the state that clients and nemesis share.
type cluster struct {
	*history
	quorum       *harness.Quorum
	clusterID    string
	addrs        []string
	nodeRestarts [3]atomic.Int32
	topics       *names
	brokerIDs    *names
}

// names gives clients common objects, a few at a time. It replaces an object after a number of
// operations, so that all histories stay short.
type names struct {
	mu        sync.Mutex
	name      func(n int) string
	count     int // names given out so far
	budget    int // operations for each name
	current   []string
	remaining []int // operations of each current name
}

func newNames(atOnce, budget int, name func(n int) string) *names {
	n := &names{name: name, budget: budget}
	for range atOnce {
		n.current = append(n.current, name(n.count))
		n.remaining = append(n.remaining, budget)
		n.count++
	}
	return n
}

// take draws a name for one operation.
func (n *names) take(r *rand.Rand) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	i := r.IntN(len(n.current))
	if n.remaining[i] == 0 {
		n.current[i], n.remaining[i] = n.name(n.count), n.budget
		n.count++
	}
	n.remaining[i]--
	return n.current[i]
}

// peek draws a name for a request that the history does not count.
func (n *names) peek(r *rand.Rand) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.current[r.IntN(len(n.current))]
}

func (n *names) all() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]string(nil), n.current...)
}

// client has at most one connection. Only one goroutine uses it.
type client struct {
	*cluster
	id       int
	rand     *rand.Rand
	node     int
	restarts int  // of the node, when the client connected
	pinned   bool // the client stays with its node, even if another one leads
	conn     *harness.Conn
}

func (c *cluster) client(seed uint64, id int) *client {
	return &client{cluster: c, id: id, rand: rand.New(rand.NewPCG(seed, uint64(id))), node: id % len(c.addrs)}
}

// rest leaves the processors to others for a moment.
func (c *client) rest(ctx context.Context) {
	harness.Pause(ctx, time.Duration(c.rand.Int64N(int64(retryBackoff))))
}

// disconnect closes the connection. A client that is not pinned goes to another node.
func (c *client) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
	if !c.pinned {
		c.node = (c.node + 1 + c.rand.IntN(len(c.addrs)-1)) % len(c.addrs)
	}
}

// connect connects a pinned client to its node and any other client to the leader. It returns false
// after a failure.
//
// A node that calls itself the leader must first answer a request that only the leader can answer.
// Otherwise a deposed leader would refuse a change. That change may still happen, and porcupine
// would have to try both cases.
func (c *client) connect(ctx context.Context) bool {
	if c.conn != nil {
		return true
	}
	for range len(c.addrs) {
		c.restarts = int(c.nodeRestarts[c.node].Load())
		dialing, cancel := context.WithTimeout(ctx, requestTimeout)
		conn, err := c.quorum.Nodes[c.node].Dial(dialing, "client-"+strconv.Itoa(c.id))
		cancel()
		if err != nil {
			break
		}
		c.conn = conn
		if c.pinned {
			return true
		}
		leader, err := controllerID(conn)
		if err != nil || leader < 0 {
			break
		}
		if int(leader-1) == c.node {
			in := c.leaderOnlyRequest()
			return !c.send(in, request("", in)).Unknown
		}
		c.disconnect()
		c.node = int(leader - 1)
	}
	c.disconnect()
	return false
}

// leaderOnlyRequest returns a request that only the leader can answer and that changes nothing.
func (c *client) leaderOnlyRequest() model.Input {
	topic := model.Object{Type: model.Topic, Name: c.topics.peek(c.rand)}
	return model.Input{Kind: model.ValidateTopic, Partitions: 1, Object: topic}
}

// controllerID returns the leader that a node knows.
func controllerID(conn *harness.Conn) (int32, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.SetVersion(12)
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := conn.RequestWithin(req, requestTimeout)
	if err != nil {
		return -1, err
	}
	return resp.(*kmsg.MetadataResponse).ControllerID, nil
}

// do connects, if necessary, and sends one operation.
func (c *client) do(ctx context.Context, in model.Input, req kmsg.Request) model.Output {
	for !c.connect(ctx) {
		if ctx.Err() != nil {
			return model.Output{Unknown: true} // the history does not need it, because the client did not send it
		}
		harness.Pause(ctx, retryBackoff)
	}
	return c.send(in, req)
}

// send sends one operation and records it with its result.
func (c *client) send(in model.Input, req kmsg.Request) model.Output {
	op := operation{Client: c.id, Node: c.node, Restarts: c.restarts, In: in, Call: c.now()}
	resp, err := c.conn.RequestWithin(req, requestTimeout)
	op.Return = c.now()
	if err != nil {
		op.Out = model.Output{Unknown: true}
	} else {
		op.Out = output(resp)
	}
	if op.Out.Unknown {
		c.disconnect()
		c.count("unknown result: " + in.Kind.String())
		if !isWrite(in.Kind) || in.Kind == model.AllocateProducerIDs {
			return op.Out // the model ignores it
		}
	}
	if !expectedErrors[op.Out.Code] {
		c.problem("unexpected error: %s", model.Describe(in, op.Out))
	}
	c.add(op)
	return op.Out
}

// changeTopics creates, changes and deletes topics that other clients change too.
func (c *client) changeTopics(ctx context.Context) {
	ids := map[string][16]byte{} // of the topics that this client created last
	for n := 0; ctx.Err() == nil; n++ {
		in := model.Input{Object: model.Object{Type: model.Topic, Name: c.topics.take(c.rand)}}
		switch draw := c.rand.IntN(100); {
		case draw < 30:
			in.Kind, in.Partitions = model.CreateTopic, 1+c.rand.Int32N(2)
			if c.rand.IntN(2) == 0 {
				in.Configs = c.uniqueConfig(n)
			}
		case draw < 45:
			in.Kind = model.DeleteTopic
			if c.rand.IntN(4) == 0 {
				in.ID = ids[in.Object.Name]
			}
		case draw < 80:
			in.Kind, in.Configs = model.AlterConfigs, c.uniqueConfig(n)
		case draw < 85:
			in.Kind, in.Configs = model.AlterConfigs, map[string]*string{configNames[c.rand.IntN(2)]: nil}
		case draw < 90:
			in.Kind, in.Partitions = model.CreatePartitions, 2+c.rand.Int32N(2)
		default:
			in.Kind, in.Partitions = model.ValidateTopic, 1
		}
		call := c.now()
		out := c.do(ctx, in, request(c.clusterID, in))
		ok := !out.Unknown && out.Code == 0
		if ok && in.Kind == model.CreateTopic {
			ids[in.Object.Name] = out.ID
		}
		if ok && c.rand.IntN(4) == 0 {
			c.readBack(in.Object, call)
		}
		c.rest(ctx)
	}
}

// readBack reads a topic from the node that has just acknowledged a change. The node may show the
// topic after that change or later, but not before it. call is the time of the change's request.
func (c *client) readBack(topic model.Object, call time.Duration) {
	req := kmsg.NewPtrMetadataRequest()
	req.SetVersion(12)
	asked := kmsg.NewMetadataRequestTopic()
	asked.Topic = &topic.Name
	req.Topics = []kmsg.MetadataRequestTopic{asked}
	resp, err := c.conn.RequestWithin(req, requestTimeout)
	if err != nil {
		c.disconnect()
		return
	}
	t := resp.(*kmsg.MetadataResponse).Topics[0]
	c.count("read back")
	c.add(operation{
		Client: c.id, Node: c.node, Restarts: c.restarts, Call: call, Return: c.now(),
		In: model.Input{Kind: model.ReadTopic, Object: topic}, Out: model.Output{Code: t.ErrorCode, ID: t.TopicID},
	})
}

// configNames are configs that accept any positive number.
var configNames = [2]string{"retention.ms", "flush.ms"}

// uniqueConfig returns a config with a value that no other operation sets.
func (c *client) uniqueConfig(n int) map[string]*string {
	value := strconv.Itoa((n+1)*1000 + c.id)
	return map[string]*string{configNames[c.rand.IntN(2)]: &value}
}

// runBrokers registers one broker process after another. Each sends heartbeats and allocates
// producer ids. Two processes compete for the same id, and only one may hold it.
func (c *client) runBrokers(ctx context.Context) {
	for ctx.Err() == nil {
		object := model.Object{Type: model.Broker, Name: c.brokerIDs.take(c.rand)}
		in := model.Input{Kind: model.RegisterBroker, Object: object}
		for i := range in.ID {
			in.ID[i] = byte(1 + c.rand.IntN(255))
		}
		out := c.do(ctx, in, request(c.clusterID, in))
		if out.Unknown || out.Code != 0 {
			harness.Pause(ctx, 5*retryBackoff) // another process holds the id
			continue
		}
		epoch := out.Epoch
		for range 1 + c.rand.IntN(6) {
			in := model.Input{Kind: model.Heartbeat, Object: object, Epoch: epoch}
			c.do(ctx, in, request("", in))
			c.rest(ctx)
		}
		for range c.rand.IntN(3) {
			c.allocateProducerIDs(ctx, object, epoch)
			c.rest(ctx)
		}
		if c.rand.IntN(3) == 0 {
			in := model.Input{Kind: model.UnregisterBroker, Object: object}
			c.do(ctx, in, request("", in))
		}
	}
}

// allocateProducerIDs allocates a block as a broker, then one id as a producer.
func (c *client) allocateProducerIDs(ctx context.Context, broker model.Object, epoch int64) {
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID, req.BrokerEpoch = brokerID(broker), epoch
	c.do(ctx, model.Input{Kind: model.AllocateProducerIDs, Object: model.Object{Type: model.ProducerIDs}}, req)

	if !c.connect(ctx) {
		return
	}
	single := kmsg.NewPtrInitProducerIDRequest()
	single.SetVersion(4)
	single.TransactionTimeoutMillis = 1000
	resp, err := c.conn.RequestWithin(single, requestTimeout)
	if err != nil {
		c.disconnect()
		return
	}
	if r := resp.(*kmsg.InitProducerIDResponse); r.ErrorCode == 0 {
		c.producer(r.ProducerID)
	}
}

// probe asks one node again and again whether a topic can be created. A deposed leader must not
// answer from its old state.
//
// The client keeps the connection open between requests, for up to maxRest. So a frozen process
// finds a request when it continues.
func (c *client) probe(ctx context.Context, maxRest time.Duration) {
	c.pinned = true
	for ctx.Err() == nil {
		if !c.connect(ctx) {
			harness.Pause(ctx, 10*retryBackoff)
			continue
		}
		harness.Pause(ctx, time.Duration(c.rand.Int64N(int64(maxRest))))
		in := c.leaderOnlyRequest()
		if c.do(ctx, in, request("", in)).Unknown {
			harness.Pause(ctx, 5*retryBackoff)
		}
	}
}

func topicName(n int) string  { return fmt.Sprintf("topic-%05d", n) }
func brokerName(n int) string { return strconv.Itoa(1000 + n) }
