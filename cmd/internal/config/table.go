package config

// This file has the table of all settings, with one row for each. The parser, the flags with their help and the
// reference page docs/reference/settings.md come from it. A row reads like this:
//
//	{Key: "num.partitions", Value: number(&s.NumPartitions, 1, maxInt), Default: "1", Meaning: "..."}
//
// The key num.partitions takes a number from 1 to maxInt, which is stored in the field NumPartitions. values.go has
// number and the other types. Two forms store nothing, because other code reads the key from Settings.Properties:
// passedThrough accepts any text, and a field such as new(int) only has the text checked.
//
// The defaults are Apache Kafka's, unless the row or a comment says otherwise.

import (
	"math"
	"slices"
	"time"

	"yakt/controller/configs"
	"yakt/records"
)

// A row describes one setting. It has a key, a flag, or both.
type row struct {
	// Key is the name of the setting in the properties file.
	Key string
	// Flag is the flag as the help shows it, such as "-i, --node-id=ID".
	Flag string
	// Value parses a text for the setting, and stores the result.
	Value value
	// Default is the text that applies unless the key or the flag is set. It is parsed like any other.
	Default string
	// DefaultNote describes a default that depends on other settings, or that the package which reads the key applies.
	// In a Common row its text may only change with Revision, because controllers of different releases compare it.
	// It is only shown, and never parsed.
	DefaultNote string
	// Common says that all controllers should have the same value, because it changes what the active one decides or whom
	// it admits. The health checks compare these, and the defaults of topics and groups; see common.go.
	Common bool
	// Revision counts the releases that have changed the default of a Common row. Controllers compare only values of the
	// same revision, because equal files would otherwise seem to differ during a rolling upgrade.
	Revision int
	// Meaning explains the setting in Markdown, for the reference page and the help.
	Meaning string
}

// A section is a part of the table, and of the reference page.
type section struct {
	title string
	// intro is the paragraph before the rows on the reference page.
	intro string
	// guarded says that a typing error in one of the keys prevents the start, because security depends on them.
	guarded bool
	rows    []row
}

// These keys are also named outside the table. Kafka does not have those that begin with yakt.
const (
	// ControllersKey lists the principals of the other controllers.
	ControllersKey = "yakt.controller.principals"
	// PlaintextKey lets a listener with TLS accept plain text too.
	PlaintextKey = "yakt.accept.plaintext"
	// CleartextKey decides about passwords from other machines without TLS.
	CleartextKey = "yakt.allow.cleartext.passwords"
	// HealthKey sets a separate address for health checks.
	HealthKey = "yakt.health.address"
	// TokenKey sets the secret of delegation tokens.
	TokenKey = "delegation.token.secret.key"
	// MaxSessionKey sets the time after which a client has to authenticate again.
	MaxSessionKey = "connections.max.reauth.ms"

	// BrokerClientListenerKey names the brokers' listener to which the controller connects.
	BrokerClientListenerKey = "yakt.broker.client.listener.name"
	// IgnoredListenersKey names the brokers' listeners to which the controller never connects.
	IgnoredListenersKey = "yakt.broker.ignored.listener.names"
	// BrokerClientConfigKey names the file with the settings of TLS and SASL for that listener.
	BrokerClientConfigKey = "yakt.broker.client.config"
	// BrokerClientUnverifiedKey allows sending the credentials in that file to a broker that is not verified.
	BrokerClientUnverifiedKey = "yakt.broker.client.allow.unverified"
)

// LessSecurityFlag is the flag of Settings.AllowLessSecurity.
const LessSecurityFlag = "--allow-less-security"

const (
	// maxInt is the largest value of a Kafka config of the type int.
	maxInt = math.MaxInt32
	// maxLong is the largest value of a Kafka config of the type long.
	maxLong = math.MaxInt64
	// ms is the unit of the keys that end with .ms.
	ms = time.Millisecond
)

// table returns all sections in the order of the reference page. Their rows are bound to the fields of s, so a caller
// that only reads the table passes new(Settings).
func table(s *Settings) []section {
	return []section{
		nodeSection(s),
		listenerSection(s),
		quorumSection(s),
		newClusterSection(s),
		brokerSection(s),
		metadataLogSection(s),
		securitySection(s),
		tlsSection,
		saslSection,
		topicSection(),
		groupSection(),
	}
}

// rows returns the rows of all sections, bound to the fields of s.
func rows(s *Settings) (all []row) {
	for _, section := range table(s) {
		all = append(all, section.rows...)
	}
	return all
}

// nodeSection has the id, the data directory and the logging of a node.
func nodeSection(s *Settings) section {
	return section{title: "Node", rows: []row{
		{Key: "node.id", Flag: "-i, --node-id=ID", Value: number(&s.NodeID, 0, maxInt), Default: "1",
			Meaning: "Id of this node. It must be unique among all controllers and brokers."},
		{Key: "broker.id", Value: number(&s.inputs.brokerID, -1, maxInt), Default: "-1",
			Meaning: "Used if `node.id` is not set."},
		{Key: "process.roles", Value: value{kind: "controller", set: checkRoles}, Default: "controller",
			Meaning: "YAKt is only a controller."},
		{Flag: "-d, --data-dir=DIR", Value: text(&s.DataDir), DefaultNote: "yakt-data/ID",
			Meaning: "Data directory. An empty one starts a new cluster, unless other controllers are listed."},
		{Key: "metadata.log.dir", Value: passedThrough("directory"), Meaning: "Data directory."},
		{Key: "log.dirs", Value: passedThrough("list of directories"),
			Meaning: "If `metadata.log.dir` is not set, the first entry is the data directory."},
		{Key: "log.dir", Value: passedThrough("directory"), Meaning: "Used if `log.dirs` is not set."},
		{Flag: "--log-level=LEVEL", Value: choice(&s.LogLevel, "debug", "info", "warn", "error"), Default: "info",
			Meaning: "Lowest level to log: debug, info, warn or error."},
		{Key: "yakt.log.format", Flag: "--log-format=text|json", Value: choice(&s.LogFormat, "text", "json"),
			Default: "text", Meaning: "Log format. With json, the node prints nothing but its log, one object per line."},
	}}
}

// listenerSection has the addresses of a node, and its limits on connections. listeners.go reads the lists of listeners.
func listenerSection(s *Settings) section {
	return section{title: "Listeners", rows: []row{
		{Flag: "-a, --addr=HOST:PORT", Value: text(&s.Addr), Default: "127.0.0.1:5010",
			Meaning: "Address to listen on, for all protocols. Port 0 selects a free port."},
		{Flag: "--advertise=HOST:PORT", Value: text(&s.Advertise),
			DefaultNote: "usually this node's entry in controller.quorum.voters, otherwise -a",
			Meaning:     "Address advertised to brokers, clients and other controllers."},
		{Flag: "--listener-name=NAME", Value: text(&s.ListenerName), Default: "CONTROLLER",
			Meaning: "Name of the listener. It must match the first of the brokers' `controller.listener.names`."},
		{Key: "controller.listener.names", Value: passedThrough("list of names"), DefaultNote: "CONTROLLER",
			Meaning: "Names of this node's listeners. Controllers connect to each other on the first one."},
		{Key: "listeners", Value: passedThrough("list of NAME://HOST:PORT"), Meaning: "Addresses to listen on."},
		{Key: "advertised.listeners", Value: passedThrough("list of NAME://HOST:PORT"),
			DefaultNote: "see [Configuration](configuration.md#listeners)", Meaning: "Addresses advertised to other nodes."},
		{Key: protocolMapKey, Value: passedThrough("list of NAME:PROTOCOL"),
			Meaning: "Maps each listener to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."},
		{Flag: "--http=off|read|full", Value: choice(&s.HTTP, HTTPOff, HTTPRead, HTTPFull), Default: HTTPFull,
			Meaning: "Allowed HTTP requests: none, only reads, or all."},
		{Key: "yakt.http.host.names", Value: optional(list(&s.inputs.hostNames, "host names", parseHostName)),
			Meaning: "Additional host names that browsers may use for this node, such as a proxy's or an Ingress's."},
		{Key: HealthKey, Flag: "--health=HOST:PORT|off", Value: parsed(&s.Health, "HOST:PORT or off", parseHealth),
			DefaultNote: "only the probes, on 127.0.0.1, if clients need certificates",
			Meaning:     "Separate address for /livez, /readyz and /metrics, without authentication."},
		{Flag: "--list-controller=BOOL", Value: listing(&s.ListController),
			DefaultNote: "only until a real broker registers",
			Meaning:     "List the active controller in Metadata responses."},
		{Key: "yakt.list.controller.networks", Common: true, Value: optional(list(&s.ListControllerFor, "networks", parseNetwork)),
			Meaning: "Always [list it](configuration.md#admin-hosts-that-cannot-reach-the-brokers) for clients in these networks, " +
				"such as 10.1.0.0/16."},
		{Key: "yakt.client.listener.names", Common: true, Value: optional(list(&s.ClientListeners, "listener names", parseListenerName)),
			DefaultNote: "usually the brokers' inter-broker listener",
			Meaning:     "Broker listeners to advertise to [this node's clients](configuration.md#clients-of-a-controller)."},
		// Kafka allows 100 MiB, for produce requests. Requests to a controller stay far below
		// 8 MiB, and decoding takes a multiple of the request's size.
		{Key: "socket.request.max.bytes", Common: true, Value: number(&s.MaxFrameBytes, 1024, maxInt), Default: "8388608",
			Meaning: "Maximum request size. Requests must be smaller than 16 MiB even with a higher value."},
		// Kafka has no limit, but the store must never run out of file descriptors.
		{Key: "max.connections", Value: number(&s.MaxConnections, 1, maxInt), Default: "4096",
			Meaning: "Maximum number of Kafka connections. HTTP connections have a separate limit of the same size."},
		{Key: "max.connections.per.ip", Value: number(new(int), 0, maxInt),
			Meaning: "Maximum number of Kafka connections from one IP address."},
		{Key: "max.connections.per.ip.overrides", Value: optional(list(new([]string), "HOST:COUNT", parseConnectionOverride)),
			Meaning: "Overrides that limit for individual hosts."},
		{Key: "max.connection.creation.rate", Value: number(new(int), 0, maxInt),
			Meaning: "Maximum number of new Kafka connections per second."},
		{Key: "connections.max.idle.ms", Value: duration(&s.IdleTimeout, ms, math.MinInt64, maxLong),
			Default: "600000", Meaning: "Close Kafka connections that are idle for this long; -1: never. Idle HTTP connections close " +
				"after a minute."},
	}}
}

// quorumSection has the lists of controllers, from which members.go derives Peers and Voters, and the leader's timeout.
func quorumSection(s *Settings) section {
	return section{title: "Quorum", intro: "Precedence: `-e`, then the voters, then the bootstrap servers.", rows: []row{
		{Flag: "-e, --peers=ID/HOST:PORT,…", Value: parsed(&s.inputs.peersFlag, "list", pointer),
			Meaning: "The other controllers. A node with an empty data directory joins them. " +
				"Listing a controller's new address here approves the move."},
		{Flag: "--wait", Value: boolean(&s.Wait),
			Meaning: "With -e: wait for `yakt quorum add` instead of joining at once."},
		{Key: "controller.quorum.voters", Value: optional(list(&s.inputs.listedVoters, "ID@HOST:PORT", parseVoter)),
			Meaning: "All controllers. Nodes without data form a cluster together, or join it."},
		{Key: "controller.quorum.bootstrap.servers",
			Value:   optional(list(&s.inputs.bootstrapServers, "HOST:PORT", parseServer)),
			Meaning: "Controllers to contact in order to join the quorum."},
		{Key: "controller.quorum.auto.join.enable", Value: lenient(boolean(&s.inputs.autoJoin)), Default: "true",
			Meaning: "If false (Kafka's default), a node with bootstrap servers waits for `yakt quorum add`."},
		{Key: "controller.quorum.fetch.timeout.ms", Common: true, Value: duration(&s.LeaderTimeout, ms, 50, maxInt),
			DefaultNote: "1000 if it is silent, 2000 in the other cases",
			Meaning: "How long the active controller may be silent, cut off from the majority, " +
				"or blocked on its disk before it is replaced."},
	}}
}

// newClusterSection has what a new cluster starts with. Its flags take the place of `kafka-storage.sh format`.
func newClusterSection(s *Settings) section {
	return section{title: "New cluster", rows: []row{
		{Flag: "--standalone", Value: boolean(&s.Standalone),
			Meaning: "Start a new cluster with this node as the only voter, unless a bootstrap server or peer already belongs to a " +
				"cluster."},
		{Flag: "--cluster-id=ID", Value: parsed(&s.ClusterID, "text", parseClusterID), DefaultNote: "random",
			Meaning: "Id for a new cluster: any text of up to 255 bytes. The node refuses a directory with another cluster id."},
		{Flag: "--metadata-version=VERSION", Value: parsed(&s.MetadataVersion, "version", parseMetadataVersion),
			Default: records.DefaultMetadataVersion.String(),
			Meaning: "Kafka's metadata.version for a new cluster, up to " + records.LatestMetadataVersion.String() +
				". Kafka 4.0 brokers need 4.0-IV3 or lower."},
		{Flag: "--feature=NAME=LEVEL", Value: repeated(&s.inputs.featureFlags),
			Meaning: "Level of a feature for a new cluster, such as group.version=0, as for Kafka's format tool."},
		{Flag: "--add-scram=ENTRY|@FILE", Value: repeated(&s.inputs.addScramFlags),
			Meaning: "SCRAM user for a new cluster, as for Kafka's format tool, or a file with one user per line."},
		{Key: "min.insync.replicas", Value: number(&s.MinISR, 1, maxInt), Default: "2",
			Meaning: "A new cluster with ELR stores this value as the cluster-wide default, which overrides the brokers' static config. " +
				"Without ELR it stores nothing; see [the defaults](configuration.md#defaults-of-a-new-cluster)."},
	}}
}

// brokerSection has the settings by which the active controller fences brokers, creates topics and balances replicas.
func brokerSection(s *Settings) section {
	return section{title: "Brokers and topics", rows: []row{
		{Key: "broker.session.timeout.ms", Common: true, Value: duration(&s.SessionTimeout, ms, 1, maxInt), Default: "9000",
			Meaning: "Fence a broker that sends no heartbeat for this long."},
		{Key: "yakt.early.fencing.enable", Common: true, Value: boolean(&s.EarlyFencing), Default: "true",
			Meaning: "Fence a broker [as soon as its process has ended](failures.md#when-a-broker-crashes)."},
		{Key: "yakt.unclean.recovery.enable", Common: true, Value: boolean(&s.UncleanRecovery), Default: "true",
			Meaning: "Run an [unclean recovery](failures.md#unclean-recovery) if no replica is known to have all records."},
		{Key: "yakt.unclean.recovery.timeout.ms", Common: true, Value: duration(&s.RecoveryTimeout, ms, 1, maxInt), Default: "60000",
			Meaning: "How long an unclean recovery [waits](failures.md#how-long-an-election-waits) for replicas that are not required."},
		{Key: "yakt.unclean.recovery.startup.timeout.ms", Common: true, Revision: 1,
			Value: optionalDuration(&s.RecoveryStartupTimeout, ms, 0, maxInt), DefaultNote: "no limit",
			Meaning: "Limits the wait for a required replica, which may have the only copy of acknowledged messages, while its broker is " +
				"down, starting or unreadable. **A limit can lose those messages.** A value below `yakt.unclean.recovery.timeout.ms` counts as that timeout."},
		{Flag: "--dummy-brokers=COUNT", Value: number(&s.DummyBrokers, 0, 1000),
			Meaning: "For tests: register this many dummy brokers, which this node simulates."},
		{Flag: "--dummy-catch-up=DURATION", Value: parsed(&s.DummyCatchUp, "duration", parseCatchUp), DefaultNote: "never",
			Meaning: "For tests: dummy brokers join the ISR after this time, such as 1s, unless a real broker is registered."},
		{Key: "num.partitions", Common: true, Value: number(&s.NumPartitions, 1, maxInt), Default: "1",
			Meaning: "Default number of partitions for a new topic."},
		{Key: "default.replication.factor", Common: true, Revision: 1, Value: number(&s.DefaultReplicationFactor, 1, math.MaxInt16),
			DefaultNote: "3, or fewer until there are three brokers", Meaning: "Default replication factor for a new topic."},
		{Key: "unclean.leader.election.enable", Value: boolean(&s.UncleanElection), Default: "false",
			Meaning: "Elect a replica outside the ISR if no in-sync replica is alive."},
		{Key: configs.PropertyDeleteTopics, Common: true, Value: boolean(new(bool)), Default: "true",
			Meaning: "Whether topics can be deleted."},
		{Key: configs.PropertyRemoteStorage, Common: true, Value: boolean(new(bool)), Default: "false",
			Meaning: "Whether topics can use tiered storage."},
		{Key: configs.PropertyExtraTopicConfigs, Common: true, Value: extraConfigs,
			Meaning: "[Topic configs of newer brokers](configuration.md#configs-of-newer-brokers) to accept."},
		{Key: configs.PropertyExtraGroupConfigs, Common: true, Value: extraConfigs, Meaning: "Group configs of newer brokers to accept."},
		{Key: "auto.leader.rebalance.enable", Common: true, Value: boolean(&s.inputs.autoLeaderRebalance), Default: "true",
			Meaning: "Run preferred leader elections automatically."},
		{Key: imbalanceIntervalKey, Common: true,
			Value: duration(&s.LeaderImbalanceInterval, time.Second, 1, maxLong), Default: "300",
			Meaning: "Interval between preferred leader elections. Unless it is set, a restarted broker need not wait for it."},
		{Key: "controller.quota.window.num", Common: true, Value: number(&s.inputs.quotaWindowCount, 1, 1000), Default: "11",
			Meaning: "Number of windows over which the controller mutation quota is measured."},
		{Key: "controller.quota.window.size.seconds", Common: true, Value: duration(&s.inputs.quotaWindow, time.Second, 1, 1_000_000),
			Default: "1", Meaning: "Length of each quota window."},
		{Key: "replica.lag.time.max.ms", Common: true, Value: duration(&s.ReplicaLagTime, time.Millisecond, 0, maxLong), Default: "30000",
			Meaning: "Must match the brokers' value. If the balancer cannot query the brokers, it " +
				"[waits](balancer.md#no-leader-loses-records) 1.5 times as long before it changes a leader."},
		{Key: BrokerClientListenerKey, Common: true, Revision: 1,
			Value: optional(text(&s.BrokerClientListener)), DefaultNote: "any with PLAINTEXT or SSL",
			Meaning: "The broker listener that the controller connects to, to [query logs, disks and " +
				"configs](../operate/security.md#connect-the-controllers-to-the-brokers)."},
		{Key: BrokerClientConfigKey,
			Value: optional(parsed(&s.BrokerClientConfig, "file", verbatim)),
			Meaning: "Client properties file with the controller's TLS and SASL credentials for that listener. " +
				"Without it, the controller uses its own certificate and trust store, and sends no password."},
		{Key: BrokerClientUnverifiedKey, Common: true,
			Value: boolean(&s.BrokerClientUnverified), Default: "false",
			Meaning: "Allow sending these credentials without TLS, a trust store or host name verification."},
		{Key: IgnoredListenersKey, Common: true, Value: optional(list(&s.IgnoredListeners, "listener names", parseListenerName)),
			Meaning: "Broker listeners that the controller never connects to, such as one behind a proxy. " +
				"They get no queries, and are no evidence of a broker's crash."},
		{Key: "yakt.broker.monitoring.enable", Common: true, Value: boolean(&s.BrokerMonitoring), Default: "true",
			Meaning: "[Query the brokers periodically](failures.md#queries-to-brokers) for their disks, configs and certificates."},
	}}
}

// metadataLogSection has the settings of the metadata log, its snapshots, and the history that is derived from it.
func metadataLogSection(s *Settings) section {
	return section{title: "Metadata log", rows: []row{
		// Kafka writes one every 500 ms. Brokers report the age of the last record as their lag (KIP-835), but alerts
		// on that use minutes, and each record costs an fsync on every controller.
		// See docs/design/log-and-writer.md#an-idle-cluster-gets-a-record-every-five-seconds.
		{Key: "metadata.max.idle.interval.ms", Value: duration(&s.MaxIdleInterval, ms, 0, maxInt), Default: "5000",
			Meaning: "Write a NoOp record after this time without a change, if a real broker is unfenced. 0: never."},
		{Key: "metadata.log.max.record.bytes.between.snapshots", Value: number(&s.SnapshotBytes, 1, maxLong),
			Default: "20971520", Meaning: "Take a snapshot after this many bytes of new records."},
		{Key: "metadata.log.max.snapshot.interval.ms", Value: duration(&s.SnapshotInterval, ms, 0, maxLong),
			Default: "3600000", Meaning: "Take a snapshot at least this often. 0: only by size."},
		{Key: "yakt.history.retention.ms", Value: duration(&s.HistoryAge, ms, 1000, maxLong), Default: "2592000000",
			Meaning: "How long to keep events in the [history](../operate/audit-log.md)."},
		{Key: "yakt.history.retention.bytes", Value: number(&s.HistoryBytes, 0, maxLong), Default: "1073741824",
			Meaning: "Maximum size of the history. 0: no history."},
	}}
}

// securitySection has the settings of authorization, of connections without TLS, and of delegation tokens.
func securitySection(s *Settings) section {
	return section{title: "Security", guarded: true, rows: []row{
		{Key: authorizerKey, Common: true, Value: passedThrough("class"),
			Meaning: "`" + standardAuthorizer + "` turns on authorization."},
		{Key: superUsersKey, Common: true, Value: passedThrough("principals, separated by `;`"), Meaning: "Principals that are allowed " +
			"everything, regardless of ACLs."},
		{Key: allowEveryoneKey, Common: true, Value: passedThrough(booleanKind), DefaultNote: "false",
			Meaning: "Whether a resource without any ACL is open to all."},
		{Key: ControllersKey,
			Value: optional(parsed(&s.ControllerPrincipals, "principals, separated by `;`", parseControllerPrincipals)),
			Meaning: "The principals of all controllers. They [need it](access-control.md#which-principals-count-as-controllers) " +
				"for certificates on SASL_SSL, and if they are no super users."},
		{Key: PlaintextKey, Value: boolean(&s.AcceptPlaintext), Default: "false",
			Meaning: "Accept plaintext as well as TLS, while you turn TLS on or off in a running cluster."},
		{Key: CleartextKey, Value: boolean(&s.CleartextPasswords),
			Meaning: "Accept passwords without TLS from other machines. Unset: only for SASL PLAIN; true: also for HTTP; false: never."},
		{Flag: LessSecurityFlag, Value: boolean(&s.AllowLessSecurity),
			Meaning: "Start even if the settings turn off TLS, authentication or the authorizer that the cluster uses."},
		{Key: TokenKey, Value: optional(text(&s.TokenKey)), Meaning: "Secret for delegation tokens. Setting it enables them."},
		{Key: "delegation.token.max.lifetime.ms", Common: true, Value: duration(&s.TokenMaxLifetime, ms, 1, maxLong),
			Default: "604800000", Meaning: "A token cannot be renewed beyond this age."},
		{Key: "delegation.token.expiry.time.ms", Common: true, Value: duration(&s.TokenExpiry, ms, 1, maxLong),
			Default: "86400000", Meaning: "How long a token works without renewal."},
		{Key: "delegation.token.expiry.check.interval.ms", Value: duration(&s.TokenCheckInterval, ms, 1, maxLong),
			Default: "3600000", Meaning: "How often expired tokens are removed."},
	}}
}

// tlsSection only describes its keys. Package wire/ssl reads and checks them.
var tlsSection = section{
	title:   "TLS",
	guarded: true,
	intro:   "With the prefix `listener.name.NAME.`, in lower case, a key applies to one listener and overrides the key without a prefix.",
	rows: []row{
		{Key: "ssl.keystore.type", Value: passedThrough("JKS, JCEKS, PKCS12 or PEM"), DefaultNote: "JKS"},
		{Key: "ssl.keystore.location", Value: passedThrough("file"), Meaning: "This node's key and certificate."},
		{Key: "ssl.keystore.password", Value: passedThrough(secretKind)},
		{Key: "ssl.key.password", Value: passedThrough(secretKind), Meaning: "Password of an encrypted private key."},
		{Key: "ssl.keystore.key", Value: passedThrough(pemKind), Meaning: "The private key itself, instead of a file."},
		{Key: "ssl.keystore.certificate.chain", Value: passedThrough(pemKind), Meaning: "Its certificates."},
		{Key: "ssl.truststore.type", Value: passedThrough("JKS, JCEKS, PKCS12 or PEM"), DefaultNote: "JKS"},
		{Key: "ssl.truststore.location", Value: passedThrough("file"), Meaning: "The CAs of clients and controllers."},
		{Key: "ssl.truststore.password", Value: passedThrough(secretKind)},
		{Key: "ssl.truststore.certificates", Value: passedThrough(pemKind), Meaning: "The CA certificates themselves, instead of a file."},
		{Key: "ssl.client.auth", Common: true, Value: passedThrough("none, requested or required"), DefaultNote: "none",
			Meaning: "Whether clients need a certificate. " +
				"On a listener with SASL, set it as `listener.name.NAME.ssl.client.auth`."},
		{Key: "ssl.principal.mapping.rules", Common: true, Value: passedThrough("rules"), DefaultNote: "DEFAULT",
			Meaning: "Rules that map a certificate's subject to a principal."},
		{Key: "ssl.enabled.protocols", Value: passedThrough("list"), DefaultNote: "TLSv1.2,TLSv1.3"},
		{Key: "ssl.cipher.suites", Value: passedThrough("list"), DefaultNote: "Go's"},
		{Key: "ssl.endpoint.identification.algorithm", Value: passedThrough("https or empty"), DefaultNote: "https",
			Meaning: "An empty value turns off host name verification between controllers."},
		{Key: "ssl.allow.dn.changes", Value: passedThrough(booleanKind), DefaultNote: "false",
			Meaning: "Allow reloading a certificate whose subject has changed."},
		{Key: "ssl.allow.san.changes", Value: passedThrough(booleanKind), DefaultNote: "false",
			Meaning: "Allow reloading a certificate from which a host name was removed."},
	},
}

// saslSection only describes its keys. Package security and package wire/sasl read and check them.
var saslSection = section{
	title:   "SASL",
	guarded: true,
	intro:   "These keys take the same prefix, or that of one mechanism: `listener.name.NAME.MECHANISM.`",
	rows: []row{
		{Key: "sasl.enabled.mechanisms", Common: true, Value: passedThrough("list"),
			Meaning: "Any of SCRAM-SHA-512, SCRAM-SHA-256, PLAIN and OAUTHBEARER."},
		{Key: "sasl.jaas.config", Value: passedThrough(secretKind), Meaning: "The login module of a mechanism."},
		{Key: "sasl.mechanism.controller.protocol", Value: passedThrough("mechanism"),
			Meaning: "PLAIN: controllers authenticate to each other with a password."},
		{Key: MaxSessionKey, Value: passedThrough("0 or more"), DefaultNote: "0",
			Meaning: "Clients must re-authenticate after this time. 0: never."},
		{Key: "sasl.oauthbearer.jwks.endpoint.url", Value: passedThrough("URL"),
			Meaning: "The token issuer's public keys (JWKS), as a URL or a file."},
		{Key: "sasl.oauthbearer.expected.issuer", Common: true, Value: passedThrough("text"), Meaning: "Required value of the `iss` " +
			"claim."},
		{Key: "sasl.oauthbearer.expected.audience", Common: true, Value: passedThrough("list"),
			Meaning: "The `aud` claim must contain one of these values."},
		{Key: "sasl.oauthbearer.allow.unverified.issuer", Value: passedThrough(booleanKind), DefaultNote: "false",
			Meaning: "Accept any issuer."},
		{Key: "sasl.oauthbearer.allow.unverified.audience", Value: passedThrough(booleanKind), DefaultNote: "false",
			Meaning: "Accept tokens for any audience."},
		{Key: "sasl.oauthbearer.sub.claim.name", Common: true, Value: passedThrough("text"), DefaultNote: "sub",
			Meaning: "The claim that contains the user name."},
		{Key: "sasl.oauthbearer.clock.skew.seconds", Value: passedThrough("0 or more"), DefaultNote: "30",
			Meaning: "How long a token is still accepted after it has expired."},
		{Key: "sasl.oauthbearer.jwks.endpoint.refresh.ms", Value: passedThrough("1 or more"), DefaultNote: "3600000",
			Meaning: "How often the keys are fetched."},
		{Key: "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", Value: passedThrough("1 or more"), DefaultNote: "10000",
			Meaning: "Backoff after a failed fetch."},
		{Key: "org.apache.kafka.sasl.oauthbearer.allowed.urls", Value: passedThrough("list"),
			Meaning: "Allowed JWKS URLs. Required for a file or an `http:` URL; if set, it also limits `https:` URLs."},
	},
}

// checkTopicDefault returns why a value is invalid for a key that topics inherit, or "". The brokers' release is not known
// yet, and the file may come from any supported one. So a value that Kafka 3.9 allows is enough.
func checkTopicDefault(key, text string) string {
	if configs.BrokerUpgradeEffect(key, text) == configs.Ignored {
		return ""
	}
	return configs.CheckProperty(key, text)
}

// topicSection has the keys that a topic inherits if its own config has no value. Package configs knows their types.
func topicSection() section {
	topics := section{title: "Defaults of topics", intro: "Topics inherit these keys, with Kafka's types and defaults:"}
	for _, key := range topicDefaults {
		keyValue := checked(key, func(text string) string { return checkTopicDefault(key, text) })
		if key == "log.cleanup.policy" { // An empty list means no policy at all.
			keyValue = optional(keyValue)
		}
		topics.rows = append(topics.rows, row{Key: key, Value: keyValue})
	}
	return topics
}

// topicDefaults has the keys of topicSection, sorted.
var topicDefaults = topicDefaultKeys()

// topicDefaultKeys returns the synonyms of all topic configs. Those are the keys of a node that give a topic config its
// default, as log.retention.ms does for retention.ms.
func topicDefaultKeys() (keys []string) {
	for _, topicConfig := range configs.EffectiveTopic(configs.Layers{Kafka44: true}) {
		for _, synonym := range topicConfig.Def.Synonyms {
			hasOwnRow := configs.ControllerApplies(synonym.Name)
			if !hasOwnRow {
				keys = append(keys, synonym.Name)
			}
		}
	}

	slices.Sort(keys)
	return keys
}

// groupSection has the keys that give the configs of groups their defaults and limits. Only their types are checked.
func groupSection() section {
	groups := section{title: "Defaults of groups", intro: "Group configs are validated against these keys:"}
	for _, key := range groupDefaultKeys() {
		definition := configs.Def{Name: key, Type: configs.BrokerType(key)}
		keyValue := lenient(checked(key, definition.Check))
		groups.rows = append(groups.rows, row{Key: key, Value: keyValue})
	}
	return groups
}

// groupDefaultKeys returns the keys of groupSection, sorted and each once.
func groupDefaultKeys() []string {
	keys := []string{configs.PropertyStreamsAssignors}
	for groupConfig := range configs.Groups() {
		for _, synonym := range groupConfig.Synonyms {
			keys = append(keys, synonym.Name)
		}
		for _, bound := range configs.GroupBounds(groupConfig.Name) {
			keys = append(keys, bound.Property)
		}
	}

	slices.Sort(keys)
	return slices.Compact(keys)
}
