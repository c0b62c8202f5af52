package apache

// These tests let Kafka's verifiable tools judge the cluster. verifiabletools_linux_test.go runs the tools,
// verifiablefaults_linux_test.go has the faults, and package verifiable judges what the tools have seen.

import (
	"bytes"
	"flag"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"yakt/integration/apache/verifiable"
	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
)

var (
	transactionRounds = flag.Int("rounds", 1, "how often TestTransactionsSurviveFaults injects each fault")
	chosenFaults      = flag.String("faults", "", "the `names` of its faults, with commas (default: all)")
)

// TestTransactionsSurviveFaults injects the faults one after the other, in an order that the seed chooses. The workload must go on after each.
func TestTransactionsSurviveFaults(t *testing.T) {
	tier.Soak(t, "crashes")
	needJava(t)
	names := namesOfChosenFaults(t)
	c := startTransactionCluster(t)

	t.Logf("the seed is %d", testenv.Seed())
	for round := range *transactionRounds {
		c.random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		for _, name := range names {
			t.Logf("round %d: %s", round+1, name)
			transactionFaults[name](c, t)
			c.awaitHealth(t)
			c.workload.awaitProgress(t)
			c.workload.runNewProducer(t)
		}
	}

	history := c.workload.finish(t)
	findings := verifiable.Judge(history)
	shown := map[verifiable.Kind]int{}
	for _, finding := range findings {
		if shown[finding.Kind]++; shown[finding.Kind] <= 10 {
			t.Error(finding)
		}
	}

	outcomes := map[verifiable.Outcome]int{}
	for _, transaction := range history.OutputLog.Transactions() {
		outcomes[transaction.Outcome]++
	}
	t.Logf("%d acknowledged messages, transactions %v, %d findings", len(history.Acknowledged), outcomes, len(findings))
	if outcomes[verifiable.Committed] == 0 || outcomes[verifiable.Aborted] == 0 {
		t.Error("the run proves nothing without both committed and aborted transactions")
	}
}

func namesOfChosenFaults(t *testing.T) []string {
	all := slices.Sorted(maps.Keys(transactionFaults))
	if *chosenFaults == "" {
		return all
	}
	names := strings.Split(*chosenFaults, ",")
	for _, name := range names {
		if !slices.Contains(all, name) {
			t.Fatalf("-faults has %q; choose from %s", name, strings.Join(all, ","))
		}
	}
	return names
}

// reusedProducerIDs lets a restored quorum go on with the next producer id of its backup.
var reusedProducerIDs = harness.Defect{
	Name: "reused-producer-ids",
	File: "cmd/internal/cli/data/restore.go",
	Old:  "restoration := chosen.Image.AfterLossAbove(time.Now(), highestPartitionEpoch)\n",
	New:  "restoration := chosen.Image.AfterLossAbove(time.Now(), highestPartitionEpoch)\nrestoration.NextProducerID = nil\n",
}

// A change that rewrites the line of the defect fails here, long before the soak builds it.
func TestReusedProducerIDsFitTheSource(t *testing.T) {
	if _, err := reusedProducerIDs.Overlay(t.TempDir()); err != nil {
		t.Error(err)
	}
}

// With the defect, the new producer after the restore gets the id of the one before it. The leader takes its message, 2.0, for a retry
// of 1.0: it stores nothing, and acknowledges the old offset.
func TestReusedProducerIDsFailTheWorkload(t *testing.T) {
	tier.Soak(t, "defects")
	needJava(t)
	overlay, err := reusedProducerIDs.Overlay(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}

	var out bytes.Buffer
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^TestTransactionsSurviveFaults$", "-faults=restore-backup")
	cmd.Env = append(os.Environ(), "YAKT_TEST_OVERLAY="+overlay)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := harness.RunProcess(t.Context(), cmd); err == nil {
		t.Fatalf("the run with the defect passes:\n%s", &out)
	}

	for _, finding := range []string{
		string(verifiable.SharedOffset) + `: 1\.0 and 2\.0 .*`,
		string(verifiable.Lost) + `: 2\.0 .*`,
		`\d+ acknowledged messages, .*`,
	} {
		line := regexp.MustCompile(finding).Find(out.Bytes())
		if line == nil {
			t.Fatalf("the run with the defect fails without %q:\n%s", finding, &out)
		}
		t.Logf("%s", line)
	}
}
