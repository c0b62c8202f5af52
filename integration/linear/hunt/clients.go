//go:build linux

package hunt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

const (
	// answerTimeout limits the wait for a response. A change on two crawling disks needs less.
	answerTimeout   = 15 * time.Second
	writeInterval   = 50 * time.Millisecond // the resolution of the table
	forwardInterval = 250 * time.Millisecond
	readInterval    = 400 * time.Millisecond

	// linesConfig is a list that both controllers can append to. Its lines name no real replica.
	linesConfig = "follower.replication.throttled.replicas"
	// pageLength lets a change grow from a few bytes to a kilobyte.
	pageLength = 50
	// copyPage is written only in copies of the cluster.
	copyPage = "only-in-copies"
)

// client sends requests to one server, and connects again after an error. Only one goroutine uses it.
type client struct {
	ctx    context.Context
	server *machine
	conn   *harness.Conn
	forget func() bool
}

func (c *client) request(req kmsg.Request) (kmsg.Response, error) {
	if c.conn == nil {
		conn, err := c.server.connect(c.ctx)
		if err != nil {
			return nil, err
		}
		c.conn, c.forget = conn, context.AfterFunc(c.ctx, func() { conn.Close() })
	}
	resp, err := c.conn.RequestWithin(req, answerTimeout)
	if err != nil {
		c.close()
	}
	return resp, err
}

func (c *client) close() {
	if c.conn != nil {
		c.forget()
		c.conn.Close()
		c.conn = nil
	}
}

// create creates a topic. Each list of brokers is a partition. Without any, the controller applies its
// defaults.
func (c *client) create(name string, partitions ...[]int32) error {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	for i, replicas := range partitions {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version, req.Topics = 7, []kmsg.CreateTopicsRequestTopic{topic}
	resp, err := c.request(req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
}

func (c *client) append(page, line string) error {
	return c.alter(page, kmsg.IncrementalAlterConfigOpAppend, line)
}

func (c *client) alter(page string, op kmsg.IncrementalAlterConfigOp, line string) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version = 1
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: page,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: linesConfig, Op: op, Value: &line},
		},
	}}
	resp, err := c.request(req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

// blunder sends a request that a controller refuses and logs, as every large cluster has a client
// that does.
func (c *client) blunder() {
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID = 999
	c.request(req) // no answer matters
}

// pages reads some pages. Those that the server lacks are left out.
func (c *client) pages(names map[string]bool) (pages, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = 4
	for name := range names {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{linesConfig},
		})
	}
	resp, err := c.request(req)
	if err != nil {
		return nil, err
	}
	shown := pages{}
	for _, r := range resp.(*kmsg.DescribeConfigsResponse).Resources {
		if r.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			continue
		}
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return nil, err
		}
		shown[r.ResourceName] = nil
		for _, config := range r.Configs {
			if config.Name == linesConfig && config.Value != nil && *config.Value != "" {
				shown[r.ResourceName] = strings.Split(*config.Value, ",")
			}
		}
	}
	return shown, nil
}

// lineOf returns the nth line that a server is asked to append.
func lineOf(m *machine, n int) string { return fmt.Sprintf("%d:%d", 100_000_000+n, 100_000_000+m.id) }

// ownTopic has one replica, on a broker. So it has a leader just while the broker is unfenced, and
// its leader epoch remembers each fencing.
func ownTopic(broker *machine) string { return "only-on-" + broker.name }

// createTopic creates a topic through any controller. It succeeds if the topic exists.
func (c *cluster) createTopic(name string, partitions ...[]int32) error {
	var failures []error
	for _, m := range c.controllers {
		to := &client{ctx: c.ctx, server: m}
		err := to.create(name, partitions...)
		to.close()
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		failures = append(failures, fmt.Errorf("create topic %s at %v: %w", name, m, err))
	}
	return errors.Join(failures...)
}

// createFixedTopics creates the topics that are there from the start.
func (c *cluster) createFixedTopics() error {
	topics := map[string][][]int32{}
	for _, m := range c.brokers {
		topics[ownTopic(m)] = [][]int32{{m.id}}
		replicas := []int32{m.id}
		for _, follower := range without(c.brokers, m) {
			replicas = append(replicas, follower.id)
		}
		topics[recordsTopic] = append(topics[recordsTopic], replicas)
	}
	for name, partitions := range topics {
		if err := c.createTopic(name, partitions...); err != nil {
			return err
		}
	}

	// All brokers have registered by now. A page from before that would grow, and its throttle would pass for a line.
	return c.createTopic(copyPage)
}

// registerStandIn registers a broker without a process, on which a cluster without brokers places its topics.
func (c *cluster) registerStandIn() error {
	broker := fmt.Sprintf(`{"brokerId": 101, "brokerHost": %q, "brokerPort": 9101}`, c.network.Outside())
	_, err := c.controllers[0].request(c.ctx, http.MethodPost, "/register_broker", broker)
	return err
}

// write asks one server for changes all the time. With a writer at each controller, the first change
// after a failover waits for no client's timeout, and a deposed leader gets its chance to do harm.
func (c *cluster) write(m *machine) {
	to := &client{ctx: c.ctx, server: m}
	pause := writeInterval
	if m.isBroker() {
		pause = forwardInterval
	}
	var page string
	var pageCount, lineCount, room int
	every(c.ctx, pause, func() {
		if m.absent.Load() || !c.ledger.writing.TryRLock() {
			return
		}
		defer c.ledger.writing.RUnlock()

		next := change{by: m, sent: c.now()}
		var err error
		if room == 0 {
			next.page = fmt.Sprintf("page-%v-%d", m, pageCount)
			err = to.create(next.page)
			if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
				page, room = next.page, pageLength
				pageCount++
			} else if errors.Is(err, kerr.InvalidReplicationFactor) && page != "" {
				room = 1 // all brokers are fenced, which need not stop changes
			}
		} else {
			lineCount++
			next.page, next.line = page, lineOf(m, lineCount)
			if err = to.append(next.page, next.line); err == nil {
				room--
			} else if errors.Is(err, kerr.UnknownTopicOrPartition) {
				room = 0 // the readers judge that
			}
		}
		if next.acked = c.now(); err == nil {
			c.ledger.add(next)
			if next.line == "" && !m.isBroker() {
				to.blunder()
			}
		}
	})
}

// useCopy changes a copy of the cluster, as far as it takes changes. The copy must not learn what
// the original has done since the snapshot, such as the later change, or it has taken a member's place.
// Apache's controllers give their log to anybody who fetches it.
func (c *cluster) useCopy(ctx context.Context, m *machine, later change) {
	to := &client{ctx: ctx, server: m}
	n := 0
	every(ctx, writeInterval, func() {
		if to.append(copyPage, lineOf(m, n%pageLength)) == nil {
			n++
			if n == 1 {
				c.logEvent("%v takes changes", m)
			}
		}
		if shown, err := to.pages(map[string]bool{later.page: true}); err == nil && shown.has(later) && !c.Apache {
			c.found(copiesStayApart.broken("the copy %v shows %v", m, later))
		}
	})
}

// read checks all the time what one server shows of the ledger.
func (c *cluster) read(m *machine) {
	from := &client{ctx: c.ctx, server: m}
	every(c.ctx, readInterval, func() {
		if m.absent.Load() {
			return
		}

		at := c.now()
		unseen := c.ledger.unseen(m)
		names := map[string]bool{copyPage: true}
		for _, change := range unseen {
			names[change.page] = true
		}
		shown, err := from.pages(names)
		if err != nil {
			c.ledger.reconnected(m)
		} else if len(shown[copyPage]) > 0 {
			c.found(copiesStayApart.broken("%v shows a change that was made in a copy", m))
		} else if err := c.ledger.compare(m, unseen, at, shown); err != nil {
			c.found(err)
		}
	})
}

// partitions returns the partitions of a topic, as a broker knows them.
func (m *machine) partitions(ctx context.Context, topic string) ([]kmsg.MetadataResponseTopicPartition, error) {
	from := &client{ctx: ctx, server: m}
	defer from.close()
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.Topics = 12, []kmsg.MetadataRequestTopic{{Topic: &topic}}
	resp, err := from.request(req)
	if err != nil {
		return nil, err
	}
	t := resp.(*kmsg.MetadataResponse).Topics[0]
	return t.Partitions, kerr.ErrorForCode(t.ErrorCode)
}

// get returns the body of a response of YAKt, and an error unless its status is 200.
func (m *machine) get(ctx context.Context, path string) ([]byte, error) {
	return m.request(ctx, http.MethodGet, path, "")
}

func (m *machine) request(ctx context.Context, method, path, content string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 8*time.Second) // a node waits three seconds for others, twice
	defer cancel()

	scheme := "http://"
	if m.login.TLS != nil {
		scheme = "https://"
	}
	req, err := http.NewRequestWithContext(ctx, method, scheme+m.address().String()+path, strings.NewReader(content))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if m.login.User != nil {
		req.SetBasicAuth(clientUser, password)
	}

	resp, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: m.login.TLS}).RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", resp.Status, oneLine(string(body)))
	}
	return body, err
}
