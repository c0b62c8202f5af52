package shadow

// This file finds the brokers that may have restarted. A fetch of the metadata log does not prove that a broker is healthy:
// after a crash, the new process fetches at once, but the controller rejects its registration until the session of the old
// process has expired. Until then the broker is unfenced and in its ISRs, and serves no client.
//
// A shadow sees no heartbeats, but it sees the pause in the fetches. After a pause, and after its own start, it trusts a
// broker again on either of two proofs:
//
//   - A listener of the broker answers. Brokers open their listeners only after they have been unfenced.
//   - The broker has fetched for a whole session without a pause. A session without heartbeats would have ended in a fencing.
//
// A JVM can restart so quickly that no pause shows. So for can-stop, each broker that has ever answered must answer again.

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/brokerclient"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/cmd/internal/connect/security"
	"yakt/cmd/internal/observe/survey"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/collections"
	"yakt/records/sleep"
)

const (
	// pollInterval is how often the shadow asks the active controller when each node has last fetched.
	pollInterval = time.Second
	// maxFetchGap is the longest time between two known fetches that is not taken for a restart. Brokers fetch twice a second.
	maxFetchGap = 2 * time.Second
	// probeTimeout limits the wait for a broker's listeners, which a firewall may hide from the shadow.
	probeTimeout = 2 * time.Second
	// defaultSession is Kafka's default for broker.session.timeout.ms.
	defaultSession = 9 * time.Second
	// longestSession stands in for that setting if the shadow may not read it. A shorter guess could trust a restarted broker.
	longestSession = 4 * time.Minute
)

// A streak is a series of fetches by one node without a pause, so all of them come from the same process.
type streak struct {
	began, lastFetch time.Time
	// answered says that a listener of the broker has answered since the streak began.
	answered bool
}

// streaks has the current streak of each node. The zero value is ready, and any goroutine may use it.
type streaks struct {
	mu     sync.Mutex
	epoch  int32
	byNode map[int32]streak
	// reachable has the brokers that have answered during any streak, so no firewall hides them from the shadow.
	reachable map[int32]bool
}

// observe records the fetches in a response to DescribeQuorum, which the active controller has made between sent and received.
func (s *streaks) observe(q *client.Quorum, sent, received time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// A new active controller gives each broker a new session, even a dead one.
	if s.byNode == nil || q.Epoch != s.epoch {
		s.epoch = q.Epoch
		s.byNode = map[int32]streak{}
	}
	for id, age := range fetchAges(q) {
		current := s.byNode[id]
		if received.Add(-age).Sub(current.lastFetch) > maxFetchGap {
			current = streak{began: received}
		}
		if fetched := sent.Add(-age); fetched.After(current.lastFetch) {
			current.lastFetch = fetched
		}
		s.byNode[id] = current
	}
}

// fetchAges returns the time since each node's last fetch. A node is listed once for each of its recent directories.
func fetchAges(q *client.Quorum) map[int32]time.Duration {
	ages := map[int32]time.Duration{}
	for _, m := range q.Members {
		age := time.Duration(m.HeardAgo) * time.Millisecond
		if other, listed := ages[m.ID]; age >= 0 && (!listed || age < other) {
			ages[m.ID] = age
		}
	}
	return ages
}

// mayHaveRestarted reports whether a broker has given neither proof.
func (s *streaks) mayHaveRestarted(id int32, session time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Apache's controller looks for expired sessions eight times per session. The margin is twice that interval.
	fencedWithin := session + session/4
	current := s.byNode[id]
	return !current.answered && current.lastFetch.Sub(current.began) < fencedWithin
}

// recordAnswer records that a broker has answered a request that was sent at some time.
func (s *streaks) recordAnswer(id int32, sent time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	collections.Put(&s.reachable, id, true)

	if current, known := s.byNode[id]; known && !sent.Before(current.began) {
		current.answered = true
		s.byNode[id] = current
	}
}

// recordNoAnswer ends the streak of a broker that no longer answers, because its fetches may come from a new process. Only the
// first failure does so. Otherwise a new firewall would keep the broker unknown for ever.
func (s *streaks) recordNoAnswer(id int32, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if current := s.byNode[id]; current.answered {
		s.byNode[id] = streak{began: now, lastFetch: current.lastFetch}
	}
}

// owesAnswer reports whether a broker that the shadow can reach should be probed, even if its fetches raise no doubt.
func (s *streaks) owesAnswer(id int32, needsFreshProof bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.reachable[id] && (needsFreshProof || !s.byNode[id].answered)
}

// watchFetches polls the active controller until ctx ends. The health checks alone run too rarely to see a pause.
func (s *shadow) watchFetches(ctx context.Context) {
	for sleep.For(ctx, pollInterval) {
		if s.ready() != nil {
			continue
		}
		active := s.lastLeader()
		limited, cancel := context.WithTimeout(ctx, survey.Timeout)
		_, _ = s.describeQuorum(limited, active.Voters[active.Leader]) // A failure counts as a pause of all nodes.
		cancel()
	}
}

// withoutRestarted removes the brokers that may have restarted from some conditions, which makes their state unknown.
// With needsFreshProof, it does not rely on their earlier answers.
func (s *shadow) withoutRestarted(ctx context.Context, conditions map[int32]report.Condition, needsFreshProof bool) map[int32]report.Condition {
	session := s.lastLeader().brokerSession()
	var suspects []*image.Broker
	for b := range s.Image().Brokers() {
		isSuspect := s.streaks.mayHaveRestarted(b.ID, session) || s.streaks.owesAnswer(b.ID, needsFreshProof)
		if conditions[b.ID].Serves() && isSuspect {
			suspects = append(suspects, b)
		}
	}

	var probes sync.WaitGroup
	for _, b := range suspects {
		probes.Go(func() { s.probe(ctx, b) })
	}
	probes.Wait()

	for _, b := range suspects {
		if s.streaks.mayHaveRestarted(b.ID, session) {
			delete(conditions, b.ID)
		}
	}
	return conditions
}

// probe sends ApiVersions, which needs no login, to a broker's listeners until one answers. An open port alone would be
// no proof, because it may be that of a proxy. That is why it does not use BrokerClient.Runs, which also accepts a mere
// request for a client certificate.
func (s *shadow) probe(ctx context.Context, b *image.Broker) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	sent := time.Now()
	for _, endpoint := range brokerclient.OwnListeners(s.Image(), b) {
		tls := s.Cluster.TLS
		if !config.UsesTLS(brokerclient.ProtocolOf(endpoint)) {
			tls = nil
		} else if tls == nil {
			continue
		}
		if _, err := security.ProbeApache(ctx, peers.Addr(endpoint.Host, endpoint.Port), tls); errors.Is(err, security.ErrBroker) {
			s.streaks.recordAnswer(b.ID, sent)
			return
		}
	}
	s.streaks.recordNoAnswer(b.ID, time.Now())
}

// brokerSession returns the active controller's broker.session.timeout.ms.
func (l leader) brokerSession() time.Duration {
	if l.properties == nil {
		return longestSession
	}
	millis, err := strconv.Atoi(strings.TrimSpace(l.properties["broker.session.timeout.ms"]))
	if err != nil {
		return defaultSession
	}
	return time.Duration(millis) * time.Millisecond
}
