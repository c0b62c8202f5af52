// Package hunt looks for half-faults: machines that work in part, and copies of their disks. Each
// round causes two faults in a cluster of three controllers and two Apache brokers, and judges the
// consequences while the faults last. No check knows a particular fault. See docs/simulation.md.
//
//	hunt_test.go  the tests and their flags
//	hunt.go       one cluster after another, and what is kept of a finding
//	sandbox.go    the namespaces in which a hunt runs
//	schedule.go   from a seed to the faults of each round
//	faults.go     the kinds of faults
//	round.go      the steps of a round, and who is sound
//	checks.go     the promises
//	cluster.go    starts controllers, brokers and clients
//	machine.go    one server with its disk, clock and settings
//	journal.go    the logs of the servers and of the hunt
//	names.go      the name server
//	ledger.go     acknowledged changes, and what each server shows of them
//	clients.go    writers and readers of the ledger
//	records.go    the producer
//	outages.go    the table of times without a change
//	watch.go      a clock that stands still while the machine stalls
//
// It needs Linux and root, and runs only with YAKT_HUNT=1.
package hunt
