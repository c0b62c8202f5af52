package apache

// toolClasses maps Kafka's scripts to their Java classes.
var toolClasses = map[string]string{
	"kafka-broker-api-versions":    "org.apache.kafka.tools.BrokerApiVersionsCommand",
	"kafka-client-metrics":         "org.apache.kafka.tools.ClientMetricsCommand",
	"kafka-cluster":                "org.apache.kafka.tools.ClusterTool",
	"kafka-configs":                configsTool,
	"kafka-console-consumer":       consumerTool,
	"kafka-console-share-consumer": "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
	"kafka-consumer-groups":        "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
	"kafka-delete-records":         "org.apache.kafka.tools.DeleteRecordsCommand",
	"kafka-features":               featuresTool,
	"kafka-get-offsets":            "org.apache.kafka.tools.GetOffsetShell",
	"kafka-groups":                 "org.apache.kafka.tools.GroupsCommand",
	"kafka-leader-election":        electionTool,
	"kafka-log-dirs":               "org.apache.kafka.tools.LogDirsCommand",
	"kafka-metadata-quorum":        "org.apache.kafka.tools.MetadataQuorumCommand",
	"kafka-producer-perf-test":     perfProducer,
	"kafka-reassign-partitions":    reassignTool,
	"kafka-share-groups":           "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
	"kafka-streams-groups":         "org.apache.kafka.tools.streams.StreamsGroupCommand",
	"kafka-topics":                 topicsTool,
	"kafka-transactions":           "org.apache.kafka.tools.TransactionsCommand",
	"kafka-acls":                   "org.apache.kafka.tools.AclCommand",
}

// toolFiles holds the input files of the script's tools.
var toolFiles = map[string]string{
	"move.json":     `{"version":1,"partitions":[{"topic":"orders","partition":0,"replicas":[102,101]}]}`,
	"generate.json": `{"version":1,"topics":[{"topic":"one"}]}`,
	"five.json":     `{"version":1,"partitions":[{"topic":"records","partition":0,"offset":5}]}`,
}

// refusalText matches the reason why kafka-features could not change a feature.
const refusalText = `[.] [A-Z].*`

// bothBrokersUp removes everything that it creates, so that the test can run it again.
var bothBrokersUp = []step{
	{run: "kafka-cluster cluster-id @broker"},
	{run: "kafka-cluster cluster-id @controller"},
	{run: "kafka-cluster list-endpoints @broker", until: "PORT102"},
	{run: "kafka-cluster list-endpoints @controller"},
	{run: "kafka-cluster unregister @broker --id 103"},
	{run: "kafka-broker-api-versions @broker",
		shuffled: true},
	{run: "kafka-features @broker describe", ignore: `Epoch: \d+`},
	{run: "kafka-features @controller describe", ignore: `Epoch: \d+`},
	{run: "kafka-features @broker upgrade --feature transaction.version=2"},
	{run: "kafka-features @broker upgrade --feature transaction.version=1", ignore: refusalText},
	{run: "kafka-features @broker downgrade --feature transaction.version=1 --feature group.version=0 --dry-run"},
	{run: "kafka-features @broker downgrade --feature transaction.version=1"},
	{run: "kafka-features @controller describe", ignore: `Epoch: \d+`},
	{run: "kafka-features @controller upgrade --release-version 4.3", ignore: refusalText},
	{run: "kafka-features @controller disable --feature eligible.leader.replicas.version"},
	{run: "kafka-features @controller upgrade --feature eligible.leader.replicas.version=1"},
	{run: "kafka-features @controller disable --feature metadata.version", ignore: refusalText},
	{run: "kafka-features @controller downgrade --release-version 4.2", ignore: refusalText},
	{run: "kafka-features @controller downgrade --feature metadata.version=29 --unsafe", ignore: refusalText},
	{run: "kafka-features @controller downgrade --feature kraft.version=0", ignore: refusalText},
	{run: "kafka-features @controller upgrade --feature kraft.version=1"},
	{run: "kafka-features @controller upgrade --feature none.such=1", ignore: refusalText},
	{run: "kafka-features @broker upgrade --feature transaction.version=2"}, // as at the start
	{run: "kafka-metadata-quorum @broker describe --status",
		ignore: `(HighWatermark|LeaderEpoch): +\d+|{"id": 10[12],`},
	{run: "kafka-metadata-quorum @controller describe --status",
		ignore: `(HighWatermark|LeaderEpoch): +\d+|{"id": 10[12],`},
	{run: "kafka-metadata-quorum @broker describe --replication", ignore: `UUID\t\d+ +\t\d+ +`, sorted: true},
	{run: "kafka-metadata-quorum @controller describe --replication --human-readable",
		ignore: `UUID\t\d+ +\t\d+ +|\d+ ms ago +`, sorted: true},

	{run: "kafka-topics @broker --create --topic orders --replica-assignment 101:102,102:101 " +
		"--config retention.ms=7777777"},
	{run: "kafka-topics @broker --create --topic orders --partitions 1"},
	{run: "kafka-topics @broker --create --topic orders --partitions 1 --if-not-exists"},
	{run: "kafka-topics @broker --create --topic or/ders --partitions 1"},
	{run: "kafka-topics @broker --create --topic wide --partitions 1 --replication-factor 3"},
	{run: "kafka-topics @broker --create --topic nowhere --replica-assignment 103"},
	{run: "kafka-topics @broker --create --topic unset --config min.insync.replicas=0"},
	{run: "kafka-topics @broker --create --topic one"},
	{run: "kafka-topics @broker --describe --topic orders", until: "Isr: 102,101"},
	{run: "kafka-topics @broker --describe --topic one", until: "PartitionCount: 1", ignore: `10\d`},
	{run: "kafka-topics @broker --list --exclude-internal", until: "one"},
	{run: "kafka-topics @broker --describe --topics-with-overrides --exclude-internal", sorted: true},
	{run: "kafka-topics @broker --describe --under-replicated-partitions"},
	{run: "kafka-topics @broker --describe --at-min-isr-partitions --exclude-internal", sorted: true, ignore: `10\d`},
	{run: "kafka-topics @broker --describe --topic missing"},
	{run: "kafka-topics @broker --alter --topic orders --partitions 3 --replica-assignment 101:102,102:101,101"},
	{run: "kafka-topics @broker --alter --topic orders --partitions 3 --replica-assignment 101:102,102:101,101:102"},
	{run: "kafka-topics @broker --describe --topic orders", until: "Partition: 2"},
	{run: "kafka-topics @broker --alter --topic orders --partitions 2"},
	{run: "kafka-topics @broker --alter --topic missing --partitions 2"},

	{run: "kafka-configs @broker --alter --entity-type topics --entity-name orders " +
		"--add-config segment.ms=8888888,cleanup.policy=[compact,delete] --delete-config retention.ms"},
	{run: "kafka-configs @broker --alter --entity-type topics --entity-name orders --add-config segment.ms=never"},
	{run: "kafka-configs @broker --alter --entity-type topics --entity-name missing --add-config segment.ms=8888888"},
	{run: "kafka-configs @broker --describe --entity-type topics --entity-name orders", until: "compact,delete"},
	{run: "kafka-configs @broker --describe --all --entity-type topics --entity-name orders",
		until: "compact,delete", sorted: true},
	{run: "kafka-configs @broker --describe --entity-type topics --entity-name missing"},
	{run: "kafka-configs @broker --alter --entity-type brokers --entity-name 101 --add-config background.threads=11"},
	{run: "kafka-configs @broker --alter --entity-type brokers --entity-name 101 --add-config node.id=7"},
	{run: "kafka-configs @broker --alter --entity-type brokers --entity-default " +
		"--add-config log.index.interval.bytes=5000"},
	{run: "kafka-configs @broker --describe --entity-type brokers --entity-default", until: "log.index.interval.bytes"},
	{run: "kafka-configs @broker --describe --entity-type brokers", sorted: true},
	{run: "kafka-configs @broker --describe --all --entity-type brokers --entity-name 101",
		sorted: true, until: "background.threads=11"},
	{run: "kafka-configs @broker --alter --entity-type brokers --entity-name 101 --delete-config background.threads"},
	{run: "kafka-configs @broker --alter --entity-type brokers --entity-default " +
		"--delete-config log.index.interval.bytes"},
	{run: "kafka-configs @broker --alter --entity-type broker-loggers --entity-name 101 " +
		"--add-config kafka.log.LogCleaner=DEBUG"},
	{run: "kafka-configs @broker --alter --entity-type broker-loggers --entity-name 101 " +
		"--delete-config kafka.log.LogCleaner"},
	{run: "kafka-configs @broker --alter --entity-type groups --entity-name readers " +
		"--add-config consumer.session.timeout.ms=50000"},
	{run: "kafka-configs @broker --alter --entity-type groups --entity-name readers " +
		"--add-config streams.num.warmup.replicas=3"},
	{run: "kafka-configs @broker --alter --entity-type groups --entity-name readers " +
		"--add-config streams.assignor.name=made-up"},
	{run: "kafka-configs @broker --describe --entity-type groups --entity-name readers", until: "replicas=3"},
	{run: "kafka-configs @broker --describe --all --entity-type groups --entity-name readers",
		until: "warmup.replicas=3", sorted: true},
	{run: "kafka-configs @broker --describe --entity-type groups", until: "replicas=3"},
	{run: "kafka-configs @broker --alter --entity-type groups --entity-name readers " +
		"--delete-config consumer.session.timeout.ms,streams.num.warmup.replicas"},
	{run: "kafka-client-metrics @broker --alter --name slow --metrics org.apache.kafka --interval 10000"},
	{run: "kafka-client-metrics @broker --list", until: "slow"},
	{run: "kafka-client-metrics @broker --describe --name slow"},
	{run: "kafka-client-metrics @broker --delete --name slow"},
	{run: "kafka-configs @broker --alter --entity-type users --entity-name alice --add-config producer_byte_rate=1024"},
	{run: "kafka-configs @broker --alter --entity-type users --entity-name alice --add-config producer_byte_rate=0"},
	{run: "kafka-configs @broker --alter --entity-type users --entity-name alice " +
		"--add-config SCRAM-SHA-512=[iterations=8192,password=secret]"},
	{run: "kafka-configs @broker --alter --entity-type users --entity-name bob " +
		"--add-config SCRAM-SHA-256=[iterations=20000,password=secret]"},
	{run: "kafka-configs @broker --alter --entity-type users --entity-name bob --delete-config SCRAM-SHA-256"},
	{run: "kafka-configs @broker --alter --entity-type users --entity-default --entity-type clients " +
		"--entity-name app --add-config request_percentage=50.5"},
	{run: "kafka-configs @broker --alter --entity-type ips --entity-name 192.0.2.1 " +
		"--add-config connection_creation_rate=10"},
	{run: "kafka-configs @broker --alter --entity-type clients --entity-default " +
		"--add-config controller_mutation_rate=1000"},
	{run: "kafka-configs @broker --describe --entity-type users --entity-name alice",
		until: "SCRAM credential configs for user-principal 'alice' are SCRAM-SHA-512=iterations=8192"},
	{run: "kafka-configs @broker --describe --entity-type users", sorted: true},
	{run: "kafka-configs @broker --describe --entity-type users --entity-type clients",
		until: "request_percentage=50.5"},
	{run: "kafka-configs @broker --describe --entity-type clients", until: "controller_mutation_rate=1000"},
	{run: "kafka-configs @broker --describe --entity-type ips", until: "connection_creation_rate=10"},
	{run: "kafka-configs @broker --alter --entity-type users --entity-name alice --delete-config producer_byte_rate"},
	{run: "kafka-configs @broker --alter --entity-type users --entity-name alice --delete-config SCRAM-SHA-512"},
	{run: "kafka-configs @broker --alter --entity-type users --entity-default --entity-type clients " +
		"--entity-name app --delete-config request_percentage"},
	{run: "kafka-configs @broker --alter --entity-type ips --entity-name 192.0.2.1 " +
		"--delete-config connection_creation_rate"},
	{run: "kafka-configs @broker --alter --entity-type clients --entity-default " +
		"--delete-config controller_mutation_rate"},
	{run: "kafka-configs @broker --describe --entity-type users", gone: "alice"},
	{run: "kafka-configs @controller --describe --entity-type brokers --entity-name 1"},
	{run: "kafka-configs @controller --describe --entity-type brokers --entity-default", until: "min.insync.replicas"},
	{run: "kafka-configs @controller --describe --entity-type topics --entity-name orders", sorted: true},

	{run: "kafka-topics @broker --create --topic records --replica-assignment 102"},
	{run: "kafka-producer-perf-test @broker --topic records --num-records 30 --payload-monotonic --throughput -1",
		ignore: `, \d+\.\d.*`},
	{run: "kafka-get-offsets @broker --topic records", until: "records:0:30"},
	{run: "kafka-delete-records @broker --offset-json-file @files/five.json"},
	{run: "kafka-get-offsets @broker --topic-partitions records:0 --time earliest", until: "records:0:5"},
	{run: "kafka-console-consumer @broker --topic records --group classic --from-beginning --max-messages 25 " +
		"--timeout-ms 60000"},
	{run: "kafka-console-consumer @broker --topic records --group newer --from-beginning --max-messages 25 " +
		"--timeout-ms 60000 --command-property group.protocol=consumer"},
	{run: "kafka-consumer-groups @broker --list --state --type", sorted: true, until: "classic"},
	{run: "kafka-groups @broker --list", sorted: true},
	{run: "kafka-consumer-groups @broker --describe --group newer --offsets", until: "records"},
	{run: "kafka-consumer-groups @broker --describe --group newer --state", ignore: `BROKER10\d +\(10\d\) +`},
	{run: "kafka-consumer-groups @broker --describe --all-groups --members", sorted: true},
	{run: "kafka-consumer-groups @broker --reset-offsets --group classic --topic records --to-earliest --dry-run"},
	{run: "kafka-consumer-groups @broker --reset-offsets --group classic --topic records --to-earliest --execute"},
	{run: "kafka-consumer-groups @broker --describe --group classic", until: "25"},
	{run: "kafka-consumer-groups @broker --delete-offsets --group newer --topic records"},
	{run: "kafka-consumer-groups @broker --delete --group classic --group newer"},
	{run: "kafka-consumer-groups @broker --describe --group classic", until: "GroupIdNotFoundException"},
	{run: "kafka-configs @broker --alter --entity-type groups --entity-name shared " +
		"--add-config share.auto.offset.reset=earliest"},
	{run: "kafka-configs @broker --describe --entity-type groups --entity-name shared", until: "earliest"},
	{run: "kafka-console-share-consumer @broker --topic records --group shared --max-messages 25 --timeout-ms 60000"},
	{run: "kafka-share-groups @broker --list", until: "shared"},
	{run: "kafka-share-groups @broker --describe --group shared", until: "records"},
	{run: "kafka-share-groups @broker --delete --group shared"},
	{run: "kafka-configs @broker --alter --entity-type groups --entity-name shared " +
		"--delete-config share.auto.offset.reset"},
	{run: "kafka-streams-groups @broker --list"},
	{run: "kafka-transactions @broker list"},
	{run: "kafka-transactions @broker describe-producers --topic records --partition 0", ignore: `(?m)^\d.*`},
	{run: "kafka-log-dirs @broker --describe --broker-list 101,102 --topic-list records", ignore: `"size":\d+`},
	{run: "kafka-topics @broker --delete --topic records"},

	{run: "kafka-reassign-partitions @broker --generate --topics-to-move-json-file @files/generate.json " +
		"--broker-list 102",
		ignore: `10\d`},
	{run: "kafka-reassign-partitions @broker --reassignment-json-file @files/move.json --execute --throttle 10000000"},
	{run: "kafka-reassign-partitions @broker --list", until: "No partition"},
	{run: "kafka-configs @broker --describe --entity-type brokers --entity-name 101",
		until: "leader.replication.throttled.rate"},
	{run: "kafka-reassign-partitions @broker --reassignment-json-file @files/move.json --verify",
		until: "is completed"},
	{run: "kafka-reassign-partitions @broker --reassignment-json-file @files/move.json --cancel"},
	{run: "kafka-leader-election @broker --election-type preferred --topic orders --partition 0"},
	{run: "kafka-leader-election @broker --election-type preferred --topic orders --partition 0"},
	{run: "kafka-leader-election @broker --election-type unclean --topic orders --partition 0"},
	{run: "kafka-leader-election @broker --election-type preferred --topic missing --partition 0"},
	{run: "kafka-topics @broker --describe --topic orders", until: "Partition: 0\tLeader: 102"},

	{run: "kafka-topics @broker --delete --topic orders"},
	{run: "kafka-topics @broker --delete --topic one"},
	{run: "kafka-topics @broker --describe --topic one", until: "status 1"},
	{run: "kafka-topics @broker --describe --topic orders", until: "status 1"},
	{run: "kafka-topics @broker --list --exclude-internal"},
	{run: "kafka-topics @broker --delete --topic orders"},
	{run: "kafka-topics @broker --delete --topic orders --if-exists"},

	{run: "kafka-acls @broker --list"},
	{run: "kafka-acls @broker --add --allow-principal User:alice --allow-host 10.0.0.1 --allow-host 10.0.0.2 " +
		"--operation Read --topic orders", sorted: true},
	{run: "kafka-acls @broker --add --allow-principal User:bob --producer --consumer --topic or --group readers " +
		"--transactional-id tx --resource-pattern-type prefixed", sorted: true},
	{run: "kafka-acls @controller --add --deny-principal User:* --deny-host 0:0:0:0:0:0:0:1 --operation All --topic *"},
	{run: "kafka-acls @broker --add --allow-principal Group:ops --operation Alter --cluster"},
	{run: "kafka-acls @broker --add --allow-principal User:alice --operation DescribeTokens --user-principal User:bob"},
	{run: "kafka-acls @broker --list --topic orders", until: "10.0.0.2", sorted: true},
	{run: "kafka-acls @broker --add --allow-principal User:alice --allow-host 10.0.0.1 --operation Read " +
		"--topic orders"},
	{run: "kafka-acls @broker --list", until: "USER", sorted: true},
	{run: "kafka-acls @controller --list", until: "USER", sorted: true},
	{run: "kafka-acls @broker --list --principal User:bob", sorted: true},
	{run: "kafka-acls @broker --list --topic orders --resource-pattern-type match", sorted: true},
	{run: "kafka-acls @broker --remove --force --allow-principal User:alice --allow-host 10.0.0.1 --operation Read " +
		"--topic orders"},
	{run: "kafka-acls @broker --list --topic orders", gone: "10.0.0.1"},
	{run: "kafka-acls @broker --remove --force --topic orders --resource-pattern-type match"},
	{run: "kafka-acls @broker --remove --force --group readers --transactional-id tx --resource-pattern-type any"},
	{run: "kafka-acls @controller --remove --force --cluster --user-principal User:bob"},
	{run: "kafka-acls @broker --list", gone: "ResourcePattern"},
}

// oneBrokerDown runs while broker 102 is stopped. That broker has the only replica of the topic
// served-by-102.
var oneBrokerDown = []step{
	{run: "kafka-cluster list-endpoints @broker"},
	{run: "kafka-cluster list-endpoints @broker --include-fenced-brokers"},
	{run: "kafka-topics @broker --describe --topic served-by-102", until: "Leader: none"},
	{run: "kafka-topics @broker --describe --under-replicated-partitions --exclude-internal"},
	{run: "kafka-topics @broker --describe --unavailable-partitions --exclude-internal"},
	{run: "kafka-topics @broker --describe --under-min-isr-partitions --exclude-internal"},
	{run: "kafka-leader-election @broker --election-type preferred --topic served-by-102 --partition 0"},
	{run: "kafka-leader-election @broker --election-type unclean --topic served-by-102 --partition 0"},
	{run: "kafka-topics @broker --create --topic halved --replica-assignment 101:102"},
	{run: "kafka-topics @broker --describe --topic halved", until: "Isr: 101"},
	{run: "kafka-topics @broker --create --topic absent --replica-assignment 102"},
	{run: "kafka-topics @broker --create --topic spread --partitions 2 --replication-factor 2"},
	{run: "kafka-topics @broker --list --exclude-internal", until: "spread"},
	{run: "kafka-topics @broker --delete --topic halved"},
	{run: "kafka-topics @broker --delete --topic absent"},
	{run: "kafka-topics @broker --delete --topic spread"},
	{run: "kafka-topics @broker --list --exclude-internal", gone: "spread"},
}
