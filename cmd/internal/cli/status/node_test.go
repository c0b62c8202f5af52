package status

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/cmdtest"
	"yakt/controller/access"
	"yakt/controller/report"
	"yakt/httpapi/health"
	"yakt/integration/harness/tier"
)

func TestNodeIsJudgedWithoutTheWarningsOfOthers(t *testing.T) {
	const warning, caution = "Controller 2 has little disk space.", " Copy the log directories of broker 102."
	serves := health.Account{State: health.Serves, Reason: report.Serving}
	for name, test := range map[string]struct {
		id      int32
		fault   func(*health.Report)
		verdict health.Severity
		summary string
	}{
		"a healthy broker":     {101, func(*health.Report) {}, health.OK, "Node 101 is healthy"},
		"a healthy controller": {1, func(*health.Report) {}, health.OK, "Node 1 is healthy"},
		"an unknown id":        {7, func(*health.Report) {}, health.Warning, "Node 7 is neither"},
		"old metadata":         {101, func(r *health.Report) { r.Stale = true }, health.Warning, "current metadata"},
		"a failure elsewhere":  {101, func(r *health.Report) { r.Verdict = health.Failure }, health.Failure, warning},
		"replicas out of sync": {101, func(r *health.Report) { r.Brokers[0].OutOfSync = new(2) }, health.Warning, "out of sync in 2 partitions"},
		"no word on replicas":  {101, func(r *health.Report) { r.Brokers[0].OutOfSync = nil }, health.Warning, "does not report"},
		"a broker without evidence": {101, func(r *health.Report) {
			r.Brokers[0].Account = health.Account{State: health.MayServe, Detail: "It has closed its connections."}
		}, health.Warning, "Broker 101 has closed its connections."},
		"a controller that is behind": {1, func(r *health.Report) {
			r.Controllers[0].Account = health.Account{State: health.DoesNotServe, Detail: "It has not caught up."}
		}, health.Warning, "Controller 1 has not caught up."},
		"a failover that a broker has yet to follow": {1, func(r *health.Report) {
			r.Brokers[0].Account = health.Account{State: health.MayServe, Reason: report.Unheard, Detail: "It is unheard."}
		}, health.Warning, "Broker 101 is unheard."},
		"a broker with a controller's id": {1, func(r *health.Report) {
			r.Brokers[0].ID, r.Brokers[0].OutOfSync = 1, new(1)
		}, health.Warning, "Broker 1 is out of sync"},
	} {
		got := outcome{Report: &health.Report{
			Verdict: health.Warning, Summary: warning + caution,
			Checks:      []health.Check{{Code: "DISK_LOW", Severity: health.Warning, Summary: warning}},
			Controllers: []health.Controller{{ID: 1, Account: serves}},
			Brokers:     []health.Broker{{ID: 101, Account: serves, OutOfSync: new(0)}, {ID: 102, OutOfSync: new(5)}},
		}}
		test.fault(got.Report)
		got.judgeNodes([]int32{test.id})
		if got.Verdict != test.verdict || !strings.Contains(got.Summary, test.summary) || !strings.Contains(got.Summary, caution) {
			t.Errorf("%s: got %s with %q, want %s with %q and the caution", name, got.Verdict, got.Summary, test.verdict, test.summary)
		}
	}
}

func TestWaitForABrokerSaysEachStepAndEndsOnceItIsInSync(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	c := cmdtest.NewCluster(t, 3)
	c.Send("POST", "/v1/topics", `{"name":"t","numPartitions":1,"replicationFactor":3}`)
	c.Send("POST", "/register_broker", `{"brokerId":104,"brokerHost":"h","brokerPort":104}`)
	setFenced := func(id int, fenced bool) {
		c.Send("PUT", "/broker_registration_change", `{"brokerId":%d,"fenced":%v}`, id, fenced)
	}
	rejoinISR := func() {
		topic, _ := c.Image().TopicByName("t")
		p, _ := topic.Partition(0)
		leader, _ := c.Image().Broker(p.Leader)
		change := kmsg.AlterPartitionRequestTopicPartition{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: p.Replicas}
		req := &kmsg.AlterPartitionRequest{Version: 2, BrokerID: leader.ID, BrokerEpoch: leader.Epoch}
		req.Topics = []kmsg.AlterPartitionRequestTopic{{TopicID: topic.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{change}}}
		if _, err := c.Controller().Handle(t.Context(), access.Caller{}, req); err != nil {
			t.Error(err)
		}
	}
	setFenced(101, true)
	setFenced(104, true) // This warning stays.

	var reasons []string
	err := cmdtest.Execute(t, &Status{Flags: c.Flags, Wait: true, Node: []string{"101"}}, writerFunc(func(text string) {
		if !strings.HasPrefix(text, "waiting") {
			return
		}
		_, reason, _ := strings.Cut(strings.TrimSpace(text), ": ")
		if reasons = append(reasons, reason); len(reasons) == 1 {
			setFenced(101, false)
		} else {
			rejoinISR()
		}
	}))
	if want := []string{"Broker 101 is fenced.", "Broker 101 is out of sync in 1 partition."}; err != nil || !slices.Equal(reasons, want) {
		t.Errorf("it has waited for %q, and ended with %v; want %q", reasons, err, want)
	}
	expect(t, &Status{Flags: c.Flags}, exitWarning, "BROKER_FENCED")
	expect(t, &Status{Flags: c.Flags, Node: []string{"kafka"}}, exitNoAnswer, "not a node id")
}
