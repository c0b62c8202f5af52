package apache

// This file tests the controllers' access to the logs of brokers with mutual TLS.

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// mutualTLSCluster has three controllers without any yakt.* key, and three brokers whose only listener requires a certificate.
type mutualTLSCluster struct {
	*harness.Secured
	quorum  *harness.Quorum
	brokers []*Broker
}

func startMutualTLSCluster(t *testing.T, brokerProperties ...string) *mutualTLSCluster {
	needJava(t)
	c := &mutualTLSCluster{Secured: harness.NewSecured(t, "mtls")}
	c.quorum = c.StartQuorum(t)

	// The harness lowers these for tests with one broker.
	kafkaDefaults := []string{
		"offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2",
	}
	properties := slices.Concat(lines(t, c.File("broker")), kafkaDefaults, brokerProperties)
	for id := int32(101); id <= 103; id++ {
		c.brokers = append(c.brokers, StartBroker(t, Current, id, c.quorum.Nodes[0], ByBootstrapServers(c.quorum.Nodes...), properties...))
	}
	for _, b := range c.brokers {
		b.WaitUnfenced(t)
	}
	return c
}

// run runs a command as the administrator. Its words have no spaces.
func (c *mutualTLSCluster) run(t *testing.T, command string) string {
	t.Helper()
	args := strings.Fields(strings.ReplaceAll(strings.TrimPrefix(command, "yakt "), "'", ""))
	out, err := harness.RunYakt(t, append(args, "--server", c.quorum.Nodes[0].Addr, "--command-config", c.File("admin"))...)
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return out
}

// hasStatus returns an error unless a topic has a status.
func (c *mutualTLSCluster) hasStatus(topic, want string) error {
	var described struct {
		Guarantee struct{ Status, Summary string }
	}
	body, err := c.quorum.Nodes[0].Get("/v1/topics/" + topic)
	if err != nil || json.Unmarshal(body, &described) != nil || described.Guarantee.Status != want {
		return fmt.Errorf("%s: got %+v, %v", topic, described.Guarantee, err)
	}
	return nil
}

func (c *mutualTLSCluster) awaitStatus(t *testing.T, want string, topics ...string) {
	t.Helper()
	for _, topic := range topics {
		harness.Eventually(t, 2*time.Minute, topic+" is "+want, func() error { return c.hasStatus(topic, want) })
	}
}

// check returns the remedy and the findings of a health check, or "" if it is not raised.
func (c *mutualTLSCluster) check(t *testing.T, code string) string {
	t.Helper()
	var report struct {
		Checks []struct {
			Code, Remedy string
			Objects      []any
		}
	}
	body, err := c.quorum.Nodes[0].Get("/v1/health")
	if err != nil || json.Unmarshal(body, &report) != nil {
		t.Fatal(err, string(body))
	}
	for _, check := range report.Checks {
		if check.Code == code {
			return fmt.Sprint(check.Remedy, check.Objects)
		}
	}
	return ""
}

// followRemedy runs the commands with which `yakt status` wants to let the controllers read the topics.
func (c *mutualTLSCluster) followRemedy(t *testing.T) {
	t.Helper()
	remedy := c.check(t, "BROKER_LOGS_UNCHECKED")
	t.Log(remedy)
	for _, match := range regexp.MustCompile("`(yakt [^`]*)`").FindAllStringSubmatch(remedy, -1) {
		c.run(t, match[1])
	}
}

func TestMutualTLSCoversEveryTopicWithoutSettings(t *testing.T) {
	tier.Soak(t, "brokers")
	t.Parallel()
	c := startMutualTLSCluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()

	const defaultFactor = -1
	createEventually(t, ctx, kadm.NewClient(c.brokers[0].Client(t)), "orders", 3, defaultFactor)
	producer := c.brokers[0].Client(t, kgo.TransactionalID("transactor"))
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	produce(t, ctx, producer, "orders", 10)
	if err := producer.EndTransaction(ctx, kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	member := c.brokers[0].Client(t, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	consume(t, ctx, member, 10)
	if err := member.CommitUncommittedOffsets(ctx); err != nil {
		t.Fatal(err)
	}

	c.awaitStatus(t, "covered", "orders", "__consumer_offsets", "__transaction_state")
	for _, y := range c.quorum.Nodes {
		harness.Eventually(t, time.Minute, y.Addr+" counts all topics as covered", func() error {
			if body, err := y.Get("/v1/health"); !strings.Contains(string(body), `"guarantee":{"outside":0,"unknown":0}`) {
				return fmt.Errorf("got %s, %v", body, err)
			}
			return nil
		})
	}
}

func TestCoverageFollowsTheACLsAndTheStandbysCredentials(t *testing.T) {
	tier.Soak(t, "brokers")
	t.Parallel()
	// The brokers know the controllers by another name than they know each other.
	const principal = "User:quorum"
	c := startMutualTLSCluster(t, "allow.everyone.if.no.acl.found=true",
		"ssl.principal.mapping.rules=RULE:^CN=controller,.*$/quorum/,RULE:^CN=([^,]+),.*$/$1/,DEFAULT")
	for _, topic := range []string{"accounts", "orders"} {
		c.run(t, "topics create "+topic+" -r 3 -c min.insync.replicas=2")
	}
	c.awaitStatus(t, "covered", "accounts", "orders")

	for _, acl := range []string{"--allow-principal User:alice --operation all", "--deny-principal " + principal + " --operation describe"} {
		change := "acls create --topic accounts " + acl
		if preview := c.run(t, change+" --dry-run"); !strings.Contains(strings.Join(strings.Fields(preview), " "), "takes topic accounts out") {
			t.Errorf("the preview of `%s` says:\n%s", change, preview)
		}
		c.run(t, change+" --yes")
		if err := c.hasStatus("accounts", "outside"); err != nil {
			t.Errorf("right after `%s`: %v", change, err)
		}
		c.awaitStatus(t, "covered", "orders")
		c.followRemedy(t)
		c.awaitStatus(t, "covered", "accounts", "orders")
	}

	// A standby gets a certificate that the brokers do not trust.
	index := 1
	if c.quorum.Leader(t) == index {
		index = 2
	}
	standby := c.quorum.Nodes[index]
	stranger := harness.NewCA(t)
	stranger.Trust(t, c.CA)
	clientFile, controllerFile := filepath.Join(t.TempDir(), "client"), filepath.Join(t.TempDir(), "controller")
	for file, properties := range map[string][]string{
		clientFile:     append(stranger.Stores(t, "stranger"), "security.protocol=SSL"),
		controllerFile: append(lines(t, c.File("controller")), "yakt.broker.client.listener.name=SECURE", "yakt.broker.client.config="+clientFile),
	} {
		if err := os.WriteFile(file, []byte(strings.Join(properties, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	standby.Stop(t)
	standby.Args[slices.Index(standby.Args, "--config")+1] = controllerFile
	standby.Start(t)

	c.awaitStatus(t, "outside", "orders")
	if note := c.check(t, "BROKER_LOGS_UNCHECKED"); !strings.Contains(note, fmt.Sprintf("controller %d cannot query it", index+1)) {
		t.Errorf("the note says %q", note)
	}
	standby.Stop(t)
	c.awaitStatus(t, "covered", "orders")
}
