package client

// This file has the state of the quorum as a value. Quorum.Fill reads it from the leader's response to DescribeQuorum,
// and `yakt quorum status` prints it, as a table or as JSON.

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/controller"
	"yakt/controller/report"
	"yakt/records"
)

const (
	// unknown stands for a node id, an offset, a lag or an age that is not known, as in Kafka's protocol.
	unknown = -1

	// recentWindow is how long a report counts as current. A member is silent if the leader has not heard from it
	// for that long, and is behind if it has not had the whole log for that long.
	recentWindow = 5 * time.Second

	// firstToolID is the lowest id under which backups and migrations read the log. They count down from the highest
	// one, and a leader lists each of them as an observer for five minutes. See wire.Observer.
	firstToolID = math.MaxInt32 - 10_000
)

// Quorum is the state of the quorum as its leader reports it.
type Quorum struct {
	Cluster string `json:"clusterId"`
	Leader  int32  `json:"leaderId"`
	Epoch   int32  `json:"leaderEpoch"`
	// End is the high watermark: the offset after the last committed record.
	End int64 `json:"highWatermark"`
	// Members are the voters and the observers, in the order of their ids.
	Members []Member `json:"members"`

	// LeaderAddr is the leader's address as HOST:PORT.
	LeaderAddr string `json:"-"`
	// Listener is the name of the controllers' listener.
	Listener string `json:"-"`

	// Brokers has each registered broker, with what its stop would do to its partitions. It is nil if the leader has
	// not reported them.
	Brokers []report.StopRisk `json:"-"`

	// stops says for each node whether it is safe to stop. It is nil if no controller has sent that.
	stops nodeStops
}

// Member is a voter or an observer. Observers are brokers, and controllers that do not vote yet.
type Member struct {
	ID int32 `json:"id"`
	// Directory is DirectoryID as text.
	Directory string `json:"directoryId"`
	Votes     bool   `json:"votes"`
	Leads     bool   `json:"leads"`
	// End is the offset after the last record of the member's log, or -1 if that is unknown.
	End int64 `json:"logEndOffset"`
	// Lag is the number of committed records that the member lacks, or -1 if that is unknown.
	Lag int64 `json:"lag"`
	// HeardAgo is the time since the leader last heard from the member, in milliseconds by the leader's clock. It is
	// -1 for never, and if that is unknown.
	HeardAgo int64 `json:"heardAgoMs"`
	// CaughtAgo is the time since the member last had the whole log, in milliseconds by the leader's clock. It is -1
	// for never, and if that is unknown.
	CaughtAgo int64 `json:"caughtUpAgoMs"`
	// Endpoints are the listeners of a voter, each as NAME://HOST:PORT.
	Endpoints []string `json:"endpoints"`
	// SafeToStop is set if Stop is Safe.
	SafeToStop bool `json:"mayStop"`
	// StopReason explains Stop.
	StopReason string `json:"why"`
	// Lost marks a broker that knows committed records which the controllers have lost, as after a restore. The leader
	// does not serve its fetches.
	Lost bool `json:"knowsLostRecords"`
	// Plaintext says whether a controller accepts connections without TLS. It is nil if that is unknown, and for a
	// broker.
	Plaintext *bool `json:"acceptsPlaintext"`
	// State is "ok", or a word for each thing that is wrong with the member, with commas between them.
	State string `json:"state"`
	// Broker is the member's entry in Quorum.Brokers. It is nil if that is unknown, or if the member is no broker.
	Broker *report.StopRisk `json:"broker"`
	// Snapshot is the one that the member is receiving or loading, or nil.
	Snapshot *Snapshot `json:"snapshot,omitempty"`

	// AgesUnknown says that the leader has not reported its own time, so HeardAgo and CaughtAgo do not mean never.
	AgesUnknown bool `json:"-"`
	// DirectoryID is the id of the member's data directory (KIP-853).
	DirectoryID records.UUID `json:"-"`
	// Stop says whether the member is safe to stop. Quorum.JudgeStops sets it.
	Stop StopAnswer `json:"-"`
}

// silent reports whether the leader has not heard from a member lately. Its position says little
// then: in an idle cluster, a dead node has the whole log.
func (m Member) silent() bool { return !m.Leads && !isRecent(m.HeardAgo) }

// CaughtUp reports whether a member votes and recently had the whole log.
func (m Member) CaughtUp() bool { return m.Votes && (m.Leads || m.HadWholeLog()) }

// HadWholeLog reports whether a member, which need not vote, recently had the whole log.
func (m Member) HadWholeLog() bool { return isRecent(m.CaughtAgo) }

// isRecent reports whether an age in milliseconds is known, and within recentWindow.
func isRecent(millisAgo int64) bool { return millisAgo >= 0 && millisAgo < recentWindow.Milliseconds() }

// state returns the text for the field State.
func (m Member) state() string {
	var words []string
	if m.Lost { // The leader does not serve its fetches, so the broker waits.
		words = append(words, "waiting")
	}
	if m.Broker != nil {
		if m.Broker.Fenced {
			words = append(words, "fenced")
		} else if m.Broker.Stopping {
			words = append(words, "stopping")
		}
	}
	switch {
	case m.Snapshot != nil: // Its responses to heartbeats do not count meanwhile, so it would look silent.
		words = append(words, "snapshot")
	case m.AgesUnknown:
		words = append(words, "unknown")
	case m.silent():
		words = append(words, "silent")
	}

	if len(words) == 0 {
		return "ok"
	}
	return strings.Join(words, ",")
}

// Address returns the first endpoint of a member as HOST:PORT. Without any, it returns that placeholder itself.
func (m Member) Address() string {
	if len(m.Endpoints) == 0 {
		return "HOST:PORT"
	}
	_, addr, _ := strings.Cut(m.Endpoints[0], "://")
	return addr
}

// Voter returns a member as an entry of a voter set. It leaves out the endpoints that it cannot parse.
func (m Member) Voter() records.Voter {
	// MaxKRaft is the highest kraft.version that the voter supports. Version 1 is that of KIP-853.
	voter := records.Voter{ID: m.ID, DirectoryID: m.DirectoryID, MaxKRaft: 1}
	for _, endpoint := range m.Endpoints {
		name, addr, _ := strings.Cut(endpoint, "://")
		host, port, err := config.SplitAddr(addr)
		if err == nil {
			voter.Endpoints = append(voter.Endpoints, records.VoterEndpoint{Name: name, Host: host, Port: port})
		}
	}
	return voter
}

// Find returns the member with a node id and a directory id.
func (q *Quorum) Find(id int32, directory records.UUID) (Member, bool) {
	for _, m := range q.Members {
		if m.ID == id && m.DirectoryID == directory {
			return m, true
		}
	}
	return Member{}, false
}

// AgesUnknown reports whether the leader's response leaves open when its members have last fetched the log.
func (q *Quorum) AgesUnknown() bool {
	return slices.ContainsFunc(q.Members, func(m Member) bool { return m.AgesUnknown })
}

// Voters returns copies of the members that vote.
func (q *Quorum) Voters() []Member {
	return slices.DeleteFunc(slices.Clone(q.Members), func(m Member) bool { return !m.Votes })
}

// LeaderAt returns the leader with its endpoint on a listener. If the leader has only one endpoint, that counts
// whatever its name. ok is false if no endpoint fits.
func (q *Quorum) LeaderAt(listener string) (leader controller.LeaderAt, ok bool) {
	leader = controller.LeaderAt{ClusterID: q.Cluster, ID: q.Leader, Epoch: q.Epoch}
	for _, m := range q.Members {
		if m.Leads {
			voter := m.Voter()
			nameMustMatch := len(m.Endpoints) > 1
			leader.Endpoint, ok = voter.Endpoint(listener, nameMustMatch)
		}
	}
	return leader, ok
}

// Assess prepares Members for people: it merges Brokers into them, drops the tools, sorts them, and sets each State.
func (q *Quorum) Assess() {
	q.mergeBrokers()
	q.Members = slices.DeleteFunc(q.Members, Member.isTool)
	slices.SortFunc(q.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })

	for i := range q.Members {
		q.Members[i].State = q.Members[i].state()
	}
}

// mergeBrokers sets Broker in the members that are registered brokers. It adds a member for each broker that does not
// fetch, so that a dead one is not missing from the list. Brokers that were registered over HTTP get none.
func (q *Quorum) mergeBrokers() {
	for _, broker := range q.Brokers {
		listed := false
		for i := range q.Members {
			if q.Members[i].ID == broker.Broker {
				q.Members[i].Broker = &broker
				listed = true
			}
		}

		if !listed && !broker.Manual {
			q.Members = append(q.Members, Member{
				ID:        broker.Broker,
				Directory: records.ZeroUUID.String(),
				End:       unknown,
				Lag:       unknown,
				HeardAgo:  unknown,
				CaughtAgo: unknown,
				Broker:    &broker,
			})
		}
	}
}

// isTool reports whether an observer is only a backup or a migration that has read the log.
func (m Member) isTool() bool { return !m.Votes && m.Broker == nil && m.ID >= firstToolID }
