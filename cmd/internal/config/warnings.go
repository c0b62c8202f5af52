package config

// This file warns of properties that Kafka accepts, but that probably do not do what their author has meant. None of
// them stops a start.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
)

// likelyMistakes returns all those warnings. Ignored must be filled by then.
func (s *Settings) likelyMistakes() []string {
	return slices.Concat(
		s.misspeltKeyWarnings(),
		s.ignoredKeyWarnings(),
		s.dataDirWarnings(),
		s.sessionTimeoutWarnings(),
		s.recoveryLimitWarnings(),
		s.authorizerWarnings(),
	)
}

// misspeltKeyWarnings suggests a key of the table for each ignored key that Kafka does not know, and that is close to one.
func (s *Settings) misspeltKeyWarnings() (warnings []string) {
	for _, key := range s.Ignored {
		if isKafkaKey(key) {
			continue
		}
		if similar := similarKeyInTable(key); similar != "" {
			warnings = append(warnings, fmt.Sprintf("%s is unknown; did you mean %s?", key, similar))
		}
	}
	return warnings
}

// isKafkaKey reports whether Kafka's brokers or controllers have a config with this name.
func isKafkaKey(key string) bool { return configs.BrokerType(key) != kmsg.ConfigTypeUnknown }

// similarKeyInTable returns the first other key of the table that is within a few edits of a key, or "".
func similarKeyInTable(key string) string {
	for _, row := range rows(new(Settings)) {
		isOtherKey := row.Key != "" && row.Key != key
		if isOtherKey && isCloseTo(key, row.Key) {
			return row.Key
		}
	}
	return ""
}

// ignoredKeyWarnings explains the ignored keys from which people expect an effect.
func (s *Settings) ignoredKeyWarnings() (warnings []string) {
	// The keys for TLS do not turn it on. That takes an entry in the protocol map.
	plaintextByDefault := s.Protocol == Plaintext && s.Properties[protocolMapKey] == ""
	if plaintextByDefault && slices.Contains(s.Ignored, "ssl.client.auth") {
		warnings = append(warnings,
			fmt.Sprintf("the listener %s uses PLAINTEXT in spite of the keys for TLS; add %s=%[1]s:SSL",
				s.ListenerName, protocolMapKey))
	}

	if slices.Contains(s.Ignored, "cluster.id") {
		warnings = append(warnings,
			"cluster.id has no effect, here as in Kafka; use --cluster-id, or the variable CLUSTER_ID")
	}
	return warnings
}

// dataDirWarnings warns if the node uses only a part of metadata.log.dir. resolveMetadataLogDir says when it does.
func (s *Settings) dataDirWarnings() []string {
	dir := s.listedDataDir()
	wasCutAtComma := strings.Contains(s.Properties["metadata.log.dir"], ",") && !strings.Contains(dir, ",")
	if !wasCutAtComma {
		return nil
	}
	return []string{"metadata.log.dir takes one path, not a list, and this node's data is in the first entry; set it to " + dir}
}

const (
	// heartbeatKey is the brokers' key for the time between two heartbeats. A controller only sees it in a shared file.
	heartbeatKey = "broker.heartbeat.interval.ms"
	// defaultHeartbeatMs is Kafka's default for that key.
	defaultHeartbeatMs = "2000"
	// minHeartbeatsPerSession is how many heartbeats must fit into a session, so that one of them may be late.
	minHeartbeatsPerSession = 2
)

// sessionTimeoutWarnings warns if a session is so short that a single late heartbeat fences a broker.
func (s *Settings) sessionTimeoutWarnings() []string {
	text := cmp.Or(s.Properties[heartbeatKey], defaultHeartbeatMs)
	heartbeatMs, _ := strconv.ParseInt(text, 10, 32) // A text that is no number gives 0, and so no warning.

	minSessionMs := minHeartbeatsPerSession * heartbeatMs
	if s.SessionTimeout.Milliseconds() >= minSessionMs {
		return nil
	}
	return []string{fmt.Sprintf("with %s=%d on the brokers, one late heartbeat fences a broker; "+
		"set broker.session.timeout.ms to at least %d", heartbeatKey, heartbeatMs, minSessionMs)}
}

// recoveryLimitWarnings warns of the limit 0. Elsewhere that often means no limit, but here it is the riskiest value.
func (s *Settings) recoveryLimitWarnings() []string {
	if s.RecoveryStartupTimeout == nil || *s.RecoveryStartupTimeout > 0 {
		return nil
	}
	return []string{fmt.Sprintf("yakt.unclean.recovery.startup.timeout.ms=0 does not mean no limit: after %v, an unclean recovery "+
		"gives up a broker that may have the only copy of acknowledged records; to wait without a limit, remove the setting",
		s.RecoveryTimeout)}
}

// authorizerWarnings warns of values that the authorizer reads differently than they look.
func (s *Settings) authorizerWarnings() (warnings []string) {
	if s.Authorizer == nil {
		return nil
	}

	// A comma can be a part of a principal, so User:a,User:b is a single one.
	if strings.Contains(s.Properties[superUsersKey], ",User:") {
		warnings = append(warnings, superUsersKey+" has a comma between two principals; separate them with semicolons")
	}

	allowEveryone := s.Properties[allowEveryoneKey]
	_, isBoolean := configs.ParseBool(allowEveryone)
	if allowEveryone != "" && !isBoolean {
		warnings = append(warnings, allowEveryoneKey+" is neither true nor false, and counts as false")
	}
	return warnings
}
