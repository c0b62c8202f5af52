package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller"
	"yakt/integration/harness"
)

// brokerAPIs are the APIs that YAKt serves although Apache's controller does not.
var brokerAPIs = []kmsg.Key{
	kmsg.Metadata, kmsg.FindCoordinator, kmsg.ListGroups, kmsg.InitProducerID, kmsg.DescribeLogDirs, kmsg.DescribeClientQuotas,
	kmsg.ListTransactions, kmsg.ConsumerGroupHeartbeat, kmsg.ListConfigResources, kmsg.DescribeTopicPartitions,
}

// kafkaSpelling turns the name of an API in franz-go into its name in Kafka.
var kafkaSpelling = strings.NewReplacer("SASL", "Sasl", "ACL", "Acl", "SCRAM", "Scram", "ID", "Id",
	"PartitionAssignments", "PartitionReassignments")

var (
	// apiTable matches a table of APIs on the page.
	apiTable = regexp.MustCompile(`(?m)^\| key \| API \|.*\n(\|.*\n)+`)
	// apiRow matches a row of such a table, and captures the key and the notes.
	apiRow = regexp.MustCompile(`(?m)^\| (\d+) \|.*\| ?([^|\n]*?) \|$`)
)

// The tables of APIs come from the code, except for their last column, which is edited on the page.
func TestCoverageReferencePageIsCurrent(t *testing.T) {
	const file = "../../docs/reference/coverage.md"
	stored, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	notes := map[string]string{}
	for _, cells := range apiRow.FindAllStringSubmatch(string(stored), -1) {
		notes[cells[1]] = cells[2]
	}

	var ofControllers, ofBrokers strings.Builder
	for _, table := range []*strings.Builder{&ofControllers, &ofBrokers} {
		harness.WriteRow(table, "key", "API", "versions", "notes")
		harness.WriteRow(table, "---", "---", "---", "---")
	}
	forwardedSince := lowestVersionsForBrokers(t)
	for _, v := range controller.Versions() {
		versions := fmt.Sprintf("%d–%d", v.Min, v.Max)
		if v.Min == v.Max {
			versions = fmt.Sprint(v.Min)
		}
		if lowest, listed := forwardedSince[v.Key]; listed && lowest < v.Min {
			versions += fmt.Sprintf("; from %d through a 3.9 broker", lowest)
		}

		table := &ofControllers
		if slices.Contains(brokerAPIs, kmsg.Key(v.Key)) {
			table = &ofBrokers
		}
		key := strconv.Itoa(int(v.Key))
		harness.WriteRow(table, key, kafkaSpelling.Replace(kmsg.NameForKey(v.Key)), versions, notes[key])
	}

	text := apiTable.Split(string(stored), -1)
	if len(text) != 3 {
		t.Fatalf("%s has %d tables of APIs, want one for controllers and one for brokers", file, len(text)-1)
	}
	harness.CheckGenerated(t, file, text[0]+ofControllers.String()+text[1]+ofBrokers.String()+text[2], *rewrite)
}

// lowestVersionsForBrokers asks a node, as a broker does, for the lowest version of each API.
func lowestVersionsForBrokers(t *testing.T) map[int16]int16 {
	_, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	const brokerID = "101"
	conn, err := harness.DialKafka(t.Context(), addr, brokerID)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	resp, err := conn.Request(kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		t.Fatal(err)
	}

	lowest := map[int16]int16{}
	for _, api := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		lowest[api.ApiKey] = api.MinVersion
	}
	return lowest
}
