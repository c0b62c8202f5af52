package risks

// This file decides which changes of configs are risky. It compares the values in effect before and after a change, so
// it makes no difference whether the change sets or removes a config, or whether that is of a topic or a broker.

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/query"
)

const (
	// RetentionLowered says that brokers delete or compact messages earlier.
	RetentionLowered Code = "RETENTION_LOWERED"
	// CleanupPolicyAdded says that a further cleanup policy deletes messages which are kept now.
	CleanupPolicyAdded Code = "CLEANUP_POLICY_ADDED"
	// RemoteStorageDisabled says that the messages in remote storage are deleted.
	RemoteStorageDisabled Code = "REMOTE_STORAGE_DISABLED"
	// UncleanElectionEnabled says that an election can lose acknowledged messages.
	UncleanElectionEnabled Code = "UNCLEAN_ELECTION_ENABLED"
	// MinISRTooHigh says that a partition may have fewer in-sync replicas than min.insync.replicas.
	MinISRTooHigh Code = "MIN_ISR_TOO_HIGH"
	// MessageLimitLowered says that brokers refuse messages of a size that they accept now.
	MessageLimitLowered Code = "MESSAGE_LIMIT_LOWERED"
	// TimestampLimitLowered says that brokers refuse messages with timestamps that they accept now.
	TimestampLimitLowered Code = "TIMESTAMP_LIMIT_LOWERED"
)

// lowestUsableMessageLimit is the size in bytes below which hardly a record batch fits. No working broker has such a
// limit, so a change to one lowers even a limit that is unknown. Most likely, its unit is missing.
const lowestUsableMessageLimit = 1024

// A configChange is the change of one value in effect.
type configChange struct {
	// kind is the type of the config, such as image.ConfigTopic.
	kind          int8
	name          string
	before, after ConfigValue
}

// A configRule returns the risks of a change.
type configRule func(configChange) []Risk

// topicConfigRules has the rules for topic configs. They also hold for the broker configs that are their defaults.
var topicConfigRules = map[string]configRule{
	configs.RetentionMs:         retentionRule("brokers then delete older messages for good"),
	configs.RetentionBytes:      retentionRule("brokers then delete the oldest messages of larger partitions for good"),
	configs.LocalRetentionMs:    retentionRule("brokers then delete older messages that are in remote storage from their disks"),
	configs.LocalRetentionBytes: retentionRule("brokers then delete more messages that are in remote storage from their disks"),
	configs.MinCompactionLag:    retentionRule("compaction then deletes newer messages"),
	"delete.retention.ms":       retentionRule("compaction then deletes tombstones earlier, and slow consumers miss them"),

	configs.CleanupPolicy: dangerIf(addsCleanupPolicy, CleanupPolicyAdded, "brokers then delete messages that they keep now"),
	configs.RemoteStorage: dangerIf(switchesTo(false), RemoteStorageDisabled, "brokers then delete the messages in remote storage"),
	"unclean.leader.election.enable": dangerIf(switchesTo(true), UncleanElectionEnabled,
		"a replica that lacks acknowledged messages can then become the leader"),

	maxMessageBytes:                   messageLimitRule,
	maxDecompressedBytes:              messageLimitRule,
	"message.timestamp.before.max.ms": timestampLimitRule,
	"message.timestamp.after.max.ms":  timestampLimitRule,
}

// These topic configs limit the size of messages.
const maxMessageBytes, maxDecompressedBytes = "max.message.bytes", "max.decompressed.message.bytes"

// dangerIf returns a rule that needs consent. isRisky must assume the worst of an unknown value.
func dangerIf(isRisky func(before, after ConfigValue) bool, code Code, consequence string) configRule {
	return func(c configChange) []Risk {
		if !isRisky(c.before, c.after) {
			return nil
		}
		if !c.before.Known || !c.after.Known {
			return []Risk{danger(code, "%v; at worst, %s", c, consequence)}
		}
		return []Risk{danger(code, "%v; %s", c, consequence)}
	}
}

func retentionRule(consequence string) configRule {
	return dangerIf(lowersLimit, RetentionLowered, consequence)
}

// minISRRule returns the rule for min.insync.replicas. smallestISR is the lowest number of in-sync replicas among the
// partitions that the change affects.
func minISRRule(smallestISR int) configRule {
	exceedsISR := func(before, after ConfigValue) bool {
		return after.numberOr(math.MaxInt64) > max(before.numberOr(1), int64(smallestISR))
	}
	inSync := fmt.Sprintf("%d in-sync replicas", smallestISR)
	if smallestISR == 1 {
		inSync = "1 in-sync replica"
	}
	return dangerIf(exceedsISR, MinISRTooHigh, "a partition may have only "+inSync+", and can then refuse producers with acks=all")
}

// messageLimitRule needs consent only for a limit that is really lower. If it assumed the worst of an unknown value, a
// script that raises the limit would fail whenever a broker does not answer.
func messageLimitRule(c configChange) []Risk {
	c.before, c.after = c.before.orPresumed(), c.after.orPresumed()
	if c.after.numberOr(math.MaxInt64) < c.before.numberOr(lowestUsableMessageLimit) {
		risk := danger(MessageLimitLowered, "%v; brokers then refuse larger record batches, and their producers fail", c)
		risk.NeedsConsent = !isSlightFall(c.before, c.after)
		return []Risk{risk}
	}
	if !c.before.Known || !c.after.Known {
		return []Risk{Unchecked("whether the limit on the size of messages falls", c.String())}
	}
	return nil
}

// isSlightFall reports whether a limit is known to fall by less than 1 %, as from Kafka's default for messages to 1 MiB.
// It must excuse no lower retention, because that deletes messages for good.
func isSlightFall(before, after ConfigValue) bool {
	old := before.numberOr(0)
	fall := old - after.numberOr(0)
	return before.Known && float64(fall)*100 < float64(old)
}

func timestampLimitRule(c configChange) []Risk {
	c.before, c.after = c.before.orPresumed(), c.after.orPresumed()
	if !lowersLimit(c.before, c.after) {
		return nil
	}
	return []Risk{warning(TimestampLimitLowered, "%v; brokers can then refuse messages whose timestamps are further from their clocks", c)}
}

// String returns the change as the beginning of a sentence, with the exact values and then with their units.
func (c configChange) String() string {
	sentence := fmt.Sprintf("%s changes from %s to %s", c.name, c.quoted(c.before), c.quoted(c.after))

	var readable []string
	if before := c.withUnit(c.before); before != "" {
		readable = append(readable, "from "+before)
	}
	if after := c.withUnit(c.after); after != "" {
		readable = append(readable, "to "+after)
	}
	if len(readable) == 0 {
		return sentence
	}
	return sentence + " (" + strings.Join(readable, " ") + ")"
}

// quoted hides a secret, such as the password in sasl.jaas.config.
func (c configChange) quoted(v ConfigValue) string {
	if !v.Known {
		return "an unknown value"
	}
	return configs.Quote(query.PublicConfig(c.kind, c.name, v.Text))
}

// withUnit returns a time or a size for people, and "" for any other value.
func (c configChange) withUnit(v ConfigValue) string {
	text := query.ConfigInWords(c.kind, c.name, v.Text)
	if v.Text == "-1" && strings.Contains(c.name, "retention") {
		text = "no limit"
	}
	if text != "" && !v.Known {
		return "probably " + text
	}
	return text
}

// orPresumed takes a presumed value for a known one. Only a rule for a change that can be undone may rely on that.
func (v ConfigValue) orPresumed() ConfigValue {
	return ConfigValue{Text: v.Text, Known: v.Known || v.Text != ""}
}

// numberOr returns the fallback if the value is unknown, or no number.
func (v ConfigValue) numberOr(fallback int64) int64 {
	number, err := strconv.ParseInt(configs.Trim(v.Text), 10, 64)
	if err != nil || !v.Known {
		return fallback
	}
	return number
}

// lowersLimit compares two limits, of which a negative one is none.
func lowersLimit(before, after ConfigValue) bool {
	limit := func(value ConfigValue, fallback int64) int64 {
		if number := value.numberOr(fallback); number >= 0 {
			return number
		}
		return math.MaxInt64
	}
	return limit(after, 0) < limit(before, math.MaxInt64)
}

// addsCleanupPolicy compares two lists of policies. Each deletes messages that the other keeps, so only dropping one is safe.
func addsCleanupPolicy(before, after ConfigValue) bool {
	return slices.ContainsFunc([]string{"compact", "delete"}, func(policy string) bool {
		appliesNow := before.Known && strings.Contains(before.Text, policy)
		mayApplyThen := !after.Known || strings.Contains(after.Text, policy)
		return mayApplyThen && !appliesNow
	})
}

// switchesTo returns a comparison that finds the change of a boolean to a dangerous value.
func switchesTo(dangerous bool) func(before, after ConfigValue) bool {
	is := func(value ConfigValue, wanted bool) bool {
		on, ok := configs.ParseBool(value.Text)
		return value.Known && ok && on == wanted
	}
	return func(before, after ConfigValue) bool { return !is(before, dangerous) && !is(after, !dangerous) }
}

func mayDiffer(before, after ConfigValue) bool { return before != after || !before.Known }
