package apache

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// recordedApache has the log directories of three controllers of Kafka 4.4.0. The third one lacks
// the last record. They have no file quorum-state, because a leader that restarts lets another win.
const recordedApache = "testdata/controllers"

// machine is one of those in the pages on migration. Its files are below root.
type machine struct {
	*network
	name   string
	root   string
	addr   string
	apache *harness.Process
	yakt   *harness.Yakt
	job    *harness.Process // a command that ends with &
	seen   int              // bytes of its output that the document has shown
}

// network has the machines by name, and the real address for each one in the document.
type network struct {
	machines  map[string]*machine
	addresses map[string]string
	quorum    Controllers
}

// TestMigrationPageWorks runs docs/migrate/online.md line by line, with Apache's controllers. After the
// way back it repeats the step.
func TestMigrationPageWorks(t *testing.T) {
	tier.Soak(t, "migrations")
	t.Parallel()
	needJava(t)
	blocks := readPage(t, "../../docs/migrate/online.md")
	if len(blocks) < 4 {
		t.Fatalf("the page has %d blocks", len(blocks))
	}
	n := startNetwork(t)
	for i, b := range blocks {
		if n.run(t, b); b.wayBack {
			n.waitForLeader(t)
			n.run(t, blocks[i-1])
		}
	}
	n.waitForLeader(t)
}

// TestMigrationByHandWorks does the same for docs/migrate/offline.md.
func TestMigrationByHandWorks(t *testing.T) {
	tier.Soak(t, "offline_migrations")
	t.Parallel()
	needJava(t)
	blocks := readPage(t, "../../docs/migrate/offline.md")
	commands := 0
	runSections := func(n *network, names ...string) {
		for len(blocks) > 0 && slices.Contains(names, blocks[0].section) {
			step := blocks[0]
			blocks = blocks[1:]
			for _, c := range step.commands {
				commands += len(c.machines)
			}
			n.run(t, step)
			if len(blocks) > 0 && blocks[0].wayBack {
				n.run(t, blocks[0])
				n.run(t, step)
				blocks = blocks[1:]
			}
		}
	}
	n := startNetwork(t)
	runSections(n, "Rehearse the migration", "Migrate to YAKt", "Roll back")
	n.waitForLeader(t)
	for _, m := range n.machines { // as before the first move
		if err := os.RemoveAll(m.path("/var/lib/yakt")); err != nil {
			t.Fatal(err)
		}
	}
	runSections(n, "A shorter pause", "When addresses change")
	if commands < 33 || len(blocks) > 0 {
		t.Errorf("%d commands have run, and these blocks have not: %+v", commands, blocks)
	}
}

// startNetwork returns when Apache's controllers run on three machines.
func startNetwork(t *testing.T) *network {
	t.Helper()
	n := &network{machines: map[string]*machine{}, addresses: map[string]string{}}
	for i := range 3 {
		m := &machine{network: n, name: fmt.Sprintf("c%d", i+1), addr: harness.FreeAddr(t), root: harness.TempDir(t)}
		n.machines[m.name] = m
		n.quorum.Addrs = append(n.quorum.Addrs, m.addr)
		n.addresses[fmt.Sprintf("10.0.0.%d:9093", i+1)] = m.addr
		n.addresses[fmt.Sprintf("10.0.1.%d:9093", i+1)] = harness.FreeAddr(t) // no controller is there
	}
	for _, m := range n.machines {
		m.install(t)
		m.startApache(t)
	}
	n.waitForLeader(t)
	return n
}

// waitForLeader returns when c1 leads, as in the document, and each voter has a record of that epoch. WaitInSync alone
// would let the next step stop a voter that has fetched nothing yet, because the whole log is short.
func (n *network) waitForLeader(t *testing.T) {
	t.Helper()
	if i := n.quorum.WaitInSync(t); i != 0 {
		t.Fatalf("c%d leads, although it has the longer election timeout", i+1)
	}
	harness.Eventually(t, 2*time.Minute, "each voter has all committed records", func() error {
		p, err := n.quorum.Describe(t.Context())
		if err != nil {
			return err
		}
		for _, v := range p.CurrentVoters {
			// The high watermark is -1 until the leader has committed a record of its epoch.
			if p.HighWatermark < 0 || v.LogEndOffset < p.HighWatermark {
				return fmt.Errorf("voter %d is at offset %d of %d", v.ReplicaID, v.LogEndOffset, p.HighWatermark)
			}
		}
		return nil
	})
}

func (n *network) run(t *testing.T, b pageBlock) {
	t.Helper()
	for _, c := range b.commands {
		for _, name := range c.machines {
			m := n.machines[name]
			if m == nil {
				t.Fatalf("line %d: there is no machine %s", c.line, name)
			}
			printed, err := m.run(t, c)
			if err == nil {
				err = compareText(c.shown, m.asShown(printed))
			}
			if err != nil {
				t.Fatalf("line %d, %s# %s: %v", c.line, name, strings.Join(c.words, " "), err)
			}
		}
	}
}

// install writes the files that Apache's controller has left.
func (m *machine) install(t *testing.T) {
	t.Helper()
	if err := os.CopyFS(m.path("/var/lib/kafka"), os.DirFS(filepath.Join(recordedApache, m.name))); err != nil {
		t.Fatal(err)
	}
	file := m.path("/etc/kafka/controller.properties")
	text := fmt.Sprintf("process.roles=controller\nnode.id=%s\nlisteners=CONTROLLER://%s\n"+
		"controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@%s,2@%s,3@%s\nlog.dirs=%s\n",
		m.name[1:], m.addr, m.machines["c1"].addr, m.machines["c2"].addr, m.machines["c3"].addr,
		m.path("/var/lib/kafka"))
	text += "controller.quorum.fetch.timeout.ms=120000\n" // the leader stays on a slow machine
	if m.name != "c1" {
		text += "controller.quorum.election.timeout.ms=120000\n"
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func (m *machine) startApache(t *testing.T) {
	t.Helper()
	m.apache = harness.StartProcess(t, "Apache's controller on "+m.name, java(t, Current, brokerHeap, toolLogLevel,
		logToStdout, shortLivedFlags, brokerMain, m.path("/etc/kafka/controller.properties")))
}

// path returns the place of a file that the document names. It can begin with a machine.
func (m *machine) path(shown string) string {
	if name, rest, ok := strings.Cut(shown, ":"); ok {
		return m.machines[name].path(rest)
	}
	return filepath.Join(m.root, filepath.FromSlash(shown))
}

// asShown replaces the addresses and paths in a text by those in the document.
func (m *machine) asShown(text string) string {
	for shown, addr := range m.addresses {
		text = strings.ReplaceAll(text, addr, shown)
	}
	for _, each := range m.machines {
		text = strings.ReplaceAll(text, each.root, "")
	}
	return text
}

// run runs one command of the document and returns its output.
func (m *machine) run(t *testing.T, c pageCommand) (output string, err error) {
	t.Helper()
	args := slices.Clone(c.words)
	for i, word := range args {
		for shown, addr := range m.addresses {
			word = strings.ReplaceAll(word, shown, addr)
		}
		if strings.HasPrefix(word, "/") || args[0] == "scp" && strings.Contains(word, ":/") {
			word = m.path(word)
		}
		args[i] = word
	}
	switch line := strings.Join(c.words, " "); {
	case strings.HasPrefix(line, "yakt server "):
		dir := args[slices.Index(args, "-d")+1]
		m.yakt = harness.Attach(t, harness.StartServer(t, args[2:]...), m.addr, dir)
		return m.yakt.Process().Output().String(), nil
	case args[0] == "yakt" && strings.HasSuffix(line, " &"):
		m.job = harness.StartProcess(t, line, exec.Command(harness.Binary(t), args[1:len(args)-1]...))
		complete := func(text string) bool { return compareText(c.shown, m.asShown(text)) == nil }
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_ = m.job.Output().WaitFor(ctx, complete) // the caller reports another text
		output = m.job.Output().String()
		m.seen = len(output)
		return output, nil
	case line == "wait":
		err := m.job.Wait(time.Minute)
		return m.job.Output().Since(m.seen), err
	case line == "systemctl enable --now yakt": // with the drop-in; it returns when the node is ready
		p := harness.StartServer(t, "--config", m.path("/etc/kafka/controller.properties"), "--take-over")
		m.yakt = harness.Login{}.Adopt(t, p, m.addr, m.path("/var/lib/kafka/yakt"))
		return "", harness.Poll(2*time.Minute, m.yakt.Ready)
	case strings.HasPrefix(line, "yakt migrate status "): // the page shows it once everything has settled
		_ = harness.Poll(time.Minute, func() error {
			output, err = harness.RunYakt(t, args[1:]...)
			return compareText(c.shown, m.asShown(output))
		})
		return output, err
	case args[0] == "yakt":
		return harness.RunYakt(t, args[1:]...)
	case args[0] == "mv":
		return "", os.Rename(args[1], args[2])
	case args[0] == "scp" && args[1] == "-r":
		return "", os.CopyFS(args[3], os.DirFS(args[2]))
	case line == "systemctl disable --now yakt":
		m.yakt.Stop(t)
		return "", nil
	case line == "systemctl disable --now kafka-controller":
		_ = m.apache.Stop(time.Minute) // a JVM always reports the signal as an error
		return "", nil
	case line == "systemctl enable --now kafka-controller":
		defer m.startApache(t)
		return "", m.checkApache()
	}
	return "", fmt.Errorf("the test does not know this command")
}

// checkApache returns an error if Apache's controller could not continue its log.
func (m *machine) checkApache() error {
	const log = "__cluster_metadata-0/00000000000000000000.log"
	dir := m.path("/var/lib/kafka")
	identity, err := os.ReadFile(filepath.Join(dir, "meta.properties"))
	if err != nil {
		return err
	}
	if id := "node.id=" + m.name[1:] + "\n"; !strings.Contains(string(identity), id) {
		return fmt.Errorf("meta.properties lacks %q: %s", id, identity)
	}
	before, err := os.ReadFile(filepath.Join(recordedApache, m.name, log))
	if err != nil {
		return err
	}
	after, err := os.ReadFile(filepath.Join(dir, log))
	if err == nil && (!bytes.HasPrefix(after, before) || len(after) == len(before)) {
		err = fmt.Errorf("the log of %d bytes does not continue that of %d bytes", len(after), len(before))
	}
	return err
}
