// Package oddrequests checks that no request harms more than itself. Its tests send the built program
// each request in each version that it serves, directly and inside an Envelope, with odd values in each
// field. Some cases also get damaged bytes, or an odd client id or principal.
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
//	largest_test.go      the largest requests of each API, and the memory that they take
//	largest_fill_test.go how such a request is made
//	largest_http_test.go the same for the routes of HTTP
//	largest_real_test.go the largest requests of brokers and tools, which must succeed
//
// # Rounds
//
// A round sends 2,000 cases to a new controller, restarts it, and repeats a quarter of them. Every second round has an
// authorizer.
//
//	YAKT_TIER=soak YAKT_SEED=7 go test -v -timeout 0 ./integration/oddrequests -run KafkaReplays
//	YAKT_SEED=7 go test ./integration/oddrequests -run TestOddRequests -round 3           # repeat a finding
//	go test ./integration/oddrequests -run TestOddRequests -duration 1m -commit COMMIT    # or -program FILE
//
// The gate sends a few hundred cases. The soak runs rounds for twenty minutes.
//
// A round fails, and prints the command that repeats it, if:
//
//   - the process ends, catches a panic or logs an ERROR;
//   - a response is malformed, or a request that the protocol allows gets none;
//   - the controller no longer commits a change, serves its HTTP pages or starts again;
//   - in the soak, Kafka's own code cannot replay and apply the log of the round.
//
// # The largest requests
//
// This prints the peak of the controller's resident memory after each request. It also accepts -commit and -program.
//
//	YAKT_TIER=soak go test -v -timeout 0 ./integration/oddrequests -run Largest
//
// # Limits
//
// The test uses one controller and one connection without TLS or SASL, so DescribeDelegationToken is always refused. It never
// changes a listener's port, because the controller would connect to it. It allows the ERROR about a broker whose metadata log
// is ahead, which a Fetch with an odd offset rightly causes. The replay omits broker configs, because the forwarding broker
// validates them.
package oddrequests
