package apache

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"yakt/integration/harness"
)

// moveCombined follows docs/migration-combined.md with three nodes and static voters. Each node
// restarts once. Meanwhile clients create topics and produce.
func moveCombined(t *testing.T) {
	harness.Binary(t) // builds it now, not during the move
	c, nodes := startCombined(t)
	steady := startSteadyProducer(t, nodes[0], partitionsEach, 3)
	topics := runCreator(t, &creator{addrs: c.Addrs, pace: time.Second, timeout: creatorTimeout}, "combined")
	startAsBroker := func(b *Broker) {
		t.Helper()
		setProperties(t, b.file, "process.roles=broker", "listeners=PLAINTEXT://"+b.Addr,
			"controller.quorum.voters=", "controller.quorum.bootstrap.servers="+strings.Join(c.Addrs, ","))
		b.Start(t)
		waitStarted(t, b.Process())
		b.WaitServing(t)
		steady.waitFor(t, aFew)
	}
	Tool(t, Current, featuresTool, "--bootstrap-server", nodes[0].Addr, "upgrade", "--feature", "kraft.version=1")
	quorum, err := c.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range quorum.CurrentVoters {
		if v.ReplicaID == 1 {
			continue
		}
		Tool(t, Current, quorumTool, "--bootstrap-server", nodes[0].Addr, "remove-controller",
			"--controller-id", strconv.Itoa(int(v.ReplicaID)),
			"--controller-directory-id", base64.RawURLEncoding.EncodeToString(v.ReplicaDirectoryID[:]))
		nodes[v.ReplicaID-1].Stop(t)
		startAsBroker(nodes[v.ReplicaID-1])
	}

	work := harness.TempDir(t)
	old, addr := filepath.Join(filepath.Dir(nodes[0].file), "data"), c.Addrs[0]
	dir, out, file := filepath.Join(work, "yakt"), filepath.Join(work, "out"), filepath.Join(work, "11.properties")
	setProperties(t, file, append(lines(t, nodes[0].file), "process.roles=controller", "node.id=11",
		"listeners=CONTROLLER://"+addr, "controller.quorum.voters=", "controller.quorum.bootstrap.servers="+addr)...)
	began := time.Now()
	nodes[0].Stop(t)
	runYakt(t, "migrate", "in", old, "-i", "11", "-a", addr, "-d", dir, "--yes")
	y := harness.Attach(t, harness.StartServer(t, "-i", "11", "-a", addr, "-d", dir, "--config", file), addr, dir)
	runYakt(t, "migrate", "broker", old, "--from", addr)
	startAsBroker(nodes[0])
	topics.waitFor(t, 1)
	t.Logf("to YAKt: the longest wait for a topic took %.1f s", topics.longestSince(began).Seconds())

	began = time.Now()
	y.Stop(t)
	runYakt(t, "migrate", "out", dir, "--to", out, "-c", "11@"+addr, "--yes")
	setProperties(t, file, "log.dirs="+filepath.Join(out, "11"))
	waitStarted(t, harness.StartProcess(t, "Apache's controller",
		java(t, Current, brokerHeap, brokerLogLevel, logToStdout, shortLivedFlags, brokerMain, file)))
	topics.waitFor(t, 2)
	t.Logf("back: the longest wait for a topic took %.1f s", topics.longestSince(began).Seconds())
	created := topics.stop(t)
	for _, b := range nodes {
		b.CheckUp(t)
		checkTopics(t, b, created)
	}
	consume(t, t.Context(), nodes[0].Client(t, kgo.ConsumeTopics(steady.topic)), steady.stop(t))
}

// startCombined starts three nodes that are broker and controller in one.
func startCombined(t *testing.T) (c *Controllers, nodes []*Broker) {
	t.Helper()
	c = &Controllers{Addrs: []string{harness.FreeAddr(t), harness.FreeAddr(t), harness.FreeAddr(t)}}
	voters := fmt.Sprintf("controller.quorum.voters=1@%s,2@%s,3@%s", c.Addrs[0], c.Addrs[1], c.Addrs[2])
	for i, addr := range c.Addrs {
		b := newBroker(t, Current, int32(i+1), voters)
		b.jvm = []string{shortLivedFlags}
		setProperties(t, b.file, "process.roles=broker,controller",
			"listeners=PLAINTEXT://"+b.Addr+",CONTROLLER://"+addr)
		Tool(t, Current, storageTool, "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", b.file)
		nodes = append(nodes, b)
	}
	for _, b := range nodes {
		b.Start(t)
	}
	for _, b := range nodes {
		b.WaitServing(t)
	}
	return c, nodes
}

// setProperties replaces lines of a file, or adds them. A line without a value removes its key.
func setProperties(t *testing.T, file string, properties ...string) {
	t.Helper()
	var all []string
	if _, err := os.Stat(file); err == nil {
		all = lines(t, file)
	}
	for _, line := range properties {
		key, value, _ := strings.Cut(line, "=")
		all = slices.DeleteFunc(all, func(old string) bool { return strings.HasPrefix(old, key+"=") })
		if value != "" {
			all = append(all, line)
		}
	}
	if err := os.WriteFile(file, []byte(strings.Join(all, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}
