package replay

import (
	"bytes"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/integration/harness/generator"
	"yakt/integration/harness/tier"
)

// faultyRelease can commit a change of replicas that brokers cannot replay.
const faultyRelease = "4171c717"

// unreplayable is part of Kafka's exception for that change.
const unreplayable = "lengths for replicas and directories do not match"

// changingAPIs has the requests that change metadata.
var changingAPIs = []kmsg.Key{
	kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.AlterPartition, kmsg.ElectLeaders,
	kmsg.AlterPartitionAssignments, kmsg.AssignReplicasToDirs, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
	kmsg.AlterClientQuotas, kmsg.AlterUserSCRAMCredentials, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.UpdateFeatures,
	kmsg.BrokerRegistration, kmsg.BrokerHeartbeat, kmsg.UnregisterBroker, kmsg.AllocateProducerIDs,
}

// TestGeneratorFindsUnreplayableRecord shows that generator and replay find a real fault, of which
// neither knows. It then follows the manual with the log that has the record.
func TestGeneratorFindsUnreplayableRecord(t *testing.T) {
	tier.Soak(t, "releases")
	const maxClusters = 60
	jvm := Start(t)
	program := harness.BinaryOf(t, faultyRelease)

	for seed := range uint64(maxClusters) {
		y := startProgram(t, program)
		findings := jvm.Replay(t, sendGenerated(t, y, seed), Broker{ID: 1})
		y.Stop(t)
		t.Logf("seed %d: %d findings", seed, len(findings))

		i := slices.IndexFunc(findings, func(f string) bool { return strings.Contains(f, unreplayable) })
		if i >= 0 {
			t.Logf("seed %d: %s", seed, findings[i])
			checkUpgradeHeals(t, jvm, y)
			return
		}
	}
	t.Errorf("the logs of %d clusters of commit %s have no such record", maxClusters, faultyRelease)
}

// checkUpgradeHeals starts the current program on a log with a record that brokers cannot replay. The
// log must open whole, and a broker that starts from the next snapshot must get the right partitions.
func checkUpgradeHeals(t *testing.T, jvm *JVM, y *harness.Yakt) {
	y.Program = ""
	y.Start(t)
	whole := Follow(t, y)
	whole.CatchUp(t)
	if findings := strings.Join(jvm.Replay(t, whole.Log, Broker{ID: 1}), "\n"); !strings.Contains(findings, unreplayable) {
		t.Fatalf("the log has lost the record in the upgrade; its findings are:\n%s", findings)
	}
	y.Stop(t)

	y.Args = append(y.Args, "--override", "metadata.log.max.snapshot.interval.ms=1")
	y.Start(t)

	// A node also takes snapshots while it replays its log, and further faulty records may follow those.
	log := awaitSnapshot(t, y, whole.Image.EndOffset())
	_, snapshot, err := jvm.exchange(log, Broker{ID: 1}) // the old release may also have accepted bad configs
	if err == nil {
		err = comparePartitions(log, snapshot)
	}
	if err != nil {
		t.Errorf("a broker that starts from a snapshot: %v", err)
	}
}

func startProgram(t *testing.T, program string) *harness.Yakt {
	y := harness.NewYakt(t, "--node-id", strconv.Itoa(generator.ControllerID),
		"--override", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"--override", "super.users=User:ANONYMOUS",
		"--override", "broker.session.timeout.ms=3600000")
	y.Program = program
	y.Start(t)
	return y
}

// sendGenerated sends generated requests to a new server, and returns its log.
func sendGenerated(t *testing.T, y *harness.Yakt, seed uint64) Log {
	const requests = 1000
	conn, err := y.Dial(t.Context(), "generator")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	follower := Follow(t, y)
	reserved := netip.MustParseAddrPort(harness.FreeAddr(t))

	send := func(req kmsg.Request) {
		if bytes.Contains(req.AppendTo(nil), []byte("max.connections")) {
			return // the server would apply it to the test's connections, and look up its hosts
		}
		if r, ok := req.(*kmsg.BrokerRegistrationRequest); ok {
			for i := range r.Listeners { // the server connects to them
				r.Listeners[i].Host = reserved.Addr().String()
				r.Listeners[i].Port = reserved.Port()
			}
		}
		if _, err := conn.Request(req); err != nil {
			t.Fatalf("seed %d: %T: %v", seed, req, err)
		}
	}
	current := func() *image.Image {
		follower.CatchUp(t)
		return follower.Image
	}

	g := generator.New(seed, generator.Cluster{ID: y.ClusterID, APIs: servedVersions(t, conn), Image: current})
	g.Populate(send)
	for range requests {
		send(g.Request())
	}
	follower.CatchUp(t)
	return follower.Log
}

// servedVersions returns the server's versions of changingAPIs.
func servedVersions(t *testing.T, conn *harness.Conn) (apis []generator.API) {
	resp, err := conn.Request(kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		t.Fatal(err)
	}
	for _, api := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		if slices.Contains(changingAPIs, kmsg.Key(api.ApiKey)) {
			apis = append(apis, generator.API{Key: api.ApiKey, MinVersion: api.MinVersion, MaxVersion: api.MaxVersion})
		}
	}
	return apis
}
