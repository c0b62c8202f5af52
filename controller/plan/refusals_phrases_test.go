package plan

import (
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
)

// TestMessagesKeepThePhrasesThatToolsMatch has the phrases of Apache's controller by which public
// programs tell one error from another. Unlike a story, it cannot be rewritten by accident.
func TestMessagesKeepThePhrasesThatToolsMatch(t *testing.T) {
	s := newStory(t)
	s.startBrokers(1)
	create := func(name string, set ...kmsg.CreateTopicsRequestTopicConfig) *string {
		return request(s, CreateTopics, &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: name, NumPartitions: 1, ReplicationFactor: 1, Configs: set},
		}}).Response.(*kmsg.CreateTopicsResponse).Topics[0].ErrorMessage
	}
	remove := func(name string) *string {
		return request(s, DeleteTopics, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{name}}).
			Response.(*kmsg.DeleteTopicsResponse).Topics[0].ErrorMessage
	}
	check := func(message *string, pattern, matchedBy string) {
		t.Helper()
		if message == nil {
			t.Errorf("no error where %s looks for %s", matchedBy, pattern)
		} else if !regexp.MustCompile(pattern).MatchString(*message) {
			t.Errorf("%q does not match %s, which %s looks for", *message, pattern, matchedBy)
		}
	}

	create("orders")
	check(create("orders"), `already exists`, "Aiven's Klaw, behind Confluent's REST API")
	check(create("orders"), `^Topic 'orders' already exists\.`, "Confluent's CLI, for --if-not-exists")
	check(remove("none"), `This server does not host this topic-partition\.`, "Klaw again, and programs on Java's Admin")
	check(create("more", kmsg.CreateTopicsRequestTopicConfig{Name: "aardvark", Value: new("1")}),
		`Unknown topic config name`, "the tests of Confluent's CLI and of Strimzi's first topic operator")

	check(request(s, CreatePartitions, &kmsg.CreatePartitionsRequest{
		Version: 3, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: 1}},
	}).Response.(*kmsg.CreatePartitionsResponse).Topics[0].ErrorMessage,
		`^Topic already has 1 partition\b`, "a tool on confluent-kafka-go, since too few partitions have the same code")

	check(request(s, AlterUserScramCredentials, &kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "alice", Mechanism: image.ScramSHA512}},
	}).Response.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorMessage,
		`delete a user credential that does not exist`, "Canonical's Kafka operator")

	check(request(s, CreateACLs, &kmsg.CreateACLsRequest{Version: 3, Creations: make([]kmsg.CreateACLsRequestCreation, 1)}).
		Response.(*kmsg.CreateACLsResponse).Results[0].ErrorMessage,
		`No Authorizer is configured`, "several admin consoles, to explain the missing ACLs")

	s.settings.Properties[configs.PropertyDeleteTopics] = "false"
	check(remove("orders"), `Topic deletion is disabled`, "a deployment script")
}
