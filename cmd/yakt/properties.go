package main

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/magiconair/properties"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
)

// A key of Apache Kafka's server.properties is of one of four kinds:
//
//	supported       it changes a setting of this process (supported, and the lists below it)
//	topic default   its value is checked, and the controller returns it to clients (topicDefaults)
//	rejected        the start fails (rejection)
//	ignored         all others; one warning at the start lists them
//
// YAKt rejects a key if the operator relies on it for more than speed. A controller that ignored
// ssl.client.auth would let every client in.

// setter applies the value of a key to the settings.
type setter func(s *Settings, value string) error

// supported maps the keys with a setting of their own to their setters.
var supported = map[string]setter{
	"node.id":       number(0, math.MaxInt32, func(s *Settings) *int32 { return &s.NodeID }),
	"process.roles": processRoles,

	"controller.quorum.voters": quorumVoters,
	bootstrapKey:               quorumBootstrap,
	"controller.quorum.fetch.timeout.ms": duration(50, math.MaxInt32, time.Millisecond,
		func(s *Settings) *time.Duration { return &s.LeaderTimeout }),

	"broker.session.timeout.ms": duration(1, math.MaxInt32, time.Millisecond,
		func(s *Settings) *time.Duration { return &s.BrokerSessionTimeout }),
	"num.partitions": number(1, math.MaxInt32, func(s *Settings) *int32 { return &s.NumPartitions }),
	"default.replication.factor": number(1, math.MaxInt16,
		func(s *Settings) *int16 { return &s.DefaultReplicationFactor }),
	"min.insync.replicas": number(1, math.MaxInt32, func(s *Settings) *int32 { return &s.MinInSyncReplicas }),

	"unclean.leader.election.enable": boolean(func(s *Settings) *bool { return &s.UncleanLeaderElection }),
	"auto.leader.rebalance.enable":   boolean(func(s *Settings) *bool { return &s.AutoLeaderRebalance }),
	"leader.imbalance.check.interval.seconds": duration(1, math.MaxInt64, time.Second,
		func(s *Settings) *time.Duration { return &s.LeaderImbalanceInterval }),

	"metadata.max.idle.interval.ms": duration(0, math.MaxInt32, time.Millisecond,
		func(s *Settings) *time.Duration { return &s.MaxIdleInterval }),
	"controller.quota.window.num": number(1, 1000, func(s *Settings) *int { return &s.MutationSamples }),
	"controller.quota.window.size.seconds": duration(1, 1_000_000, time.Second,
		func(s *Settings) *time.Duration { return &s.MutationSample }),
	tokenKey: func(s *Settings, value string) error {
		s.TokenKey = image.Secret(value)
		return nil
	},
	"delegation.token.max.lifetime.ms": duration(1, math.MaxInt64, time.Millisecond,
		func(s *Settings) *time.Duration { return &s.TokenMaxLifetime }),
	"delegation.token.expiry.time.ms": duration(1, math.MaxInt64, time.Millisecond,
		func(s *Settings) *time.Duration { return &s.TokenExpiry }),
	"delegation.token.expiry.check.interval.ms": duration(1, math.MaxInt64, time.Millisecond,
		func(s *Settings) *time.Duration { return &s.TokenCheckInterval }),

	"metadata.log.max.record.bytes.between.snapshots": number(1, math.MaxInt64,
		func(s *Settings) *int64 { return &s.SnapshotBytes }),
	"metadata.log.max.snapshot.interval.ms": duration(0, math.MaxInt64, time.Millisecond,
		func(s *Settings) *time.Duration { return &s.SnapshotInterval }),

	healthKey: func(s *Settings, value string) error {
		s.Health = value
		return nil
	},
	cleartextKey: boolean(func(s *Settings) *bool { return &s.CleartextPasswords }),
	plaintextKey: boolean(func(s *Settings) *bool { return &s.security.plaintext }),

	"socket.request.max.bytes": number(1024, math.MaxInt32, func(s *Settings) *int32 { return &s.MaxFrameBytes }),
	"max.connections":          number(1, math.MaxInt32, func(s *Settings) *int { return &s.MaxConnections }),
	"connections.max.idle.ms": duration(1, math.MaxInt64, time.Millisecond,
		func(s *Settings) *time.Duration { return &s.IdleTimeout }),
}

// defaultPrincipals is Kafka's own way to make a principal, which YAKt follows.
const defaultPrincipals = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"

// cleartextKey lets PLAIN and HTTP send passwords without encryption.
const cleartextKey = "yakt.allow.cleartext.passwords"

// bootstrapKey may be empty, if the file lists the voters.
const bootstrapKey = "controller.quorum.bootstrap.servers"

// tokenKey may be empty. Then there are no delegation tokens, as in Apache Kafka.
const tokenKey = "delegation.token.secret.key"

// listenerKeys only make sense together, see loadListeners.
var listenerKeys = []string{
	"controller.listener.names", "listeners", "advertised.listeners", "listener.security.protocol.map",
	controllersKey,
}

// perListener lists the keys without an effect that may have the prefix of a listener. A mistake in
// any other key could make the listener less secure.
var perListener = []string{"max.connections", "max.connection.creation.rate", "num.network.threads"}

// authorizerKeys only make sense together, see loadAuthorizer.
var authorizerKeys = []string{"authorizer.class.name", "super.users", "allow.everyone.if.no.acl.found"}

// dirKeys name the data directory, in order of precedence.
var dirKeys = []string{"metadata.log.dir", "log.dirs", "log.dir"}

// topicDefaults are the keys that a topic inherits if its own config has no value.
var topicDefaults = []string{
	"compression.gzip.level", "compression.lz4.level", "compression.type", "compression.zstd.level",
	"log.cleaner.delete.retention.ms", "log.cleaner.max.compaction.lag.ms",
	"log.cleaner.min.cleanable.ratio", "log.cleaner.min.compaction.lag.ms", "log.cleanup.policy",
	"log.flush.interval.messages", "log.flush.interval.ms", "log.flush.scheduler.interval.ms",
	"log.index.interval.bytes", "log.index.size.max.bytes",
	"log.local.retention.bytes", "log.local.retention.ms",
	"log.message.timestamp.after.max.ms", "log.message.timestamp.before.max.ms", "log.message.timestamp.type",
	"log.preallocate", "log.remote.copy.lag.bytes", "log.remote.copy.lag.ms",
	"log.retention.bytes", "log.retention.hours", "log.retention.minutes", "log.retention.ms",
	"log.roll.hours", "log.roll.jitter.hours", "log.roll.jitter.ms", "log.roll.ms",
	"log.segment.bytes", "log.segment.delete.delay.ms", "max.decompressed.message.bytes", "message.max.bytes",
}

// load applies a properties file. It reports each key with an unusable value.
func (s *Settings) load(file string) error {
	read, err := readProperties(file)
	if err != nil {
		return fmt.Errorf("--config %s: %w", file, err)
	}
	s.Properties = read
	var problems []error
	add := func(err error) {
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", file, err))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
		add(s.loadKey(key, s.Properties[key]))
	}
	add(s.loadListeners())
	add(s.loadAuthorizer())
	s.DataDir = s.listedDataDir()
	return errors.Join(problems...)
}

// readProperties returns the keys of a properties file with their trimmed values.
func readProperties(file string) (map[string]string, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	// Apache does not expand ${…} in the file either.
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	parsed, err := loader.LoadBytes(content)
	if err != nil {
		return nil, err
	}
	read := parsed.Map()
	for key, value := range read {
		read[key] = strings.TrimSpace(value)
	}
	return read, nil
}

// loadKey applies one key, unless it belongs to listenerKeys, authorizerKeys or dirKeys.
func (s *Settings) loadKey(key, value string) error {
	set := supported[key]
	isTopicDefault := slices.Contains(topicDefaults, key)
	reason := rejection(key, value)
	switch {
	case value == "" && key != tokenKey && key != bootstrapKey && (set != nil || isTopicDefault):
		return fmt.Errorf("%s has no value; add one, or remove the key", key)
	case value == "": // Kafka's way to leave a key unset
	case set != nil:
		if err := set(s, value); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	case reason != "":
		return fmt.Errorf("%s: %s", key, reason)
	case isTopicDefault:
		if problem := configs.CheckProperty(key, value); problem != "" { // names the key
			return errors.New(strings.TrimSuffix(problem, "."))
		}
	case strings.HasPrefix(withoutListener(key), "ssl."), isSASLKey(withoutListener(key)): // see loadSecurity
	case strings.HasPrefix(key, "listener.name.") && !slices.Contains(perListener, withoutListener(key)):
		return fmt.Errorf("%s: no such key for one listener; correct it or remove it", key)
	case strings.HasPrefix(key, "yakt.") && key != controllersKey:
		return fmt.Errorf("%s: no such key; correct it or remove it", key)
	case !slices.Contains(slices.Concat(listenerKeys, authorizerKeys, dirKeys), key):
		s.Ignored = append(s.Ignored, key)
	}
	return nil
}

// loadAuthorizer turns on authorization. Without the class, Kafka would ignore the other two keys
// and allow everything, so they are refused.
func (s *Settings) loadAuthorizer() error {
	const standard = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	class, superUsers, open := authorizerKeys[0], authorizerKeys[1], authorizerKeys[2]
	switch value := s.Properties[class]; value {
	case standard:
	case "":
		if s.Properties[superUsers] != "" || s.Properties[open] != "" {
			return fmt.Errorf("%s and %s have no effect without %s; add %[3]s=%s", superUsers, open, class, standard)
		}
		return nil
	default:
		return fmt.Errorf("%s: YAKt cannot load %s; use %s", class, value, standard)
	}
	authorizer, err := access.New(s.Properties[superUsers], s.Properties[open])
	if err != nil {
		return fmt.Errorf("%s: %w", superUsers, err)
	}
	s.Authorizer = authorizer
	return nil
}

// listedDataDir returns the first directory in the properties, or "". Kafka also keeps the metadata
// log in the first of log.dirs.
func (s *Settings) listedDataDir() string {
	for _, key := range dirKeys {
		dirs := splitList(s.Properties[key])
		if len(dirs) > 0 {
			return dirs[0]
		}
	}
	return ""
}

// rejection returns why a key prevents the start, or an empty string.
func rejection(key, value string) string {
	const plugin = "YAKt cannot load JVM plug-ins, so their rules would not apply; remove the key"
	name := withoutListener(key)
	switch {
	case name == "principal.builder.class" && value == defaultPrincipals:
	case name == "principal.builder.class", name == "security.providers":
		return plugin
	case name == "security.inter.broker.protocol": // only for brokers, see loadSecurity
	case strings.HasPrefix(name, "security."):
		return "no such key in Kafka; correct it or remove it"
	case name == "create.topic.policy.class.name", name == "alter.config.policy.class.name",
		name == "client.quota.callback.class":
		return plugin
	case name == "config.providers", strings.HasPrefix(name, "config.providers."):
		return "YAKt does not support config providers; remove the key, and write the values into the file"
	}
	return ""
}

// withoutListener removes the prefix of a key for one listener. For example,
// listener.name.controller.ssl.keystore.location becomes ssl.keystore.location.
func withoutListener(key string) string {
	rest, found := strings.CutPrefix(key, "listener.name.")
	if !found {
		return key
	}
	_, name, found := strings.Cut(rest, ".")
	if !found {
		return key
	}
	return name
}

func processRoles(_ *Settings, value string) error {
	if roles := splitList(value); len(roles) != 1 || roles[0] != "controller" {
		return fmt.Errorf("%q is not supported; use controller, and run the broker as a separate process", value)
	}
	return nil
}

func quorumVoters(s *Settings, value string) error {
	for _, entry := range splitList(value) {
		p, err := parsePeer(entry, "@")
		if err != nil {
			return err
		}
		s.quorum.voters = append(s.quorum.voters, p)
	}
	return nil
}

func quorumBootstrap(s *Settings, value string) error {
	for _, entry := range splitList(value) {
		if _, _, err := splitAddr(entry, false); err != nil {
			return err
		}
		s.quorum.bootstrap = append(s.quorum.bootstrap, entry)
	}
	return nil
}

// number returns a setter for a whole number within bounds.
func number[T int | int16 | int32 | int64](low, high int64, field func(*Settings) *T) setter {
	return func(s *Settings, value string) error {
		n, err := parseNumber(value, low, high)
		if err == nil {
			*field(s) = T(n)
		}
		return err
	}
}

// duration returns a setter for a number of units. The product always fits into a time.Duration.
func duration(low, high int64, unit time.Duration, field func(*Settings) *time.Duration) setter {
	return func(s *Settings, value string) error {
		n, err := parseNumber(value, low, min(high, math.MaxInt64/int64(unit)))
		if err == nil {
			*field(s) = time.Duration(n) * unit
		}
		return err
	}
}

func parseNumber(value string, low, high int64) (int64, error) {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil:
		return 0, fmt.Errorf("%q is not a whole number", value)
	case n < low:
		return 0, fmt.Errorf("%d is too small; use at least %d", n, low)
	case n > high:
		return 0, fmt.Errorf("%d is too large; use at most %d", n, high)
	}
	return n, nil
}

// boolean returns a setter for true or false.
func boolean(field func(*Settings) *bool) setter {
	return func(s *Settings, value string) error {
		switch strings.ToLower(value) {
		case "true":
			*field(s) = true
		case "false":
			*field(s) = false
		default:
			return fmt.Errorf("%q is not a boolean; use true or false", value)
		}
		return nil
	}
}

// splitList splits a comma-separated list and drops blanks and empty entries.
func splitList(text string) []string {
	var list []string
	for entry := range strings.SplitSeq(text, ",") {
		if entry = strings.TrimSpace(entry); entry != "" {
			list = append(list, entry)
		}
	}
	return list
}
