// Package hunt looks for half-faults: machines that work in part, and copies of their disks. It also
// plays the operator. Each round causes two faults, or one fault and one operation, in a cluster of
// three controllers and two Apache brokers, and judges the consequences. No check knows a particular
// fault. See docs/internals/simulation.md.
//
// What to play:
//
//	hunt_test.go     the hunt as a test, and its flags
//	orders.go        what those flags ask for
//	hunt.go          one cluster after another, and what is kept of a finding
//	schedule.go      from a seed to the rounds
//	plan.go          one such round, and which faults can meet in it
//	kind.go          the traits of faults and operations
//	faults.go        the kinds of faults
//	copies.go        the faults that use snapshots of volumes
//	operations.go    the operator's planned work
//	volumes.go       older and emptied volumes, and their remedies
//	round.go         the steps of a round
//	remedies.go      the operator follows `yakt status`
//
// What to demand:
//
//	checks.go        the promises, and how long to wait for them
//	soundness.go     which servers have to work during the faults
//	demands.go       what a cluster has to reach
//	steady.go        what it has to keep
//	review.go        what must never happen
//	ledger.go        acknowledged changes, and what each server shows of them
//	tally.go         how often each check was applied or skipped
//	outages.go       the table of times without a change
//
// The world in which that happens:
//
//	sandbox.go       the namespaces in which a hunt runs
//	layout.go        the ways to set up a cluster
//	cluster.go       starts controllers, brokers and clients
//	machine.go       one server with its disk and clock
//	settings.go      the files and flags of servers
//	certificates.go  the stores for TLS
//	names.go         the name server
//	proxy.go         the proxy in front of a controller
//	clients.go       writers and readers of the ledger
//	records.go       the producer
//	commands.go      runs YAKt's commands
//	health.go        asks for the status, and whether a node can stop
//	journal.go       the logs of the servers and of the hunt
//	watch.go         a clock that stands still while the machine stalls
//
// It needs Linux and root, and runs only with YAKT_HUNT=1.
package hunt
