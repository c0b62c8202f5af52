// Package upstream runs Apache Kafka's own integration tests, unchanged, with YAKt as their
// controller. The tests come from Maven's test jars, and a Java agent makes the exchange.
// docs/design/tested.md summarizes the results.
//
//	YAKT_TIER=soak go test -v -timeout 0 ./integration/upstream -run '^TestSuite$' -out /tmp/upstream
//
// The flag -tests selects Apache's tests:
//
//	controller   the classes of classes.txt; this is the default, and the part upstream of the soak
//	quick        the tests of quick.txt, which are among those
//	others       the classes that start a cluster and that classes.txt lacks
//	NAME,...     classes, or tests as CLASS#METHOD
//
// The same command with the same -out continues a run. In that folder, yakt.jsonl has a line for
// each test, and the folder yakt has the stack and YAKt's log of each failure. A failure that
// known.txt does not explain is repeated once (again.jsonl). Each test that still
// fails also runs with Apache's controller (apache.jsonl).
//
// The tests need what package apache needs, and javac. They listen on all interfaces and name hosts
// such as example.com, so they only run in a network namespace of their own, made by unshare and ip.
//
// The tests of quotas need an idle machine with either controller, because a slow producer is never throttled.
//
// A test that is expected to fail must fail at an assertion that known.txt lists, by its line and its text. The test then
// continues, unless it needs a JVM in the controller. Any other failure counts, so a different error text cannot hide a
// wrong result. A test passes only if YAKt has started and had an active controller, and Apache's controller has not run.
//
// # Results with Kafka 4.4.0
//
// The classes of "controller" have 1,078 tests. Of these, 61 never use the controller, and 159 only repeat a test with combined
// nodes. The classes of "others" have 1,137 tests, and take about an hour. Tests that Apache marks as flaky are left out.
//
//	controller  others
//	       858     992  tests with YAKt as their controller
//	       777     974  passed
//	        33       1  failed: the error code is right, but the test compares the message
//	        13          failed: the test loads a Java plug-in into the controller
//	        10          failed: the test inspects objects, metrics or files inside Apache's controller
//	                13  failed: the test needs a JVM in the controller
//	        12          failed: kraft.version is always 1
//	         6          failed: the test expects a refusal of a client or tool that YAKt serves
//	         2          failed: YAKt refuses configs for its id that it would not apply
//	         3          failed: the test needs the unreleased metadata.version 4.5-IV0
//	                 4  failed: the test needs a combined node
//	         2          failed with Apache's controller too
//
// # What the agent replaces
//
// The agent changes a few of Kafka's methods as they are loaded, and no test class:
//
//   - ControllerServer starts and stops a YAKt process, with the same properties, ports, cluster id, features and users.
//     If YAKt exits unexpectedly, the test fails.
//   - Test utilities that read or write the controller's internal objects, such as its offset, ACLs and configs, send a
//     request to YAKt instead. Any other use of these objects fails.
//   - If a test stops only a controller's replication, the whole process stops.
//   - If a test chooses a voter's directory id, it gets the id that YAKt has chosen.
//   - The unreleased metadata.version 4.5-IV0 becomes 4.4-IV2.
//   - A combined node becomes two nodes. The variant is skipped if the test has another one with separate nodes.
//   - If a principal builder or a subclass of StandardAuthorizer defines a test's users, the controller gets
//     StandardAuthorizer and super.users. The brokers keep the plug-ins.
package upstream
