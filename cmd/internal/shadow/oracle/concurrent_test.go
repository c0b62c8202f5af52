package oracle

// This file records the logs of concurrent requests, for the tests of a shadow. It compares nothing itself, because only the
// log shows in which order the controller has taken them.

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
)

// runConcurrently sends requests in waves, with one from each client.
func (c *cluster) runConcurrently(total, clients int) {
	conns := make([]*harness.Conn, clients)
	for i := range conns {
		conn, err := harness.DialKafka(c.t.Context(), c.apache.addr, "oracle")
		must(c.t, err)
		defer conn.Close()
		conns[i] = conn
	}

	next := c.requests()
	for c.sent < total && !c.ended {
		var wave []kmsg.Request
		for range min(clients, total-c.sent) {
			wave = append(wave, c.withSecondEffect(next()))
		}

		// A deletion goes first and alone, while its topics are still unused; see sparesUsedTopics.
		isDeletion := func(req kmsg.Request) bool { return req.Key() == kmsg.DeleteTopics.Int16() }
		for _, req := range wave {
			if isDeletion(req) {
				c.sendAtOnce(conns, req)
			}
		}
		c.sendAtOnce(conns, slices.DeleteFunc(wave, isDeletion)...)
	}
}

// withSecondEffect lets some heartbeats that change a broker's state report a failed directory too. See isOneStep.
func (c *cluster) withSecondEffect(request kmsg.Request) kmsg.Request {
	const oneIn = 4
	req, ok := request.(*kmsg.BrokerHeartbeatRequest)
	if !ok || req.Version < 1 || c.random.IntN(oneIn) > 0 {
		return request
	}
	b, registered := c.apache.image.Broker(req.BrokerID)
	if registered && len(b.LogDirs) > 0 && (req.WantFence != b.Fenced || req.WantShutdown) {
		req.OfflineLogDirs = [][16]byte{b.LogDirs[c.random.IntN(len(b.LogDirs))]}
	}
	return req
}

// sendAtOnce sends each request on a connection of its own, and then fetches their records.
func (c *cluster) sendAtOnce(conns []*harness.Conn, requests ...kmsg.Request) {
	var sending sync.WaitGroup
	for i, req := range requests {
		sending.Go(func() {
			if _, err := conns[i].RequestWithin(req, waitTimeout); err != nil {
				c.t.Errorf("seed %d: %T: %v", c.seed, req, err)
			}
		})
	}
	sending.Wait()
	c.sent += len(requests)

	// Only the first epoch is followed. The test fails if too many clusters end early.
	if _, err := c.apache.fetch(0); err != nil {
		c.ended = true
		c.t.Logf("seed %d ends after %d requests: %v", c.seed, c.sent, err)
	}
}
