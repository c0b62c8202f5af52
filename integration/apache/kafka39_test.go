package apache

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestKafka39AnswersAlikeAfterATakeOver sends a broker of Kafka 3.9 the requests and configs that Kafka 4 has dropped.
// Apache's own controller of that release says what the right answers are. The cluster uses TLS, SASL and ACLs.
func TestKafka39AnswersAlikeAfterATakeOver(t *testing.T) {
	tier.Soak(t, "versions")
	t.Parallel()
	needJava(t)
	c := migration{version: kafka39, voters: 1, brokers: 1, secured: true}.start(t)
	want := c.legacyAnswers(t, "before")
	c.rollIn(t, 0)
	got := c.legacyAnswers(t, "after")

	for i := range want {
		if got[i] != want[i] {
			t.Errorf("with YAKt:   %s\nwith Apache: %s", got[i], want[i])
		}
	}
	c.checkContents(t)
	c.finish(t)
}

// legacyConfigs are topic configs at the limits of Kafka 3.9's rules, on both sides.
var legacyConfigs = map[string]string{
	"segment.bytes":                       "13 14 100000 1048576",
	"message.downconversion.enable":       "false TRUE no",
	"message.timestamp.difference.max.ms": "-1 0 60000 soon",
	"message.format.version": "0.7.0 0.8 0.8.0 0.8.2.2 0.9.0 0.9.0-IV0 0.10.0-IV1 0.10.0-IV2 0.10.1-IV2 0.10.2.1 0.10.2-IV1 " +
		"0.11.0-IV2 1.0 1.1-IV0 1.2 2.0-IV1 2.1-IV2 2.2-IV1 2.3-IV1 2.4-IV1 2.4-IV2 2.5-IV1 2.6-IV0 2.7-IV2 2.8.1 2.8-IV1 2.9 " +
		"3 3.0-IV1 3.0-iv1 3.1-IV1 3.2 3.3-IV3 3.4-IV0 3.5-IV2 3.6-IV2 3.7-IV4 3.8-IV0 3.9.1 3.9-IV0 3.9-IV1 5.0 latest",
}

// legacyAnswers returns one line for each answer of the first broker. The names of new topics begin with prefix.
func (c *movingCluster) legacyAnswers(t *testing.T, prefix string) (answers []string) {
	t.Helper()
	createEventually(t, t.Context(), c.contents.admin, prefix, 1, 1) // The broker has found the active controller.
	conn, err := c.Login.Connect(t.Context(), c.brokers[0].Addr, "legacy")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ask := func(req kmsg.Request) kmsg.Response {
		resp, err := conn.RequestWithin(req, time.Minute)
		if err != nil {
			t.Fatalf("%s v%d: %v", kmsg.NameForKey(req.Key()), req.GetVersion(), err)
		}
		return resp
	}
	mustSucceed := func(what string, code int16) {
		if code != 0 {
			t.Fatalf("%s %s the take-over: %v", what, prefix, kerr.ErrorForCode(code))
		}
	}
	create := func(version int16, name string, validateOnly bool, configs ...kmsg.CreateTopicsRequestTopicConfig) int16 {
		topics := []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 1, ReplicationFactor: 1, Configs: configs}}
		req := &kmsg.CreateTopicsRequest{Version: version, Topics: topics, TimeoutMillis: 60_000, ValidateOnly: validateOnly}
		return ask(req).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode
	}

	mustSucceed("CreateTopics v0", create(0, prefix+"-0", false))
	mustSucceed("CreateTopics v1", create(1, prefix+"-1", false))
	deletion := &kmsg.DeleteTopicsRequest{TopicNames: []string{prefix + "-1"}, TimeoutMillis: 60_000}
	mustSucceed("DeleteTopics v0", ask(deletion).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode)

	acl := kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "legacy", Principal: "User:bob", Host: "*",
		Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
	created := ask(&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{acl}})
	mustSucceed("CreateAcls v0", created.(*kmsg.CreateACLsResponse).Results[0].ErrorCode)
	filter := kmsg.DeleteACLsRequestFilter{
		ResourceType: acl.ResourceType, Principal: &acl.Principal, Operation: acl.Operation, PermissionType: acl.PermissionType,
	}
	deleted := ask(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{filter}}).(*kmsg.DeleteACLsResponse).Results[0]
	mustSucceed("DeleteAcls v0", deleted.ErrorCode)
	if len(deleted.MatchingACLs) != 1 {
		t.Errorf("DeleteAcls v0 %s the take-over has deleted %+v", prefix, deleted.MatchingACLs)
	}

	token := ask(&kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: -1}).(*kmsg.CreateDelegationTokenResponse)
	mustSucceed("CreateDelegationToken v0", token.ErrorCode)
	harness.Eventually(t, time.Minute, "RenewDelegationToken v0 finds the token", func() error { // Apache's controller lags.
		renewed := ask(&kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC, RenewTimeMillis: -1})
		return kerr.ErrorForCode(renewed.(*kmsg.RenewDelegationTokenResponse).ErrorCode)
	})
	expired := ask(&kmsg.ExpireDelegationTokenRequest{HMAC: token.HMAC, ExpiryPeriodMillis: -1})
	mustSucceed("ExpireDelegationToken v0", expired.(*kmsg.ExpireDelegationTokenResponse).ErrorCode)

	// The broker offers only the versions that the active controller has too.
	var offered []string
	for _, api := range ask(kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys {
		offered = append(offered, fmt.Sprintf("%d:%d-%d", api.ApiKey, api.MinVersion, api.MaxVersion))
	}
	answers = append(answers, fmt.Sprint("ApiVersions: ", offered))

	for key, values := range legacyConfigs {
		for value := range strings.FieldsSeq(values) {
			code := create(4, "validated", true, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
			answers = append(answers, fmt.Sprintf("%s=%s: error %d", key, value, code))
		}
	}
	slices.Sort(answers)
	return answers
}

// upgrades are the clusters of TestKafka39MovesToYaktAndIsUpgraded.
var upgrades = []migration{
	{name: "Plain", version: kafka39, brokers: 2, patient: true},
	{name: "Secured", version: kafka39, brokers: 2, patient: true, secured: true},
}

// TestKafka39MovesToYaktAndIsUpgraded follows docs/migrate/kafka-3.9.md while clients create topics, produce and consume: a shadow,
// the take-over, the upgrade of the brokers, and ELR. TestRollingRestartMovesInAndOut has the rollback to Kafka 3.9.
func TestKafka39MovesToYaktAndIsUpgraded(t *testing.T) {
	tier.Soak(t, "versions")
	for _, m := range upgrades {
		t.Run(m.name, m.moveAndUpgrade)
	}
}

func (m migration) moveAndUpgrade(t *testing.T) {
	needJava(t)
	c := m.start(t)
	shadow := harness.StartShadow(t, harness.TempDir(t), append([]string{"--server", c.Addrs[0]}, c.asAdmin...)...)
	createLegacy := func(name string) error {
		legacy := map[string]*string{"segment.bytes": ptr("100000"), "message.downconversion.enable": ptr("false")}
		_, err := c.contents.admin.CreateTopic(t.Context(), 1, 1, legacy, name)
		return err
	}
	if err := createLegacy("legacy-before"); err != nil {
		t.Fatal(err)
	}
	smallSegments := []kadm.AlterConfig{{Name: "log.segment.bytes", Value: ptr("1000000")}}
	if altered, err := c.contents.admin.AlterBrokerConfigs(t.Context(), smallSegments); err != nil || altered[0].Err != nil {
		t.Fatal(altered, err)
	}

	page := runYakt(t, append([]string{"migrate", "check", "--from", c.Addrs[0], "--config", c.fileOf(0)}, c.asAdmin...)...)
	t.Log(page)
	if !strings.Contains(page, "--entity-name legacy-before --delete-config segment.bytes") {
		t.Error("the check does not name the config")
	}

	c.measure(t, "in", func() { c.rollIn(t, len(c.Addrs)-1) })
	if report := shadowReportOf(t, shadow); report.Total.Same == 0 || report.Total.Differs > 0 {
		t.Errorf("the shadow reports %+v", report)
	}
	shadow.Kill()
	if err := createLegacy("legacy-after"); err != nil {
		t.Fatal(err)
	}
	c.waitSeverity(t, "LEGACY_CONFIGS", "note")

	// The group's offsets have one replica, so its consumer cannot outlast the restarts. finish checks what it has read.
	_, _ = c.stopReader()

	// The operator overlooks the note. The new broker exits, but its registration ends the rules of Kafka 3.9. After a slow
	// login it can exit before it has registered, so it is restarted, as by systemd.
	first := c.brokers[1]
	first.Stop(t)
	harness.Eventually(t, 5*time.Minute, "a warning about the broker that cannot start", func() error {
		failed := harness.StartProcess(t, "a broker that cannot start", ServerCommand(t, first.file))
		waitOutput(t, failed, "Invalid value 100000 for configuration segment.bytes")
		if err := failed.Wait(2 * time.Minute); err == nil {
			t.Error("the broker has ended without an error")
		}
		return c.checkSeverity(t, "LEGACY_CONFIGS", "warning")
	})
	if err := createLegacy("legacy-too-late"); err != kerr.InvalidConfig {
		t.Errorf("beside a broker of Kafka 4: %v", err)
	}

	// The removed topic config and the brokers' dynamic config stay, since Kafka 4 only ignores them.
	deletion := []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "segment.bytes"}}
	altered, err := c.contents.admin.AlterTopicConfigs(t.Context(), deletion, "legacy-before", "legacy-after")
	if err != nil || altered[0].Err != nil || altered[1].Err != nil {
		t.Fatal(altered, err)
	}
	c.startUpgraded(t, first)
	if !strings.Contains(first.Log(), "config contains invalid values") {
		t.Error("the broker does not say that it ignores log.segment.bytes")
	}
	c.brokers[0].Stop(t)
	c.startUpgraded(t, c.brokers[0])

	c.waitSeverity(t, "ELR_OFF", "note")
	if m.secured {
		// The controllers cannot read these brokers' configs, so they refuse ELR until the operator has stored a minimum.
		store := []string{"brokers", "alter", "--all", "--set", "min.insync.replicas=1", "--yes", "--server", c.Addrs[0]}
		runYakt(t, append(store, c.asAdmin...)...)
	}
	raise := append([]string{"--bootstrap-server", first.Addr}, c.asAdmin...)
	Tool(t, Current, featuresTool, append(raise, "upgrade", "--release-version", strings.TrimSuffix(Current, ".0"))...)
	c.waitSeverity(t, "ELR_OFF", "")
	c.waitSeverity(t, "LEGACY_CONFIGS", "")
	c.steady.waitFor(t, aFew)
	c.topics.waitFor(t, 10)
	t.Logf("%d records are acknowledged", c.steady.acknowledged())
	c.finish(t)
}

// startUpgraded starts a stopped broker with the version Current, and waits until its replicas are in sync.
func (c *movingCluster) startUpgraded(t *testing.T, b *Broker) {
	t.Helper()
	b.version = Current
	b.Start(t)
	waitOutput(t, b.Process(), "Kafka Server started")
	harness.Eventually(t, 3*time.Minute, fmt.Sprintf("broker %d is in sync", b.ID), func() error {
		topics, err := c.contents.admin.ListTopics(t.Context(), c.steady.topic)
		if err != nil {
			return err
		}
		for _, p := range topics[c.steady.topic].Partitions {
			if len(p.ISR) < len(c.brokers) {
				return fmt.Errorf("got %+v", p)
			}
		}
		return topics.Error()
	})
	c.steady.waitFor(t, aFew)
}

// waitSeverity waits until `yakt status` reports a health check with a severity, or does not report it if that is empty.
func (c *movingCluster) waitSeverity(t *testing.T, code, want string) {
	t.Helper()
	harness.Eventually(t, time.Minute, fmt.Sprintf("%s has the severity %q", code, want), func() error {
		return c.checkSeverity(t, code, want)
	})
}

// checkSeverity is one attempt of waitSeverity.
func (c *movingCluster) checkSeverity(t *testing.T, code, want string) error {
	// The exit code is that of the cluster's health.
	out, _ := harness.RunYakt(t, append([]string{"status", "--json", "--server", c.Addrs[0]}, c.asAdmin...)...)
	var status struct {
		Checks []struct{ Code, Severity string }
	}
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&status); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}

	got := ""
	for _, check := range status.Checks {
		if check.Code == code {
			got = check.Severity
		}
	}
	if got != want {
		return fmt.Errorf("got %+v", status.Checks)
	}
	return nil
}
