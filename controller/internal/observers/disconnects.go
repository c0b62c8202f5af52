package observers

// A broker that takes this node for the leader asks another one only after it has learnt of a later epoch, or its connection
// has ended (Apache Kafka 4.3.0). After any other refusal it repeats its request at once, and without end.

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
)

// maxElectionTime is how long brokers keep their connections to a node that knows no leader. During an ordinary election
// they ask all nodes, and would find the winner later if each request needed a new connection.
const maxElectionTime = 5 * time.Second

// leaderless has the time of the first refusal without a leader in the latest epoch that had one.
type leaderless struct {
	mu    sync.Mutex
	epoch int32
	since time.Time
}

// recordRefusal returns how long ago the first refusal in the epoch was.
func (l *leaderless) recordRefusal(epoch int32, now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.since.IsZero() || l.epoch != epoch {
		l.epoch = epoch
		l.since = now
	}
	return now.Sub(l.since).Abs()
}

// mustDisconnect reports whether a refusal would keep a broker at this node, so that the connection must end. named is the
// leader in the response.
func (s *Server) mustDisconnect(replica int32, from access.Caller, code int16, named int32) bool {
	isNotLeader := code == kerr.NotLeaderForPartition.Code
	if isNotLeader && named == s.nodeID {
		return true
	}

	tellsNoLaterEpoch := isNotLeader || code == kerr.UnknownLeaderEpoch.Code
	if !tellsNoLaterEpoch || !IsKafkaNode(from) {
		return false
	}

	// Only the leader can count a broker as a witness. One of a lost history ignores a leader of an earlier epoch than its own,
	// and is told of none in an epoch that had another leader.
	leader, epoch := s.log.Leader()
	learnsNoLeader := code == kerr.UnknownLeaderEpoch.Code || named < 0
	if learnsNoLeader && leader != s.nodeID && s.ahead.hasLasted(replica) {
		return true
	}

	// A former leader that has restarted, and that the others cannot reach, never learns of its successor.
	return leader < 0 && s.leaderless.recordRefusal(epoch, s.clock()) > maxElectionTime
}
