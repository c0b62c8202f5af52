package promises

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// scriptedCluster is the cluster id of each format here.
const scriptedCluster = "5L6g3nShT-eMCtK--X86sw"

// scripted is a controller that is formatted and started with the command lines of Kafka's scripts.
type scripted struct {
	addr, dir, file string
}

// newScripted writes the properties of a controller at an address, with the addresses of its whole quorum.
func newScripted(t *testing.T, id int, addr, dir string, quorum ...string) scripted {
	return scripted{addr: addr, dir: dir, file: writeProperties(t, slices.Concat(withSecurity, []string{
		"process.roles=controller",
		fmt.Sprint("node.id=", id),
		"controller.listener.names=CONTROLLER",
		"listeners=CONTROLLER://" + addr,
		"controller.quorum.bootstrap.servers=" + strings.Join(quorum, ","),
		"log.dirs=" + dir,
		"broker.session.timeout.ms=3600000",
		"auto.leader.rebalance.enable=false",
	}))}
}

// asJava returns a link to the program, such as that in the folder java-home of a release.
func (p program) asJava(t *testing.T) program {
	link := filepath.Join(t.TempDir(), "java")
	must(t, os.Symlink(string(p), link))
	return program(link)
}

// format is `kafka-storage.sh format`.
func (s scripted) format(t *testing.T, p program, options ...string) {
	t.Helper()
	args := []string{"kafka.tools.StorageTool", "format", "--config", s.file, "--cluster-id", scriptedCluster}
	p.asJava(t).run(t, append(args, options...)...)
}

// start is `kafka-server-start.sh`. It does not wait for the node.
func (s scripted) start(t *testing.T, p program) *harness.Yakt {
	cmd := exec.Command(string(p.asJava(t)), "-Xmx1G", "kafka.Kafka", s.file, "--override", "num.partitions=2")
	cmd.Env = []string{"YAKT_OPTS=--list-controller=false"}
	return harness.Login{}.Adopt(t, harness.StartProcess(t, "java", cmd), s.addr, s.dir)
}

// TestFormatOfTheReleaseBeginsItsCluster formats with the released program, and leaves the first start to today's. Only
// the note of the format has the first records, and says which node may begin the cluster.
func TestFormatOfTheReleaseBeginsItsCluster(t *testing.T) {
	eachReleaseFrom(t, withJavaHome, formatBeginsItsCluster)
}

func formatBeginsItsCluster(t *testing.T, commit string) {
	old, current := programOf(t, commit), todaysProgram(t)
	firstRecords := []string{
		"--release-version", "4.0", "--feature", "transaction.version=1",
		"--add-scram", "SCRAM-SHA-512=[name=first,password=secret]",
	}
	want := names{
		".clusterId = " + scriptedCluster:       true,
		".features.metadata.version = 25":       true,
		".features.transaction.version = 1":     true,
		".userScramCredentials[0].name = first": true,
	}

	for name, c := range map[string]struct{ first, second string }{
		"one node begins, and one joins": {"--standalone", "--no-initial-controllers"},
		"two nodes begin together":       {"--initial-controllers=VOTERS", "--initial-controllers=VOTERS"},
	} {
		t.Run(name, func(t *testing.T) {
			addrs := []string{harness.FreeAddr(t), harness.FreeAddr(t)}
			voters := fmt.Sprintf("1@%s:JEXY6aqzQY-32P5TStzaFg,2@%s:MvDxzVmcRsaTz33bUuRU6A", addrs[0], addrs[1])
			q := &harness.Quorum{}
			for i, option := range []string{c.first, c.second} {
				node := newScripted(t, i+1, addrs[i], newDir(t), addrs...)
				node.format(t, old, append(firstRecords, strings.Replace(option, "VOTERS", voters, 1))...)
				q.Nodes = append(q.Nodes, node.start(t, current))
			}
			for _, y := range q.Nodes {
				y.WaitReady(t)
			}
			q.WaitVoters(t, 2)

			_, metadata := call(t, q.Nodes[q.Leader(t)], "GET", "/get_metadata", "")
			want.keptIn(t, values(t, metadata, byRestart), "the new cluster lacks")
		})
	}
}

// TestDirectoryOfKafkasScriptsOpensWhole upgrades a controller that Kafka's scripts have started, and downgrades it again.
func TestDirectoryOfKafkasScriptsOpensWhole(t *testing.T) {
	eachReleaseFrom(t, withJavaHome, scriptedDirectoryOpensWhole)
}

func scriptedDirectoryOpensWhole(t *testing.T, commit string) {
	old, current := programOf(t, commit), todaysProgram(t)

	for name, prepare := range map[string]func(t *testing.T, addr string) scripted{
		"new cluster": func(t *testing.T, addr string) scripted {
			node := newScripted(t, 1, addr, newDir(t), addr)
			node.format(t, old, "--standalone")
			return node
		},
		"take-over": func(t *testing.T, addr string) scripted {
			dir := newDir(t)
			harness.Attach(t, old.launch(t, "-a", addr, "-d", dir, "--cluster-id", scriptedCluster), addr, dir).Stop(t)
			apache := newDir(t)
			old.run(t, "migrate", "out", dir, "--to", apache, "-c", "1@"+addr, "--yes")
			return newScripted(t, 1, addr, filepath.Join(apache, "1"), addr)
		},
	} {
		t.Run(name, func(t *testing.T) {
			node := prepare(t, harness.FreeAddr(t))
			y := node.start(t, old)
			y.WaitReady(t)
			changeTopics(t, y, 1)
			changeSecurity(t, y, 1)
			_, metadata := call(t, y, "GET", "/get_metadata", "")
			y.Kill()

			for _, p := range []program{current, old} {
				// As under Strimzi, each start has a format before it. That must leave the directory alone.
				node.format(t, p, "--standalone", "--ignore-formatted")
				y = node.start(t, p)
				y.WaitReady(t)
				metadata = servesWhole(t, p, y, metadata, byRestart)
			}
		})
	}
}
