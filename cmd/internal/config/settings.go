// Package config turns flags and a properties file into Settings, which are plain data.
//
// Each setting is one row of the table in table.go. The parser, the flags with their help, the list
// of ignored keys and docs/settings.md all come from that table. Flags override the file, and the
// file overrides the defaults.
package config

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"yakt/controller/plan"
	"yakt/raftlog"
)

// Settings is the configuration of one node. The table explains each field.
type Settings struct {
	plan.Settings // the settings of the active controller's decisions

	NodeID         int32
	Listener                  // the first one, by which controllers reach each other
	OtherListeners []Listener // for clients only
	DataDir        string

	TakeOver   bool
	AcceptLoss bool    // with TakeOver
	ApacheDir  string  // where Apache's controller keeps its log with these properties; empty: there are none
	Beside     *Beside // nil unless the properties are those of a broker, beside which this node runs

	// These only matter for an empty data directory.
	ClusterID          string // empty: the stored id, or a random one for a new cluster
	MetadataVersionSet bool
	Peers              []raftlog.Peer // members of the quorum to join
	Wait               bool
	Standalone         bool
	Voters             []raftlog.Peer // without Peers: all members of a quorum to start together
	MissingUsers       error          // the file of --add-scram does not exist

	HTTP           string // HTTPOff, HTTPRead or HTTPFull
	Health         string // an address or HealthOff; empty: the node chooses
	ListController bool
	EarlyFencing   bool
	LogLevel       string
	LogFormat      string

	ControllerPrincipals []string
	CleartextPasswords   bool
	AcceptPlaintext      bool
	AllowLessSecurity    bool

	SizesListener   string // of the brokers
	SizesConfig     string
	SizesUnverified bool

	LeaderTimeout    time.Duration
	SnapshotBytes    int64
	SnapshotInterval time.Duration
	HistoryAge       time.Duration
	HistoryBytes     int64 // 0: no history
	MaxFrameBytes    int32
	MaxConnections   int
	IdleTimeout      time.Duration

	// Ignored lists the keys of the file that have no effect.
	Ignored []string
	// Values has the origin of each key of Properties, and the warnings about them.
	Values Values

	inputs
}

// inputs are the values from which Load derives other settings.
type inputs struct {
	// addressInputs describes what the first listener's address was derived from. It is empty if a flag
	// gives that address.
	addressInputs string

	ownBootstrapServer  string // the bootstrap server that is this node, under another name than its address
	brokerID            int32
	badListeners        bool            // their addresses are only defaults, so comparing them would mislead
	givenFlags          map[string]bool // those that were given, by name
	peersFlag           *string         // the flag -e
	ownAddrInPeers      string          // the address of this node in -e; empty: -e does not list this node
	listedVoters        []raftlog.Peer
	bootstrapServers    []string
	hostNames           []string
	featureFlags        []string
	addScramFlags       []string
	firstUsers          []firstUser
	autoLeaderRebalance bool
	autoJoin            bool
	lenientProblems     []error // they stop only a node with a new directory
	quotaWindow         time.Duration
	quotaWindowCount    int
}

// The values of Settings.HTTP, and the one of Settings.Health that is not an address.
const (
	HTTPOff   = "off"
	HTTPRead  = "read"
	HTTPFull  = "full"
	HealthOff = "off"
)

// Default returns the settings of a node without flags and file.
func Default() Settings {
	s := defaults()
	s.derive()
	return s
}

// defaults applies the default of each row.
func defaults() Settings {
	s := Settings{Settings: plan.Settings{Properties: map[string]string{}}}
	s.Protocol, s.givenFlags = Plaintext, map[string]bool{}
	for _, row := range rows(&s) {
		if row.Default == "" {
			continue
		}
		if err := row.Value.set(row.Default); err != nil {
			panic(fmt.Errorf("the default of %s%s: %w", row.Key, row.Flag, err))
		}
	}
	return s
}

// derive sets the fields that depend on several rows.
func (s *Settings) derive() {
	if s.DataDir == "" {
		s.DataDir = filepath.Join("yakt-data", strconv.Itoa(int(s.NodeID)))
	}
	s.ListenerName = strings.ToUpper(s.ListenerName) // Kafka's clients accept no other
	s.SizesListener = strings.ToUpper(s.SizesListener)
	if s.IdleTimeout <= 0 {
		s.IdleTimeout = forever
	}
	if !s.autoLeaderRebalance {
		s.LeaderImbalanceInterval = 0
	}
	s.MutationWindow = time.Duration(s.quotaWindowCount) * s.quotaWindow
}
