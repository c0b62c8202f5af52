// Package upstream runs Apache Kafka's own integration tests, unchanged, with YAKt as their
// controller. The tests come from Maven's test jars, and a Java agent makes the exchange.
// docs/internals/tested.md has the results, and says what the agent replaces.
//
//	YAKT_UPSTREAM=all go test -v -timeout 0 ./integration/upstream -run Suite -out /tmp/upstream
//
// YAKT_UPSTREAM selects the tests:
//
//	all          the classes of classes.txt
//	slice        some tests of quick.txt, which -seed chooses; CI runs this
//	others       the classes that start a cluster and that classes.txt lacks
//	NAME,...     classes, or tests as CLASS#METHOD
//	defects      for TestDeliberateDefectsFailTheSuite
//
// The same command with the same -out continues a run. In that folder, yakt.jsonl has a line for
// each test, and the folder yakt has the stack and YAKt's log of each failure. A failure that
// known.txt does not explain is repeated once (again.jsonl). Except in a slice, each test that still
// fails also runs with Apache's controller (apache.jsonl).
//
// The tests need what package apache needs, and javac. They listen on all interfaces and name hosts
// such as example.com, so they only run in a network namespace of their own, made by unshare and ip.
package upstream
