// Package oddrequests checks that no request harms more than itself. Its tests send the built program
// each request in each version that it serves, directly and inside an Envelope, with odd values in each
// field. docs/internals/simulation.md explains how to run them.
//
//	oddrequests_test.go  the flags and the tests
//	rounds_test.go       a series of odd requests to one controller
//	cases_test.go        the list of all combinations of a version, a field and an odd value
//	values_test.go       the odd values of each type
//	plausible_test.go    the valid request of each API, from which its odd ones are made
//	encoding_test.go     the bytes of requests, also those that kmsg refuses to write
//	cluster_test.go      a controller with brokers and topics
//	checks_test.go       what counts as a finding
//	panics_test.go       a build with a deliberate panic, which must fail only its requests
package oddrequests
