package apache

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const (
	quorumTool  = "org.apache.kafka.tools.MetadataQuorumCommand"
	clusterTool = "org.apache.kafka.tools.ClusterTool"
)

// TestKafkaToolAddsAndRemovesControllers adds and removes controllers with
// kafka-metadata-quorum, both directly and through a broker. It also removes the leader, and then
// its registration with kafka-cluster. The tool
// gets the addresses of all three controllers, including those outside the quorum. It picks the
// first address at random, so it often asks a controller outside the quorum.
func TestKafkaToolAddsAndRemovesControllers(t *testing.T) {
	tier.Soak(t, "tools")
	needJava(t)
	one := harness.StartYakt(t, "-i", "1", "--metadata-version", latestLevel)
	q := &harness.Quorum{Nodes: []*harness.Yakt{one}}
	for i := 2; i <= 3; i++ {
		q.Nodes = append(q.Nodes, harness.StartWaiting(t, "-i", fmt.Sprint(i), "-e", "1/"+one.Addr, "--wait"))
	}
	all := strings.Join([]string{one.Addr, q.Nodes[1].Addr, q.Nodes[2].Addr}, ",")
	b := StartBroker(t, Current, 101, one, "controller.quorum.bootstrap.servers="+all)
	b.WaitRunning(t)

	add := func(i int, through ...string) {
		t.Helper()
		y := q.Nodes[i-1]
		config := filepath.Join(harness.TempDir(t), "controller.properties")
		lines := []string{
			fmt.Sprintf("node.id=%d", i),
			"process.roles=controller",
			"listeners=CONTROLLER://" + y.Addr,
			"controller.listener.names=CONTROLLER",
			"log.dirs=" + y.Dir,
		}
		if err := os.WriteFile(config, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		out := Tool(t, Current, quorumTool, append(through, "--command-config", config, "add-controller")...)
		if !strings.Contains(out, fmt.Sprintf("Added controller %d with directory id ", i)) {
			t.Errorf("unexpected output of add-controller:\n%s", out)
		}
		q.WaitVoters(t, i)
	}
	add(2, "--bootstrap-controller", all)
	add(3, "--bootstrap-server", b.Addr)

	p, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	status := Tool(t, Current, quorumTool, "--bootstrap-controller", all, "describe", "--status")
	for _, want := range []string{
		"ClusterId:              " + one.ClusterID,
		fmt.Sprintf("LeaderId:               %d\n", p.LeaderID),
	} {
		if !strings.Contains(status, want) {
			t.Errorf("describe --status does not print %q:\n%s", want, status)
		}
	}
	for i, y := range q.Nodes {
		want := fmt.Sprintf(`{"id": %d, "directoryId": "%s", "endpoints": ["CONTROLLER://%s"]}`,
			i+1, directoryID(t, y.Dir), y.Addr)
		if !strings.Contains(status, want) {
			t.Errorf("describe --status does not list voter %s:\n%s", want, status)
		}
	}

	id := directoryID(t, q.Nodes[p.LeaderID-1].Dir)
	out := Tool(t, Current, quorumTool, "--bootstrap-server", b.Addr,
		"remove-controller", "--controller-id", fmt.Sprint(p.LeaderID), "--controller-directory-id", id)
	if !strings.Contains(out, fmt.Sprintf("KRaft controller %d with directory id %s", p.LeaderID, id)) {
		t.Errorf("unexpected output of remove-controller:\n%s", out)
	}
	q.WaitVoters(t, 2)
	for _, through := range [][]string{{"--bootstrap-controller", all}, {"--bootstrap-server", b.Addr}} {
		out := Tool(t, Current, quorumTool, append(through, "describe", "--replication")...)
		if strings.Count(out, "Leader") != 1 || strings.Count(out, "Follower") != 1 || strings.Contains(out, id) {
			t.Errorf("describe --replication through %v:\n%s", through, out)
		}
	}
	_, errs, err := runTool(t, Current, "", quorumTool, "--bootstrap-controller", all,
		"remove-controller", "--controller-id", "9", "--controller-directory-id", id)
	if err == nil || !strings.Contains(errs, "The quorum has no member 9") {
		t.Errorf("remove-controller of an unknown controller: %v\n%s", err, errs)
	}
	unregister := []string{"unregister-controller", "--bootstrap-server", b.Addr, "--id", fmt.Sprint(p.LeaderID)}
	out = Tool(t, Current, clusterTool, unregister...)
	if !strings.Contains(out, fmt.Sprintf("Controller %d is no longer registered.", p.LeaderID)) {
		t.Errorf("unexpected output of unregister-controller:\n%s", out)
	}
	leader := q.Nodes[q.Leader(t)]
	for _, c := range leader.MustMetadata(t).Controllers {
		if c.ControllerID == p.LeaderID {
			t.Errorf("controller %d is still registered", c.ControllerID)
		}
	}
	b.CheckUp(t)
	b.Stop(t)
}
