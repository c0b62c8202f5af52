package config_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/controller/image"
)

func TestTopicDefaultsAreChecked(t *testing.T) {
	for _, key := range config.TopicDefaults {
		_, err := cmdtest.ParseSettings(t, key+"=?")
		cmdtest.CheckRefused(t, err, key)
	}
	cmdtest.Settings(t, `
log.retention.hours=-1
log.retention.minutes=-1
log.roll.hours=168
log.segment.bytes=1073741824
log.cleanup.policy=compact, delete
log.cleaner.min.cleanable.ratio=0.5
log.preallocate=TRUE
log.flush.interval.messages=10000
`)
}

func TestEachSupportedKeyChangesItsSetting(t *testing.T) {
	type S = config.Settings
	const second = time.Second
	for line, change := range map[string]func(*S){
		"node.id=17":                                        func(s *S) { s.NodeID = 17 },
		"num.partitions=12":                                 func(s *S) { s.NumPartitions = 12 },
		"default.replication.factor=3":                      func(s *S) { s.DefaultReplicationFactor = 3 },
		"min.insync.replicas=2":                             func(s *S) { s.MinISR, s.MinISRUnset = 2, false },
		"unclean.leader.election.enable=TRUE":               func(s *S) { s.UncleanElection = true },
		"auto.leader.rebalance.enable=false":                func(s *S) { s.LeaderImbalanceInterval = 0 },
		"replica.lag.time.max.ms=10000":                     func(s *S) { s.ReplicaLagTime = 10 * second },
		"leader.imbalance.check.interval.seconds=30":        func(s *S) { s.LeaderImbalanceInterval, s.EarlyLeaderReturn = 30*second, false },
		"leader.imbalance.check.interval.seconds=300":       func(s *S) { s.EarlyLeaderReturn = false },
		"socket.request.max.bytes=4096":                     func(s *S) { s.MaxFrameBytes = 4096 },
		"yakt.health.address=off":                           func(s *S) { s.Health = "off" },
		"yakt.allow.cleartext.passwords=true":               func(s *S) { s.CleartextPasswords = true },
		"max.connections=5":                                 func(s *S) { s.MaxConnections = 5 },
		"connections.max.idle.ms=60000":                     func(s *S) { s.IdleTimeout = time.Minute },
		"broker.session.timeout.ms=3000":                    func(s *S) { s.SessionTimeout = 3 * second },
		"metadata.max.idle.interval.ms=0":                   func(s *S) { s.MaxIdleInterval = 0 },
		"controller.quota.window.num=7":                     func(s *S) { s.MutationWindow = 7 * second },
		"controller.quota.window.size.seconds=3":            func(s *S) { s.MutationWindow = 33 * second },
		"delegation.token.secret.key=a secret":              func(s *S) { s.TokenKey = image.Secret("a secret") },
		"delegation.token.max.lifetime.ms=5000":             func(s *S) { s.TokenMaxLifetime = 5 * second },
		"delegation.token.expiry.time.ms=4000":              func(s *S) { s.TokenExpiry = 4 * second },
		"delegation.token.expiry.check.interval.ms=3000":    func(s *S) { s.TokenCheckInterval = 3 * second },
		"controller.quorum.fetch.timeout.ms=4000":           func(s *S) { s.LeaderTimeout = 4 * second },
		"metadata.log.max.record.bytes.between.snapshots=9": func(s *S) { s.SnapshotBytes = 9 },
		"metadata.log.max.snapshot.interval.ms=0":           func(s *S) { s.SnapshotInterval = 0 },
	} {
		got := cmdtest.Settings(t, strings.Replace(line, "=", " = ", 1)+" ", "-d", "x") // Kafka trims values
		want := cmdtest.SettingsIn("x")
		want.ApacheDir = "/tmp/kafka-logs"
		change(&want)
		if got, want := got.Derived(), want.Derived(); !reflect.DeepEqual(got, want) {
			t.Errorf("%s gives\n%+v, want\n%+v", line, got, want)
		}
	}
}
