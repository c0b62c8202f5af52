//go:build linux

package hunt

import (
	"bytes"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// sabotage is a fault that does more harm than its traits admit. To the checks, a correct product
// then looks like one with a defect.
type sabotage struct {
	*kind
	// breaks are the checks that all have to fire.
	breaks []check
	// says is a text that the finding has to contain.
	says         string
	needsBrokers bool
}

var sabotages = []sabotage{
	{kind: newFault("page-is-deleted", harmless|atAll, deletePage), breaks: []check{nothingIsLost}},
	{kind: newFault("page-is-rewritten", harmless|atAll, rewritePage), breaks: []check{votersAgree}},
	{kind: newFault("copy-writes-to-original", harmless|atAll, writeAsCopy), breaks: []check{copiesStayApart}},
	{kind: newFault("process-crashes", 0, crash), breaks: []check{processesStayUp}},
	{kind: newFault("sound-nodes-are-separated", harmless|atAll, (*cluster).separateAll), breaks: []check{changesSucceed}},
	{kind: newFault("sound-node-freezes", harmless, (*cluster).freeze), breaks: []check{soundNodesFollow}},
	{kind: newFault("changes-fail-unnoticed", atAll, stopWriters), breaks: []check{okMeansItWorks}},
	{kind: newFault("stop-takes-all-down", harmless|atAll, crashTogether), breaks: []check{yesMeansNoHarm}},
	{kind: newFault("link-stays-cut", 0, cutForEver), breaks: []check{recovers}},
	{kind: newFault("restart-logs-error", routine|harmless, logError), breaks: []check{calmLogsNoError}},
	{kind: newFault("member-is-restored", 0, restoreBesideQuorum), breaks: []check{healthyVotersStay}},
	{kind: &kind{name: "backup-has-no-room", traits: harmless | atAll, procedure: blockBackup}, breaks: []check{operationsSucceed}},
	{kind: newFault("member-stays-removed", 0, dropMember), breaks: []check{statusStaysOK, canStopStaysYes}},
	{kind: newFault("proxy-keeps-failing", needsProxy, flapProxy), says: "has turned from good to bad"},

	{
		kind:         newFault("live-broker-freezes", harmless|atBroker, (*cluster).freeze),
		breaks:       []check{liveBrokersServe},
		needsBrokers: true,
	},
	{
		kind:         newFault("sessions-never-end", halts|atBroker, freezeInEndlessSession),
		breaks:       []check{deadBrokersFenced},
		needsBrokers: true,
	},
	{
		kind:         newFault("stall-outlasts-session", stall|harmless|atAll, freezeBrokerUntilFenced),
		breaks:       []check{stallsFenceNobody},
		needsBrokers: true,
	},
}

// catalogFor returns the kinds from which a hunt draws.
func catalogFor(o orders) []*kind {
	if !o.Sabotage {
		return allKinds
	}
	var catalog []*kind
	for _, s := range sabotages {
		catalog = append(catalog, s.kind)
	}
	return catalog
}

func TestEachCheckHasASabotage(t *testing.T) {
	for _, c := range allChecks {
		if !slices.ContainsFunc(sabotages, func(s sabotage) bool { return slices.Contains(s.breaks, c) }) {
			t.Errorf("nothing shows that %s can fire", c)
		}
	}
}

func TestEachCheckCanFire(t *testing.T) {
	tier.Soak(t, "hunt_checks")
	needSandbox(t)
	t.Parallel()
	for _, s := range sabotages {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			o := orders{Seed: 1, Sabotage: true, Faults: s.name, Single: true, NoBrokers: !s.needsBrokers}
			o.Cluster = "plain,names,voters,direct"
			if s.is(needsProxy) {
				o.Cluster = "plain,names,voters,proxy"
			}
			o.Round = findRound(t, o, blow{s.kind, slices.Min(s.targets())}.String())

			mustFind(t, o, fmt.Sprint(s.breaks, " ", s.says), func(output string) bool {
				isSilent := func(c check) bool { return !c.isIn(output) }
				return strings.Contains(output, s.says) && !slices.ContainsFunc(s.breaks, isSilent)
			})
		})
	}
}

// cutForEver does not end with its fault.
func cutForEver(c *cluster, m *machine) (end func()) {
	filter(calls, harness.Sent, harness.Received)(c, m)
	return func() {}
}

// dropMember does not end either. The two voters that are left serve, but neither may stop.
func dropMember(c *cluster, m *machine) (end func()) {
	c.must(c.insist(func() error { return c.removeFromQuorum(m) }))
	m.stop()
	c.controllers = without(c.controllers, m)
	return func() {}
}

// flapProxy lets a proxy fail again and again once its fault should have ended.
func flapProxy(c *cluster, m *machine) (end func()) {
	const phase = steadyTime / 2
	failForAWhile := func() {
		repair := m.proxy.fail(func(netip.Addr) bool { return true })
		harness.Pause(c.ctx, phase)
		repair()
	}
	return func() { c.background.Go(func() { every(c.ctx, phase, failForAWhile) }) }
}

func firstPage(c *cluster) string { return fmt.Sprintf("page-%v-0", c.leader()) }

func deletePage(c *cluster, _ *machine) (end func()) {
	to := &client{ctx: c.ctx, server: c.leader()}
	defer to.close()
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Version = 5
	req.TopicNames = []string{firstPage(c)}
	_, err := to.request(req)
	c.must(err)
	return func() {}
}

// rewritePage replaces the lines of a page that servers have shown.
func rewritePage(c *cluster, _ *machine) (end func()) {
	to := &client{ctx: c.ctx, server: c.leader()}
	defer to.close()
	c.must(to.alter(firstPage(c), kmsg.IncrementalAlterConfigOpSet, lineOf(c.newcomer, 0)))
	return func() {}
}

func writeAsCopy(c *cluster, _ *machine) (end func()) {
	to := &client{ctx: c.ctx, server: c.leader()}
	defer to.close()
	c.must(to.append(copyPage, lineOf(c.spares[0], 0)))
	return func() {}
}

func crash(_ *cluster, m *machine) (end func()) {
	m.process.Kill()
	return func() {}
}

// crashTogether lets the stop of any controller end the others too.
func crashTogether(c *cluster, _ *machine) (end func()) {
	var processes []*harness.Process
	for _, m := range c.controllers {
		processes = append(processes, m.process)
	}
	for _, stopped := range processes {
		go func() {
			<-stopped.Exited()
			for _, p := range processes {
				p.Kill()
			}
		}()
	}
	return func() {}
}

func stopWriters(c *cluster, _ *machine) (end func()) { return c.ledger.pauseWriters() }

func logError(c *cluster, m *machine) (end func()) {
	c.restart(m, func() { fmt.Fprintln(m.journal.pipe, `time=0 level=ERROR msg="something has failed"`) })
	return func() {}
}

// restoreBesideQuorum gives a member a directory that its quorum has to refuse.
func restoreBesideQuorum(c *cluster, m *machine) (end func()) {
	c.must(c.insist(c.saveBackup))
	c.restart(m, func() { c.must(c.restoreBackup(m, m.data())) })
	return func() {}
}

func blockBackup(r *round, m *machine) (finish func() error, err error) {
	r.must(os.Mkdir(r.backupFile(), 0o755))
	return r.backUp(m)
}

func freezeInEndlessSession(c *cluster, broker *machine) (end func()) {
	for _, m := range c.controllers {
		m.extraProperties = []string{fmt.Sprint("broker.session.timeout.ms=", time.Hour.Milliseconds())}
	}
	c.cutPower(nil)
	c.must(c.await(recoveryLimit, c.works(c.controllers, c.brokers)...))
	return c.freeze(broker)
}

func freezeBrokerUntilFenced(c *cluster, _ *machine) (end func()) {
	frozen, witness := c.brokers[0], c.brokers[1]
	thaw := c.freeze(frozen)
	defer thaw()
	c.must(c.await(waitTimeout, demand{deadBrokersFenced, func() error { return c.isFenced(frozen, witness, true) }}))
	return func() {}
}

// findRound returns the number of the first round whose description begins with a text.
func findRound(t *testing.T, o orders, description string) int {
	t.Helper()
	s, err := newSchedule(o, catalogFor(o))
	if err != nil {
		t.Fatal(err)
	}
	for i, p := range s.pass(0) {
		if strings.HasPrefix(p.String(), description) {
			return i + 1
		}
	}
	t.Fatalf("a pass has no round with %s", description)
	return 0
}

// mustFind plays a round until the hunt fails with the wanted output. Timing may spare the cluster in a
// round, or show another of its faults first.
func mustFind(t *testing.T, o orders, wanted string, isWanted func(output string) bool) {
	t.Helper()
	const attempts = 3
	o.Passes = 1
	for range attempts {
		o.Keep = t.TempDir()
		var out bytes.Buffer
		err := runInSandbox(t, "TestHunt", o, catalogFor(o), io.MultiWriter(&out, t.Output()))
		played := !strings.Contains(out.String(), "in the start of the cluster")
		if err != nil && played && isWanted(out.String()) {
			return
		}
	}
	t.Errorf("in %d attempts, the hunt has not reported %s", attempts, wanted)
}

// isIn reports whether the output of a hunt has a violation of the check.
func (c check) isIn(output string) bool { return strings.Contains(output, "    "+string(c)+": ") }
