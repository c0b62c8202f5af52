package apache

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"yakt/controller/plan"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// requestOf sends one request to a controller.
func requestOf(t *testing.T, y *harness.Yakt, req kmsg.Request) kmsg.Response {
	t.Helper()
	conn, err := y.Dial(t.Context(), "test")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	resp, err := conn.Request(req)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

// TestBrokerKnowsTheUsersThatFollowADeletion has a broker replay the replacement of a mechanism's only user, which meets
// KAFKA-20774. That takes two requests for SCRAM-SHA-256, and one for SCRAM-SHA-512.
func TestBrokerKnowsTheUsersThatFollowADeletion(t *testing.T) {
	tier.Soak(t, "brokers")
	t.Parallel()
	needJava(t)
	y := harness.StartYakt(t)
	change := func(mechanism int8, deleted, created []string) {
		req := new(kmsg.AlterUserSCRAMCredentialsRequest)
		for _, name := range deleted {
			req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: name, Mechanism: mechanism})
		}
		for _, name := range created {
			salted, _ := plan.SaltPassword(mechanism, "secret", []byte("salt"), plan.MinScramIterations)
			req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
				Name: name, Mechanism: mechanism, Iterations: plan.MinScramIterations, Salt: []byte("salt"), SaltedPassword: salted,
			})
		}
		for _, result := range requestOf(t, y, req).(*kmsg.AlterUserSCRAMCredentialsResponse).Results {
			if result.ErrorCode != 0 {
				t.Fatalf("%+v", result)
			}
		}
	}
	const sha256, sha512 = 1, 2
	old, successors := []string{"app"}, []string{"alice", "bob", "carol", "dave"}
	change(sha256, nil, old)
	change(sha256, old, nil)
	change(sha256, nil, successors)
	change(sha512, nil, old)
	change(sha512, old, successors)

	addr := harness.FreeAddr(t)
	const module = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
	b := StartBroker(t, Current, 101, y, ByBootstrapServers(y),
		"listeners=PLAINTEXT://"+harness.FreeAddr(t)+",CLIENTS://"+addr,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512",
		"listener.name.clients.scram-sha-256.sasl.jaas.config="+module, "listener.name.clients.scram-sha-512.sasl.jaas.config="+module)
	waitStarted(t, b.process)

	for _, user := range successors {
		login := scram.Auth{User: user, Pass: "secret"}
		for _, mechanism := range []sasl.Mechanism{login.AsSha256Mechanism(), login.AsSha512Mechanism()} {
			conn, err := harness.DialKafka(t.Context(), addr, "test")
			if err != nil {
				t.Fatal(err)
			}
			if err := conn.LogIn(t.Context(), mechanism); err != nil {
				t.Errorf("%s cannot log in with %s: %v", user, mechanism.Name(), err)
			}
			conn.Close()
		}
	}
}

// TestBrokerWithoutAnAuthorizerIsNamedOnlyWithDescribeConfigs covers each response that has this fact.
func TestBrokerWithoutAnAuthorizerIsNamedOnlyWithDescribeConfigs(t *testing.T) {
	tier.Soak(t, "brokers")
	t.Parallel()
	needJava(t)
	y := harness.StartYakt(t, "--override", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"--override", "allow.everyone.if.no.acl.found=true")
	StartBroker(t, Current, 101, y, ByBootstrapServers(y)).WaitRunning(t)

	// These are the facts that the controllers exchange.
	const factsTag = 0x59414c
	quorum := &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}}
	quorum.UnknownTags.Set(factsTag, nil)
	expect := func(phrases ...string) {
		harness.Eventually(t, time.Minute, "the responses have the fact", func() error {
			all := runYakt(t, "status", "--json", "--server", y.Addr) +
				runYakt(t, "acls", "check", "--principal", "a", "--operation", "read", "--topic", "t", "--server", y.Addr) +
				runYakt(t, "acls", "create", "--deny-principal", "a", "--operation", "read", "--topic", "t", "--dry-run", "--server", y.Addr)
			requestOf(t, y, quorum).(*kmsg.DescribeQuorumResponse).UnknownTags.Each(func(_ uint32, facts []byte) { all += string(facts) })
			for _, phrase := range phrases {
				if !strings.Contains(all, phrase) {
					return fmt.Errorf("want %q, got %s", phrase, all)
				}
			}
			return nil
		})
	}
	expect("Broker 101 has no authorizer", "There is no authorizer on broker 101", "there is no authorizer on broker 101",
		`"brokersWithoutAuthorizer":[101]`)

	runYakt(t, "acls", "create", "--allow-principal", "*", "--operation", "describe,alter,cluster-action", "--cluster", "--yes", "--server", y.Addr)
	expect("At least one broker has no authorizer", "There is no authorizer on at least one", "there is no authorizer on at least one",
		`"brokersWithoutAuthorizer":[-1]`)
}
