package clients

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/fakelogs"
	"yakt/integration/harness/tier"
)

// outage has three brokers that have all restarted uncleanly. Broker 101 has led last, and has the shortest logs. Broker 103
// has longer ones. Broker 102 has the longest, and is still recovering them.
type outage struct {
	*harness.Yakt
	t    *testing.T
	slow *harness.FakeBroker
}

// startOutage returns when the last leader is back, so that the topic "orders" begins to wait for broker 102.
func startOutage(t *testing.T, properties ...string) outage {
	y := withProperties(t, append(properties, "yakt.unclean.recovery.timeout.ms=500")...)
	brokers := map[int32]*harness.FakeBroker{}
	for id, end := range map[int32]int64{101: 100, 102: 300, 103: 200} {
		b := harness.NewFakeBroker(t, harness.NewFollower(y.ClusterID, id, "broker", y.Addr))
		b.Serve = fakelogs.Serve(end)
		b.Start(t)
		b.StartFetching(t)
		b.WaitUnfenced(t)
		brokers[id] = b
	}
	o := outage{Yakt: y, t: t, slow: brokers[102]}

	// No replica of the second topic is required, so its election shows when the ordinary timeout has expired.
	y.Send(t, "POST", "/v1/topics", `{"name": "orders", "replicationFactor": 3, "configs": {"min.insync.replicas": 2}}`)
	y.Send(t, "POST", "/v1/topics", `{"name": "scratch", "replicationFactor": 3, "configs":
		{"min.insync.replicas": 2, "unclean.leader.election.enable": true}}`)

	// A fake broker never reports a clean shutdown. The controller's restart ends the sessions of the old processes.
	for _, id := range []int32{103, 102, 101} {
		brokers[id].ShutDown()
		harness.Eventually(t, clientTimeout, "the broker is fenced", func() error {
			if y.MustMetadata(t).Unfenced(id) {
				return fmt.Errorf("broker %d is unfenced", id)
			}
			return nil
		})
		brokers[id].Stop()
	}
	o.restartController()

	o.slow.StartLogRecovery(t)
	o.awaitOutput("brokers", `102 +starting`)
	for _, id := range []int32{103, 101} {
		brokers[id].Start(t)
		brokers[id].StartFetching(t)
		brokers[id].WaitUnfenced(t)
	}
	return o
}

func (o outage) restartController() {
	o.Kill()
	o.Start(o.t)
}

// run runs a command, which must not need quotes.
func (o outage) run(line string) (string, error) {
	return harness.RunYakt(o.t, append(strings.Fields(line), "--server", o.Addr)...)
}

// awaitOutput waits until the output of a command matches all of some patterns, and returns it.
func (o outage) awaitOutput(line string, patterns ...string) (out string) {
	o.t.Helper()
	harness.Eventually(o.t, clientTimeout, "yakt "+line, func() error {
		out, _ = o.run(line)
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(out) {
				return fmt.Errorf("expected %q in: %s", pattern, out)
			}
		}
		return nil
	})
	return out
}

// acceptLoss runs the election that the output of a command advises.
func (o outage) acceptLoss(advice string) {
	o.t.Helper()
	command := regexp.MustCompile("`yakt (elect orders [^`]* --yes) --server [^`]*`").FindStringSubmatch(advice)
	if command == nil {
		o.t.Fatalf("expected an election in: %s", advice)
	}
	if out, err := o.run(command[1]); err != nil {
		o.t.Fatalf("yakt %s: %v\n%s", command[1], err, out)
	}
}

func (o outage) awaitLeader(topic string, want int32) {
	o.t.Helper()
	harness.Eventually(o.t, clientTimeout, fmt.Sprintf("broker %d leads %s", want, topic), func() error {
		for _, found := range o.MustMetadata(o.t).Topics {
			if found.Name == topic && found.Partitions[0].Leader == want {
				return nil
			}
		}
		why, _ := o.run("why " + topic)
		return errors.New(why)
	})
}

// These are patterns for the output of status and why.
const (
	isFailure  = `^FAILURE`
	hasNoLimit = `waiting for broker 102 with no time limit`
	// knowsLogs matches once both running brokers have answered.
	knowsLogs = `broker 101 ends at offset 100.*broker 103 ends at offset 200|broker 103 ends at offset 200.*broker 101 ends at offset 100`
)

func TestWaitForAStartingBrokerOutlastsTheTimeoutAndAControllerRestart(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	o := startOutage(t)
	o.awaitLeader("scratch", 103)
	o.awaitOutput("why orders", isFailure, hasNoLimit, "Wait for broker 102")

	o.restartController()
	o.awaitOutput("status", isFailure, hasNoLimit, "broker 102 is starting", "Wait for broker 102")
	o.slow.FinishLogRecovery()
	o.awaitLeader("orders", 102)
}

func TestPrintedElectionEndsTheWaitForAStartingBroker(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	o := startOutage(t)
	advice := o.awaitOutput("status", hasNoLimit, knowsLogs)
	if out, err := o.run("elect orders 0 --unclean --yes"); err == nil || !strings.Contains(out, "Broker 102 is starting") {
		t.Fatalf("expected a refusal without --broker: %v\n%s", err, out)
	}
	o.acceptLoss(advice)
	o.awaitLeader("orders", 103)
}

func TestPrintedElectionEndsTheWaitForABrokerThatIsDownAgain(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	o := startOutage(t)
	o.slow.Stop()
	o.awaitOutput("status", "Broker 102 is down")
	o.acceptLoss(o.awaitOutput("why orders", isFailure, hasNoLimit, knowsLogs, "Start broker 102"))
	o.awaitLeader("orders", 103)
}

func TestStartupTimeoutLimitsTheWait(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	o := startOutage(t, "yakt.unclean.recovery.startup.timeout.ms=2000")
	o.awaitLeader("orders", 103)
}

func TestPrintedElectionEndsTheWaitOfAPartitionThatTheControllerDoesNotList(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	o := startOutage(t, "num.partitions=600") // The report of the active controller lists 500.
	o.acceptLoss(o.awaitOutput("why orders 599", isFailure, hasNoLimit, "Wait for broker 102"))
	o.awaitOutput("why orders 599", `orders-599 is .*: leader 10[13],`)
}
