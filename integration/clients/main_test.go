// Package clients tests the built program with Go clients and single requests, without a JVM.
//
//	clients_test.go        topics and metadata through kgo and kadm
//	dummies_test.go        the brokers of --dummy-brokers
//	reach_test.go          which nodes a client sees, and a client that reaches only the controller
//	acls_test.go           ACLs through kadm
//	secure_test.go         clients with credentials, at a secure quorum
//	firstusers_test.go     the users of a new cluster
//	configs_test.go        configs of topics and brokers
//	reassignments_test.go  reassignments and leader elections
//	transactions_test.go   topics that need a metadata transaction
//	settings_test.go       the effect of each key of the properties file
//	recovery_test.go       the wait of an unclean recovery, and the advice that ends it
//	unread_test.go         clients that request much and read nothing
//	program_test.go        the command: start, stop, refusals, cluster id
package clients

import (
	"os"
	"testing"

	"yakt/integration/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
