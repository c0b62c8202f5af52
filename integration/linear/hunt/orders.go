//go:build linux

package hunt

import (
	"fmt"
	"time"
)

// orders say what to hunt. The flags of the test explain them.
type orders struct {
	Seed      uint64
	Faults    string
	Except    string
	Cluster   string
	Single    bool
	NoBrokers bool
	Round     int
	Passes    int
	Shard     shard
	Duration  time.Duration
	First     bool
	Commit    string
	Apache    bool
	Keep      string

	// Sabotage is set if the hunt draws from faults that break its own rules, to test its checks.
	Sabotage bool
	// Programs are built before the hunt enters its sandbox.
	Programs programs
}

// command returns the command that repeats one round alone.
func (o orders) command(round int) string {
	command := fmt.Sprintf("YAKT_TIER=soak YAKT_SEED=%d go test -v -timeout 0 ./integration/linear/hunt -run TestHunt -round %d",
		o.Seed, round)
	add := func(wanted bool, flag string) {
		if wanted {
			command += " " + flag
		}
	}
	add(o.Faults != "", "-faults "+o.Faults)
	add(o.Except != "", "-except "+o.Except)
	add(o.Cluster != "", "-cluster "+o.Cluster)
	add(o.Single, "-single")
	add(o.NoBrokers, "-no-brokers")
	add(o.Commit != "", "-commit "+o.Commit)
	add(o.Apache, "-apache")
	return command
}
