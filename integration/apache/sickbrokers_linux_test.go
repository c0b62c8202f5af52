package apache

// This file shows for how long a sick broker and a careless rolling restart stop writes, with and without the policies.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestPoliciesKeepWritesGoing takes one cluster with short timeouts through a broken link, a hung disk and a rolling restart.
func TestPoliciesKeepWritesGoing(t *testing.T) {
	tier.Soak(t, "policies")
	c := startSickCluster(t, sickOptions{
		controller: []string{harness.SteadyLeader},
		// The controller needs several seconds for its evidence before a leader drops its followers.
		broker:   []string{"replica.lag.time.max.ms=15000", "broker.heartbeat.interval.ms=500"},
		producer: []string{"request.timeout.ms=5000"},
	})

	// A broken link does not show while the broker only follows, so only the wait after a demotion keeps it from leading.
	// That wait is ten times demote.after. The demotion itself does not wait for an unreachable leader.
	c.yakt(t, "policy", "set", "demote.after=1h", "max.shutdown.delay=4m")
	heal := c.dropFollowers(t)
	c.awaitDemotion(t)
	c.awaitInSync(t)
	c.checkStaysDemoted(t, 0)
	heal()
	t.Log("broken link:", c.writers.takeFigures(t))

	c.yakt(t, "policy", "set", "demote.after=off") // ends the demotion without the wait
	c.awaitPreferredLeaders(t)

	// A hung disk must keep the broker demoted for longer than that wait.
	c.yakt(t, "policy", "set", "demote.after=5s")
	heal = c.hangDisk(t)
	c.awaitDemotion(t)
	c.checkStaysDemoted(t, 55*time.Second)
	heal()
	c.awaitInSync(t)
	t.Log("hung disk:", c.writers.takeFigures(t))

	c.restartWithoutRefusals(t, 5*time.Second)
	t.Log("rolling restart:", c.writers.takeFigures(t))
	c.checkNothingLost(t)
}

// measuredFault is a fault of a sick broker, whose outage of writes a test measures.
type measuredFault struct {
	name  string
	cause sickFault
	// twoDisks is as in sickOptions. The sick broker's leaders then go on working, and no policy may move them.
	twoDisks bool
}

const (
	// faultLength is how long a fault lasts if nobody has to wait for a page.
	faultLength = 150 * time.Second
	// catchUpLength is how long a restarted broker stays behind after it has opened its port.
	catchUpLength = 20 * time.Second
)

func TestWriteOutagesOfHungDisks(t *testing.T) {
	tier.Soak(t, "disk_outages")
	table := newOutageTable(t)
	table.compare(measuredFault{name: "hung-disk", cause: (*sickCluster).hangDisk})
	table.compare(measuredFault{name: "hung-follower", cause: (*sickCluster).hangDiskUnderFollower, twoDisks: true})
}

func TestWriteOutagesOfBrokenLinks(t *testing.T) {
	tier.Soak(t, "outages")
	table := newOutageTable(t)
	table.compare(measuredFault{name: "dropping-link", cause: (*sickCluster).dropFollowers})
	table.compare(measuredFault{name: "refusing-link", cause: (*sickCluster).refuseFollowers})
}

// During the rolling restart, writes wait for a follower whose link stays slow for 20 seconds.
func TestWriteOutagesOfARollingRestart(t *testing.T) {
	tier.Soak(t, "outages")
	table := newOutageTable(t)
	const fault = "rolling-restart"
	table.measure(underApache, fault, func(t *testing.T) (*sickCluster, string) { return restartUnaided(t, underApache) })
	table.measure(underDefaults, fault, func(t *testing.T) (*sickCluster, string) { return restartUnaided(t, underDefaults) })
	table.measure(underPolicies, fault, restartUnderPolicies)
}

// regime says who looks after a cluster. Each is a column of an outageTable.
type regime string

const (
	underApache   regime = "apache"
	underDefaults regime = "defaults"
	underPolicies regime = "policies"
	// underOperator has YAKt's defaults, and an operator whom the alerts page.
	underOperator regime = "operator"
)

var regimes = []regime{underApache, underDefaults, underPolicies, underOperator}

// outageTable has rows for each fault, and a column for each regime. A trial is a subtest with a new cluster that has the
// default timeouts.
//
// Three brokers hold six partitions with three replicas and min.insync.replicas=2. Each partition has a Java consumer and
// two producers, which send ten messages a second with acks=all and acks=1.
type outageTable struct {
	t      *testing.T
	faults []string
	// cells has the figures of each trial, in the order of outageFigures.
	cells map[string]map[regime][]string
}

var outageFigures = []string{"longest stall of acks=all", "of consumers", "lost acks=1", "refused batches", "acks=all, read back", "notes"}

// newOutageTable returns a table that is printed at the end of the test.
func newOutageTable(t *testing.T) *outageTable {
	table := &outageTable{t: t, cells: map[string]map[regime][]string{}}
	t.Cleanup(func() { t.Log("\n" + table.String()) })
	return table
}

func (o *outageTable) String() string {
	lines := []string{
		"| fault | figure | Apache | YAKt's defaults | the policies | an operator |",
		"| --- | --- | --- | --- | --- | --- |",
	}
	for _, fault := range o.faults {
		for i, figure := range outageFigures {
			row := []string{fault, figure}
			for _, column := range regimes {
				cell := "not run"
				if figures := o.cells[fault][column]; figures != nil {
					cell = figures[i]
				}
				row = append(row, cell)
			}
			lines = append(lines, "| "+strings.Join(row, " | ")+" |")
		}
	}
	return strings.Join(lines, "\n")
}

// compare measures a fault under each regime. The fault lasts 150 s, and with the policies or an operator at least until writes resume.
func (o *outageTable) compare(fault measuredFault) {
	for _, column := range regimes {
		o.measure(column, fault.name, func(t *testing.T) (*sickCluster, string) {
			switch {
			case column == underOperator:
				return faultUnderOperator(t, fault)
			case column == underPolicies && fault.twoDisks:
				return faultThatPoliciesLeaveAlone(t, fault)
			case column == underPolicies:
				return faultUnderPolicies(t, fault)
			}
			return faultUnaided(t, column, fault)
		})
	}
}

// measure runs a trial, checks that it has lost no acks=all message, and enters its figures.
func (o *outageTable) measure(column regime, fault string, trial func(*testing.T) (c *sickCluster, notes string)) {
	o.t.Run(string(column)+"/"+fault, func(t *testing.T) {
		c, notes := trial(t)
		figures := c.writers.takeFigures(t)
		t.Log(figures)
		c.awaitInSync(t)
		lost := c.checkNothingLost(t)

		if o.cells[fault] == nil {
			o.faults = append(o.faults, fault)
			o.cells[fault] = map[regime][]string{}
		}
		longest := func(stalls []time.Duration) string { return fmt.Sprintf("%.1f s", slices.Max(stalls).Seconds()) }
		o.cells[fault][column] = []string{longest(figures.stalls), longest(figures.readStalls),
			fmt.Sprint(lost), fmt.Sprint(figures.refusals()), fmt.Sprint(len(c.writers.acknowledged)), notes}
	})
}

// faultUnaided lets a fault pass under Apache's controller, or under YAKt's defaults.
func faultUnaided(t *testing.T, column regime, fault measuredFault) (_ *sickCluster, notes string) {
	c := startSickCluster(t, sickOptions{apache: column == underApache, twoDisks: fault.twoDisks, allClients: true})
	heal := fault.cause(c, t)
	began := time.Now()
	harness.Pause(t.Context(), faultLength)
	err := c.writers.servedSince(began.Add(faultLength / 2))
	heal()
	if err != nil {
		return c, fmt.Sprintf("stalled until the fault ended after %.0f s", faultLength.Seconds())
	}
	return c, "resumed during the fault"
}

func (c *sickCluster) setPolicies(t *testing.T) {
	c.yakt(t, "policy", "set", "demote.after=20s", "max.shutdown.delay=4m")
}

func faultUnderPolicies(t *testing.T, fault measuredFault) (_ *sickCluster, notes string) {
	c := startSickCluster(t, sickOptions{twoDisks: fault.twoDisks, allClients: true})
	c.setPolicies(t)
	heal := fault.cause(c, t)
	began := time.Now()
	c.awaitDemotion(t)
	resumed := time.Since(began)
	c.checkStaysDemoted(t, faultLength-resumed)
	t.Log(c.status(t), c.yakt(t, "events"))

	heal()
	healed := time.Now()
	c.awaitPreferredLeaders(t)
	return c, fmt.Sprintf("resumed after %.0f s; the broker led again %.0f s after the fault had ended",
		resumed.Seconds(), time.Since(healed).Seconds())
}

// faultThatPoliciesLeaveAlone expects that the stalled broker keeps its leaders and its clients, and that `yakt status` fails.
func faultThatPoliciesLeaveAlone(t *testing.T, fault measuredFault) (_ *sickCluster, notes string) {
	c := startSickCluster(t, sickOptions{twoDisks: fault.twoDisks, allClients: true})
	c.setPolicies(t)
	heal := fault.cause(c, t)
	harness.Pause(t.Context(), faultLength)
	c.writers.awaitService(t)

	status := c.status(t)
	t.Log(status)
	if !c.leads(t, c.brokers[0]) || !strings.Contains(status, "BROKER_STALLED") || !strings.Contains(status, "DEMOTION_BLOCKED") {
		t.Errorf("the partitions are %+v; expected that the broker leads, and that the status says why", c.partitions(t))
	}
	heal()
	return c, "resumed during the fault; the broker kept its leaders"
}

// awaitDemotion waits until the first broker leads nothing, and all partitions take writes.
func (c *sickCluster) awaitDemotion(t *testing.T) {
	t.Helper()
	c.await(t, "the sick broker leads nothing", func() error {
		if c.leads(t, c.brokers[0]) {
			return fmt.Errorf("the partitions are %+v", c.partitions(t))
		}
		return nil
	})
	c.awaitWrites(t)
}

// checkStaysDemoted fails unless the first broker's demotion outlasts some time, and then an election of preferred leaders.
func (c *sickCluster) checkStaysDemoted(t *testing.T, length time.Duration) {
	t.Helper()
	// A demotion that has ended is soon followed by another one, so only the history shows it.
	demotions := func() int {
		return strings.Count(c.yakt(t, "events", "--type", "goal"), "set by the policy demote.after")
	}
	before := demotions()
	if before == 0 {
		t.Fatalf("the history has no demotion:\n%s", c.yakt(t, "events"))
	}

	harness.Pause(t.Context(), length)
	election := &kmsg.ElectLeadersRequest{Version: 2, TimeoutMillis: 60_000}
	if _, err := c.q.Ask(t.Context(), c.q.Leader(t), election); err != nil {
		t.Fatal(err)
	}
	c.awaitWrites(t)

	status := c.status(t)
	topic, _ := c.metadata(t).Topic(sickTopic)
	leads := slices.ContainsFunc(topic.Partitions, func(p harness.Partition) bool { return p.Leader == c.brokers[0].ID })
	if leads || !strings.Contains(status, "BROKER_DEMOTED") || demotions() != before {
		t.Fatalf("the demotion has ended before the fault: %+v\n%s\n%s", topic, status, c.yakt(t, "events"))
	}
}

// faultUnderOperator waits for a page, and then follows the first remedy of `yakt status`. Its first step must restore service.
func faultUnderOperator(t *testing.T, fault measuredFault) (_ *sickCluster, notes string) {
	prometheus := findPrometheus(t)
	c := startSickCluster(t, sickOptions{twoDisks: fault.twoDisks, allClients: true})
	pager := startPager(t, prometheus, c.q)
	c.await(t, "Prometheus sees a healthy cluster", pager.calm)

	heal := fault.cause(c, t)
	began := time.Now()
	var alerts []string
	c.await(t, "an alert pages", func() (err error) {
		alerts, err = pager.pages()
		return err
	})
	paged := time.Now()
	if !fault.twoDisks && c.writers.servedSince(paged.Add(-10*time.Second)) == nil {
		t.Fatal("all clients have resumed without the operator")
	}

	status := c.status(t)
	t.Log(status)
	if headline, _, _ := strings.Cut(status, "\n"); !strings.Contains(headline, fmt.Sprint(c.brokers[0].ID)) {
		t.Errorf("the first line does not name the sick broker: %s", headline)
	}
	worst := c.worstCheck(t)
	first := worst.Steps[0]
	if !c.followStep(t, first, worst.Remedy) {
		t.Fatalf("the first step, %s, does not replace the leader", first.Action)
	}
	c.writers.awaitService(t)
	notes = fmt.Sprintf("%s paged after %.0f s; resumed at most %.0f s later, by the step %s",
		strings.Join(alerts, ", "), paged.Sub(began).Seconds(), time.Since(paged).Seconds(), first.Action)

	if first.Action == "stop-broker" {
		return c, notes + "; " + c.finishStop(t, heal)
	}
	for _, step := range worst.Steps[1:] {
		c.followStep(t, step, worst.Remedy)
	}
	c.awaitDemotion(t)
	t.Log(c.status(t))
	heal()
	return c, notes
}

// finishStop follows the step stop-broker after its SIGTERM: it kills the first broker, and starts it after the repair.
// The notes say what each signal has achieved.
func (c *sickCluster) finishStop(t *testing.T, heal func()) (notes string) {
	b := c.brokers[0]
	exits := func() bool {
		select {
		case <-b.Process().Exited():
			return true
		case <-time.After(30 * time.Second):
			return false
		}
	}
	notes = fmt.Sprint("exited after SIGTERM: ", exits())
	notes += fmt.Sprint(", fenced: ", !c.metadata(t).Unfenced(b.ID))
	b.Process().Signal(syscall.SIGKILL) // fails if it has exited
	notes += fmt.Sprint(", exited after SIGKILL: ", exits())
	c.awaitStatus(t, "BROKER_FENCED")
	t.Log(c.status(t))

	heal()
	b.Kill() // waits for the exit
	b.Start(t)
	return notes
}

// raisedCheck is a check in the response of /v1/health.
type raisedCheck struct {
	Remedy string
	Steps  []remedyStep
}

type remedyStep struct {
	Action string
	IDs    []int32
}

// worstCheck returns the check that `yakt status` prints first. It has at least one step.
func (c *sickCluster) worstCheck(t *testing.T) raisedCheck {
	t.Helper()
	var report struct{ Checks []raisedCheck }
	body, err := c.q.Nodes[c.q.Leader(t)].Get("/v1/health")
	if err := cmp.Or(err, json.Unmarshal(body, &report)); err != nil || len(report.Checks) == 0 || len(report.Checks[0].Steps) == 0 {
		t.Fatalf("the health has no step: %s, %v", body, err)
	}
	return report.Checks[0]
}

// demoteCommand matches the command of the step demote in a remedy, and captures its arguments.
var demoteCommand = regexp.MustCompile("`yakt (demote [^`]+)`")

// followStep does what a remedy says about a step. It returns false for a step that needs a person, such as a repair.
func (c *sickCluster) followStep(t *testing.T, step remedyStep, remedy string) bool {
	t.Helper()
	switch step.Action {
	case "demote":
		command := demoteCommand.FindStringSubmatch(remedy)
		if command == nil {
			t.Fatalf("the remedy has no command: %s", remedy)
		}
		t.Log(c.yakt(t, strings.Fields(command[1])...))
	case "stop-broker":
		c.yakt(t, "can-stop", fmt.Sprint(step.IDs[0]))
		if err := c.brokers[step.IDs[0]-101].Process().Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	case "restart-leader":
		b := c.brokers[step.IDs[0]-101]
		if err := stopJVM(b.Process(), time.Minute); err != nil {
			t.Log(err) // The step says to kill a process that does not stop.
		}
		b.Start(t)
	default:
		return false
	}
	return true
}

// restartUnaided restarts the brokers under Apache's controller, or under YAKt's defaults.
func restartUnaided(t *testing.T, column regime) (_ *sickCluster, notes string) {
	c := startSickCluster(t, sickOptions{apache: column == underApache, allClients: true})
	stops := c.restartInTurn(t, catchUpLength)
	c.awaitWrites(t)
	if column == underApache && c.writers.figures.refusals() == 0 {
		t.Error("no write was refused, so this load cannot show what the policy prevents")
	}
	return c, fmt.Sprint("the brokers stopped after ", stops)
}

func restartUnderPolicies(t *testing.T) (_ *sickCluster, notes string) {
	c := startSickCluster(t, sickOptions{allClients: true})
	c.setPolicies(t)
	return c, fmt.Sprint("the brokers stopped after ", c.restartWithoutRefusals(t, catchUpLength))
}

// restartWithoutRefusals is restartInTurn for a cluster with max.shutdown.delay.
func (c *sickCluster) restartWithoutRefusals(t *testing.T, catchUp time.Duration) (stops []time.Duration) {
	t.Helper()
	stops = c.restartInTurn(t, catchUp)
	c.awaitWrites(t)
	if c.writers.figures.refusals() > 0 {
		t.Errorf("writes were refused for too few replicas: %v\n%s", c.writers.figures, c.yakt(t, "events"))
	}
	if len(c.writers.figures.retries) == 0 {
		t.Error("the producers have logged no retry although their leaders changed, so a refusal would go unnoticed")
	}
	if !strings.Contains(c.yakt(t, "events", "--type", "broker.delayed"), "max.shutdown.delay") {
		t.Error("no shutdown was delayed, so this load shows nothing")
	}
	return stops
}
