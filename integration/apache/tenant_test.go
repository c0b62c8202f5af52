package apache

// This file administers a secured cluster with the program's commands alone, and lets Kafka's tools confirm the result.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const tenantTopic = "shop.orders"

// tenantCluster has TLS, SCRAM, ACLs and one real broker.
type tenantCluster struct {
	files  *harness.Secured
	broker *Broker
	// standby is the only address that the commands get.
	standby string
	tools   *Toolbox
}

// TestTenantIsOnboardedWithoutKafkasTools follows "Onboard a tenant" in docs/operate/administration.md.
func TestTenantIsOnboardedWithoutKafkasTools(t *testing.T) {
	tier.Soak(t, "tools")
	t.Parallel()
	needJava(t)
	c := startTenantCluster(t)

	for _, command := range onboardingCommands(t) {
		c.yakt(t, strings.Replace(command, "--replicas 3", "--replicas 1", 1))
	}
	c.yakt(t, "topics create other.orders")
	c.yakt(t, "topics alter "+tenantTopic+" --set max.message.bytes=2000000")
	c.yakt(t, "brokers alter --all --set log.index.interval.bytes=8192")
	c.yakt(t, "brokers alter 101 --set compression.type=gzip")
	c.workAsTenant(t)

	for name, compare := range map[string]func(*testing.T) (ofYakt, ofKafka []string){
		"users": c.users, "ACLs": c.acls, "quotas": c.quotas, "features": c.features, "sizes": c.sizes,
		"configs of the topic": c.topicConfigs, "configs of the broker": c.brokerConfigs,
	} {
		// The broker learns of a change a moment later, and YAKt caches sizes.
		harness.Eventually(t, propagationTimeout, "Kafka shows the same "+name, func() error { return sameFacts(compare(t)) })
	}
}

func startTenantCluster(t *testing.T) *tenantCluster {
	files := harness.NewSecured(t, "scram")
	security, err := os.ReadFile(files.File("broker"))
	if err != nil {
		t.Fatal(err)
	}
	// The controllers query the broker as alice, who gets only the permissions that docs/operate/security.md lists.
	controller, err := os.ReadFile(files.File("controller"))
	if err != nil {
		t.Fatal(err)
	}
	controller = fmt.Appendf(controller, "yakt.broker.client.listener.name=SECURE\nyakt.broker.client.config=%s\n", files.File("alice"))
	if err := os.WriteFile(files.File("controller"), controller, 0o600); err != nil {
		t.Fatal(err)
	}

	q := files.StartQuorum(t)
	// The retention is a static default, whose name and unit differ from those of the topic's config.
	broker := StartBroker(t, Current, 101, q.Nodes[0], ByBootstrapServers(q.Nodes...)+"\n"+string(security), "log.retention.hours=48")
	broker.WaitRunning(t)

	c := &tenantCluster{files: files, broker: broker, standby: q.Nodes[(q.Leader(t)+1)%len(q.Nodes)].Addr, tools: OpenToolbox(t)}
	c.yakt(t, "acls create --allow-principal alice --operation describe,describe-configs --cluster --yes")
	c.yakt(t, "acls create --allow-principal alice --operation describe,read --topic * --yes")
	return c
}

// onboardingCommands returns the arguments of the manual's commands.
func onboardingCommands(t *testing.T) (commands []string) {
	page, err := os.ReadFile("../../docs/operate/administration.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(`(?m)^    admin (.*)$`).FindAllStringSubmatch(string(page), -1) {
		commands = append(commands, match[1])
	}
	if len(commands) < 4 {
		t.Fatalf("the manual onboards a tenant with only %q", commands)
	}
	return commands
}

// yakt runs a command as the administrator, with the tenant's password on its standard input.
func (c *tenantCluster) yakt(t *testing.T, command string) string {
	t.Helper()
	var stdout, stderr strings.Builder
	cmd := exec.Command(harness.Binary(t), strings.Fields(command)...)
	cmd.Args = append(cmd.Args, "--server", c.standby, "--command-config", c.files.File("admin"))
	cmd.Stdin = strings.NewReader("shop-secret\n")
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := harness.RunProcess(t.Context(), cmd); err != nil {
		t.Fatalf("yakt %s: %v\n%s%s", command, err, &stdout, &stderr)
	}
	return stdout.String()
}

func (c *tenantCluster) yaktJSON(t *testing.T, command string, result any) {
	t.Helper()
	if err := json.Unmarshal([]byte(c.yakt(t, command+" --json")), result); err != nil {
		t.Fatalf("yakt %s: %v", command, err)
	}
}

// kafka runs one of Kafka's tools against the broker. For each match of a pattern in its output, it returns the groups.
func (c *tenantCluster) kafka(t *testing.T, command, pattern string) (facts []string) {
	t.Helper()
	words := strings.Fields(command)
	args := append([]string{"--bootstrap-server", c.broker.Addr, "--command-config", c.files.File("admin")}, words[1:]...)
	output := c.tools.MustRun(t, toolClasses[words[0]], args...)
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(output, -1) {
		facts = append(facts, strings.Join(match[1:], " "))
	}
	return facts
}

// workAsTenant produces and consumes with the new user, who must get no further.
func (c *tenantCluster) workAsTenant(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	connect := func(options ...kgo.Opt) *kgo.Client {
		client, err := kgo.NewClient(slices.Concat(c.files.Login(t, "shop").Options(), options, []kgo.Opt{kgo.SeedBrokers(c.broker.Addr)})...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)
		return client
	}

	// The broker has applied all earlier changes once it shows the last one.
	harness.Eventually(t, propagationTimeout, "the broker has the last change", func() error {
		return sameFacts([]string{"gzip"}, c.kafka(t, "kafka-configs --describe --entity-type brokers --entity-name 101", ` compression.type=(\w+) s`))
	})
	producer := connect(kgo.UnknownTopicRetries(1000))
	produce(t, ctx, producer, tenantTopic, 100)
	consumer := connect(kgo.ConsumerGroup("shop.billing"), kgo.ConsumeTopics(tenantTopic))
	consume(t, ctx, consumer, 100)
	consumer.Close()

	err := producer.ProduceSync(ctx, &kgo.Record{Topic: "other.orders"}).FirstErr()
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a write to another tenant's topic ends with %v", err)
	}
}

// sameFacts compares two sets, which must not be empty.
func sameFacts(ofYakt, ofKafka []string) error {
	missingIn := func(others, facts []string) []string {
		return slices.DeleteFunc(slices.Clone(facts), func(fact string) bool { return slices.Contains(others, fact) })
	}
	onlyYakt, onlyKafka := missingIn(ofKafka, ofYakt), missingIn(ofYakt, ofKafka)
	if len(ofYakt) == 0 || len(onlyYakt) > 0 || len(onlyKafka) > 0 {
		return fmt.Errorf("of %d facts, only YAKt shows %q, and only Kafka %q", len(ofYakt), onlyYakt, onlyKafka)
	}
	return nil
}

func (c *tenantCluster) users(t *testing.T) (ofYakt, ofKafka []string) {
	var list struct {
		Users []struct {
			Name        string
			Credentials []struct {
				Mechanism  string
				Iterations int
			}
		}
	}
	c.yaktJSON(t, "users list", &list)
	for _, user := range list.Users {
		var credentials []string
		for _, credential := range user.Credentials {
			credentials = append(credentials, fmt.Sprintf("%s=iterations=%d", credential.Mechanism, credential.Iterations))
		}
		ofYakt = append(ofYakt, user.Name+" "+strings.Join(credentials, ", "))
	}

	// The tool prints a user's mechanisms in no fixed order.
	for _, line := range c.kafka(t, "kafka-configs --describe --entity-type users", `SCRAM credential configs for user-principal '(.*)' are (.*)`) {
		name, text, _ := strings.Cut(line, " ")
		credentials := slices.Sorted(strings.SplitSeq(text, ", "))
		ofKafka = append(ofKafka, name+" "+strings.Join(credentials, ", "))
	}
	return ofYakt, ofKafka
}

func (c *tenantCluster) acls(t *testing.T) (ofYakt, ofKafka []string) {
	var list struct {
		ACLs []struct{ ResourceType, ResourceName, PatternType, Principal, Host, Operation, PermissionType string }
	}
	c.yaktJSON(t, "acls list", &list)
	for _, acl := range list.ACLs {
		ofYakt = append(ofYakt, strings.Trim(fmt.Sprint(acl), "{}"))
	}

	// The tool prints each resource, and then its entries.
	const pattern = `resourceType=(\w+), name=(\S+), patternType=(\w+)|principal=(\S+), host=(\S+), operation=(\w+), permissionType=(\w+)`
	var resource string
	for _, line := range c.kafka(t, "kafka-acls --list", pattern) {
		if isEntry := strings.HasPrefix(line, " "); isEntry {
			ofKafka = append(ofKafka, resource+" "+strings.TrimSpace(line))
		} else {
			resource = strings.TrimSpace(line)
		}
	}
	return ofYakt, ofKafka
}

func (c *tenantCluster) quotas(t *testing.T) (ofYakt, ofKafka []string) {
	var list struct {
		Entities []struct {
			User   string
			Quotas map[string]float64
		}
	}
	c.yaktJSON(t, "quotas list", &list)
	for _, entity := range list.Entities {
		for key, value := range entity.Quotas {
			ofYakt = append(ofYakt, fmt.Sprint(entity.User, " ", key, " ", value))
		}
	}

	for _, line := range c.kafka(t, "kafka-configs --describe --entity-type users", `Quota configs for user-principal '(.*)' are (.*)`) {
		user, quotas, _ := strings.Cut(line, " ")
		for quota := range strings.SplitSeq(quotas, ", ") {
			key, text, _ := strings.Cut(quota, "=")
			var value float64 // Java prints 1.048576E7.
			fmt.Sscan(text, &value)
			ofKafka = append(ofKafka, fmt.Sprint(user, " ", key, " ", value))
		}
	}
	return ofYakt, ofKafka
}

func (c *tenantCluster) features(t *testing.T) (ofYakt, ofKafka []string) {
	var list struct {
		Features []struct {
			Name, Release string
			Level         int
		}
	}
	c.yaktJSON(t, "features list", &list)
	for _, feature := range list.Features {
		level := feature.Release
		if level == "" {
			level = fmt.Sprint(feature.Level)
		}
		ofYakt = append(ofYakt, feature.Name+" "+level)
	}
	return ofYakt, c.kafka(t, "kafka-features describe", `Feature: (\S+)\s.*FinalizedVersionLevel: (\S+)`)
}

func (c *tenantCluster) sizes(t *testing.T) (ofYakt, ofKafka []string) {
	var topic struct {
		SizeBytes  int64
		Partitions []struct{ PartitionID, SizeBytes int64 }
	}
	c.yaktJSON(t, "topics describe "+tenantTopic, &topic)
	if topic.SizeBytes == 0 {
		return nil, nil
	}
	for _, p := range topic.Partitions {
		ofYakt = append(ofYakt, fmt.Sprint(p.PartitionID, p.SizeBytes))
	}
	return ofYakt, c.kafka(t, "kafka-log-dirs --describe --topic-list "+tenantTopic, `"partition":"[^"]*-(\d+)","size":(\d+)`)
}

func (c *tenantCluster) topicConfigs(t *testing.T) (ofYakt, ofKafka []string) {
	described, err := kadm.NewClient(c.broker.Client(t)).DescribeTopicConfigs(t.Context(), tenantTopic)
	if err != nil {
		t.Fatal(err)
	}
	// Kafka calls a retention from the broker's log.retention.hours a default. YAKt names the static config behind it.
	retention := slices.IndexFunc(described[0].Configs, func(c kadm.Config) bool { return c.Key == "retention.ms" })
	described[0].Configs[retention].Source = kmsg.ConfigSourceStaticBrokerConfig
	return c.configs(t, "topics describe "+tenantTopic, "--entity-type topics --entity-name "+tenantTopic, described[0])
}

func (c *tenantCluster) brokerConfigs(t *testing.T) (ofYakt, ofKafka []string) {
	described, err := kadm.NewClient(c.broker.Client(t)).DescribeBrokerConfigs(t.Context(), 101)
	if err != nil {
		t.Fatal(err)
	}
	return c.configs(t, "brokers describe 101", "--entity-type brokers --entity-name 101", described[0])
}

// configs returns each effective config with its value and its source. Kafka's tool prints only the sources of a config's
// synonyms, so the config's own source comes from a client.
func (c *tenantCluster) configs(t *testing.T, command, entity string, described kadm.ResourceConfig) (ofYakt, ofKafka []string) {
	var shown struct {
		EffectiveConfigs []struct {
			Name, Source string
			Value        *string
			Sensitive    bool
		}
	}
	c.yaktJSON(t, command, &shown)
	for _, config := range shown.EffectiveConfigs {
		value := "null"
		if config.Value != nil {
			value = *config.Value
		}
		ofYakt = append(ofYakt, fmt.Sprintf("%s %s %t", config.Name, value, config.Sensitive), config.Name+" "+config.Source)
	}

	ofKafka = c.kafka(t, "kafka-configs --describe --all "+entity, `(?m)^  ([^=\s]+)=(.*) sensitive=(\w+) synonyms=`)
	for _, config := range described.Configs {
		ofKafka = append(ofKafka, config.Key+" "+config.Source.String())
	}
	return ofYakt, ofKafka
}
