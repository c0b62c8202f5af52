package main

import (
	"fmt"
	"time"

	"yakt/records"
)

// quorumCmd groups the commands for the quorum of controllers.
//
//	quorumclient.go    the connection to a running controller
//	quorumdescribe.go  the state of the quorum, from its leader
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
}

// member is a voter or an observer. Observers are brokers and controllers that do not vote yet.
type member struct {
	ID         int32    `json:"id"`
	Directory  string   `json:"directoryId"`
	Votes      bool     `json:"votes"`
	Leads      bool     `json:"leads"`
	End        int64    `json:"logEndOffset"`
	Lag        int64    `json:"lag"`           // in records; -1: unknown
	HeardAgo   int64    `json:"heardAgoMs"`    // by the leader's clock; -1: never
	CaughtAgo  int64    `json:"caughtUpAgoMs"` // by the leader's clock; -1: never
	Endpoints  []string `json:"endpoints"`
	SafeToStop bool     `json:"mayStop"`
	StopReason string   `json:"why"`
	Lost       bool     `json:"knowsLostRecords"` // a broker that waits after a restore
	Plaintext  *bool    `json:"acceptsPlaintext"` // null: unknown, or no controller

	directory records.UUID
}

// recentlyCaughtUp is how long a voter counts as caught up after it had the whole log.
const recentlyCaughtUp = 5 * time.Second

// caughtUp reports whether a member votes and recently had the whole log.
func (m member) caughtUp() bool {
	recent := m.CaughtAgo >= 0 && m.CaughtAgo < recentlyCaughtUp.Milliseconds()
	return m.Votes && (m.Leads || recent)
}

// checkStops sets SafeToStop and StopReason of all members. It is safe to stop a voter if
// a majority of all voters remains that has caught up.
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
		if !m.Votes {
			m.SafeToStop = true
			m.StopReason = "it does not vote"
			continue
		}
		remaining := caughtUp
		if m.caughtUp() {
			remaining--
		}
		m.SafeToStop = remaining >= majority
		m.StopReason = fmt.Sprintf("without it, %d of %d voters have caught up; a majority is %d",
			remaining, voters, majority)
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
