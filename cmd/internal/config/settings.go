// Package config turns flags and a properties file into Settings, which are plain data. The file is that of Apache
// Kafka's controller, so the keys are those of KafkaConfig, and YAKt's own begin with "yakt.".
//
// Each setting is one row of the table in table.go. The parser, the flags with their help, the list
// of ignored keys and docs/reference/settings.md all come from that table. Flags override the file, and the
// file overrides the defaults. load.go has the order of the steps.
package config

// This file has the type Settings and its defaults.

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"yakt/controller"
	"yakt/controller/configs"
	"yakt/controller/plan"
	"yakt/raftlog"
)

// Settings is the configuration of one node. The rows in table.go have the range and the default of each key and flag.
type Settings struct {
	// Settings has the part on which the decisions of the active controller depend, and all properties by key.
	plan.Settings

	NodeID int32
	// Listener is the first listener, by which controllers reach each other.
	Listener
	// OtherListeners has the further listeners, which are only for clients and brokers.
	OtherListeners []Listener
	DataDir        string

	// TakeOver says that the node is to continue the log of Apache's controllers.
	TakeOver bool
	// AcceptLoss lets a take-over go on although committed records are missing.
	AcceptLoss bool
	// ApacheDir is where Apache's controller keeps its log with these properties. It is empty if there are no
	// properties, or if Beside is set.
	ApacheDir string
	// Beside describes the broker beside which this node runs. It is nil unless the properties are those of a broker.
	Beside *Beside
	// ByKafkaScripts says that Kafka's own scripts have started this node; see package javahome.
	ByKafkaScripts bool

	// The fields from here to UsersFileErr say how a node with an empty data directory starts or joins a cluster.

	// ClusterID is the id of the cluster. If it is empty, the stored id applies, or a random one for a new cluster.
	ClusterID string
	// MetadataVersionSet says that MetadataVersion comes from its flag, and is not the default.
	MetadataVersionSet bool
	// Peers has members of the quorum to join, without this node.
	Peers []raftlog.Peer
	// Wait makes the node wait for `yakt quorum add`, instead of joining its peers at once.
	Wait bool
	// Standalone makes the node start a new cluster as its only voter, unless a peer belongs to one.
	Standalone bool
	// Voters has all members of a quorum that start a cluster together. It is empty if there are Peers.
	Voters []raftlog.Peer
	// UsersFileErr is the error for a file of --add-scram that does not exist. It only stops a first start.
	UsersFileErr error

	// HTTP says which HTTP requests are allowed. It is HTTPOff, HTTPRead or HTTPFull.
	HTTP string
	// Health is a separate address for health checks and metrics, or HealthOff. If it is empty, the node chooses.
	Health string
	// ListController says when the metadata for clients includes the active controller.
	ListController controller.Listing
	// ListControllerFor has the networks whose clients always get the active controller. It may be empty.
	ListControllerFor []netip.Prefix
	// DummyBrokers is the number of brokers without a process that the node hosts, for tests.
	DummyBrokers int
	// DummyCatchUp is the time that a replica on a dummy broker needs to join the ISR. With nil, it never does.
	DummyCatchUp *time.Duration
	// ClientListeners has the names of the brokers' listeners that clients are sent to. It may be empty.
	ClientListeners []string
	// EarlyFencing fences a broker as soon as its process has ended, and not only at the end of its session.
	EarlyFencing bool
	// UncleanRecovery lets an election go by the replicas' logs if none is known to have all acknowledged records.
	UncleanRecovery bool
	// RecoveryTimeout is how long such an election waits for an unresponsive broker, and for replicas that are not required.
	RecoveryTimeout time.Duration
	// RecoveryStartupTimeout limits its wait for a required replica whose broker is down or starting. Nil means no limit.
	RecoveryStartupTimeout *time.Duration

	LogLevel  string
	LogFormat string

	// ControllerPrincipals has the principals of the other controllers. If it is empty, those count that answer at the
	// voters' addresses.
	ControllerPrincipals []string
	// CleartextPasswords allows passwords from other machines without TLS, also over HTTP. See CleartextPlain too.
	CleartextPasswords bool
	// AcceptPlaintext accepts plain text beside TLS, while a running cluster turns TLS on or off.
	AcceptPlaintext bool
	// AllowLessSecurity lets the node start although that turns off TLS, authentication or the cluster's authorizer.
	AllowLessSecurity bool

	// BrokerClientListener is the name of the brokers' listener to which the controller connects.
	BrokerClientListener string
	// IgnoredListeners has the names of the brokers' listeners to which it never connects, in upper case.
	IgnoredListeners []string
	// BrokerClientConfig is the file with the settings of TLS and SASL for that listener.
	BrokerClientConfig string
	// BrokerClientUnverified allows sending the credentials in that file without TLS, a trust store or a check of the host name.
	BrokerClientUnverified bool
	// BrokerMonitoring lets the active controller query the brokers periodically.
	BrokerMonitoring bool

	// LeaderTimeout is controller.quorum.fetch.timeout.ms, after which a failing leader is replaced. It is 0 if unset.
	LeaderTimeout time.Duration
	// SnapshotBytes is the amount of log after which the node takes a snapshot.
	SnapshotBytes int64
	// SnapshotInterval is the longest time between two snapshots. If it is 0, only the size counts.
	SnapshotInterval time.Duration
	// HistoryAge is the time for which the history keeps an event.
	HistoryAge time.Duration
	// HistoryBytes is the largest size of the history. If it is 0, the node keeps no history.
	HistoryBytes int64
	// MaxFrameBytes is socket.request.max.bytes, the size of the largest request.
	MaxFrameBytes int32
	// MaxConnections limits the Kafka connections, and separately the HTTP connections.
	MaxConnections int
	// IdleTimeout is the time after which the node closes an idle Kafka connection.
	IdleTimeout time.Duration

	// Ignored lists the keys of the file that have no effect.
	Ignored []string
	// Values has the origin of each key of Properties, and the warnings about them.
	Values Values

	inputs inputs
}

// MaxRequestBytes caps Settings.MaxFrameBytes at the lengths whose first byte is 0. A port recognizes Kafka's protocol
// by that byte.
const MaxRequestBytes = 16<<20 - 1

// inputs are the values from which Load derives other settings, and what its steps note for each other.
type inputs struct {
	// givenFlags has the long name of each flag of the table that the command line has.
	givenFlags map[string]bool
	// inImage says that the defaults of YAKt's container image apply.
	inImage bool
	// lenientProblems has the mistakes that stop a new node, but of which a node with data only warns.
	lenientProblems []error
	// badListeners says that the listeners could not be loaded. Their addresses are only defaults, so comparing them
	// would mislead.
	badListeners bool
	// addressInputs describes what the first listener's address was derived from. It is empty if a flag
	// gives that address.
	addressInputs string

	// peersFlag is the text of the flag -e, or nil if that is not given.
	peersFlag *string
	// ownAddrInPeers is the address of this node in -e. It is empty if -e does not list this node.
	ownAddrInPeers string
	// listedVoters has the entries of controller.quorum.voters.
	listedVoters []raftlog.Peer
	// bootstrapServers has the entries of controller.quorum.bootstrap.servers.
	bootstrapServers []string
	// ownBootstrapServer is the bootstrap server that was found to be this node, possibly under another name than its
	// address.
	ownBootstrapServer string
	// autoJoin is controller.quorum.auto.join.enable.
	autoJoin bool

	// featureFlags has the text of each --feature.
	featureFlags []string
	// addScramFlags has the text of each --add-scram.
	addScramFlags []string
	// firstUsers has the parsed entries of --add-scram, with their passwords.
	firstUsers []firstUser

	// brokerID is broker.id, or -1 if that is not set.
	brokerID int32
	// hostNames has the entries of yakt.http.host.names.
	hostNames []string
	// healthProbesOnly is the flag --health-probes-only.
	healthProbesOnly bool
	// autoLeaderRebalance is auto.leader.rebalance.enable.
	autoLeaderRebalance bool
	// quotaWindow is controller.quota.window.size.seconds.
	quotaWindow time.Duration
	// quotaWindowCount is controller.quota.window.num.
	quotaWindowCount int
}

// These are the values of Settings.HTTP, which allow no request, only reads, or all requests.
const (
	HTTPOff  = "off"
	HTTPRead = "read"
	HTTPFull = "full"
)

// HealthOff is the value of Settings.Health with which the node opens no separate address for health checks.
const HealthOff = "off"

// PublicMetrics reports whether the operator has asked for an address at which the metrics need no login.
func (s *Settings) PublicMetrics() bool {
	return s.Health != "" && s.Health != HealthOff && !s.inputs.healthProbesOnly
}

// Default returns the settings of a node without flags and file.
func Default() Settings {
	s := defaults()
	s.derive()
	return s
}

// defaults returns settings with the default of each row. The fields that derive sets are still missing.
func defaults() Settings {
	var s Settings
	s.Properties = map[string]string{}
	s.Protocol = Plaintext
	s.inputs.givenFlags = map[string]bool{}

	for _, row := range rows(&s) {
		if row.Default == "" {
			continue
		}
		if err := row.Value.set(row.Default); err != nil {
			panic(fmt.Errorf("the default of %s%s: %w", row.Key, row.Flag, err)) // The table itself is wrong.
		}
	}
	return s
}

// imbalanceIntervalKey limits automatic elections to its interval if it is set, even to its default.
const imbalanceIntervalKey = "leader.imbalance.check.interval.seconds"

// derive sets the fields that depend on several rows, and normalizes others. It runs after properties and flags.
func (s *Settings) derive() {
	if s.DataDir == "" {
		s.DataDir = s.defaultDataDir()
	}

	// Kafka's clients accept the name of a listener only in upper case.
	s.ListenerName = strings.ToUpper(s.ListenerName)
	s.BrokerClientListener = strings.ToUpper(s.BrokerClientListener)
	for i, name := range s.IgnoredListeners {
		s.IgnoredListeners[i] = strings.ToUpper(name)
	}

	if s.IdleTimeout <= 0 {
		s.IdleTimeout = forever
	}
	if !s.inputs.autoLeaderRebalance {
		s.LeaderImbalanceInterval = 0 // This turns the check off.
	}
	s.EarlyLeaderReturn = s.Properties[imbalanceIntervalKey] == ""
	s.MinISRUnset = s.Properties[configs.MinISR] == ""
	if s.MinISRUnset {
		s.MinISR = 1 // The default of the row is what a new cluster stores. Until then, Kafka's applies.
	}
	s.MutationWindow = time.Duration(s.inputs.quotaWindowCount) * s.inputs.quotaWindow
}

// defaultDataDir returns the data directory of a node whose settings name none.
func (s *Settings) defaultDataDir() string {
	return filepath.Join("yakt-data", strconv.Itoa(int(s.NodeID)))
}

// These names in a data directory show what has run there.
const (
	// metaFile has the ids of the node and its cluster. Both YAKt and Apache's controller have it.
	metaFile = "meta.properties"
)

// hasNewDataDir reports whether no node has run on the data directory.
func (s *Settings) hasNewDataDir() bool {
	_, err := os.Stat(filepath.Join(s.DataDir, metaFile))
	return errors.Is(err, os.ErrNotExist)
}

// CleartextPlain reports whether the SASL mechanism PLAIN works without TLS. It does, as in Kafka, unless CleartextKey is
// set to false.
func (s *Settings) CleartextPlain() bool {
	keyIsUnset := s.Properties[CleartextKey] == ""
	return s.CleartextPasswords || keyIsUnset
}

// DummyFlag returns a given flag that is only for clusters without real brokers, or "" if there is none.
func (s *Settings) DummyFlag() string {
	switch {
	case s.DummyBrokers > 0:
		return "--dummy-brokers"
	case s.DummyCatchUp != nil:
		return "--dummy-catch-up"
	}
	return ""
}
