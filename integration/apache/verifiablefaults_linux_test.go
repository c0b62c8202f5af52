package apache

// This file has the cluster of TestTransactionsSurviveFaults, and its faults.

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/testenv"
)

// transactionFaults has the faults by their names. Each returns when all processes run again.
var transactionFaults = map[string]func(*transactionCluster, *testing.T){
	"kill-controller":      (*transactionCluster).killController,
	"freeze-controller":    (*transactionCluster).freezeController,
	"kill-broker":          (*transactionCluster).killBroker,
	"freeze-broker":        (*transactionCluster).freezeBroker,
	"kill-both":            (*transactionCluster).killControllerAndBroker,
	"drain-disks":          (*transactionCluster).drainDisks,
	"restore-from-brokers": (*transactionCluster).restoreFromBrokers,
	"restore-backup":       (*transactionCluster).restoreBackup,
}

// transactionCluster has three controllers with the default settings, and three brokers with two disks each. With fewer brokers, the default
// min.insync.replicas would stop the workload whenever one is down.
type transactionCluster struct {
	*balanced
	workload *verifiableWorkload
	random   *rand.Rand
	// backup has all topics, and is older than all producer ids.
	backup string
}

func startTransactionCluster(t *testing.T) *transactionCluster {
	c := &transactionCluster{balanced: &balanced{q: harness.StartQuorum(t)}, random: testenv.Rand()}
	for id := int32(101); id <= 103; id++ {
		// Further partitions of the internal topics would stay empty. After a restore, those wait for an operator.
		b := newBroker(t, Current, id, ByBootstrapServers(c.q.Nodes...),
			"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=3",
			"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2")
		b.yakt = c.q.Nodes[0]
		b.setLogDirs(t, b.twoDisks()...)
		b.Format(t)
		b.Start(t)
		c.brokers = append(c.brokers, b)
	}
	c.connect(t)

	const defaultFactor = -1
	for _, topic := range []string{inputTopic, outputTopic} {
		if _, err := c.admin.CreateTopic(t.Context(), workloadPartitions, defaultFactor, nil, topic); err != nil {
			t.Fatal(err)
		}
	}
	c.coordinators(t) // The brokers create the internal topics.
	c.backup = filepath.Join(harness.TempDir(t), "metadata.backup")
	c.yakt(t, "backup", c.backup)

	c.workload = startVerifiableWorkload(t, c.brokers)
	c.workload.awaitProgress(t)
	return c
}

// twoDisks returns the log directories of a broker of this cluster. The first has the metadata log.
func (b *Broker) twoDisks() []string { return []string{b.dataDir(), b.dataDir() + "-2"} }

// coordinators returns the brokers that coordinate the copier's transactions and its group.
func (c *transactionCluster) coordinators(t *testing.T) (brokers []*Broker) {
	harness.Eventually(t, time.Minute, "the copier has coordinators", func() error {
		ofTransactions := c.admin.FindTxnCoordinators(t.Context(), copierID)[copierID]
		ofGroup := c.admin.FindGroupCoordinators(t.Context(), copierID)[copierID]
		brokers = slices.DeleteFunc(slices.Clone(c.brokers), func(b *Broker) bool {
			return b.ID != ofTransactions.NodeID && b.ID != ofGroup.NodeID
		})
		return errors.Join(ofTransactions.Err, ofGroup.Err)
	})
	return brokers
}

// victim returns one of the coordinators, because each transaction needs both.
func (c *transactionCluster) victim(t *testing.T) *Broker {
	coordinators := c.coordinators(t)
	return coordinators[c.random.IntN(len(coordinators))]
}

func (c *transactionCluster) awaitHealth(t *testing.T) {
	c.yakt(t, "status", "--wait", "--timeout", "100s")
}

func (c *transactionCluster) killController(t *testing.T) {
	active := c.q.Nodes[c.q.Leader(t)]
	active.Kill()
	c.q.Leader(t)
	c.workload.awaitProgress(t)
	active.Start(t)
}

// freezeController lets the old leader wake up beside its successor.
func (c *transactionCluster) freezeController(t *testing.T) {
	active := c.q.Leader(t)
	others := &harness.Quorum{Nodes: slices.Delete(slices.Clone(c.q.Nodes), active, active+1)}
	whileFrozen(t, c.q.Nodes[active].Process(), func() {
		harness.Eventually(t, time.Minute, "the brokers follow another controller", func() error {
			quorum, err := others.Describe(t.Context())
			if err != nil {
				return err
			}
			isReplaced := int(quorum.LeaderID) != active+1
			return errorUnless(isReplaced && len(quorum.Observers) == len(c.brokers), "the quorum is %+v", quorum)
		})
		c.workload.awaitProgress(t)
	})
}

func (c *transactionCluster) killBroker(t *testing.T) { c.crash(t, c.victim(t)) }

// killControllerAndBroker leaves the broker's partitions to a controller that has not seen the crash.
func (c *transactionCluster) killControllerAndBroker(t *testing.T) {
	broker := c.victim(t)
	active := c.q.Nodes[c.q.Leader(t)]
	active.Kill()
	c.crash(t, broker)
	active.Start(t)
}

// crash kills a broker, and starts it again once the workload has gone on without it.
func (c *transactionCluster) crash(t *testing.T, b *Broker) {
	b.Kill()
	c.workload.awaitProgress(t)
	b.Start(t)
	waitStarted(t, b.Process())
}

// freezeBroker lets a broker wake up with the clients' requests, after others have taken its place as leader and coordinator.
func (c *transactionCluster) freezeBroker(t *testing.T) {
	b := c.victim(t)
	whileFrozen(t, b.Process(), func() {
		harness.Eventually(t, time.Minute, "the frozen broker is fenced", func() error {
			return errorUnless(!c.metadata(t).Unfenced(b.ID), "broker %d is unfenced", b.ID)
		})
	})
	b.WaitUnfenced(t)
}

func whileFrozen(t *testing.T, p *harness.Process, f func()) {
	thaw, err := p.Freeze()
	if err != nil {
		t.Fatal(err)
	}
	f()
	if err := thaw(); err != nil {
		t.Fatal(err)
	}
}

// drainDisks empties both disks of a coordinator in turn, so each of its replicas moves.
func (c *transactionCluster) drainDisks(t *testing.T) {
	b := c.victim(t)
	for _, disk := range b.twoDisks() {
		if len(replicasIn(t, disk)) == 0 {
			t.Fatalf("%s has nothing to drain", disk)
		}
		drain := []string{"drain", strconv.Itoa(int(b.ID)), "--dir", disk}
		preview := append(slices.Clone(drain), "--disk-limit", "98") // The machine's own disk may be almost full.

		// After an undo, the other disk stays cordoned until a later heartbeat of its broker.
		harness.Eventually(t, time.Minute, "the drain is possible", func() error {
			page, err := harness.RunYakt(t, c.command(preview...)...)
			return errorUnless(err == nil, "%v: %s", err, page)
		})
		c.yakt(t, append(preview, "--yes", "--wait")...)
		if left := replicasIn(t, disk); len(left) > 0 {
			t.Fatalf("the drained disk has %v", left)
		}
		c.yakt(t, append(drain, "--undo", "--yes")...)
	}
}

// restoreFromBrokers follows "Restore the metadata" in docs/recover/disasters.md. The brokers keep running.
func (c *transactionCluster) restoreFromBrokers(t *testing.T) {
	c.loseControllers(t)
	c.restore(t, append(collectLogs(t, c.brokers), c.backup)...)
}

// restoreBackup follows "Accept the loss" in the same page. The lost metadata has all producer ids that were handed out, and all elections.
func (c *transactionCluster) restoreBackup(t *testing.T) {
	c.loseControllers(t)
	c.restore(t, c.backup)
	harness.Eventually(t, time.Minute, "all brokers are ahead", func() error { return checkAllAreAhead(t, c.q.Nodes[0], c.brokers) })
	c.yakt(t, "accept-loss", "--yes")

	for _, b := range c.brokers {
		if err := b.Process().Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	for _, b := range c.brokers {
		b.Stop(t)
		b.discardMetadata(t)
	}
	for _, b := range c.brokers {
		b.Start(t)
	}
	for _, b := range c.brokers {
		waitStarted(t, b.Process())
	}
}

// loseControllers kills all controllers, and gives them empty disks.
func (c *transactionCluster) loseControllers(t *testing.T) {
	for _, y := range c.q.Nodes {
		y.Kill()
		y.Dir = filepath.Join(harness.TempDir(t), "empty")
	}
}

// restore starts the first controller on the newest of the sources, and lets the others join it.
func (c *transactionCluster) restore(t *testing.T, sources ...string) {
	restoreFrom(t, c.q.Nodes[0], sources...)
	for _, y := range c.q.Nodes {
		y.Launch() // They are not ready while brokers wait.
	}
	c.q.WaitVoters(t, len(c.q.Nodes))
}
