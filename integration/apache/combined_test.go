package apache

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

var combinedClusters = []combined{
	{name: "Static", version: Current, nodes: 3},
	{name: "Dynamic", version: Current, nodes: 3, dynamic: true, checkpoints: true},
	{name: "OldStatic", version: "4.0.2", nodes: 3},
	{name: "OldDynamic", version: "4.0.2", nodes: 3, dynamic: true},
	{name: "Single", version: Current, nodes: 1},
	{name: "Five", version: Current, nodes: 5},
	{name: "OneStaysPlain", version: Current, nodes: 4, successors: 3},
	{name: "Certificates", version: Current, nodes: 3, security: "mtls"},
	{name: "Passwords", version: Current, nodes: 3, dynamic: true, security: "scram"},
}

// TestCombinedNodesMoveInAndOut follows docs/migrate/combined-nodes.md under load: in, a failover, a restart of
// an old node, and back. It then repeats the move.
func TestCombinedNodesMoveInAndOut(t *testing.T) {
	tier.Soak(t, "combined")
	t.Parallel()
	for _, cluster := range combinedClusters {
		t.Run(cluster.name, func(t *testing.T) {
			c := cluster.start(t, nil, 200*time.Millisecond)
			var in, out []time.Duration
			for round := range size(5, 1) {
				in = append(in, c.moveIn(t, round == 0))
				if round == 0 {
					c.disturb(t)
				}
				out = append(out, c.pauseOf(t, func() { c.await(t, "out", "--yes") }))
				c.awaitNext(t, "Stop and disable YAKt's nodes")
			}
			t.Logf("changes paused for %v on the way in, and %v on the way back", in, out)
			c.checkNoBrokerWasFenced(t)
			c.checkNothingLost(t)
		})
	}
}

func (c *besideCluster) moveIn(t *testing.T, first bool) time.Duration {
	t.Helper()
	if first {
		out, err := c.migrate(t, c.controllers, "check", "--config", c.old[0].file)
		if !strings.Contains(out, "yakt migrate take-over") || err != nil {
			t.Errorf("the check does not lead to the election: %v\n%s", err, out)
		}
	}
	c.startWaiting(t)
	if out := c.await(t, "take-over"); !strings.Contains(out, "Nothing has changed") {
		t.Errorf("without --yes: %s", out)
	}
	if out, err := c.migrate(t, c.addrs[:1], "out", "--yes"); !strings.Contains(fmt.Sprint(out, err), "has not taken over") {
		t.Errorf("the way back before the take-over: %v\n%s", err, out)
	}
	if s := c.awaitNext(t, ""); s.Active != "Apache" {
		t.Fatalf("after the check: %+v", s)
	}
	return c.pauseOf(t, func() {
		const refused = "nothing has changed" // a busy voter may lag for a moment
		harness.Eventually(t, time.Minute, "the checks pass", func() error {
			_, err := c.migrate(t, c.addrs[:1], "take-over", "--yes", "--timeout", "2m")
			if err != nil && !strings.Contains(err.Error(), refused) {
				t.Fatal(err)
			}
			return err
		})
		c.awaitNext(t, stillCombined)
	})
}

// disturb kills YAKt's leader. It then makes the last old node a plain broker with the lines of the status,
// which closes the way back, and combined again. If the other old nodes are as many as YAKt's, it stays plain.
func (c *besideCluster) disturb(t *testing.T) {
	t.Helper()
	leader := c.leader(t)
	t.Logf("a failover paused changes for %v", c.pauseOf(t, func() {
		if c.yakt[leader].Kill(); len(c.yakt) > 1 {
			c.topics.waitFor(t, 2)
		}
		c.startYakt(leader)
	}))
	if len(c.old) == 1 { // the clients need a broker
		return
	}
	last := c.old[len(c.old)-1]
	before := lines(t, last.file)
	for _, node := range c.awaitNext(t, stillCombined).Controllers {
		if node.NodeID == int(last.ID) {
			setProperties(t, last.file, append(node.PlainBroker, "controller.quorum.voters=")...)
			if slices.Contains(node.PlainBroker, "# remove the controller's entry from listeners and advertised.listeners") {
				setProperties(t, last.file, "listeners=PLAINTEXT://"+last.Addr) // no node of YAKt has its file
			}
		}
	}
	c.restart(t, last)
	if len(c.old) > len(c.yakt) {
		if out := c.await(t, "out"); !strings.Contains(out, fmt.Sprintf("node %d is only a broker", last.ID)) {
			t.Errorf("the way back without one node: %s", out)
		}
		return
	}
	if out, err := c.migrate(t, c.addrs, "out", "--yes"); err == nil || !strings.Contains(out+err.Error(), "its old properties file") {
		t.Fatalf("the way back with a plain broker: %v\n%s", err, out)
	}
	if s := c.awaitNext(t, stillCombined); s.Complete || len(s.Controllers) != 2*len(c.old)-1 {
		t.Errorf("with one plain broker: %+v", s)
	}
	setProperties(t, last.file, append([]string{"controller.quorum.bootstrap.servers="}, before...)...)
	c.restart(t, last)
	c.await(t, "out")
}

func (c *besideCluster) restart(t *testing.T, b *Broker) {
	t.Helper()
	b.Stop(t)
	b.Start(t)
	waitStarted(t, b.Process())
	c.topics.waitFor(t, 1)
}

// checkNoBrokerWasFenced reads what the idle and the active controllers of the combined nodes have replayed.
// Only the last node has restarted.
func (c *besideCluster) checkNoBrokerWasFenced(t *testing.T) {
	t.Helper()
	changes := regexp.MustCompile(`BrokerRegistrationChangeRecord\(brokerId=(\d+), brokerEpoch=\d+, fenced=(-?1)`)
	found := changes.FindAllStringSubmatch(c.old[0].Log(), -1)
	if len(found) == 0 {
		t.Error("the log of node 1 does not show that brokers were unfenced")
	}
	for _, change := range found {
		if restarted := len(c.old) > 1 && change[1] == fmt.Sprint(len(c.old)); change[2] == "1" && !restarted {
			t.Errorf("broker %s was fenced", change[1])
		}
	}
}

// A mishap is a fault that begins when a node of YAKt logs a step.
type mishap struct{ name, step, fault string }

var mishaps = func() (all []mishap) {
	for _, step := range [][2]string{
		{"Retire", "elected by the old voters"}, {"Stand", "taking over from the combined nodes"},
		{"Confirm", "confirming the removal"}, {"Continue", "the old voters are removed"}, {"Join", "raftlog: new leader"},
		{"LastEntry", "rolling back to Apache's controllers"}, {"Deliver", "elected by the combined nodes"},
	} {
		for _, fault := range []string{"KillYakt", "KillOld", "CutOld"} {
			all = append(all, mishap{step[0] + fault, step[1], fault})
		}
	}
	return append(all, mishap{"ConfirmLoseDisk", "confirming the removal", "LoseDisk"})
}()

// TestElectionSurvivesAFault moves one cluster in and out with each fault at each step, and does what the status says.
func TestElectionSurvivesAFault(t *testing.T) {
	tier.Soak(t, "combined")
	t.Parallel()
	network, networkErr := harness.StartNetwork(t, 6)
	c := combinedClusters[0].start(t, network, time.Second)
	for i, m := range mishaps {
		survived := t.Run(m.name, func(t *testing.T) {
			if m.fault == "CutOld" && networkErr != nil {
				tier.Lacks(t, tier.Namespaces, "cannot cut off a node: %v", networkErr)
			}
			c.survive(t, m, i%len(c.old))
		})
		if !survived {
			return
		}
	}
	c.checkNothingLost(t)
}

func (c *besideCluster) survive(t *testing.T, m mishap, victim int) {
	c.startWaiting(t)
	c.await(t, "take-over")
	command, actor := "take-over", 0
	if strings.HasPrefix(m.name, "LastEntry") || strings.HasPrefix(m.name, "Deliver") {
		c.await(t, "take-over", "--yes")
		command, actor = "out", c.leader(t)
		c.await(t, "out")
	}
	output := c.yakt[actor].Output()
	from, ended := output.Len(), make(chan string)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	go func() {
		var said string
		for ctx.Err() == nil && !strings.Contains(output.Since(from), m.step) {
			said = fmt.Sprint(c.migrate(t, c.addrs[actor:actor+1], command, "--yes", "--timeout", "8s"))
		}
		ended <- said
	}()
	if err := output.WaitFor(ctx, func(text string) bool { return strings.Contains(text[from:], m.step) }); err != nil {
		t.Fatalf("the node does not reach its step: %v\n%s", err, <-ended)
	}
	repair := c.cause(t, m.fault, actor, victim)
	t.Logf("the command says: %s", <-ended)
	repair()

	s := c.awaitNext(t, stillCombined, "Run `yakt migrate take-over", "Stop and disable YAKt's nodes")
	t.Logf("afterwards the status says: %s", s.Next)
	c.topics.waitFor(t, 1)
	if s.Active != "Apache" {
		c.await(t, "out", "--yes")
		c.awaitNext(t, "Stop and disable YAKt's nodes")
		c.topics.waitFor(t, 1)
	}
}

// cause begins a fault. Its result waits until the status names the repair or needs none, and repairs.
func (c *besideCluster) cause(t *testing.T, fault string, actor, victim int) func() {
	var repair func()
	old := c.old[victim]
	advice := []string{"restore the network to it", "Stop and disable YAKt's nodes"}
	switch fault {
	case "KillYakt":
		c.yakt[actor].Kill()
		advice[0], repair = "Start YAKt's node at "+c.addrs[actor], func() { c.startYakt(actor) }
	case "LoseDisk":
		c.yakt[actor].Kill()
		advice[0], repair = "Start YAKt's node at "+c.addrs[actor], func() { c.rescue(t) }
	case "KillOld":
		old.Kill()
		repair = func() { old.Start(t); waitStarted(t, old.Process()) }
	default:
		if err := c.network.Cut(victim, true, true); err != nil {
			t.Fatal(err)
		}
		repair = func() {
			if err := c.network.Heal(); err != nil {
				t.Fatal(err)
			}
		}
	}
	return func() {
		t.Logf("during the fault the status says: %s", c.awaitNext(t, advice...).Next)
		repair()
	}
}

// rescue follows "When the election cannot finish" in docs/migrate/combined-nodes.md.
func (c *besideCluster) rescue(t *testing.T) {
	var newest []string
	var end [2]int64
	for i, old := range c.old {
		c.yakt[i].Kill()
		from, copied := filepath.Join(filepath.Dir(old.file), "data"), harness.TempDir(t)
		meta, err := os.ReadFile(filepath.Join(from, "meta.properties"))
		if err = errors.Join(err, os.RemoveAll(c.dirs[i]), os.WriteFile(filepath.Join(copied, "meta.properties"), meta, 0o600),
			os.CopyFS(filepath.Join(copied, "__cluster_metadata-0"), os.DirFS(filepath.Join(from, "__cluster_metadata-0"))),
		); err != nil {
			t.Fatal(err)
		}
		command := []string{"migrate", "in", copied, "-i", fmt.Sprint(11 + i), "-a", c.addrs[i], "-d", c.dirs[i]}
		var compared struct {
			Logs []struct{ Epoch, EndOffset int64 }
		}
		if err := json.Unmarshal([]byte(runYakt(t, append(command, "--json")...)), &compared); err != nil {
			t.Fatal(err)
		}
		if own := [2]int64{compared.Logs[0].Epoch, compared.Logs[0].EndOffset}; slices.Compare(own[:], end[:]) > 0 {
			newest, end = command, own
		}
	}
	if out := runYakt(t, append(newest, "--yes")...); !strings.Contains(out, "Do not seal") {
		t.Errorf("the command gives the steps for other controllers: %s", out)
	}
	for i := range c.yakt {
		c.startYakt(i)
	}
}
