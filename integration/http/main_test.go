// Package http tests the HTTP routes of the built program, also beside Kafka clients.
//
//	docs_test.go     runs the commands of docs/reference/http.md, the README and testdata/session.txt
//	openapi_test.go  runs the examples of /openapi.json
//	v1_test.go       changes on a standby, with the permissions of the caller
//	acls_test.go quotas_test.go configs_test.go    their routes, with odd names and mistakes
//	users_test.go features_test.go reassignments_test.go    their routes, with mistakes and permissions
//	validation_test.go validateOnly answers like the change, and stores nothing
//	warnings_test.go rules that never apply get a warning and a note
//	routes_test.go   invalid requests, read-only nodes, nodes without HTTP
//	access_test.go   each API and each route with each kind of credential
//	issuer_test.go   tokens for it
//	original_test.go the requests of the original Python YAKt
//	roundtrip_test.go brokers and partitions that are sent back as a route has returned them
//	interop_test.go  changes by HTTP are visible to Kafka clients at once, and the reverse
//	changes_test.go  replaying broker_mgmt and client_mgmt gives the state of get_metadata
//	replica_test.go  the client that replays these changes
//	kill_test.go     acknowledged changes survive kill -9
//	failover_test.go changes at a standby ride out kills of the leader
//	load_test.go     mixed reads and writes of 64 clients
//	web_test.go      sends requests and reads responses
//
// The test that generates requests from /openapi.json is in integration/apache, because it needs Python.
package http

import (
	"os"
	"testing"

	"yakt/integration/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
