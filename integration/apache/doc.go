// Package apache tests the built yakt binary with the unmodified brokers and tools of Apache Kafka.
//
//	kafka.go       downloads Kafka's jars through Maven, once per version
//	java.go        starts a JVM for one tool or one server
//	archive.go     lets JVMs start faster
//	toolbox.go     runs many tools in one JVM
//	broker.go      formats, starts, watches and stops a broker
//	controller.go  starts Apache's own controller, for comparisons
//	controllers.go starts three controllers of YAKt or Apache, for benchmarks
//
// Every test that starts a JVM belongs to the long suites (YAKT_LONG=1).
//
// The tests need Java 17, and mvn for the download. Those of librdkafka and /openapi.json need
// python3 with venv and pip. A test that lacks something is skipped with a message. With
// YAKT_REQUIRE_APACHE=1 it fails instead.
//
// Kafka and librdkafka stay in the directory YAKT_KAFKA_CACHE, by default in the user's cache
// directory. pip installs librdkafka and schemathesis there, into virtual environments.
//
// # Tests that run on demand
//
// Set the variable, and run the test in parentheses:
//
//	go test -timeout 3h ./integration/apache -run TEST
//
// Migrations:
//
//   - YAKT_ROLLING=all (RollingRestart): a rolling migration of every kind of cluster. A name selects one.
//   - YAKT_ORDER=all (WrongOrders): a migration in each of five wrong orders. A number selects one, which CI takes from its seed.
//   - YAKT_MIGRATE=all (ClusterMoves): an offline migration of every kind of cluster.
//   - YAKT_OLDER=all (OlderRelease): a short offline migration of each older release. A number selects one, which CI takes from
//     its seed.
//   - YAKT_NAMESPACES=1 (PlainWithoutTLS): a migration with PLAIN between network namespaces. It needs root.
//   - YAKT_COMBINED=all YAKT_ROUNDS=5 (CombinedNodes): each kind of cluster of combined nodes, with that many take-overs and
//     rollbacks.
//   - YAKT_MISHAP=all (ElectionSurvives): the migration of combined nodes with each fault at each step. A name selects one.
//     Network cuts need root.
//   - YAKT_KAFKA39=all (Kafka39MovesToYakt): a cluster of Kafka 3.9 that gets a shadow, moves to YAKt and is upgraded, with and
//     without TLS and SASL. A name selects one.
//
// Failures:
//
//   - YAKT_KILLS=50 (KilledController|TheirControllers): that many kills of controllers.
//   - YAKT_SILENCES=30 (SilentControllers): that many freezes and network partitions.
//   - YAKT_LIVES=10m (RestartedBrokers): kills of brokers for that long.
//   - YAKT_DISKS=all (ReimagedBroker): a broker on a new disk, with and without ELR. A number selects one.
//   - YAKT_RETURNS=all (BestLogLeads): three crashed brokers that return in each order, and the loss without unclean recovery
//     and with Apache's controller. A number selects one order.
//   - YAKT_HUNG_DISK=25m (WatchingSpares): one of a broker's two disks hangs for that long, with open pages and five failovers.
//     It needs root.
//   - YAKT_LOG_RECOVERY=150s (SlowLogRecovery): three crashed brokers, of which the one with all records needs that long to
//     recover its logs. It needs Linux.
//
// The balancer and the policies:
//
//   - YAKT_OUTAGES=1 (WriteOutages): how long a hung disk, an unreachable leader and a careless rolling restart stop clients,
//     under Apache's controller, with the policies, and with an operator whom the alerts page. It prints a table after an hour.
//     A subtest such as WriteOutages/policies/hung-disk runs one row. It needs root, and prometheus on the PATH or in
//     YAKT_PROMETHEUS.
//   - YAKT_LEADERS=1 (LeadersReturn): how soon and how gently the leaders of 1,000 partitions return after a rolling restart,
//     under both controllers. It needs root.
//   - YAKT_BALANCE=all (Balancer): each of five goals with a killed controller. A number selects one, which CI takes from its
//     seed.
//   - YAKT_NAMESPACES=1 (NoRepairBegins): outages in which no policy may act. It needs root.
//   - YAKT_UNATTENDED=1 (Unattended): half an hour of policies on small disks that fill, and then a broker in a crash loop.
//     A duration such as 5m replaces the half hour. It needs root on Linux, and 1 GiB for the disks.
//
// Brokers and clients:
//
//   - YAKT_BROKERS=all (OlderBrokers): a broker of each older version.
//   - YAKT_CLIENTS=all (ClientLibraries): seven client libraries that bootstrap at a standby, across a failover and a stop of all
//     brokers. A name selects one, and KafkaJS needs npm. With YAKT_ROUTE=all, they also connect from another network
//     namespace (direct) and through a forwarded port (forwarded); both need root.
//   - YAKT_CLIENTS=all (NoLibrdkafkaConsumer): 500 starts of a librdkafka consumer.
//
// The shadow:
//
//   - YAKT_SHADOW=20m (Shadow): a shadow beside three of Apache's controllers, through kills and reassignments for that long,
//     and a migration beside a shadow.
//   - YAKT_LONG=1 YAKT_INCIDENTS=1 (ReportPredicts): a clean restart, an unclean election, an empty disk and a crash, first with
//     a shadow and then under YAKt. The shadow's report must predict what YAKt does.
package apache
