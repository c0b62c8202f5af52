package migration

// These tests run the commands against real nodes of YAKt, beside a stand-in for a combined node. They do to both what
// `docker compose down` and `up` do, with or without volumes.

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/node"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/raftlog/migrate"
	"yakt/records"
)

// retiredEpoch is the epoch of a combined node that has elected a node of YAKt.
const retiredEpoch = 101

func mustWork(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newCluster returns the state of a node 1 that leads a log of its own. The further records follow its registration as a broker.
func newCluster(t *testing.T, further ...records.Record) harness.CombinedState {
	t.Helper()
	level := &records.FeatureLevel{Name: records.FeatureMetadataVersion, Level: int16(records.LatestMetadataVersion)}
	builder := records.NewBatchBuilder(0, 1, time.Now().UnixMilli())
	for _, r := range append([]records.Record{level, &records.RegisterBroker{BrokerID: 1, Fenced: true}}, further...) {
		mustWork(t, builder.Add(r, records.VersionOf(r, records.LatestMetadataVersion)))
	}
	return harness.CombinedState{Cluster: cmdtest.SomeClusterID, Epoch: 1, Leads: true, Log: []records.Batch{builder.Batch()}}
}

// besideNode is a node of YAKt beside a combined node.
type besideNode struct {
	id        int32
	addr, dir string
	// stop ends the node, if it runs.
	stop func()
}

func newBesideNode(t *testing.T, id int32) *besideNode {
	return &besideNode{id: id, addr: harness.FreeAddr(t), dir: filepath.Join(t.TempDir(), "yakt")}
}

// continueLog gives the node the directory that it would have after a take-over from a new cluster.
func (b *besideNode) continueLog(t *testing.T) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "copy")
	copied, err := migrate.OpenCopy(dir, cmdtest.SomeClusterID)
	mustWork(t, err)
	mustWork(t, copied.Append(newCluster(t).Log[0]))
	mustWork(t, copied.Close())
	mustWork(t, cmdtest.Execute(t, &In{Dir: dir, DataDir: b.dir, NodeID: &b.id, Advertise: b.addr, Yes: true}, io.Discard))
}

// start starts the node with the combined node's file, and does not wait for it.
func (b *besideNode) start(t *testing.T, kafka *harness.FakeCombined, all ...*besideNode) {
	t.Helper()
	var list []string
	for _, peer := range all {
		list = append(list, fmt.Sprintf("%d/%s", peer.id, peer.addr))
	}
	args := []string{"--take-over", "-i", fmt.Sprint(b.id), "-a", b.addr, "-d", b.dir, "--health", "off"}
	if len(list) > 0 {
		args = append(args, "-e", strings.Join(list, ","))
	}
	settings := cmdtest.Settings(t, "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\n"+
		"controller.quorum.bootstrap.servers="+kafka.Addr+"\n", args...)

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		n, err := node.Start(ctx, settings, node.Options{Logger: slog.New(slog.DiscardHandler)})
		if err == nil {
			<-ctx.Done()
			cmdtest.StopNode(t, n)
		} else if ctx.Err() == nil {
			t.Errorf("node %d does not start: %v", b.id, err)
		}
	})
	b.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(b.stop)
}

// awaitOutput repeats a command until it succeeds or fails as wanted, and its output or its error has a text.
func awaitOutput(t *testing.T, command cli.Command, succeeds bool, text string) {
	t.Helper()
	harness.Eventually(t, 2*time.Minute, fmt.Sprintf("the command says %q", text), func() error {
		var page strings.Builder
		err := cmdtest.Execute(t, command, &page)
		if err == nil && !succeeds {
			t.Fatalf("the command succeeds:\n%s", &page)
		}
		if said := fmt.Sprint(&page, err); (err == nil) != succeeds || !strings.Contains(said, text) {
			return fmt.Errorf("it says: %s", said)
		}
		return nil
	})
}

func awaitStep(t *testing.T, server, text string) {
	t.Helper()
	awaitOutput(t, &Status{Flags: client.Flags{Server: server, Timeout: time.Minute}}, true, text)
}

func TestTakeOverSucceedsOnlyOnceABrokerFollowsAndApacheDoesNotLead(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	kafka := harness.StartFakeCombined(t, 1, harness.CombinedState{Epoch: retiredEpoch})
	yakt := newBesideNode(t, 11)
	yakt.continueLog(t)
	yakt.start(t, kafka)
	takeOver := &TakeOver{Flags: client.Flags{Server: yakt.addr, Timeout: 2 * time.Second}, Yes: true}
	awaitOutput(t, takeOver, false, "no broker fetches")

	harness.StartObserver(t, &harness.Yakt{Addr: yakt.addr, ClusterID: cmdtest.SomeClusterID}, kafka.ID)
	awaitOutput(t, takeOver, true, "YAKt runs the cluster")

	kafka.Restart(newCluster(t))
	awaitOutput(t, takeOver, false, "combined node 1 leads")
	awaitStep(t, yakt.addr, "Stop each combined node that does not follow YAKt")
}

func TestEmptiedKafkaCanBeTakenOverAfterTheAdviceOfTheStatus(t *testing.T) {
	t.Parallel()
	kafka := harness.StartFakeCombined(t, 1, newCluster(t))
	yakt := newBesideNode(t, 11)
	yakt.continueLog(t)
	yakt.start(t, kafka)
	awaitStep(t, yakt.addr, "move YAKt's directories")

	yakt.stop()
	mustWork(t, os.Rename(yakt.dir, yakt.dir+".old"))
	yakt.start(t, kafka)
	awaitStep(t, yakt.addr, "Next: Run `yakt migrate take-over")
}

func TestStatusWithoutALeaderFitsCombinedNodes(t *testing.T) {
	t.Parallel()
	first, second := newBesideNode(t, 11), newBesideNode(t, 12)
	retired := harness.CombinedState{Epoch: retiredEpoch, Registered: map[int32]string{11: first.addr, 12: second.addr}}
	kafka := harness.StartFakeCombined(t, 1, retired)

	// YAKt is down, and then the combined node restarts without it.
	awaitStep(t, kafka.Addr, "If YAKt has taken over, only its nodes can lead")
	retired.Unloaded = true
	kafka.Restart(retired)
	awaitStep(t, kafka.Addr, "If YAKt has taken over, only its nodes can lead")

	// YAKt's nodes return without their volumes.
	first.start(t, kafka, first, second)
	awaitStep(t, first.addr, "Next: Start YAKt's node at "+second.addr)
	second.start(t, kafka, first, second)
	awaitStep(t, first.addr, "import a broker's metadata log")

	// The operator does that on one node, and the other one joins it.
	first.stop()
	mustWork(t, os.RemoveAll(first.dir))
	first.continueLog(t)
	first.start(t, kafka, first, second)
	awaitStep(t, second.addr, "Brokers that follow YAKt")
}

func TestCopyOfACombinedNodeIsContinuedWithoutSealingTheOthers(t *testing.T) {
	t.Parallel()
	log := newCluster(t, &records.RegisterController{ControllerID: 1}).Log
	takenOver, err := records.Restoration{Time: time.Now(), LastEpoch: 1}.Batches(log[0].EndOffset(), 10_000_000, 11)
	mustWork(t, err)
	voters := records.NewBatchBuilder(takenOver[0].EndOffset(), 10_000_000, 0)
	mustWork(t, voters.AddControl(&records.KRaftVoters{Voters: []records.Voter{{ID: 11}}}))

	dir := filepath.Join(t.TempDir(), "copy")
	copied, err := migrate.OpenCopy(dir, cmdtest.SomeClusterID)
	mustWork(t, err)
	mustWork(t, copied.Append(slices.Concat(log[0], takenOver[0], voters.Batch())))
	mustWork(t, copied.Close())
	identity := "version=1\nnode.id=1\ndirectory.id=" + records.UUID{1}.String() + "\ncluster.id=" + cmdtest.SomeClusterID + "\n"
	mustWork(t, os.WriteFile(filepath.Join(dir, "meta.properties"), []byte(identity), 0o600))

	var page strings.Builder
	yakt := newBesideNode(t, 11)
	mustWork(t, cmdtest.Execute(t, &In{Dir: dir, DataDir: yakt.dir, NodeID: &yakt.id, Advertise: yakt.addr, Yes: true}, &page))
	if text := page.String(); !strings.Contains(text, "Do not seal") || strings.Contains(text, "OLD-DIR") {
		t.Error(text)
	}
}

func TestStatusNamesTheRegistrationsThatAWayBackHasLeft(t *testing.T) {
	t.Parallel()
	state := newCluster(t)
	state.Registered = map[int32]string{11: harness.FreeAddr(t), 12: harness.FreeAddr(t)}
	kafka := harness.StartFakeCombined(t, 1, state)
	awaitStep(t, kafka.Addr, "[11 12] are still registered")
}

func TestCheckSaysThatAFormerCombinedNodeMustUnregisterItsBroker(t *testing.T) {
	t.Parallel()
	state := newCluster(t)
	kafka := harness.StartFakeCombined(t, 1, state)
	check := &Check{Flags: client.Flags{Server: kafka.Addr, Timeout: time.Minute}}
	awaitOutput(t, check, true, "The controllers are brokers too")

	state.OnlyController = true
	kafka.Restart(state)
	awaitOutput(t, check, false, "`kafka-cluster.sh unregister --bootstrap-controller "+kafka.Addr+" --id 1`")

	state = newCluster(t, &records.UnregisterBroker{BrokerID: 1})
	state.OnlyController = true
	kafka.Restart(state)
	awaitOutput(t, check, true, "stop and disable Apache Kafka")
}

func TestInterruptedCommandSaysThatTheNodesGoOn(t *testing.T) {
	t.Parallel()
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()

	flags := client.Flags{Server: harness.FreeAddr(t), Timeout: time.Minute}
	for _, command := range []cli.Command{&TakeOver{Flags: flags, Yes: true}, &Out{Flags: flags, Yes: true}} {
		_, err := command.Run(interrupted, io.Discard)
		cmdtest.CheckRefused(t, err, "it continues without this command", "yakt migrate status")
	}
}
