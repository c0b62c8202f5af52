package client

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"yakt/cmd/internal/config"
	"yakt/controller"
	"yakt/controller/query"
	"yakt/records"
)

// Quorum is the state of the quorum as its leader reports it.
type Quorum struct {
	Cluster string   `json:"clusterId"`
	Leader  int32    `json:"leaderId"`
	Epoch   int32    `json:"leaderEpoch"`
	End     int64    `json:"highWatermark"`
	Members []Member `json:"members"`

	LeaderAddr string `json:"-"`
	Listener   string `json:"-"` // the name of the controllers' listener

	Brokers []query.StopRisk `json:"-"` // nil: the leader has not reported them

	stops nodeStops // nil: no controller has sent them
}

// Member is a voter or an observer. Observers are brokers and controllers that do not vote yet.
type Member struct {
	ID         int32           `json:"id"`
	Directory  string          `json:"directoryId"`
	Votes      bool            `json:"votes"`
	Leads      bool            `json:"leads"`
	End        int64           `json:"logEndOffset"`
	Lag        int64           `json:"lag"`           // in records; -1: unknown
	HeardAgo   int64           `json:"heardAgoMs"`    // by the leader's clock; -1: never
	CaughtAgo  int64           `json:"caughtUpAgoMs"` // by the leader's clock; -1: never
	Endpoints  []string        `json:"endpoints"`
	SafeToStop bool            `json:"mayStop"`
	StopReason string          `json:"why"`
	Lost       bool            `json:"knowsLostRecords"` // a broker that the leader does not serve
	Plaintext  *bool           `json:"acceptsPlaintext"` // null: unknown, or not a controller
	State      string          `json:"state"`
	Broker     *query.StopRisk `json:"broker"` // null: unknown, or not a broker

	DirectoryID records.UUID `json:"-"`
	Stop        Verdict      `json:"-"`
}

// silent reports whether the leader has not heard from a member lately. Its position says little
// then: in an idle cluster, a dead node has the whole log.
func (m Member) silent() bool {
	return !m.Leads && (m.HeardAgo < 0 || m.HeardAgo >= recentlyCaughtUp.Milliseconds())
}

// state returns "ok", or the words for all that is wrong with a member.
func (m Member) state() string {
	var words []string
	if m.Lost {
		words = append(words, "waiting")
	}
	if b := m.Broker; b != nil && b.Fenced {
		words = append(words, "fenced")
	} else if b != nil && b.Stopping {
		words = append(words, "stopping")
	}
	if m.silent() {
		words = append(words, "silent")
	}
	return cmp.Or(strings.Join(words, ","), "ok")
}

// recentlyCaughtUp is how long a voter counts as caught up after it had the whole log.
const recentlyCaughtUp = 5 * time.Second

// CaughtUp reports whether a member votes and recently had the whole log.
func (m Member) CaughtUp() bool { return m.Votes && (m.Leads || m.HadWholeLog()) }

// HadWholeLog reports whether a member, which need not vote, recently had the whole log.
func (m Member) HadWholeLog() bool {
	return m.CaughtAgo >= 0 && m.CaughtAgo < recentlyCaughtUp.Milliseconds()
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

// Voters returns the members that vote.
func (q *Quorum) Voters() []Member {
	return slices.DeleteFunc(slices.Clone(q.Members), func(m Member) bool { return !m.Votes })
}

// Address returns the first endpoint of a member as HOST:PORT, or a placeholder.
func (m Member) Address() string {
	if len(m.Endpoints) == 0 {
		return "HOST:PORT"
	}
	_, addr, _ := strings.Cut(m.Endpoints[0], "://")
	return addr
}

// Voter returns the id, the directory and the valid endpoints of a member.
func (m Member) Voter() records.Voter {
	v := records.Voter{ID: m.ID, DirectoryID: m.DirectoryID, MaxKRaft: 1}
	for _, e := range m.Endpoints {
		name, addr, _ := strings.Cut(e, "://")
		if host, port, err := config.SplitAddr(addr); err == nil {
			v.Endpoints = append(v.Endpoints, records.VoterEndpoint{Name: name, Host: host, Port: port})
		}
	}
	return v
}

// LeaderAt returns the leader with its endpoint on a listener, or its only one.
func (q *Quorum) LeaderAt(listener string) (l controller.LeaderAt, ok bool) {
	l = controller.LeaderAt{ClusterID: q.Cluster, ID: q.Leader, Epoch: q.Epoch}
	for _, m := range q.Members {
		if m.Leads {
			leader := m.Voter()
			l.Endpoint, ok = leader.Endpoint(listener, len(m.Endpoints) > 1)
		}
	}
	return l, ok
}

// Assess completes Members with Brokers, and sets their states.
func (q *Quorum) Assess() {
	q.addBrokers()
	slices.SortFunc(q.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	for i := range q.Members {
		q.Members[i].State = q.Members[i].state()
	}
}

// firstToolID is the lowest id under which backups and migrations read the log. They count down
// from the highest one, and a leader lists each of them for five minutes. See wire.Observer.
const firstToolID = math.MaxInt32 - 10_000

// addBrokers marks the observers that are brokers, and adds the brokers that do not fetch. It drops
// the observers that are only tools.
func (q *Quorum) addBrokers() {
	for _, b := range q.Brokers {
		listed := false
		for i := range q.Members {
			if m := &q.Members[i]; m.ID == b.Broker {
				m.Broker, listed = &b, true
			}
		}
		if !listed && !b.Manual {
			q.Members = append(q.Members, Member{
				ID: b.Broker, Directory: records.ZeroUUID.String(), End: -1, Lag: -1, HeardAgo: -1, CaughtAgo: -1,
				Broker: &b,
			})
		}
	}
	q.Members = slices.DeleteFunc(q.Members, func(m Member) bool {
		return !m.Votes && m.Broker == nil && m.ID >= firstToolID
	})
}
