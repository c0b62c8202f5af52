package main

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"yakt/controller/query"
	"yakt/records"
)

// quorumCmd groups the commands for the quorum of controllers.
//
//	quorumclient.go    the connection to a running controller
//	quorumdescribe.go  the state of the quorum, from its leader
//	quorumbrokers.go   the brokers among its observers, and whether they are safe to stop
//	quorumplaintext.go the controllers that accept plain text
//	quorumchange.go    changes that the leader may have to be asked for repeatedly
type quorumCmd struct {
	Status   quorumStatusCmd   `cmd:"" help:"Show the leader, the voters and their progress."`
	Add      quorumAddCmd      `cmd:"" help:"Add a running controller to the quorum."`
	Remove   quorumRemoveCmd   `cmd:"" help:"Remove a controller from the quorum. Its process keeps running."`
	Transfer quorumTransferCmd `cmd:"" help:"Transfer leadership to another voter."`
	Recover  recoverCmd        `cmd:"" help:"Make a stopped controller the only voter after the majority is lost."`
}

// quorum is the state of the quorum as its leader reports it.
type quorum struct {
	Cluster string   `json:"clusterId"`
	Leader  int32    `json:"leaderId"`
	Epoch   int32    `json:"leaderEpoch"`
	End     int64    `json:"highWatermark"`
	Members []member `json:"members"`

	leaderAddr string
	listener   string // the name of the controllers' listener
	secure     bool   // this command uses TLS

	brokers []query.StopRisk // nil: the leader has not reported them
}

// member is a voter or an observer. Observers are brokers and controllers that do not vote yet.
type member struct {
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

	directory records.UUID
	stop      verdict
}

// silent reports whether the leader has not heard from a member lately. Its position says little
// then: in an idle cluster, a dead node has the whole log.
func (m member) silent() bool {
	return !m.Leads && (m.HeardAgo < 0 || m.HeardAgo >= recentlyCaughtUp.Milliseconds())
}

// state returns "ok", or the words for all that is wrong with a member.
func (m member) state() string {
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

// caughtUp reports whether a member votes and recently had the whole log.
func (m member) caughtUp() bool {
	recent := m.CaughtAgo >= 0 && m.CaughtAgo < recentlyCaughtUp.Milliseconds()
	return m.Votes && (m.Leads || recent)
}

// checkStops sets the state of all members, and whether they are safe to stop. A voter is, if a
// majority of all voters remains that has caught up.
func (q *quorum) checkStops() {
	voters := 0
	caughtUp := 0
	for _, m := range q.Members {
		if m.Votes {
			voters++
		}
		if m.caughtUp() {
			caughtUp++
		}
	}
	majority := voters/2 + 1
	for i := range q.Members {
		m := &q.Members[i]
		remaining := caughtUp
		if m.caughtUp() {
			remaining--
		}
		switch {
		case !m.Votes:
			m.stop, m.StopReason = q.observerStop(*m)
		case voters == 1:
			m.stop, m.StopReason = harmful, "it is the only voter"
		default:
			m.stop = harmful
			if remaining >= majority {
				m.stop = safe
			}
			m.StopReason = fmt.Sprintf("without it, %d of %d voters have caught up; a majority is %d",
				remaining, voters, majority)
		}
		if m.stop == safe && m.Votes && m.Broker != nil { // in both roles
			m.stop, m.StopReason = q.observerStop(*m)
		}
		m.SafeToStop, m.State = m.stop == safe, m.state()
	}
}

// find returns the member with a node id and a directory id.
func (q *quorum) find(id int32, directory records.UUID) (member, bool) {
	for _, m := range q.Members {
		if m.ID == id && m.directory == directory {
			return m, true
		}
	}
	return member{}, false
}
