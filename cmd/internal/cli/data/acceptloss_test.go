package data

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/httpapi/api"
	"yakt/integration/harness"
	"yakt/records"
)

func TestLossIsAcceptedOnlyWithConsent(t *testing.T) {
	t.Chdir(t.TempDir())
	old := newTestLog(t)
	newer := old.topic("later", 1).onBroker("newer", 101)
	restoredImage(t, restoreOf(old.onBroker("old", 102)))
	n := cmdtest.RunFixedNode(t, "new")
	harness.Eventually(t, time.Minute, "the controller is active", func() error {
		if n.Controller().Image().Loss() == nil {
			return errors.New("it has not replayed the restore")
		}
		return nil
	})
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)

	flags := client.Flags{Server: n.Addr(), Timeout: time.Minute}
	run := func(command AcceptLoss, wantOpen bool) string {
		t.Helper()
		command.Flags = flags
		var printed bytes.Buffer
		if err := cmdtest.Execute(t, &command, &printed); err != nil {
			t.Fatal(err)
		}
		if loss := n.Controller().Image().Loss(); loss.IsOpen() != wantOpen {
			t.Fatalf("after %+v the loss is %+v:\n%s", command, loss, &printed)
		}
		return printed.String()
	}

	checkHas(t, run(AcceptLoss{}, true), "cannot know", "101, 102, 103", "add --yes")
	checkHas(t, run(AcceptLoss{Sources: []string{"old"}}, true), "No source has a record", "cannot know")
	dryRun := AcceptLoss{Sources: []string{"old", newer}, Yes: true, DryRunFlag: cli.DryRunFlag{DryRun: true}}
	checkHas(t, run(dryRun, true), "without the metadata in newer has this cost:\n- the topic \"later\" vanishes")

	foreign := []byte("version=1\nnode.id=102\ncluster.id=other\ndirectory.id=" + records.UUID{1: 1}.String())
	old.must(os.WriteFile(old.onBroker("foreign", 102)+"/meta.properties", foreign, 0o600))
	for source, want := range map[string]string{"foreign": "different clusters", "missing": "open missing"} {
		cmdtest.CheckRefused(t, cmdtest.Execute(t, &AcceptLoss{Sources: []string{source}, Yes: true, Flags: flags}, io.Discard), want)
	}
	run(AcceptLoss{}, true)

	for range 2 {
		checkHas(t, run(AcceptLoss{Sources: []string{newer}, Yes: true}, false), "The loss is accepted", `"later" vanishes`)
	}
	checkEmpty(t, temporary)
}

func TestPreviewSaysWhetherItKnowsTheWholeCost(t *testing.T) {
	loss := api.Loss{Open: true, Ahead: []int32{101, 102}, Newest: &api.BrokerLog{BrokerID: 102, Epoch: 3, EndOffset: 50}}
	for source, knows := range map[sourceSummary]bool{
		{Epoch: 3, End: 50}:                   true,
		{Epoch: 3, End: 49}:                   false,
		{Epoch: 2, End: 50}:                   false,
		{Epoch: 40_000_000, End: 90}:          false,
		{Epoch: 3, End: 50, Damage: "a hole"}: false,
	} {
		var printed strings.Builder
		lossReview{Loss: loss, Sources: []sourceSummary{source}, Costs: []cost{{}}}.Text(&printed)
		if strings.Contains(printed.String(), "cannot know") == knows {
			t.Errorf("with %+v:\n%s", source, &printed)
		}
	}

	var printed strings.Builder
	lossReview{Loss: api.Loss{Accepted: true, Ahead: loss.Ahead}}.Text(&printed)
	checkHas(t, printed.String(), "101, 102", "Stop all of them together", "move __cluster_metadata-0, and nothing else")
}
