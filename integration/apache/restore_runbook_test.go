package apache

// These tests follow "Restore the metadata" in docs/recover/disasters.md under writes. No broker may restart.

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// collectLogs saves the metadata log of each running broker in a file.
func collectLogs(t *testing.T, brokers []*Broker) (files []string) {
	t.Helper()
	for _, b := range brokers {
		file := filepath.Join(harness.TempDir(t), fmt.Sprintf("broker-%d.backup", b.ID))
		runYakt(t, "backup", file, "--dir", b.dataDir())
		files = append(files, file)
	}
	return files
}

// restoreFrom gives a stopped controller with the id 1 a new data directory.
func restoreFrom(t *testing.T, y *harness.Yakt, sources ...string) {
	t.Helper()
	y.Dir = filepath.Join(harness.TempDir(t), "restored")
	runYakt(t, slices.Concat([]string{"restore"}, sources, []string{"-d", y.Dir, "-i", "1", "-a", y.Addr, "--yes"})...)
}

// checkUndisturbed checks that the brokers follow the controllers without a restart, and that no write has failed or is lost.
func checkUndisturbed(t *testing.T, brokers []*Broker, steady *steadyProducer, topics map[string]string) {
	t.Helper()
	topics["afterwards"] = createThrough(t, brokers[0], "afterwards")
	for _, b := range brokers {
		checkTopics(t, b, topics)
		b.CheckUp(t)
	}
	steady.waitFor(t, aFew)
	t.Logf("the producer has waited at most %v", steady.pause())

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	consume(t, ctx, brokers[0].Client(t, kgo.ConsumeTopics(steady.topic)), steady.stop(t))
}

// The brokers have their permission from an ACL that is newer than the backup.
func TestSecuredQuorumIsRestoredFromRunningBrokers(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	ca := harness.NewCA(t)
	q := harness.StartSecureQuorum(t, ca, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:controller;User:admin;User:ANONYMOUS")
	first := q.Nodes[0]
	login := propertiesFile(t, append(ca.Stores(t, "admin"), "security.protocol=SSL")...)
	asAdmin := func(args ...string) { runYakt(t, append(args, "--server", first.Addr, "--command-config", login)...) }

	backup := filepath.Join(harness.TempDir(t), "metadata.backup")
	asAdmin("backup", backup)
	asAdmin("acls", "create", "--allow-principal", "User:broker", "--operation", "all", "--cluster", "--yes")
	var brokers []*Broker
	for id := int32(101); id <= 103; id++ {
		secured := append(ca.Stores(t, "broker"), "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL")
		b := StartBroker(t, Current, id, first, ByBootstrapServers(q.Nodes...), secured...)
		b.login = harness.Login{} // Only the controllers demand a certificate.
		brokers = append(brokers, b)
	}
	for _, b := range brokers {
		b.WaitUnfenced(t)
		b.WaitServing(t)
	}
	steady := startSteadyProducer(t, brokers[0], 3, 3)
	topics := map[string]string{"before": createThrough(t, brokers[0], "before")}
	steady.waitFor(t, aFew)
	steady.pause()

	for _, y := range q.Nodes {
		y.Kill()
		y.Dir = filepath.Join(harness.TempDir(t), "empty")
	}
	restoreFrom(t, first, append(collectLogs(t, brokers), backup)...)
	for _, y := range q.Nodes {
		y.Start(t)
	}
	q.WaitVoters(t, len(q.Nodes))
	checkUndisturbed(t, brokers, steady, topics)
}

func TestBrokersOutlastOlderMetadataAndFollowASecondRestore(t *testing.T) {
	tier.Soak(t, "brokers")
	needJava(t)
	y := harness.StartYakt(t)
	brokers := startThree(t, y, func(int) string { return ByBootstrapServers(y) })
	steady := startSteadyProducer(t, brokers[0], 3, 3)
	y.Stop(t)
	volume := filepath.Join(harness.TempDir(t), "snapshot")
	if err := os.CopyFS(volume, os.DirFS(y.Dir)); err != nil {
		t.Fatal(err)
	}
	y.Start(t)
	topics := map[string]string{"newer": createThrough(t, brokers[0], "newer")}
	for _, b := range brokers {
		checkTopics(t, b, topics)
	}

	// First the volume snapshot returns, and then the operator restores it.
	backup := filepath.Join(harness.TempDir(t), "metadata.backup")
	runYakt(t, "backup", backup, "--dir", volume)
	for _, goBack := range []func(){func() { y.Dir = volume }, func() { restoreFrom(t, y, backup) }} {
		y.Kill()
		goBack()
		y.Launch()
		waitCheck(t, y, "has shown the newest metadata log")
		steady.waitFor(t, aFew)
	}

	y.Kill()
	restoreFrom(t, y, collectLogs(t, brokers)...)
	y.Start(t)
	checkUndisturbed(t, brokers, steady, topics)
}
