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
// The tests need Java 17, and mvn for the download. Those of librdkafka and /openapi.json need
// python3 with venv and pip. A test that lacks a program is skipped with a message. With
// YAKT_REQUIRE_APACHE=1 it fails instead. Network faults and small or hung disks need root.
//
// Kafka and librdkafka stay in the directory YAKT_KAFKA_CACHE, by default in the user's cache
// directory. pip installs librdkafka and schemathesis there, into virtual environments.
//
// # The gate
//
// Four tests belong to the gate: serving with TLS and SASL, a broker's crash, a controller's failover, and a take-over with its
// rollback. They need only the current release of Kafka, and no root.
//
//	YAKT_TIER=gate go test ./integration/apache
//
// # The soak
//
// Each other test names its part of the soak in its first statement. Its variants are subtests, and -run chooses among them.
// With -short, the tests that repeat a fault for many minutes do so only a few times.
//
//	YAKT_TIER=soak go test -v -timeout 1h ./integration/apache -run RollingRestartMoves/Static5
//	YAKT_TIER=soak go test -v -short ./integration/apache -run KilledController
//
// These are the parts:
//
//	brokers             brokers with clients, listeners, security, changes of the quorum and a restore
//	tools               Kafka's tools against both controllers, Kafka's readers of a log, and /openapi.json
//	clients             seven client libraries that bootstrap at a standby, on three routes; needs npm
//	bootstrap           producers, consumers and admin clients of seven libraries while no broker serves; needs npm
//	versions            each older release of Kafka, each metadata.version, and the upgrade from Kafka 3.9
//	migrations          a rolling migration of each kind of cluster, the manual's steps, and Kafka's scripts
//	migration_orders    migrations in wrong orders, and old controllers that return
//	offline_migrations  a migration of each kind of cluster with stopped controllers
//	combined            migrations of combined nodes, also with each fault at each step
//	shadow              a shadow through failures, and whether its report predicts what YAKt does
//	failovers           killed, frozen and isolated controllers
//	crashes             killed brokers, lost disks and cut logs; transactions under faults
//	policies            the balancer's goals, the policies, and outages in which no policy may act
//	unattended          half an hour of policies on disks that fill; needs 1 GiB of memory for them
//	outages             how long broken links and a careless rolling restart stop clients; needs prometheus
//	disk_outages        the same for hung disks
//	hung_disk           what YAKt's queries cost a broker whose disk hangs for 25 minutes
//	leaders             how the leaders of 1,000 partitions return after a rolling restart
package apache
