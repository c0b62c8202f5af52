package balance

import (
	"testing"
	"time"

	"yakt/cmd/internal/cli/events"
	"yakt/cmd/internal/cli/status"
	"yakt/cmd/internal/cmdtest"
	"yakt/controller/report"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

func TestPoliciesAreSetShownAndRecorded(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	nodes, _ := cmdtest.RunQuorum(t, cmdtest.SettingsIn(t.TempDir()))
	c := newCluster(t, nodes...)
	flags := PolicyFlags{Flags: c.Flags}
	harness.Eventually(t, waitTimeout, "all voters have registered", func() error {
		return <-c.start(&SetPolicies{flags, []string{"repair.after=90m", "relieve.above=85", "move.rate=1.5GB"}}).ended
	})
	c.start(&SetPolicies{flags, []string{"repair.after", "30m"}}).ends(false, "NAME=VALUE")
	c.start(&SetPolicies{flags, []string{"min.replication.factor=4,move.rate=off"}}).ends(true, "until 4 brokers")
	c.start(&Goals{Flags: c.Flags, Limits: Limits{Rate: 1 << 20}}).ends(false, "yakt policy set move.rate=1MiB")
	c.start(&Goals{Flags: c.Flags, Pause: true}).ends(true)
	c.start(&ShowPolicies{flags}).ends(true, "1h30m", "85% (default)", "50MiB (default)", "`yakt goals --resume`")
	c.start(&Goals{Flags: c.Flags}).ends(true, "There are no goals.", "`yakt goals --resume`")
	c.start(&Goals{Flags: c.Flags, Resume: true}).ends(true)
	c.history("policy",
		"A policy changed: repair.after = 1h30m.", "A policy changed: relieve.above = 85%.", "A policy changed: move.rate = 1500MB.",
		"A policy changed: move.rate removed (was 1500MB).", "A policy changed: min.replication.factor = 4.",
		"A policy changed: paused = true.", "A policy changed: paused = false.")
	c.start(&ExemptTopics{flags, []string{"ord*", "odrers"}, false}).ends(true, "automatic moves: odrers, ord*", "odrers matches no topic")
	c.start(&ExemptTopics{flags, []string{"odrers", "orders"}, true}).ends(true, "automatic moves: ord*\n", "was not in the list")
	c.start(&TryPolicies{PolicyFlags: flags}).ends(true, "would move nothing", "Nothing has changed.")
	c.start(&TryPolicies{PolicyFlags: flags, Dead: []int32{999}}).ends(false, "999 is not registered")
	c.start(&TryPolicies{PolicyFlags: flags, Values: []string{"relieve.above=200%"}}).ends(false, "relieve.above", "200%")
	c.start(&TryPolicies{PolicyFlags: flags, Values: []string{"103"}}).ends(false, "--dead 103")
	c.start(&SetPolicies{flags, []string{"relieve.above=75%"}}).ends(true, "75% (default)")
	c.start(&HoldPolicies{flags, "2h"}).ends(true, "no automatic move or demotion starts before 2")
	c.start(&Goals{Flags: c.Flags}).ends(true, "no automatic move or demotion starts before 2")
	harness.Eventually(t, waitTimeout, "the status", func() error {
		r := c.start(&status.Status{Flags: c.Flags})
		<-r.ended
		return lacks(r.text(), []string{"POLICIES_PAUSED", "`yakt policy hold off`"})
	})
	if err := lacks(report.GoalsLeft(c.Image())[0], []string{"does not enforce"}); err != nil {
		t.Error(err)
	}
}

func TestDeletedTopicCanBeCreatedAgainOnceItsProtectionIsLifted(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	flags := PolicyFlags{Flags: c.Flags}
	c.Send("PATCH", "/v1/topics/orders", `{"configs":{"cleanup.policy":"compact,delete","leader.replication.throttled.replicas":"*"}}`)
	c.start(&Protect{PolicyFlags: flags, Topics: []string{"ord*", "odrers"}}).ends(true, "odrers matches no topic")
	cluster, _ := c.Flags.HTTPClient()
	if err := cluster.Change(t.Context(), "DELETE", "/v1/topics/orders", nil, new(struct{})); err == nil ||
		lacks(err.Error(), []string{"`yakt protect 'ord*' --undo`"}) != nil {
		t.Fatalf("the deletion: %v", err)
	}
	c.start(&Protect{flags, []string{"orders"}, true}).ends(true, "was not in the list")
	c.start(&Protect{flags, []string{"ord*"}, true}).ends(true, "Protected topics: odrers\n")
	c.Send("DELETE", "/v1/topics/orders", "")
	c.start(&events.Command{Flags: c.Flags, Recreate: true}).ends(true, "\nyakt topics create orders --partitions 6 --replicas 2"+
		" --topic-config cleanup.policy=compact,delete --topic-config min.insync.replicas=1 --server "+c.Flags.Server+"\n")
}

func TestPauseAndResumeSucceedWithNothingToPause(t *testing.T) {
	t.Parallel()
	n, _ := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	c := newCluster(t, n)
	c.start(&Goals{Flags: c.Flags, Pause: true}).ends(true, "nothing to pause")
	c.start(&Goals{Flags: c.Flags, Resume: true}).ends(true)
	c.start(&Goals{Flags: c.Flags, Pause: true, Limits: Limits{Rate: 1 << 20}}).ends(false)

	// Such a pause stores nothing that would hold up a later policy.
	c.start(&Goals{Flags: c.Flags, Pause: true}).ends(true)
	c.start(&SetPolicies{PolicyFlags{Flags: c.Flags}, []string{"repair.after=90m"}}).ends(true, "repair.after is 1 hour 30 minutes.")
	if report.PoliciesOf(n.Controller().Image(), time.Now(), func(string) bool { return true }).Paused {
		t.Error("the new policy is paused")
	}
}
