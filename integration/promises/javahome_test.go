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
	"yakt/integration/harness/tier"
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
	return harness.Login{}.Adopt(t, harness.StartProcess(t, "java", cmd), s.addr, filepath.Join(s.dir, "yakt"))
}

// TestFormatOfTheReleaseBeginsItsCluster formats with the released program, and leaves the first start to today's. Only
// the note of the format has the first records, and says which node may begin the cluster.
func TestFormatOfTheReleaseBeginsItsCluster(t *testing.T) {
	tier.Soak(t, "releases")
	scriptedFormat.checkLive(t)
}

var scriptedFormat = format{name: "storage-format", since: withJavaHome, write: writeScriptedFormat, check: checkScriptedFormat}

// formatOptions has two ways to format two nodes.
var formatOptions = map[string][]string{
	"one node begins, and one joins": {"--standalone", "--no-initial-controllers"},
	"two nodes begin together":       {"--initial-controllers=VOTERS", "--initial-controllers=VOTERS"},
}

// scriptedPair returns the two nodes of one of these ways.
func scriptedPair(t *testing.T, s sample, way string) []scripted {
	folder := strings.Fields(way)[0] // A comma would split log.dirs.
	must(t, os.MkdirAll(s.path(folder), 0o700))
	addrs := []string{s.addr(t, folder+"/1"), s.addr(t, folder+"/2")}
	return []scripted{newScripted(t, 1, addrs[0], s.path(folder, "1"), addrs...), newScripted(t, 2, addrs[1], s.path(folder, "2"), addrs...)}
}

func writeScriptedFormat(t *testing.T, s sample) {
	for way, options := range formatOptions {
		nodes := scriptedPair(t, s, way)
		voters := fmt.Sprintf("1@%s:JEXY6aqzQY-32P5TStzaFg,2@%s:MvDxzVmcRsaTz33bUuRU6A", nodes[0].addr, nodes[1].addr)
		for i, node := range nodes {
			node.format(t, s.release, "--release-version", "4.0", "--feature", "transaction.version=1",
				"--add-scram", "SCRAM-SHA-512=[name=first,password=secret]", strings.Replace(options[i], "VOTERS", voters, 1))
		}
	}
}

func checkScriptedFormat(t *testing.T, s sample) {
	want := names{
		".clusterId = " + scriptedCluster:       true,
		".features.metadata.version = 25":       true,
		".features.transaction.version = 1":     true,
		".userScramCredentials[0].name = first": true,
	}
	for way := range formatOptions {
		t.Run(way, func(t *testing.T) {
			q := &harness.Quorum{}
			for _, node := range scriptedPair(t, s, way) {
				q.Nodes = append(q.Nodes, node.start(t, todaysProgram(t)))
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
	tier.Gate(t)
	t.Parallel()
	scriptedDirectory.checkLive(t)
}

var scriptedDirectory = format{name: "java-home", since: withJavaHome, write: writeJavaHome, check: checkJavaHome}

// scriptedNodes returns a node for each origin of a directory.
func scriptedNodes(t *testing.T, s sample) map[string]scripted {
	formatted, takenOver := s.addr(t, "formatted"), s.addr(t, "taken-over")
	return map[string]scripted{
		"new cluster": newScripted(t, 1, formatted, s.path("formatted"), formatted),
		"take-over":   newScripted(t, 1, takenOver, s.path("apache", "1"), takenOver),
	}
}

func writeJavaHome(t *testing.T, s sample) {
	nodes := scriptedNodes(t, s)
	nodes["new cluster"].format(t, s.release, "--standalone")
	s.release.writeApacheDirectory(t, nodes["take-over"].addr, s.path("apache"))

	for origin, node := range nodes {
		y := node.start(t, s.release)
		y.WaitReady(t)
		changeTopics(t, y, 1)
		changeSecurity(t, y, 1)
		_, metadata := call(t, y, "GET", "/get_metadata", "")
		s.save(t, origin, metadata)
		s.kill(t, y, withSecurity...)
	}
}

func checkJavaHome(t *testing.T, s sample) {
	programs := []program{todaysProgram(t)}
	if s.isLive() {
		programs = append(programs, s.release)
	}
	for origin, node := range scriptedNodes(t, s) {
		t.Run(origin, func(t *testing.T) {
			metadata := s.load(t, origin)
			for _, p := range programs {
				// As under Strimzi, each start has a format before it. That must leave the directory alone.
				node.format(t, p, "--standalone", "--ignore-formatted")
				y := node.start(t, p)
				y.WaitReady(t)
				metadata = servesWhole(t, p, y, metadata, byRestart)
			}
		})
	}
}
