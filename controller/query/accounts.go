package query

import "time"

// Account is what the active controller knows about a broker, from all evidence. Controllers
// exchange it as JSON.
type Account struct {
	Condition   Condition `json:"condition"`
	FailedDirs  int       `json:"failedDirs,omitzero"`  // log directories that its heartbeats call failed
	Unreachable bool      `json:"unreachable,omitzero"` // no listener accepts, so a crash would not be noticed

	// NewDirectory is set if the broker has started replicas again in another log directory. A replica
	// in a directory that the broker lacks is then a new one, and not on a failed disk.
	NewDirectory bool `json:"newDirectory,omitzero"`
}

// Condition is the reason why a node serves, does not serve, or is unknown.
type Condition string

// The conditions of a broker.
const (
	Serving Condition = "serving"

	Unheard      Condition = "unheard"      // it has yet to show this controller that it follows the log
	Disconnected Condition = "disconnected" // its connections have ended, and there is no other sign

	Fenced           Condition = "fenced"
	Starting         Condition = "starting" // fenced, but it sends heartbeats
	Stopping         Condition = "stopping"
	Crashed          Condition = "crashed"
	Silent           Condition = "silent"
	Lagging          Condition = "lagging" // it sends heartbeats, but lacks current metadata
	KnowsLostRecords Condition = "knows-lost-records"
)

// Serves reports whether there is evidence that the broker serves.
func (c Condition) Serves() bool { return c == Serving }

// Known reports whether there is evidence either way. A condition of a later version is unknown.
func (c Condition) Known() bool {
	switch c {
	case Serving, Fenced, Starting, Stopping, Crashed, Silent, Lagging, KnowsLostRecords:
		return true
	}
	return false
}

// RefusedBroker is a broker that a controller has lately refused. Controllers exchange it as JSON.
type RefusedBroker struct {
	ID     int32     `json:"id"`
	Host   string    `json:"host"`
	Reason string    `json:"reason"`
	Time   time.Time `json:"time"` // of the last refusal
}
