package main

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/records"
)

// Settings is the configuration of one server. Flags override the properties file, which overrides
// the defaults.
type Settings struct {
	NodeID             int32
	Listener                      // the first one, by which controllers reach each other
	Further            []Listener // for clients only
	DataDir            string
	ClusterID          string                  // empty: the stored id, or a random one for a new cluster
	MetadataVersion    records.MetadataVersion // for a new cluster
	MetadataVersionSet bool                    // --metadata-version was given
	HTTP               string                  // httpOff, httpRead or httpFull
	Health             string                  // the address for health checks, or healthOff; empty: see healthAddr
	CleartextPasswords bool                    // accept passwords from other machines without encryption
	ListController     bool                    // clients of brokers see the active controller too

	BrokerSessionTimeout     time.Duration
	NumPartitions            int32
	DefaultReplicationFactor int16
	MinInSyncReplicas        int32
	UncleanLeaderElection    bool
	AutoLeaderRebalance      bool // move leadership back to preferred leaders
	LeaderImbalanceInterval  time.Duration
	MaxIdleInterval          time.Duration // write a record after so much time without one; 0: never

	// An unused quota on metadata changes adds up for MutationSamples times MutationSample.
	MutationSamples int
	MutationSample  time.Duration

	TokenKey           image.Secret // of delegation tokens; empty: there are none
	TokenMaxLifetime   time.Duration
	TokenExpiry        time.Duration // a token works this long after it was created or renewed
	TokenCheckInterval time.Duration // remove expired tokens this often

	LeaderTimeout time.Duration // a leader that is silent for longer is replaced

	SnapshotBytes    int64         // take a snapshot after this many bytes of records
	SnapshotInterval time.Duration // take one at least this often if there are new records; 0: never

	MaxFrameBytes  int32
	MaxConnections int
	IdleTimeout    time.Duration

	// Authorizer has the super users. Nil: everything is allowed.
	Authorizer *access.Authorizer

	// Properties holds all keys of the properties file. The controller reads the defaults of
	// topics from it, such as log.retention.ms.
	Properties map[string]string
	// Ignored lists the keys of the properties file that have no effect.
	Ignored []string

	// Peers and Voters only matter for an empty data directory.
	Peers  []peer // members of the quorum to join
	Wait   bool   // wait for `yakt quorum add` instead of joining Peers
	Voters []peer // without Peers: all members of a quorum to start together, or to join if it exists

	firstUsers   []firstUser // from --add-scram
	missingUsers error       // the file of --add-scram does not exist

	healthPort net.Listener // from listenHealth; nil: none

	quorum     quorumProperties
	ownEntryAt string // the address of this node in -e; empty: -e does not list this node
}

// HTTP requests that a server allows.
const (
	httpOff  = "off"
	httpRead = "read"
	httpFull = "full"
)

// defaultSettings returns Apache Kafka's defaults where Kafka has the setting.
func defaultSettings() Settings {
	return Settings{
		NodeID: 1,
		Listener: Listener{
			Addr: "127.0.0.1:5010", ListenerName: "CONTROLLER", security: security{users: new(users)},
		},
		MetadataVersion:          records.DefaultMetadataVersion,
		HTTP:                     httpFull,
		ListController:           true,
		BrokerSessionTimeout:     9 * time.Second,
		NumPartitions:            1,
		DefaultReplicationFactor: 1,
		MinInSyncReplicas:        1,
		AutoLeaderRebalance:      true,
		LeaderImbalanceInterval:  5 * time.Minute,
		MaxIdleInterval:          5 * time.Second,
		MutationSamples:          11,
		MutationSample:           time.Second,
		TokenMaxLifetime:         7 * 24 * time.Hour,
		TokenExpiry:              24 * time.Hour,
		TokenCheckInterval:       time.Hour,
		LeaderTimeout:            2 * time.Second,
		SnapshotBytes:            20 << 20,
		SnapshotInterval:         time.Hour,
		// Kafka allows 100 MiB, for produce requests. Requests to a controller stay far below
		// 8 MiB, and decoding takes a multiple of the request's size.
		MaxFrameBytes:  8 << 20,
		MaxConnections: 4096,
		IdleTimeout:    10 * time.Minute,
		Properties:     map[string]string{},
	}
}

// settings merges flags, properties file and defaults. It reports all problems at once.
func (c *serverCmd) settings() (Settings, error) {
	s := defaultSettings()
	var problems []error
	if c.Config != "" {
		problems = append(problems, s.load(c.Config))
	}
	problems = append(problems, c.override(&s), s.loadSecurity())
	if s.DataDir == "" {
		s.DataDir = filepath.Join("yakt-data", strconv.Itoa(int(s.NodeID)))
	}
	problems = append(problems, s.check()...)
	problems = append(problems, s.useFirstUsers(c.AddScram)...)
	if c.Peers != nil {
		problems = append(problems, s.usePeers(*c.Peers))
	} else {
		problems = append(problems, s.useQuorumProperties()...)
	}
	if len(s.Peers)+len(s.Voters) > 1 && !s.security.recognizesControllers() {
		problems = append(problems, errors.New("the controllers cannot recognize each other; add "+
			"ssl.truststore.location, or let them log in with sasl.mechanism.controller.protocol=PLAIN"))
	}
	if c.Wait && c.Peers == nil && len(s.Peers) == 0 {
		problems = append(problems, errors.New("--wait needs -e; add the members of the quorum to join"))
	}
	if err := errors.Join(problems...); err != nil {
		return Settings{}, err
	}
	return s, nil
}

// override applies the flags that were given, except -e.
func (c *serverCmd) override(s *Settings) error {
	if c.NodeID != nil {
		s.NodeID = *c.NodeID
	}
	for _, f := range []struct{ flag, setting *string }{
		{c.Addr, &s.Addr},
		{c.Advertise, &s.Advertise},
		{c.ListenerName, &s.ListenerName},
		{c.DataDir, &s.DataDir},
		{c.ClusterID, &s.ClusterID},
		{c.HTTP, &s.HTTP},
		{c.Health, &s.Health},
	} {
		if f.flag != nil {
			*f.setting = *f.flag
		}
	}
	if c.ListController != nil {
		s.ListController = *c.ListController
	}
	s.Wait = c.Wait
	s.security.mayLessen = c.AllowLessSecurity
	if c.MetadataVersion == nil {
		return nil
	}
	version, err := records.ParseMetadataVersion(*c.MetadataVersion)
	if err != nil || version > records.LatestMetadataVersion { // a later one is not released yet
		return fmt.Errorf("--metadata-version %q is not supported; use %v to %v",
			*c.MetadataVersion, records.MinMetadataVersion, records.LatestMetadataVersion)
	}
	s.MetadataVersion = version
	s.MetadataVersionSet = true
	return nil
}

// check returns the problems that a start would run into.
func (s *Settings) check() []error {
	var problems []error
	fail := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	if s.NodeID < 0 {
		fail("the node id %d is negative; set -i (node.id) to 0 or more", s.NodeID)
	}
	problems = append(problems, s.checkListeners()...)
	if s.HTTP != httpOff && s.HTTP != httpRead && s.HTTP != httpFull {
		fail("--http %q is not supported; use off, read or full", s.HTTP)
	}
	if s.Health != "" && s.Health != healthOff {
		if _, _, err := splitAddr(s.Health, true); err != nil {
			fail("--health (%s): %w", healthKey, err)
		}
	}
	if s.ClusterID != "" && !validClusterID(s.ClusterID) {
		fail("--cluster-id %q is not a Kafka UUID; create one with `kafka-storage.sh random-uuid`, or omit the flag",
			s.ClusterID)
	}
	return problems
}

// validClusterID reports whether an id has 16 bytes as URL-safe base64, like the ids of
// `kafka-storage.sh random-uuid`.
func validClusterID(id string) bool {
	raw, err := base64.RawURLEncoding.DecodeString(id)
	return err == nil && len(raw) == 16
}
